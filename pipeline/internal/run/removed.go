package run

import (
	"context"
	"fmt"

	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// reportRemoved adds to r the rows that a run, which this process has just completed, has removed.
func (ar *Active) reportRemoved(ctx context.Context, r *outcome.Result) {
	if ended := ar.State().Ended; ended == nil || ended.Outcome != runstate.Done || ended.Superseded || r.Handles == 0 {
		return
	}
	for i, sink := range ar.Sinks {
		s := ar.Plan.Sinks[i]
		if sink.Replacer == nil || s.Records == nil || !s.Records.Replaces {
			continue
		}
		rows, known, err := sink.Replacer.Removed(ctx, ar.ID())
		if err != nil { // the export is complete all the same
			ar.runner.Log.Warn("could not read the number of removed rows", "destination", s.To, "error", err)
		}
		if err != nil || !known {
			continue
		}
		r.Removed = append(r.Removed, outcome.SinkRemoved{To: s.To, Rows: rows, Scope: s.Records.Scope})
		if old := history.OverwrittenRows(ctx, sink, ar.State().Begun); s.Scoped() && rows < old {
			r.Warnings = append(r.Warnings, fmt.Sprintf("this key had added %s to %s, but only %d matched replace_where; if any are outside it, they are still in the table, so delete them yourself",
				outcome.Count(old, "row", "rows"), s.To, rows))
		}
	}
}
