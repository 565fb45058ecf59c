package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// flagSummary describes a flag on one line of 80 columns.
type flagSummary struct{ name, value, summary string }

// commonFlags are the flags that -h shows for a command that takes a job, if it has them.
var commonFlags = []flagSummary{
	{"from", "SOURCE", "File, directory, glob, URL, env:NAME or - for stdin"},
	{"from-table", "NAME", "Table to read, if the source is a database"},
	{"from-tables", "PATTERN", "Several tables to read, such as 'public.*'"},
	{"query", "SQL", "Query to read; {key} in it is a parameter"},
	{"to", "DESTINATION", "File, directory, URL, env:NAME, or - as in - >FILE"},
	{"format", "FORMAT", "csv, tsv, json, ndjson, parquet, xlsx or lines"},
	{"table", "NAME", "Table to load, if the destination is a database"},
	{"mode", "MODE", "How to load it: append, replace or upsert"},
	{"on-schema-change", "ACTION", "On change: extend, fail, add, evolve or follow"},
	{"name", "NAME", "Job name, for status, history and forget"},
	{"key", "KEY", "Export this batch once; '{date-1}' is yesterday"},
	{"keys", "FIRST..LAST", "Backfill a range, such as '{date-7}..{date-1}'"},
	{"overwrite", "", "Redo an export and delete its previous files"},
	{"cursor", "COLUMN", "Export only new rows, by this column"},
	{"incremental", "KIND", "Only new data: files, cursor, changes or bookmark"},
	{"mirror", "", "Replicate a whole database (CDC)"},
	{"set", "PATH=VALUE", "Any job setting, such as notify.failure=env:HOOK"},
	{"quiet", "", "Print only warnings and errors"},
	{"rows", "N", "Number of rows to print"},
}

// briefHelp returns the help for -h.
func briefHelp(cmd *cobra.Command) string {
	var text strings.Builder
	examples := strings.Split(cmd.Example, "\n")
	fmt.Fprintf(&text, "%s\n\nUsage: %s\n%s\n\nCommon flags:\n", cmd.Short, cmd.UseLine(), strings.Join(examples[:min(2, len(examples))], "\n"))
	fmt.Fprintf(&text, "%s\nFor more, use: %s --help\n", summarizeFlags(cmd, commonFlags), cmd.CommandPath())
	return text.String()
}

// summarizeFlags lists those of the flags that a command has.
func summarizeFlags(cmd *cobra.Command, flags []flagSummary) string {
	var text strings.Builder
	for _, f := range flags {
		if flag := cmd.Flags().Lookup(f.name); flag != nil && !flag.Hidden {
			fmt.Fprintf(&text, "  %-26s %s\n", "--"+f.name+" "+f.value, f.summary)
		}
	}
	return text.String()
}
