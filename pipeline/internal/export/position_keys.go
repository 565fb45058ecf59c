package export

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// A job may export some files by key, as in a backfill. Its position then includes them.

// absorbIndexed adds to a position the files that the job has exported by key since a commit.
func (n *positioner) absorbIndexed(ctx context.Context, kind increments, position *history.Position, commit *runstate.State) error {
	n.readIndex(ctx)
	if n.index.root == nil || position.Cursor != "" {
		n.index.current = true
		return nil
	}
	var exports []*runstate.State
	for _, job := range slices.Compact([]string{commit.Begun.Job, n.request.Plan.Name}) {
		runs, err := n.indexedSince(ctx, job, commit.Begun)
		if err != nil {
			return err
		}
		for _, r := range slices.Backward(runs) {
			s, err := n.keyedExport(ctx, r)
			if err != nil {
				return err
			}
			if s != nil {
				exports = append(exports, s)
			}
		}
	}
	known := len(position.Files)
	kind.absorb(n, position, exports)
	n.repositioned = n.repositioned || len(position.Files) > known
	return nil
}

func (n *positioner) indexedSince(ctx context.Context, job string, commit *runstate.Begun) (runs []history.IndexedRun, err error) {
	last := n.index.last
	if job != n.request.Plan.Name {
		if last, err = n.indexOf(job).Last(ctx, 0); err != nil {
			return nil, err
		}
	}
	runs, current, err := n.indexOf(job).Since(ctx, last, commit)
	n.index.current = current && commit.Sequence == n.begun.Sequence && len(runs) == 0
	return runs, err
}

// keyedExport returns the export of an indexed key if it covers its files for this job, or nil. It
// keeps the run in the index only while it may still commit.
func (n *positioner) keyedExport(ctx context.Context, r history.IndexedRun) (*runstate.State, error) {
	key := publish.Key{Name: r.Key, Again: r.Again, Sinks: features.Sinks(n.rowSinks)}
	tail, err := key.Tail(ctx)
	if err != nil {
		return nil, err
	}
	if tail.Mark != nil || n.exporter.Retry.Now().Sub(r.Run.Began()) > indexedFor {
		n.index.last.Runs = slices.DeleteFunc(slices.Clone(n.index.last.Runs), func(o history.IndexedRun) bool { return o == r })
	}
	if tail.Mark == nil {
		return nil, nil
	}
	s := tail.Mark.State()
	if k := kinshipOf(n.request.Plan, s.Begun); !k.job && !k.filter || tail.Closed {
		return nil, nil
	}
	if !s.Final() {
		return nil, outcome.Failf(outcome.Incomplete, "", "key %q of this job is only partly published; run it again to finish it first", r.Key)
	}
	if intact, err := n.intact(ctx, s); !intact || err != nil {
		return nil, err
	}
	previous := n.previous
	err = n.settleIfIntact(ctx, key, tail.Mark)
	n.previous = previous
	return s, err
}
