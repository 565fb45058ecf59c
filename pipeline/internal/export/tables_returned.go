package export

import (
	"context"
	"strconv"

	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// checkReturn fails if a table that was missing has rows up to its position that may not be the
// exported ones. It reports whether it has found those rows.
func (t *tableRun) checkReturn(ctx context.Context) (same bool, _ error) {
	windowed, ok := t.request.Source.(source.Windowed)
	if t.record.Missing == "" || !ok {
		return false, nil
	}
	defer stall.Wait(ctx, "count the exported rows of source", t.request.Plan.Source.Path)()
	at := t.record.Position
	behind, err := windowed.Count(ctx, "", at.High)
	if err != nil {
		return false, outcome.SourceFailure(err)
	} else if behind == 0 {
		return false, nil
	}
	// A new table numbers its rows as the old one did, so only a count of times is evidence.
	if _, notInteger := strconv.ParseInt(at.High, 10, 64); notInteger != nil && at.Read > 0 {
		rows, err := windowed.Count(ctx, at.Low, at.High)
		if err != nil {
			return false, outcome.SourceFailure(err)
		} else if rows == at.Read {
			return true, nil
		}
	}
	return false, outcome.Failf(outcome.NeedsIntervention, "", "it was missing from the source in run %s, and is back with %s up to its position, %s <= %s, which may not be the exported ones. Nothing was exported. "+
		"To export all its rows, which duplicates those that a destination has unless they are upserted, run `%s`. To continue after the position, if it is the same table, run `%s`",
		t.record.Missing, outcome.Count(behind, "row", "rows"), at.Cursor, at.High, t.moveTo(plan.StartBeginning), t.moveTo(currentPosition))
}
