package export

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/cursorcheck"
	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// cursor is the position of a database source: the highest exported value of a column.
type cursor struct{}

func (cursor) at(_ context.Context, n *positioner, start string) (history.Position, error) {
	position := history.Position{Start: start, Cursor: cursorOf(n.request.Plan)}
	if start != plan.StartBeginning {
		position.High = start
	}
	return position, nil
}

// rebase proves nothing, because a cursor value fits any table.
func (cursor) rebase(_ context.Context, _ *positioner, from history.Position, _ plan.Source) (history.Position, bool, error) {
	return from, false, nil
}

// absorb cannot tell which rows another kind of export covered.
func (cursor) absorb(_ *positioner, _ *history.Position, exports []*runstate.State) bool {
	return len(exports) == 0
}

// advance restricts the snapshot to the rows after the watermark and reports whether there are any.
func (cursor) advance(ctx context.Context, n *positioner, position *history.Position) (_ bool, err error) {
	windowed, ok := n.request.Source.(source.Windowed)
	if !ok {
		return false, outcome.Failf(outcome.Usage, "", "incremental: cursor needs a database source")
	}
	defer stall.Wait(ctx, "find the new rows of source", n.request.Plan.Source.Path)()
	checker, checks := windowed.(cursorcheck.Checker)
	low, found := position.High, &n.request.found.cursor
	if checks {
		checker.LogWaits(n.exporter.Log)
		if err := n.checkRegression(ctx, checker, position); err != nil {
			return false, outcome.SourceFailure(err)
		}
	}
	if position.High, err = windowed.Window(ctx, low); err != nil {
		return false, outcome.SourceFailure(err)
	}
	if err := n.recount(ctx, windowed, lastRange(*position)); err != nil {
		return false, outcome.SourceFailure(err)
	}
	if checks {
		found.held = checker.Held()
		n.logHold(found.held)
	}
	if position.High == low {
		n.history.Accepted = position.Accepted
	}
	n.begun.Position.Low, found.losses = low, n.history.Losses
	return position.High != low, nil
}
