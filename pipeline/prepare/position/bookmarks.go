package position

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// bookmarks is the Tracker for a source that is an external command. The position is a bookmark: a
// string that the command reports, and whose meaning only the command knows.
type bookmarks struct{ singleRun }

// Advance starts the command from the saved bookmark, except in a dry run. If the command has
// records, the step is left Open: the run learns the new bookmark only after reading them all.
func (bookmarks) Advance(ctx context.Context, j *Job, from Start) (Step, error) {
	step := j.Stay(from)
	step.Low, step.Found = from.At.High, true
	if j.Ledger.ReadOnly {
		return step, nil
	}

	command, ok := j.Source.(source.Bookmarked)
	if !ok {
		return step, errors.New("the source's connector declares bookmarks, but does not implement source.Bookmarked")
	}
	found, err := command.Start(ctx, from.At.High)
	if err != nil {
		return step, outcome.SourceFailure(err)
	}
	step.Found, step.Open = found, found
	if found {
		return step, nil
	}

	// A command without records may still report a new bookmark, which must be committed.
	next, err := command.Bookmark()
	if next != "" && next != from.At.High {
		step.To.High, step.Changed = next, true
	}
	return step, err
}
