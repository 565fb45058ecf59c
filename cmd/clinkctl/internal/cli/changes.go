package cli

import (
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
)

// summarizeChanges writes the counts of a destination if it is an upsert sink or a replaced table.
func summarizeChanges(text *strings.Builder, r outcome.Result, to string) {
	for _, c := range r.Removed {
		if c.To == to {
			fmt.Fprintf(text, "    replaced %s: %s removed\n", ui.EscapeLine(replacedRows(c.Scope)), ui.Plural(c.Rows, "row", "rows"))
		}
	}

	for _, c := range r.Changes {
		if c.To != to {
			continue
		}
		fmt.Fprintf(text, "    %s read: %s, %s, %s netted away", ui.Plural(r.Rows, "row", "rows"),
			ui.Plural(c.Upserts, "upsert", "upserts"), ui.Plural(c.Deletes, "delete", "deletes"), ui.Plural(c.Netted, "row", "rows"))
		if c.Skipped > 0 {
			fmt.Fprintf(text, ", %s skipped", ui.Plural(c.Skipped, "older row", "older rows"))
		}
		if c.Missing > 0 {
			fmt.Fprintf(text, "; %s deleted", ui.Plural(c.Missing, "missing key", "missing keys"))
		}
		text.WriteByte('\n')
	}
}

// replacedRows describes the rows that a replace with this replace_where removes.
func replacedRows(scope string) string {
	if scope == "" {
		return "the whole table"
	}
	return "the rows where " + scope
}
