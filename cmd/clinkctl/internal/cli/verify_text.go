package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/message/bycause"
	"github.com/clinkctl/clinkctl/pipeline/command/verify"
)

// writeProblems appends a line for each cause among a verification's problems or, with detailed, for
// each problem.
func writeProblems(text *strings.Builder, problems []verify.Finding, detailed bool) {
	groups := bycause.GroupUnless(detailed, problems, func(f verify.Finding) bycause.Key {
		return bycause.Key{Table: f.Table, Kind: f.Kind, Text: f.Detail}
	})

	for _, group := range groups {
		f := group[0]
		where := f.To
		if f.Name != "" {
			where = f.Name + " in " + f.To
		} else if f.Run != "" {
			where = fmt.Sprintf("run %s in %s", f.Run, f.To)
		}
		if f.Table != "" {
			where = "table " + f.Table + ": " + where
		}
		if len(group) > 1 {
			where = bycause.Tables(group, func(f verify.Finding) string { return f.Table }) + ", such as " + where
		}
		fmt.Fprintln(text, ui.OneLine(f.Kind+": "+where+": "+f.Detail))
	}

	if len(groups) < len(problems) {
		fmt.Fprintf(text, "--verbose lists all %d problems\n", len(problems))
	}
}

// writeNotes appends a verification's notes. Unless detailed is set, it abbreviates a long list.
func writeNotes(text *strings.Builder, notes []string, detailed bool) {
	shown := shownOf(notes, detailed)
	for _, note := range shown {
		fmt.Fprintln(text, "note:", ui.OneLine(note))
	}
	if more := len(notes) - len(shown); more > 0 {
		fmt.Fprintf(text, "and %d more notes; --verbose lists them all\n", more)
	}
}

// writeComparedTables appends the results of verify --source. Of a long list, it shows the worst tables
// and the totals, unless detailed is set.
func writeComparedTables(text *strings.Builder, tables []verify.ComparedTable, detailed bool) {
	var failed, skipped, ok []verify.ComparedTable
	for _, t := range tables {
		switch {
		case t.Skipped != "":
			skipped = append(skipped, t)
		case t.OK:
			ok = append(ok, t)
		default:
			failed = append(failed, t)
		}
	}

	worst := shownOf(slices.Concat(failed, skipped, ok), detailed)
	if len(worst) == len(tables) {
		writeComparisons(text, tables)
		return
	}
	writeComparisons(text, worst)
	fmt.Fprintf(text, "%d tables: %d ok, %d failed, %d skipped; --verbose lists them all\n", len(tables), len(ok), len(failed), len(skipped))
}
