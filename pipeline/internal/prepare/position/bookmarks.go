package position

import (
	"context"

	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// bookmarks is the tracker of a command, which alone knows what its position means.
type bookmarks struct{ singleRun }

// Advance starts the command. If it has records, the run learns its position only when it has read them all.
func (bookmarks) Advance(ctx context.Context, j *Job, from Start) (Step, error) {
	step := j.Stay(from)
	step.Low, step.Found = from.At.High, true
	if j.Ledger.ReadOnly {
		return step, nil
	}
	command := j.Source.(source.Bookmarked)
	found, err := command.Start(ctx, from.At.High)
	if err != nil {
		return step, outcome.SourceFailure(err)
	}
	step.Found, step.Open = found, found
	if found {
		return step, nil
	}
	next, err := command.Bookmark()
	if next != "" && next != from.At.High {
		step.To.High, step.Changed = next, true
	}
	return step, err
}
