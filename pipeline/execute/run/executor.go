package run

import (
	"cmp"
	"context"
	"slices"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/execute/task"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// Executor decides where a run's rows are staged: in this process or on a cluster. A run has one
// stream for each of its tables, and a range of the source is open until it has been staged.
type Executor interface {
	// Split divides the source of a stream before its run begins. bytes is the source's size, and
	// sinks are the stream's sinks. For key ranges, it also sets the stream's RangeKey and layout.
	Split(ctx context.Context, s *streams.Stream, bytes int64, sinks []*features.Sink) ([]runstate.Split, error)

	// Stage stages the run's open ranges under its current attempt, and journals their units. It is not
	// called concurrently. Without ranges it stages the empty file of `on_empty: write` for each stream.
	Stage(ctx context.Context, ar *Active, all []*streams.Stream, open []runstate.Range) error
}

// Local is the executor that stages in this process.
type Local struct{}

// Split implements Executor.
func (Local) Split(ctx context.Context, s *streams.Stream, _ int64, _ []*features.Sink) ([]runstate.Split, error) {
	if s.Plan.Source.ByRanges {
		return divideByKey(ctx, s)
	}
	return s.Source.Split(ctx)
}

// Stage implements Executor. It reads the streams in parallel, with at most
// Plan.Subtasks subtasks at a time.
func (Local) Stage(ctx context.Context, ar *Active, all []*streams.Stream, open []runstate.Range) error {
	var work []streamWork
	for _, s := range all {
		w := assign(ar.State(), s, open)
		for _, a := range w.assignments {
			ar.runner.Progress.Assign(a.Subtask, s.Size(a.Ranges))
		}
		work = append(work, w)
	}

	// Reading the largest tables first keeps all subtasks busy. But a migration of any unread table restarts
	// a run in key ranges, so there the many small tables must not wait for a huge one.
	slices.SortStableFunc(work, func(a, b streamWork) int {
		if ar.Plan.Source.ByRanges {
			return cmp.Compare(a.bytes, b.bytes)
		}
		return cmp.Compare(b.bytes, a.bytes)
	})

	base := ar.baseConfig()
	most := max(1, ar.Plan.Subtasks)
	free := semaphore.NewWeighted(int64(most))
	group, within := errgroup.WithContext(ctx)
	for _, w := range work {
		// Wait until there is room for all subtasks of the stream. When giving up, prefer the error
		// of a stream that has already started.
		subtasks := int64(min(max(len(w.assignments), 1), most))
		if err := free.Acquire(within, subtasks); err != nil {
			return cmp.Or(group.Wait(), err)
		}
		if ar.runner.Stopped() {
			return cmp.Or(group.Wait(), publish.ErrStopped)
		}

		group.Go(func() error {
			defer free.Release(subtasks)
			return streams.Named(w.stream.Table, ar.stageStream(within, base, w))
		})
	}

	return group.Wait()
}

// RangeStager returns a function that stages ranges as their stream's first subtask. Unlike
// Local.Stage, that function may run while other goroutines journal units.
func (ar *Active) RangeStager() func(context.Context, *streams.Stream, []runstate.Range) error {
	base := ar.baseConfig()
	return func(ctx context.Context, s *streams.Stream, ranges []runstate.Range) error {
		a := task.Assignment{Subtask: s.FirstSplit, Checkpoint: ar.Journal.NextCheckpoint(s.FirstSplit), Ranges: ranges}
		return streams.Named(s.Table, ar.stageStream(ctx, base, streamWork{stream: s, assignments: []task.Assignment{a}}))
	}
}

// streamWork is what one stream has to stage. Without assignments, that is its empty file.
type streamWork struct {
	stream      *streams.Stream
	checkpoint  int // the checkpoint number of the empty file
	assignments []task.Assignment
	bytes       int64 // the source size of all assignments
}

// assign divides a stream's share of the open ranges among subtasks.
func assign(state *runstate.State, s *streams.Stream, open []runstate.Range) streamWork {
	w := streamWork{stream: s}
	var shares [][]runstate.Range
	switch {
	case len(open) == 0:
		w.checkpoint = state.NextCheckpoint(s.FirstSplit)
	case s.Table == "": // the job's only table
		shares = task.Assign(open, state.Attempts[len(state.Attempts)-1].Subtasks, s.Source.Size)
	default: // one of many tables has a subtask for each split
		shares = make([][]runstate.Range, len(s.Splits))
		for _, r := range s.OpenRanges(open) {
			shares[r.Split] = append(shares[r.Split], r)
		}
	}

	for i, share := range shares {
		subtask := s.FirstSplit + i
		w.assignments = append(w.assignments, task.Assignment{Subtask: subtask, Checkpoint: state.NextCheckpoint(subtask), Ranges: share})
		w.bytes += s.Size(share)
	}
	return w
}

// stageStream stages one stream's assignments, or its empty file if it has none.
func (ar *Active) stageStream(ctx context.Context, base task.Config, w streamWork) error {
	cfg, err := ar.taskConfig(ctx, base, w.stream, streams.Select(w.stream, ar.Sinks))
	switch {
	case err != nil:
		return err
	case len(w.assignments) == 0:
		return task.WriteEmpty(ctx, cfg, w.stream.FirstSplit, w.checkpoint)
	}
	return task.Run(ctx, cfg, w.assignments)
}

// baseConfig returns the part of the configuration that all streams share. It reads the run's state,
// so it must not be called while a stream is staging.
func (ar *Active) baseConfig() task.Config {
	runner, state := ar.runner, ar.State()
	return task.Config{
		Run:      ar.ID(),
		Attempt:  len(state.Attempts),
		Rejected: state.Totals().Rejected,
		Workers:  runner.Workers,
		Stop:     runner.Stop,
		Now:      runner.Retry.Now,
		Progress: runner.Progress.Read,
		Warn:     runner.Warn,
	}
}

// taskConfig completes cfg, which comes from baseConfig, for one stream. It connects the data path
// to the stream's source, to its open sinks and to the run's journal.
func (ar *Active) taskConfig(ctx context.Context, cfg task.Config, s *streams.Stream, open []*features.Sink) (task.Config, error) {
	runner := ar.runner
	p, err := runner.WithEnv(s.Plan)
	if err != nil {
		return cfg, outcome.Fail(outcome.Incomplete, runner.Command("resume %s", ar.Export()), err).
			Because(cause.Variable)
	}

	cfg.Plan = p
	cfg.Source, cfg.Splits = s.Source, s.Splits
	cfg.Aggregated = ar.keepAggregates(p)
	cfg.Emit = func(u runstate.Unit) error {
		defer stall.Wait(ctx, "write the journal in", runner.Store.Home)()
		return ar.Journal.Append(runstate.Record{Prepared: new(s.ForJournal(u))})
	}

	// With `commit: checkpoint`, each run reuses the stagers, and so the buffers, of the one before.
	input, chained := s.Source.(*chainInput)
	if chained && input.sinks != nil {
		cfg.Sinks, err = ar.withNames(ctx, input.sinks)
		return cfg, err
	}

	head, err := s.Head(ctx)
	if err != nil {
		return cfg, err
	}
	cfg.Sinks, err = runner.Sinks.WithStagers(cfg.Plan, cfg.Run, open, head)
	if err != nil {
		return cfg, err
	}
	if chained {
		input.sinks = cfg.Sinks
	}

	cfg.Sinks, err = ar.withNames(ctx, cfg.Sinks)
	return cfg, err
}
