package run

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/streams"
	"github.com/clinkctl/clinkctl/pipeline/internal/task"
	"github.com/clinkctl/clinkctl/runstate"
)

// Executor decides where a run's rows are staged: in this process or on a cluster.
type Executor interface {
	// Split divides the source of a stream before its run begins. bytes is the source's size, and
	// sinks are the stream's.
	Split(ctx context.Context, s *streams.Stream, bytes int64, sinks []*features.Sink) ([]runstate.Split, error)
	// Stage stages ranges of a stream under the run's current attempt, and journals their units. It
	// is not called concurrently. Without ranges it stages the empty file of `on_empty: write`.
	Stage(ctx context.Context, ar *Active, s *streams.Stream, ranges []runstate.Range) error
}

// Local is the executor that stages in this process.
type Local struct{}

// Split implements Executor.
func (Local) Split(ctx context.Context, s *streams.Stream, _ int64, _ []*features.Sink) ([]runstate.Split, error) {
	return s.Source.Split(ctx)
}

// Stage implements Executor. It divides the ranges among the attempt's subtasks.
func (Local) Stage(ctx context.Context, ar *Active, s *streams.Stream, ranges []runstate.Range) error {
	cfg, err := ar.taskConfig(ctx, s, streams.Select(s, ar.Sinks))
	if err != nil {
		return err
	}
	state := ar.State()
	if len(ranges) == 0 {
		return task.WriteEmpty(ctx, cfg, 0, state.NextCheckpoint(0))
	}
	var work []task.Assignment
	for n, share := range task.Assign(ranges, state.Attempts[len(state.Attempts)-1].Subtasks, s.Source.Size) {
		ar.runner.Progress.Assign(n, s.Size(share))
		work = append(work, task.Assignment{Subtask: n, Checkpoint: state.NextCheckpoint(n), Ranges: share})
	}
	return task.Run(ctx, cfg, work)
}

// taskConfig connects the data path to a stream's sinks and to the run's journal and progress.
func (ar *Active) taskConfig(ctx context.Context, s *streams.Stream, open []*features.Sink) (task.Config, error) {
	return ar.streamConfig(ctx, ar.baseConfig(), s, open)
}

// baseConfig returns what all streams share. It reads the run's state, so none may be staging.
func (ar *Active) baseConfig() task.Config {
	runner, state := ar.runner, ar.State()
	return task.Config{Run: ar.ID(), Attempt: len(state.Attempts), Rejected: state.Totals().Rejected, Workers: runner.Workers,
		Stop: runner.Stop, Now: runner.Retry.Now, Progress: runner.Progress.Read, Warn: runner.Warn}
}

func (ar *Active) streamConfig(ctx context.Context, cfg task.Config, s *streams.Stream, open []*features.Sink) (task.Config, error) {
	runner := ar.runner
	p, err := runner.WithEnv(s.Plan)
	if err != nil {
		return cfg, outcome.Fail(outcome.Incomplete, runner.Command("resume %s", ar.Export()), err)
	}
	cfg.Plan, cfg.Source, cfg.Splits = p, s.Source, s.Splits
	cfg.Emit = func(u runstate.Unit) error {
		defer stall.Wait(ctx, "write the journal in", runner.Store.Home)()
		return ar.Journal.Append(runstate.Record{Prepared: new(s.ForJournal(u))})
	}
	input, chained := s.Source.(*chainInput)
	if chained && input.sinks != nil {
		cfg.Sinks = input.sinks
		return cfg, nil
	}
	head, err := s.Head(ctx)
	if err != nil {
		return cfg, err
	}
	if cfg.Sinks, err = runner.Sinks.WithStagers(cfg.Plan, cfg.Run, open, head); chained {
		input.sinks = cfg.Sinks
	}
	return cfg, err
}
