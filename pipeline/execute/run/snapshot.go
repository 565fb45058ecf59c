package run

import (
	"cmp"
	"context"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// stageSnapshot stages a source that can be read only once, such as a database snapshot or a pipe.
// Only the process that began the run has that source open. Any other process can commit the run
// only if it is already fully staged. If rows are missing, the error wraps outcome.ErrPartialRead,
// which makes the caller abort the run.
func (ar *Active) stageSnapshot(ctx context.Context, settler *publish.Settler, opts ResumeOptions) error {
	var failed error
	all := ar.streams()
	if ar.Sources != nil {
		ar.Sources = nil // a later pass must not read the sources again
		failed = ar.readSnapshot(ctx, all, opts)
	}

	if failed == nil {
		if err := settler.Survey(ctx); err != nil || ar.State().Decision != runstate.Undecided {
			return err
		}
		if opts.CommitOnly {
			return errCommitOnly
		}

		if ar.isFullyStaged(all) {
			return cmp.Or(ar.Plan.CheckRejects(ar.State().Rejected(), nil), ar.checkRowCount())
		}
		failed = fmt.Errorf("run %s was interrupted before all rows were staged", ar.ID())
	}

	suggestKeyRanges(ar, failed)
	settler.Stop = nil // a shutdown has nothing to preserve, so let the cleanup finish
	return fmt.Errorf("%w; %w", failed, outcome.ErrPartialRead)
}

// readSnapshot stages the rows of all streams in one attempt, and then the empty files of those
// without rows. Last, it journals the source's bookmark, if there is one.
func (ar *Active) readSnapshot(ctx context.Context, all []*streams.Stream, opts ResumeOptions) error {
	if err := ar.startAttempt(ctx, all, opts); err != nil {
		return err
	}

	// Reading is cancelled if the snapshot has to give way to sessions that wait for its locks.
	reading, done := yield.Interruptible(ctx)
	err := ar.runner.Executor.Stage(reading, ar, all, ar.State().Open())
	done()
	source.Close(ar.Snapshot) // otherwise its locks would last through the commit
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
