package export

import (
	"context"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// cursor is the position of a database source: the highest exported value of a column.
type cursor struct{}

func (cursor) start(p plan.Plan) *runstate.Position {
	return &runstate.Position{Start: p.Incremental.Start, Cursor: p.Source.Cursor.Column}
}

// advance restricts the snapshot to the rows after the watermark and reports whether there are any.
func (cursor) advance(ctx context.Context, n *newRun, key publish.Key, tail publish.Tail) (_ bool, err error) {
	position := n.begun.Position
	windowed, ok := n.request.Source.(source.Windowed)
	switch {
	case !ok:
		return false, outcome.Failf(outcome.Usage, "", "incremental: cursor needs a database source")
	case tail.Mark != nil:
		position.Low = tail.Mark.State().Begun.Position.High
	default:
		earlier, err := n.earlierExports(ctx, key, nil)
		if err != nil {
			return false, err
		}
		if len(earlier) > 0 && position.Start == "" {
			return false, outcome.Failf(outcome.Usage, "", "run %s has already exported to this destination, with another URL or query or without a cursor, so the position of %s is unknown. "+
				"Restore the source, use --start-from with the last value exported (see clinkctl status), or --start-from beginning to export every row", slices.Max(slices.Collect(maps.Keys(earlier))), position.Cursor)
		}
		if position.Start != plan.StartBeginning {
			position.Low = position.Start
		}
	}
	defer stall.Wait(ctx, "find the new rows of source", n.request.Plan.Source.Path)()
	if position.High, err = windowed.Window(ctx, position.Low); err != nil {
		return false, outcome.SourceFailure(err)
	}
	if tail.Mark != nil {
		last := tail.Mark.State()
		if window := last.Begun.Position; window.Low != window.High {
			rows, err := windowed.Count(ctx, window.Low, window.High)
			if err != nil {
				return false, outcome.SourceFailure(err)
			}
			if late := rows - last.Rows() - last.Rejected() - last.Filtered(); late > 0 {
				n.exporter.Log.Warn("rows were committed later than the lag allows and were not exported; increase --lag and export them separately",
					"rows", late, "after", window.Low, "through", window.High)
			}
		}
	}
	return position.High != position.Low, nil
}
