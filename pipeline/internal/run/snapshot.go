package run

import (
	"cmp"
	"context"
	"fmt"

	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/streams"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// stageSnapshot is stageAll for a non-replayable source. There is no second round.
func (ar *Active) stageSnapshot(ctx context.Context, settler *publish.Settler, opts ResumeOptions) error {
	var failed error
	all := ar.streams()
	read, lacksEmpty := ar.readSnapshot, ar.emptyToWrite
	if ar.Plan.ManyTables() {
		read, lacksEmpty = ar.stageTables, func() bool { return len(ar.emptyTables(all)) > 0 }
	}
	if ar.Sources != nil {
		ar.Sources = nil
		if failed = ar.startAttempt(ctx, all, opts); failed == nil {
			failed = read(ctx, all)
		}
	}
	if failed == nil {
		if err := settler.Survey(ctx); err != nil || ar.State().Decision != runstate.Undecided {
			return err
		}
		if opts.CommitOnly {
			return errCommitOnly
		}
		if ar.State().Tiled() == nil && !lacksEmpty() {
			return cmp.Or(ar.Plan.CheckRejects(ar.State().Rejected(), nil), ar.checkRowCount())
		}
		failed = fmt.Errorf("run %s was interrupted before all rows were staged", ar.ID())
	}
	settler.Stop = nil // a shutdown has nothing to preserve, so let the cleanup finish
	return fmt.Errorf("%w; %w", failed, outcome.ErrPartialRead)
}

func (ar *Active) readSnapshot(ctx context.Context, all []*streams.Stream) error {
	if err := ar.stageRanges(ctx, all, ar.State().Open()); err != nil || !ar.emptyToWrite() {
		return err
	}
	return ar.stageRanges(ctx, all, nil)
}
