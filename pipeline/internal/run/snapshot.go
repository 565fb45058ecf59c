package run

import (
	"context"
	"fmt"

	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// stageSnapshot is stageAll for a non-replayable source. There is no second round.
func (ar *Active) stageSnapshot(ctx context.Context, settler *publish.Settler, opts ResumeOptions) error {
	var failed error
	if all := ar.streams(); ar.Sources != nil {
		ar.Sources = nil
		if failed = ar.startAttempt(ctx, all, opts); failed == nil {
			failed = ar.stageRanges(ctx, all, ar.State().Open())
		}
		if failed == nil && ar.emptyToWrite() {
			failed = ar.stageRanges(ctx, all, nil)
		}
	}
	if failed == nil {
		if err := settler.Survey(ctx); err != nil || ar.State().Decision != runstate.Undecided {
			return err
		}
		if opts.CommitOnly {
			return errCommitOnly
		}
		if ar.State().Tiled() == nil && !ar.emptyToWrite() {
			return ar.checkRowCount()
		}
		failed = fmt.Errorf("run %s was interrupted before all rows were staged", ar.ID())
	}
	settler.Stop = nil // a shutdown has nothing to preserve, so let the cleanup finish
	return fmt.Errorf("%w; %w", failed, outcome.ErrPartialRead)
}
