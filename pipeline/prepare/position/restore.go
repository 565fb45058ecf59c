package position

import (
	"context"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/inbox"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// restoreArchived moves the exported files that a new position lacks from the archive back to the source, so
// that they are exported again. If that position is never committed, the next run archives them again.
// start is the value from which the position was made.
func (s *search) restoreArchived(ctx context.Context, to history.Position, start string) error {
	if s.Plan.Source.ArchiveTo == "" || s.Ledger.ReadOnly || !s.own.holdsPosition() || start == plan.StartNow {
		return nil
	}

	current, err := s.Ledger.PositionAt(ctx, s.own.Key, s.own.Mark.State())
	if err != nil && !lacksEarlyRecords(current, err) {
		return err
	}

	limit, _ := parseStart(start) // zero unless it is a time
	files := slices.DeleteFunc(history.SortedFiles(current.Files), func(f runstate.SourceFile) bool {
		return f.Digest == "" || f.Digest == to.Files[f.Path].Digest || f.ModTime.Before(limit)
	})

	in, err := inbox.Open(ctx, s.Env, s.Expanded())
	if err != nil {
		return outcome.SourceFailure(err)
	}
	defer in.Close()

	s.listing = listing{rebasedFrom: s.rebasedFrom}
	isNeeded := func(name string, modified time.Time) bool {
		return !s.Plan.Incremental.ReplacesFiles && !modified.Before(limit) && modified.After(to.Files[name].ModTime)
	}
	others, err := in.Restore(ctx, files, isNeeded)
	if err != nil {
		return outcome.SourceFailure(err)
	}
	if len(others) > 0 {
		return outcome.Failf(outcome.Usage, nil, "the archive has earlier deliveries that would not be exported again: %s. Nothing was changed. "+
			"Move them to the source under names of their own, or elsewhere to leave their rows out, and repeat the command",
			outcome.Abbreviate(others)).Because(cause.GoneFile)
	}
	return nil
}
