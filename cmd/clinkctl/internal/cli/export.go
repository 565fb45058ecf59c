package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/internal/message/manual"
)

// export and mirror are run, with the job given as a shorthand.

const (
	exportCommand = "export"
	mirrorCommand = "mirror"
)

// startsRuns reports whether a command is run under one of its names.
func startsRuns(cmd *cobra.Command) bool {
	return slices.Contains([]string{"run", exportCommand, mirrorCommand}, cmd.Name())
}

func newExportCommand(a *app) *cobra.Command {
	cmd := newRunCommand(a)
	cmd.Use = "export SOURCE... DESTINATION"
	cmd.Short = "Copy rows between files, databases and object stores"
	cmd.Long = "SOURCE and DESTINATION are each a file, a directory (end it with /), a URL, env:NAME for a URL in a variable, " +
		"or - for a pipe. A file's extension selects its format: csv, tsv, json, ndjson, parquet or xlsx, with .gz or .zst for " +
		"compressed text. A missing table is created. Between two databases, the default is every table.\n\n" +
		"It is safe to repeat the command, also after a crash. A single file is replaced. A directory or table is not changed " +
		"again unless a flag says how. plan, status, verify and the other commands take the same SOURCE and DESTINATION."
	cmd.Example = `  clinkctl export orders.csv orders.parquet
  clinkctl export 'orders-*.csv' lake/ --format parquet --incremental files

  # With DB=postgres://user@host/shop (or mysql://..., or sqlite://shop.db)
  clinkctl export orders.csv env:DB --mode upsert --primary-key id
  clinkctl export env:DB orders.xlsx --table orders --where 'amount > 0'
  clinkctl export env:DB 'backup/{table}.csv.gz'
  clinkctl export env:DB new/ --table orders --cursor id
  clinkctl export env:DB 's3://lake/orders/dt={key}/' --key '{date-1}' \
    --query 'SELECT * FROM orders WHERE day = {key}'`
	return cmd
}

func newMirrorCommand(a *app) *cobra.Command {
	cmd := newRunCommand(a)
	cmd.Use = "mirror SOURCE DESTINATION"
	cmd.Short = "Keep a copy of a database current"
	cmd.Long = "SOURCE is the URL of a PostgreSQL, MySQL or MariaDB database, or env:NAME for a URL in a variable. DESTINATION " +
		"is another such database, or an Iceberg catalog.\n\n" +
		"The first run copies the tables. Each later run applies the inserts, updates, deletes and schema changes since the last, " +
		"from the source's log (change data capture), so schedule the command. After a crash, repeat it. PostgreSQL needs " +
		"wal_level = logical, and keeps its log until the job has read it or is retired.\n\n" +
		"The other commands take the same arguments with --mirror. Guide: " + manual.Mirror
	cmd.Example = `  # With SHOP=postgres://user@host/shop and REPORTS=postgres://user@bi/reports
  clinkctl mirror env:SHOP env:REPORTS
  clinkctl mirror env:SHOP env:REPORTS --table orders,customers

  # Check both servers first; compare every row; retire the job
  clinkctl doctor env:SHOP env:REPORTS --mirror
  clinkctl verify env:SHOP env:REPORTS --mirror --source
  clinkctl position env:SHOP env:REPORTS --mirror --drop-slot --yes`
	return cmd
}

// shorthandFlags are the flags in the help of export and mirror, which fits two screens.
var shorthandFlags = map[string][]flagSummary{
	exportCommand: {
		{"table", "NAME", "Table to read or write; a,b or 'a_*' reads several"},
		{"query", "SQL", "Query to read; {key} in it is a parameter"},
		{"where", "CONDITION", "Keep only these rows, such as 'amount > 0'"},
		{"select", "COLUMNS", "Output columns, such as 'id, lower(email) AS email'"},
		{"type", "NAME:TYPE", "Type of a column, such as zip:string"},
		{"from-format", "FORMAT", "Of a source whose name has none; a pipe's is csv"},
		{"format", "FORMAT", "Of the output, to a directory or a pipe"},
		{"partition-by", "COLUMNS", "Write Hive partitions, such as region,date(ts)"},
		{"output-delimiter", "CHAR", "Such as ';'; by default a comma, or --delimiter"},
		{"rejects-to", "DIR", "With --on-bad-row reject, where bad rows go"},
		{"check", "CONDITION", "Publish only if true, such as 'sum(amount) > 0'"},
		{"overwrite", "", "Redo this export, and replace its earlier rows"},
		{"mode", "MODE", "append adds to earlier rows; upsert updates by key"},
		{"key", "KEY", "Export once for each key; '{date-1}' is yesterday"},
		{"keys", "FIRST..LAST", "Backfill a range, such as '{date-7}..{date-1}'"},
		{"cursor", "COLUMN", "Export only rows that are new by this ID or time"},
		{"lag", "DURATION", "A row waits until its time is this old; default 5m"},
		{"incremental", "files", "Export only source files that are new"},
		{"dry-run", "", "Show the plan without writing anything"},
		{"quiet", "", "Print only warnings and errors, for cron"},
	},
	mirrorCommand: {
		{"table", "PATTERNS", "Tables to mirror, such as 'sales.*'; default: all"},
		{"exclude-tables", "PATTERNS", "Tables to leave out, such as '*.tmp_*'"},
		{"resync", "PATTERN", "Copy these tables again"},
		{"name", "NAME", "Needed for a second mirror between two databases"},
		{"timeout", "DURATION", "Stop after this time; the next run continues"},
		{"dry-run", "", "Show the plan without writing anything"},
		{"quiet", "", "Print only warnings and errors, for cron"},
	},
}

// shorthandHelp returns the help of export or mirror.
func shorthandHelp(cmd *cobra.Command, width int) string {
	var text strings.Builder
	fmt.Fprintf(&text, "Usage: %s\n\n%s\n\n%s\n\n", cmd.UseLine(), cmd.Example, wordWrap(cmd.Long, width))
	text.WriteString("Common flags:\n" + summarizeFlags(cmd, shorthandFlags[cmd.Name()]))
	text.WriteString("\nIt takes every flag of run: see clinkctl run --help, or clinkctl help flags.\n")
	return text.String()
}
