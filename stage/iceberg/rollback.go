//go:build !slim

package iceberg

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/runstate"
)

// lastCommitProperty lists the last runs that added rows, newest first, each with the table's sequence
// number just before. A rollback does not restore properties, so it outlives the runs' snapshots.
const (
	lastCommitProperty = "clinkctl.last-commit"
	listedCommits      = 20
)

func lastCommits(m table.Metadata) []string {
	return strings.FieldsFunc(m.Properties()[lastCommitProperty], func(r rune) bool { return r == ',' })
}

// withCommit returns the property's value once a run has committed.
func withCommit(run runstate.Token, before table.Metadata) string {
	all := append([]string{fmt.Sprint(run, " ", before.LastSequenceNumber())}, lastCommits(before)...)
	return strings.Join(all[:min(len(all), listedCommits)], ",")
}

// RolledBack implements stage.Revertible for the table as it was opened.
//
// Expiry also cuts snapshots out of the main branch's history. The only proof is therefore an
// unbroken history that reaches a snapshot older than the run's without passing through it.
func (s *sink) RolledBack(_ context.Context, run runstate.Token) (bool, error) {
	m := s.opened
	sequence := int64(-1) // no snapshot up to this number descends from the run's
	for _, commit := range lastCommits(m) {
		number, ok := strings.CutPrefix(commit, string(run)+" ")
		if n, err := strconv.ParseInt(number, 10, 64); ok && err == nil {
			sequence = n
		}
	}
	byID, ancestors, own := map[int64]table.Snapshot{}, map[int64]bool{}, ""
	for _, snapshot := range m.Snapshots() {
		byID[snapshot.SnapshotID] = snapshot
	}
	for _, snapshot := range byID {
		if summary(snapshot, summaryRun) == string(run) {
			own, sequence = strconv.FormatInt(snapshot.SnapshotID, 10), snapshot.SequenceNumber-1
			for _, id := range lineage(byID, snapshot.SnapshotID)[1:] {
				ancestors[id] = true
			}
		}
	}
	if m.CurrentSnapshot() == nil {
		return false, nil
	}
	for _, id := range lineage(byID, m.CurrentSnapshot().SnapshotID) {
		switch snapshot, retained := byID[id]; {
		case summary(snapshot, summaryRun) == string(run):
			return false, nil
		case ancestors[id]:
			return true, nil
		case summary(snapshot, summarySource) != "" && (own == "" || summary(snapshot, summarySource) == own):
			return false, nil // a cherry-pick has restored the run's rows, or may have
		case retained && m.Version() > 1 && snapshot.SequenceNumber <= sequence:
			return true, nil
		}
	}
	return false, nil
}

// lineage returns a snapshot's ID and those of its ancestors, up to the first that has expired.
func lineage(byID map[int64]table.Snapshot, id int64) []int64 {
	ids := []int64{id}
	for parent := byID[id].ParentSnapshotID; parent != nil && len(ids) <= len(byID); parent = byID[*parent].ParentSnapshotID {
		ids = append(ids, *parent)
	}
	return ids
}

func summary(s table.Snapshot, key string) string {
	if s.Summary == nil {
		return ""
	}
	return s.Summary.Properties[key]
}
