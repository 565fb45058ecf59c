//go:build !slim

package iceberg

import (
	"context"
	"fmt"
	"io/fs"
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

// RolledBack implements stage.Revertible.
func (s *sink) RolledBack(ctx context.Context, run runstate.Token) (bool, error) {
	if leftMainBranch(s.opened, run) {
		return true, nil
	}
	return s.restored(ctx, run)
}

// restored reports whether the catalog has gone back to before a run's commit, which takes the receipt
// with it. The run's base note and manifest are outside the catalog, and a receipt is retired only after
// its base note. So those two without the receipt prove it, whatever has been committed since.
func (s *sink) restored(ctx context.Context, run runstate.Token) (bool, error) {
	receipt := receiptPrefix + string(run)
	hasBase := func() (bool, error) {
		_, err := s.Note(ctx, baseNote(run))
		return err == nil, ignore(err, fs.ErrNotExist)
	}

	if s.opened.Properties()[receipt] != "" {
		return false, nil
	}
	if found, err := hasBase(); !found {
		return false, err
	}
	if names, err := s.manifestArtifacts(ctx, run); len(names) == 0 {
		return false, ignore(err, fs.ErrNotExist)
	}

	// The run may have committed since the sink was opened, and its receipt may have been retired since.
	if t, err := s.reload(ctx); err != nil || t.Properties()[receipt] != "" {
		return false, err
	}
	return hasBase()
}

// leftMainBranch reports whether the main branch was set back to before a run's snapshot.
//
// Expiry also cuts snapshots out of the main branch's history. The only proof is therefore an
// unbroken history that reaches a snapshot older than the run's without passing through it.
func leftMainBranch(m table.Metadata, run runstate.Token) bool {
	sequence := int64(-1) // no snapshot up to this number descends from the run's
	for _, commit := range lastCommits(m) {
		number, ok := strings.CutPrefix(commit, string(run)+" ")
		if n, err := strconv.ParseInt(number, 10, 64); ok && err == nil {
			sequence = n
		}
	}

	byID := snapshotsByID(m)
	ancestors := map[int64]bool{}
	own := "" // the ID of the run's snapshot, unless it has expired
	for _, snapshot := range byID {
		if summary(snapshot, summaryRun) == string(run) {
			own = strconv.FormatInt(snapshot.SnapshotID, 10)
			sequence = snapshot.SequenceNumber - 1
			for _, id := range lineage(byID, snapshot.SnapshotID)[1:] {
				ancestors[id] = true
			}
		}
	}

	if m.CurrentSnapshot() == nil {
		return false
	}
	for _, id := range lineage(byID, m.CurrentSnapshot().SnapshotID) {
		snapshot, retained := byID[id]
		pickedFrom := summary(snapshot, summarySource)
		mayBeOwnPick := pickedFrom != "" && (own == "" || pickedFrom == own)
		switch {
		case summary(snapshot, summaryRun) == string(run):
			return false
		case ancestors[id]:
			return true
		case mayBeOwnPick:
			return false // a cherry-pick has restored the run's rows, or may have
		case retained && m.Version() > 1 && snapshot.SequenceNumber <= sequence:
			return true
		}
	}
	return false
}

func snapshotsByID(m table.Metadata) map[int64]table.Snapshot {
	byID := map[int64]table.Snapshot{}
	for _, s := range m.Snapshots() {
		byID[s.SnapshotID] = s
	}
	return byID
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
