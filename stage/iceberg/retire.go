//go:build !slim

package iceberg

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A run's manifest makes its receipt redundant. Each commit removes old receipts, and gc removes all but
// the newest, whose absence shows that the catalog was restored.

const (
	keptReceipts    = 20  // they tell a late replace about newer ones whose snapshots have expired
	retiredAtCommit = 200 // limits the work for a table with a backlog
)

// receiptsOf returns the runs whose receipts are not permanent, newest first.
func receiptsOf(t *table.Table) (runs []runstate.Token) {
	properties := t.Properties()
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(properties))) {
		id, ok := strings.CutPrefix(name, receiptPrefix)
		run, err := runstate.ParseToken(id)
		if ok && err == nil && !parseReceipt(properties[name]).Permanent {
			runs = append(runs, run)
		}
	}
	return runs
}

// oldReceipts returns the runs whose receipts the next commit may remove.
func oldReceipts(t *table.Table) []runstate.Token {
	runs := receiptsOf(t)
	return runs[min(len(runs), keptReceipts):min(len(runs), keptReceipts+retiredAtCommit)]
}

// retire returns the receipt properties that can be removed, among those of the given runs. After any
// failure, the receipt stays.
func (s *sink) retire(ctx context.Context, runs []runstate.Token) []string {
	names := make([]string, len(runs))
	_ = parallel(len(runs), func(i int) error {
		if s.retireOne(ctx, runs[i]) == nil {
			names[i] = receiptPrefix + string(runs[i])
		}
		return nil
	})
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

// retireOne deletes the base note of a run that has a manifest. Its receipt can then be removed.
func (s *sink) retireOne(ctx context.Context, run runstate.Token) error {
	if _, err := s.manifestArtifacts(ctx, run); err != nil { // reading makes the manifest durable
		return err
	}
	return s.notes.Remove(ctx, baseNote(run))
}

// Garbage lists the redundant receipts, newest first.
func (s *sink) Garbage(ctx context.Context) (found []stage.Found, err error) {
	t, err := s.reload(ctx)
	if err != nil {
		return nil, err
	}

	manifests, err := s.Manifests(ctx)
	slices.Sort(manifests)
	runs := receiptsOf(t)
	for _, run := range runs[min(len(runs), 1):] {
		if _, ok := slices.BinarySearch(manifests, runstate.ManifestName(run)); ok {
			found = append(found, stage.Found{Run: run, Name: "table property " + receiptPrefix + string(run), Since: run.Began()})
		}
	}
	return found, err
}

// Collect also removes all older receipts, so that gc makes one catalog commit.
func (s *sink) Collect(ctx context.Context, item stage.Found) error {
	if _, done := s.collected.Load(receiptPrefix + string(item.Run)); done {
		return nil
	}

	t, err := s.reload(ctx)
	if err == nil {
		err = s.retireOne(ctx, item.Run)
	}
	if err != nil {
		return err
	}

	removed := iceberg.Properties{receiptPrefix + string(item.Run): ""}
	older := slices.DeleteFunc(receiptsOf(t), func(run runstate.Token) bool { return run >= item.Run })
	for _, name := range s.retire(ctx, older) {
		removed[name] = ""
	}
	if err := s.setProperties(ctx, s.opened, removed); err != nil {
		return err
	}

	for name := range removed {
		s.collected.Store(name, true)
	}
	return nil
}
