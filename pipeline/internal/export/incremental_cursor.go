package export

import (
	"context"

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
	low := position.High
	if position.High, err = windowed.Window(ctx, low); err != nil {
		return false, outcome.SourceFailure(err)
	}
	if r, ok := windowed.(source.Regressor); ok && r.Regressed() != "" {
		n.exporter.Log.Warn("the source's highest cursor value is below the position, so new rows up to the position are not exported; "+
			"if the cursor was restarted, export every row with `"+n.exporter.amend("--move-to", plan.StartBeginning)+"`", "highest", r.Regressed(), "position", low)
	}
	if last := position.Last; last != nil {
		if window := last.Begun.Position; window.Low != window.High {
			after, read := snapshotRead(last)
			rows, err := windowed.Count(ctx, after, window.High)
			if err != nil {
				return false, outcome.SourceFailure(err)
			}
			if late := rows - read; late > 0 {
				n.exporter.Log.Warn("rows were committed later than the lag allows and were not exported; increase --lag and export them separately",
					"rows", late, "after", after, "through", window.High)
			}
		}
	}
	n.begun.Position.Low = low
	return position.High != low, nil
}
