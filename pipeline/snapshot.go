package pipeline

import (
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// Rules for sources that cannot be read twice. A fully staged run commits without its source. Any
// other interrupted run aborts, and only a new request for the same key starts it over.

// errPartialRead marks the failure of a run that has consumed only part of such a source.
var errPartialRead = errors.New(whyPartialRead)

// bind returns a source that reads the columns of p: src itself if it is a snapshot.
func (e *Engine) bind(ctx context.Context, p plan.Plan, src source.Source) (_ source.Source, err error) {
	if snapshot, ok := src.(source.Snapshot); ok {
		err = snapshot.Bind(ctx, p)
	} else if files, ok := src.(source.Rebinder); ok {
		src, err = files.Rebind(ctx, p)
	} else {
		src, _, err = e.Catalog.Sources().Find(ctx, p)
	}
	if err != nil {
		return src, sourceFailure(err)
	}
	return src, nil
}

// stageSnapshot is stageAll for a non-replayable source. There is no second round.
func (ar *activeRun) stageSnapshot(ctx context.Context, settler *publish.Settler, opts ResumeOptions) error {
	var failed error
	if all := ar.streams(); ar.sources != nil {
		ar.sources = nil
		if failed = ar.startAttempt(ctx, all, opts); failed == nil {
			failed = ar.stageRanges(ctx, all, ar.state().Open())
		}
		if failed == nil && ar.emptyToWrite() {
			failed = ar.stageRanges(ctx, all, nil)
		}
	}
	if failed == nil {
		if err := settler.Survey(ctx); err != nil || ar.state().Decision != runstate.Undecided {
			return err
		}
		if opts.CommitOnly {
			return errCommitOnly
		}
		if ar.state().Tiled() == nil && !ar.emptyToWrite() {
			return ar.checkRowCount()
		}
		failed = fmt.Errorf("run %s was interrupted before all rows were staged", ar.run())
	}
	settler.Stop = nil // a shutdown has nothing to preserve, so let the cleanup finish
	return fmt.Errorf("%w; %w", failed, errPartialRead)
}
