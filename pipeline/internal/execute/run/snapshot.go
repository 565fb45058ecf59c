package run

import (
	"cmp"
	"context"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// stageSnapshot is stageAll for a non-replayable source. There is no second round.
func (ar *Active) stageSnapshot(ctx context.Context, settler *publish.Settler, opts ResumeOptions) error {
	var failed error
	all := ar.streams()
	if ar.Sources != nil {
		ar.Sources = nil
		failed = ar.readSnapshot(ctx, all, opts)
	}
	if failed == nil {
		if err := settler.Survey(ctx); err != nil || ar.State().Decision != runstate.Undecided {
			return err
		}
		if opts.CommitOnly {
			return errCommitOnly
		}
		fullyStaged := ar.State().Tiled() == nil && len(lackingEmptyFile(ar.Plan, ar.State(), all)) == 0
		if fullyStaged {
			return cmp.Or(ar.Plan.CheckRejects(ar.State().Rejected(), nil), ar.checkRowCount())
		}
		failed = fmt.Errorf("run %s was interrupted before all rows were staged", ar.ID())
	}
	settler.Stop = nil // a shutdown has nothing to preserve, so let the cleanup finish
	return fmt.Errorf("%w; %w", failed, outcome.ErrPartialRead)
}

func (ar *Active) readSnapshot(ctx context.Context, all []*streams.Stream, opts ResumeOptions) error {
	if err := ar.startAttempt(ctx, all, opts); err != nil {
		return err
	}
	reading, done := yield.Interruptible(ctx)
	err := ar.runner.Executor.Stage(reading, ar, all, ar.State().Open())
	done()
	source.Close(ar.Snapshot) // its locks would last through the commit
	gaveWay := err != nil && reading.Err() != nil && ctx.Err() == nil
	if gaveWay {
		return fmt.Errorf("the run gave way: %w", context.Cause(reading))
	}
	if err != nil {
		return err
	}
	err = ar.runner.Executor.Stage(ctx, ar, lackingEmptyFile(ar.Plan, ar.State(), all), nil)
	if err != nil || len(all) != 1 {
		return err
	}
	return ar.closePosition(all[0].Source)
}
