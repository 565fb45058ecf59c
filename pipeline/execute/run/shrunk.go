package run

import (
	"fmt"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/sources/rowchecks"
	"github.com/clinkctl/clinkctl/runstate"
)

// halfCheck is the check that stops an export with fewer than half of the previous one's rows.
const halfCheck = "count(*) >= 0.5 * previous_count"

// minShrunkRows is the size below which losing half of the rows is no surprise.
const minShrunkRows = 100

// warnIfShrunk returns a warning for each table of a completed run that has replaced most of its earlier
// rows with nothing. It leaves out a table whose job has made its own choice about that.
func (ar *Active) warnIfShrunk(r *outcome.Result) (warnings []message.Message) {
	mayHaveShrunk := len(r.Removed)+len(r.Changes)+len(ar.Replaces) > 0
	if !mayHaveShrunk || r.Outcome != runstate.Done || ar.Plan.Incremental != nil && !ar.Plan.ManyTables() {
		return nil
	}

	removed := removedRows(r)
	views := history.Views(ar.State())
	for _, s := range ar.streams() {
		if s.Plan.Incremental != nil || s.Plan.Checks.Skipped || rowchecks.UsesPrevious(s.Plan.Checks) {
			continue
		}

		rows := views[s.Table].Totals().Rows
		before, to := ar.rowsBefore(s, rows, removed)
		if before >= minShrunkRows && 2*rows < before {
			warning := message.Warnf("fewer_rows", "this run has replaced %d rows in %s with only %d", before, to, rows).
				WithFix("to publish nothing in such a case, use %s", advice.Flags(fmt.Sprintf("--check '%s'", halfCheck)))
			warnings = append(warnings, warning.AboutTables(s.Table))
		}
	}
	return warnings
}

// removal is what a run has deleted from a table.
type removal struct {
	rows        int64
	onlyMissing bool // the rows that the run has written again are not among them
}

// removedRows returns the removals of a result by destination.
func removedRows(r *outcome.Result) map[string]removal {
	removed := map[string]removal{}
	for _, x := range r.Removed {
		removed[x.To] = removal{rows: x.Rows}
	}
	for _, x := range r.Changes {
		if x.Missing > 0 {
			removed[x.To] = removal{rows: x.Missing, onlyMissing: true}
		}
	}
	return removed
}

// rowsBefore returns the most rows that a stream with the given number of rows has replaced at any one
// of its destinations, and that destination.
func (ar *Active) rowsBefore(s *streams.Stream, rows int64, removed map[string]removal) (most int64, to string) {
	for _, sink := range s.Plan.RowSinks() {
		x := removed[sink.To]
		before := x.rows
		switch {
		case sink.Records == nil:
			before = ar.Replaces[s.Table]
		case x.onlyMissing:
			before += rows // as if none of the keys were new
		}
		if before > most {
			most, to = before, sink.To
		}
	}
	return most, to
}
