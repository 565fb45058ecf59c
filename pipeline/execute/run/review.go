package run

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// review maintains the tables of a run that this process has just completed, and returns the sinks'
// warnings.
func (ar *Active) review(ctx context.Context) (warnings []message.Message) {
	state := ar.State()
	if state.Ended == nil || state.Ended.Outcome != runstate.Done || state.Ended.Superseded || ar.Sinks == nil {
		return nil
	}

	all := ar.streams()
	byStream := make([][]message.Message, len(all))
	batch.Each(ctx, len(all), batch.Width, func(ctx context.Context, i int) {
		byStream[i] = ar.reviewStream(ctx, all[i])
	})
	warnings = append(slices.Concat(byStream...), ar.maintain(ctx)...)

	// Only the result of the last checkpoint is reported, so log the warnings of the others now.
	if !state.Final() {
		ar.runner.Warn(warnings...)
		return nil
	}
	return warnings
}

// reviewStream has the sinks of one table check the rows just loaded, and returns their warnings.
func (ar *Active) reviewStream(ctx context.Context, s *streams.Stream) (warnings []message.Message) {
	// The sinks are told the column names only at the end of a whole load that had rows.
	var written []string
	state, load := ar.State(), ar.Plan.History.CursorRange()
	final := state.Final() && !load.More
	if final && load.Rows+state.Totals().Rows > 0 {
		for _, c := range s.Plan.OutputColumns() {
			written = append(written, c.Name)
		}
	}

	for _, i := range s.Sinks {
		sink := ar.Sinks[i]
		if sink.Reviewer == nil {
			continue
		}

		found, err := sink.Reviewer.Review(ctx, ar.keptAt(i), written)
		if err != nil { // the export is complete all the same
			message.Warnf("check_skipped", "could not check the table after the load").
				Log(ar.runner.Log, "destination", ar.Plan.Sinks[i].To, "error", err)
		}
		warnings = append(warnings, found...)
	}
	return warnings
}

// reportRemoved adds to r how many rows the run has removed from each table that it replaced, if
// this process has just completed the run. It adds a finding if replace_where matched fewer rows than the
// overwritten export had added.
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
			message.Warnf("check_skipped", "could not read the number of removed rows").
				Log(ar.runner.Log, "destination", s.To, "error", err)
		}
		if err != nil || !known {
			continue
		}

		r.Removed = append(r.Removed, outcome.SinkRemoved{To: s.To, Rows: rows, Scope: s.Records.Scope})
		if old := history.OverwrittenRows(ctx, sink, ar.State().Begun); s.Scoped() && rows < old {
			r.Findings = append(r.Findings, health.Finding{
				Kind:  health.StaleRows,
				Keys:  []string{r.Key},
				Count: old - rows,
				Cause: "some rows of its earlier export did not match replace_where, so they may still be in the table",
				Remedy: fmt.Sprintf("In detail, it had added %s to %s, of which %d were replaced. Delete the others yourself",
					outcome.Count(old, "row", "rows"), s.To, rows),
			})
		}
	}
}

// lostInMembers returns the finding for a run that has completed although some of its tables' destinations are gone.
func lostInMembers(b *runstate.Begun, deleted []string) health.Finding {
	f := health.Finding{
		Kind:     health.LostExport,
		Count:    1,
		Evidence: string(b.Export()),
		Remedy:   "Repeat the command, which says how to export them again",
		Cause:    "its rows were deleted from " + outcome.Abbreviate(deleted) + " before the run had finished",
	}
	if b.Key != "" {
		f.Keys = []string{b.Key}
	}
	return f
}
