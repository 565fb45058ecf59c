//go:build !slim

package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/iceberg-go/table"
)

// An expiry reads every snapshot, so a run waits until it can remove one in expiryShare of them.
const expiryShare = 5

// expire removes old snapshots and whatever else has grown with the table's history.
func (m *maintainer) expire(ctx context.Context, t *table.Table) error {
	retained, err := m.retained(t.Metadata())
	if err != nil {
		return err
	}

	var kept, expired []table.Snapshot
	for _, s := range t.Metadata().Snapshots() {
		if retained[s.SnapshotID] {
			kept = append(kept, s)
		} else {
			expired = append(expired, s)
		}
	}

	total := len(kept) + len(expired)
	if m.AfterRun && len(expired)*expiryShare < total {
		return m.retirePermanent(ctx, t)
	}

	if len(expired) > 0 {
		g := newGarbage()
		err = m.removeSnapshots(ctx, t, g, kept, expired)
		err = m.report(g.step("snapshots", fmt.Sprintf("%d of %d", len(expired), total)), err)
	}
	return errors.Join(err, m.removeOldMetadata(ctx, t), m.retirePermanent(ctx, t))
}

// removeSnapshots removes the expired snapshots from the table, and then deletes the files that only
// they have used. It collects those files in g.
func (m *maintainer) removeSnapshots(ctx context.Context, t *table.Table, g *garbage, kept, expired []table.Snapshot) error {
	var ids []int64
	seen := map[string]bool{}
	for _, s := range expired {
		ids = append(ids, s.SnapshotID)
		err := m.eachFileOf(ctx, t, s, seen, g.add)
		if ignore(err, fs.ErrNotExist) != nil { // a snapshot with missing files can still expire
			return err
		}
	}
	if err := m.excludeUsed(ctx, g, t, kept); err != nil || m.DryRun {
		return m.orConflict(ctx, t, err)
	}

	in, err := m.recordIntent(ctx, nil, g.list()...)
	if err != nil {
		return err
	}
	// A commit cannot require that no tag has been added, so that is checked at the last moment.
	if err := m.unchanged(ctx, t); err != nil {
		return errors.Join(err, m.closeIntents(ctx, in))
	}

	var updates []table.Update
	for _, id := range ids { // older Java catalogs accept only one in each update
		updates = append(updates, table.NewRemoveSnapshotsUpdate([]int64{id}, false))
	}
	applied := func(after *table.Table) bool { return after.SnapshotByID(ids[len(ids)-1]) == nil }
	after, err := m.send(ctx, t, applied, updates...)
	if err != nil {
		return err
	}

	if err := m.deleteUnused(ctx, g, after); err != nil {
		return err
	}
	return m.closeIntents(ctx, in)
}

// retained returns the snapshots to keep. Unlike the library's expiry, it keeps every branch and tag,
// and lets no branch's own limit override KeepSince.
func (m *maintainer) retained(meta table.Metadata) (map[int64]bool, error) {
	maxAge, ageErr := wholeProperty(meta, table.MaxSnapshotAgeMsKey, 5*24*3600*1000)
	minCount, countErr := wholeProperty(meta, table.MinSnapshotsToKeepKey, 1)
	if err := errors.Join(ageErr, countErr); err != nil {
		return nil, fmt.Errorf("table %s: %w", m.table, err)
	}

	byID := snapshotsByID(meta)
	keep := map[int64]bool{}
	onBranch := map[int64]bool{}
	age := func(id int64) int64 { return m.Now.UnixMilli() - byID[id].TimestampMs }

	// Keep the head of each branch and tag, and the ancestors within the branch's limits.
	for _, ref := range meta.Refs() {
		keep[ref.SnapshotID] = true
		if ref.SnapshotRefType != table.BranchRef {
			continue
		}
		count := *cmp.Or(ref.MinSnapshotsToKeep, new(int(minCount)))
		for i, id := range lineage(byID, ref.SnapshotID) {
			onBranch[id] = true
			keep[id] = keep[id] || i < count || age(id) <= *cmp.Or(ref.MaxSnapshotAgeMs, &maxAge)
		}
	}

	// Keep all recent snapshots, and those outside any branch until they reach the table's limit.
	for id, s := range byID {
		recent := s.TimestampMs >= m.KeepSince.UnixMilli()
		withinLimit := !onBranch[id] && age(id) <= maxAge
		keep[id] = keep[id] || recent || withinLimit
		if recent && s.ParentSnapshotID != nil { // a reader or writer may still be working from it
			keep[*s.ParentSnapshotID] = true
		}
	}

	for _, id := range rollbackEvidence(meta, byID) {
		keep[id] = true
	}
	return keep, nil
}

// rollbackEvidence returns the current snapshot and the ancestors that RolledBack needs: those down to
// the last point where the history skips a commit in lastCommitProperty.
func rollbackEvidence(meta table.Metadata, byID map[int64]table.Snapshot) []int64 {
	if meta.CurrentSnapshot() == nil {
		return nil
	}
	var commits []int64 // sequence numbers
	for _, commit := range lastCommits(meta) {
		_, number, _ := strings.Cut(commit, " ")
		if before, err := strconv.ParseInt(number, 10, 64); err == nil {
			commits = append(commits, before+1)
		}
	}

	history := lineage(byID, meta.CurrentSnapshot().SnapshotID)
	needed := 1
	child := int64(math.MaxInt64) // the sequence number of the snapshot after s
	for i, id := range history {
		s, exists := byID[id]
		skipped := func(commit int64) bool { return s.SequenceNumber < commit && commit < child }
		if exists && slices.ContainsFunc(commits, skipped) {
			needed = i + 1
		}
		child = s.SequenceNumber
	}
	return history[:needed]
}

// wholeProperty returns a table property that is a non-negative integer. An invalid value is an error,
// because the fallback might delete more than was meant.
func wholeProperty(meta table.Metadata, name string, fallback int64) (int64, error) {
	text, set := meta.Properties()[name]
	if !set {
		return fallback, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return 0, fmt.Errorf("property %s is %q; set it to a whole number", name, text)
	}
	return n, nil
}
