package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// A list of up to maxTablesListed tables is printed whole. A longer one is cut to tablesShown tables.
const (
	maxTablesListed = 25
	tablesShown     = 10
)

// shownOf returns the start of a long list. It returns all of a short one, and of any if detailed is set.
func shownOf[T any](list []T, detailed bool) []T {
	if detailed || len(list) <= maxTablesListed {
		return list
	}
	return list[:tablesShown]
}

// writeTables appends one aligned and indented line for each table that shownOf selects. The
// cells with the indexes in right are right-aligned.
func writeTables(text *strings.Builder, rows [][]string, detailed bool, right ...int) {
	if len(rows) == 0 {
		return
	}

	g := ui.Grid{Columns: make([]ui.Column, len(rows[0])), Rows: shownOf(rows, detailed)}
	for _, i := range right {
		g.Columns[i].Right = true
	}
	for _, row := range g.Rows {
		for i, cell := range row {
			row[i] = ui.EscapeLine(cell)
		}
	}

	g.Measure()
	for _, row := range g.Rows {
		fmt.Fprintf(text, "    %s\n", g.Line(row))
	}
	if more := len(rows) - len(g.Rows); more > 0 {
		fmt.Fprintf(text, "    and %d more; --verbose lists them all\n", more)
	}
}

// planOf returns the plan of a result's run, or the zero plan if it has none.
func planOf(r outcome.Result) (p plan.Plan) {
	if s := r.State(); s != nil {
		p, _ = plan.Decode(s.Begun.Plan) // an unreadable plan is reported as the run's error
	}
	return p
}

// writtenSinks returns a result's destinations, with the variables of its tables if it has many.
func writtenSinks(r outcome.Result) []string {
	p := planOf(r)
	if !p.ManyTables() {
		return r.Sinks
	}

	var written []string
	for _, s := range p.RowSinks() {
		written = append(written, s.Written())
	}
	return written
}

// summarizeTables lists a run's tables, the largest first.
func summarizeTables(text *strings.Builder, tables []outcome.TableResult, detailed bool) {
	if len(tables) == 0 {
		return
	}

	var rows [][]string
	for _, t := range slices.SortedStableFunc(slices.Values(tables), func(a, b outcome.TableResult) int { return cmp.Compare(b.Rows, a.Rows) }) {
		count, noun, _ := strings.Cut(ui.Plural(t.Rows, "row", "rows"), " ")
		rows = append(rows, []string{t.Table, fmt.Sprintf("%s %-4s", count, noun), strings.TrimSpace(t.Position + ui.RejectedSuffix(t.Rejected))})
	}

	fmt.Fprintf(text, "  %s:\n", ui.Plural(int64(len(tables)), "table", "tables"))
	writeTables(text, rows, detailed, 1)
}

// summarizeTableChanges is summarizeChanges for all tables under one of the job's sinks together.
func summarizeTableChanges(text *strings.Builder, r outcome.Result, sink int) {
	rowsAt := map[string]int64{}
	for _, t := range r.Tables {
		rowsAt[t.Sinks[sink]] = t.Rows
	}

	var replaced, removed int64
	for _, c := range r.Removed {
		if _, ours := rowsAt[c.To]; ours {
			replaced++
			removed += c.Rows
		}
	}
	if replaced > 0 {
		fmt.Fprintf(text, "    replaced rows in %s: %s removed\n", ui.Plural(replaced, "table", "tables"), ui.Plural(removed, "row", "rows"))
	}

	// Add up the tables' counts in one result, whose only destination has an empty name.
	var upserted outcome.Result
	for _, c := range r.Changes {
		rows, ours := rowsAt[c.To]
		if !ours {
			continue
		}
		upserted.Rows += rows
		if upserted.Changes == nil {
			upserted.Changes = make([]outcome.SinkChanges, 1)
		}
		sum := &upserted.Changes[0]
		sum.Upserts += c.Upserts
		sum.Deletes += c.Deletes
		sum.Netted += c.Netted
		sum.Skipped += c.Skipped
		sum.Missing += c.Missing
	}
	summarizeChanges(text, upserted, "")
}
