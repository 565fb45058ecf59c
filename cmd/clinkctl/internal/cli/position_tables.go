package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
)

// forTableFlag narrows a command to some of a job's tables. Unlike --from-tables, it is not part of the job.
const forTableFlag = "for-table"

func checkForTable(patterns []string, p plan.Plan) error {
	switch {
	case len(patterns) > 0 && !p.ManyTables():
		return config.UsageErrorf("--%s chooses among the tables of --from-tables, which this job does not use; remove it", forTableFlag)
	case slices.Contains(patterns, ""):
		return config.UsageErrorf("--%s is empty; check for an unset shell variable", forTableFlag)
	}
	return nil
}

// writeTablePositions lists the position of every table.
func writeTablePositions(text *strings.Builder, tables []position.TablePosition) {
	g := ui.Grid{Columns: make([]ui.Column, 3)}
	for _, t := range tables {
		var notes []string
		if t.Missing {
			notes = append(notes, "no longer in the source")
		}
		if n := len(t.Losses); n > 0 {
			notes = append(notes, ui.Plural(int64(n), "known loss", "known losses"))
		}
		g.Rows = append(g.Rows, []string{ui.EscapeLine(t.Table), ui.EscapeLine(t.Text), strings.Join(notes, "; ")})
	}

	g.Measure()
	for _, row := range g.Rows {
		fmt.Fprintf(text, "    %s\n", g.Line(row))
	}
}

// amendedText completes a line with the position after an amendment, or lists the tables that it moves.
func amendedText(report position.Report, detailed bool) string {
	before := map[string]string{}
	for _, t := range cmp.Or(report.Position, &position.Summary{}).Tables {
		before[t.Table] = t.Text
	}

	var rows [][]string
	for _, t := range report.Amended.Tables {
		if t.Moved || t.Text != before[t.Table] {
			rows = append(rows, []string{t.Table, t.Text, "(was " + cmp.Or(before[t.Table], "not set") + ")"})
		}
	}

	if len(rows) == 0 {
		return " " + ui.EscapeLine(report.Amended.Text) + "\n"
	}
	var text strings.Builder
	writeTables(&text, rows, detailed)
	return ":\n" + text.String()
}
