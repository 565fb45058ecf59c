package run

import (
	"context"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/features"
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
		if old := ar.overwrittenRows(ctx, sink); s.Scoped() && rows < old {
			r.Warnings = append(r.Warnings, fmt.Sprintf("this key had added %s to %s, but only %d matched replace_where; if any are outside it, they are still in the table, so delete them yourself",
				outcome.Count(old, "row", "rows"), s.To, rows))
		}
	}
}

// overwrittenRows returns the rows that the exports which the run overwrites had added to a table
// without a scope. Only a warning depends on it, so it skips those that it cannot read.
func (ar *Active) overwrittenRows(ctx context.Context, table *features.Sink) (total int64) {
	rows, earlier := map[runstate.Token]int64{}, map[runstate.Token]bool{}
	for _, old := range ar.State().Begun.Supersedes {
		m, _ := history.ReadManifest(ctx, table, runstate.ManifestName(old.Run))
		if m == nil {
			continue
		}
		for _, run := range m.Supersedes {
			earlier[run] = true
		}
		if loss, _ := history.LossAt(ctx, table, old.Run); loss == "" && m.ReplaceWhere == "" {
			rows[old.Run] = m.Rows
		}
	}
	for run, n := range rows {
		if !earlier[run] {
			total += n
		}
	}
	return total
}
