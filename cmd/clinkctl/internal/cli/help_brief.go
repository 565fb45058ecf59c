package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// commonFlags are the flags that -h shows for a command that takes a job, if it has them. Each
// summary fits on one line of 80 columns.
var commonFlags = []struct{ name, value, summary string }{
	{"from", "SOURCE", "File, directory, glob, URL, database or - for stdin"},
	{"from-table", "NAME", "Table to read, if the source is a database"},
	{"to", "DESTINATION", "Directory, file, URL, database or topic"},
	{"table", "NAME", "Table to load, if the destination is a database"},
	{"format", "FORMAT", "Output format: csv, ndjson, parquet or lines"},
	{"output-compression", "CODEC", "Compress the output, such as with gzip or zstd"},
	{"partition-by", "COLUMNS", "Write a directory per value, such as dt,region"},
	{"select", "LIST", "Output columns, as a SQL select list"},
	{"where", "CONDITION", "Export only the rows that satisfy a SQL condition"},
	{"key", "KEY", "Idempotency key: each key is exported once"},
	{"keys", "FIRST..LAST", "Backfill a range of days or hours, or a comma list"},
	{"state", "LOCATION", "Directory or URL for the journals of runs"},
	{"set", "PATH=VALUE", "Set any job file setting"},
	{"dry-run", "", "Show the plan without writing anything"},
	{"rows", "N", "Number of rows to print"},
}

// briefHelp returns the help for -h, which fits on a screen of 80 by 24.
func briefHelp(cmd *cobra.Command) string {
	var text strings.Builder
	examples := strings.Split(cmd.Example, "\n")
	fmt.Fprintf(&text, "%s\n\nUsage: %s\n%s\n\nCommon flags:\n", cmd.Short, cmd.UseLine(), strings.Join(examples[:min(2, len(examples))], "\n"))
	for _, f := range commonFlags {
		if cmd.Flags().Lookup(f.name) != nil {
			fmt.Fprintf(&text, "  %-26s %s\n", "--"+f.name+" "+f.value, f.summary)
		}
	}
	fmt.Fprintf(&text, "\nFor all flags, use: %s --help\n", cmd.CommandPath())
	return text.String()
}
