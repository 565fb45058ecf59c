package run

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/internal/streams"
	"github.com/clinkctl/clinkctl/pipeline/internal/task"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
)

// tableWork is what one table has to stage. Without assignments, that is its empty artifact.
type tableWork struct {
	stream      *streams.Stream
	subtask     int // of its first split
	checkpoint  int // of an empty artifact
	assignments []task.Assignment
	bytes       int64
}

// stageTables reads the tables of a snapshot in parallel, the largest first. Each split is a subtask,
// with the split's number.
func (ar *Active) stageTables(ctx context.Context, all []*streams.Stream) error {
	var work []tableWork
	open := ar.State().Open()
	for _, s := range all {
		w := tableWork{stream: s}
		for i := range s.Splits {
			ranges := s.Ranges(open[s.FirstSplit+i:][:1])
			w.assignments = append(w.assignments, task.Assignment{Subtask: s.FirstSplit + i, Checkpoint: 1, Ranges: ranges})
			w.bytes += s.Size(ranges)
			ar.runner.Progress.Assign(s.FirstSplit+i, s.Size(ranges))
		}
		work = append(work, w)
	}
	slices.SortStableFunc(work, func(a, b tableWork) int { return cmp.Compare(b.bytes, a.bytes) })
	err := ar.runTables(ctx, work)
	if source.Close(ar.Snapshot); err != nil { // its locks would last through the commit
		return err
	}
	work = nil
	for _, s := range ar.emptyTables(all) {
		work = append(work, tableWork{stream: s, subtask: s.FirstSplit, checkpoint: ar.State().NextCheckpoint(s.FirstSplit)})
	}
	return ar.runTables(ctx, work)
}

// runTables does the work in order, with at most Plan.Subtasks subtasks at a time.
func (ar *Active) runTables(ctx context.Context, work []tableWork) error {
	base, free := ar.baseConfig(), semaphore.NewWeighted(int64(ar.Plan.Subtasks))
	group, within := errgroup.WithContext(ctx)
	for _, w := range work {
		subtasks := int64(min(max(len(w.assignments), 1), ar.Plan.Subtasks))
		if err := free.Acquire(within, subtasks); err != nil {
			return cmp.Or(group.Wait(), err)
		}
		if ar.runner.Stopped() {
			return cmp.Or(group.Wait(), publish.ErrStopped)
		}
		group.Go(func() error {
			defer free.Release(subtasks)
			if err := ar.stageTable(within, base, w); err != nil {
				return fmt.Errorf("table %s: %w", w.stream.Plan.Source.Table, err)
			}
			return nil
		})
	}
	return group.Wait()
}

func (ar *Active) stageTable(ctx context.Context, base task.Config, w tableWork) error {
	cfg, err := ar.streamConfig(ctx, base, w.stream, streams.Select(w.stream, ar.Sinks))
	switch {
	case err != nil:
		return err
	case len(w.assignments) == 0:
		return task.WriteEmpty(ctx, cfg, w.subtask, w.checkpoint)
	}
	return task.Run(ctx, cfg, w.assignments)
}

// emptyTables returns the streams that still need an empty artifact, reduced to the sinks that can take
// one. If the whole export is empty, on_empty decides.
func (ar *Active) emptyTables(all []*streams.Stream) (empty []*streams.Stream) {
	state := ar.State()
	if ar.Plan.OnEmpty != plan.EmptyWrite && ar.whollyEmpty() {
		return nil
	}
	written := map[int]bool{}
	for h := range state.Kept() {
		written[h.Sink] = true
	}
	for _, s := range all {
		unpartitioned := s.Only(func(sink plan.Sink) bool { return !sink.Rejects && len(sink.PartitionBy) == 0 })
		if s.Plan.OnEmpty == plan.EmptyWrite && len(unpartitioned.Sinks) > 0 && !written[unpartitioned.Sinks[0]] {
			empty = append(empty, unpartitioned)
		}
	}
	return empty
}

// whollyEmpty reports whether no table has rows, neither in this run nor before its cursor's position.
func (ar *Active) whollyEmpty() bool {
	return ar.State().Rows() == 0 && !slices.ContainsFunc(cmp.Or(ar.Plan.History, &plan.History{}).Tables, func(t plan.TableRecord) bool {
		return t.Position != nil && t.Position.High != "" && t.Missing == ""
	})
}
