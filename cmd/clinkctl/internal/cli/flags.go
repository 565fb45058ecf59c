package cli

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/format"
)

// option is a setting with its job file path, flag and environment variable.
type option struct {
	path string // path in the job file, "" if none; 0 stands for any list element
	flag string // "" derives it from the path; fileOnly means no flag
	help string
}

// fileOnly marks settings without a flag or variable. They can still be given with --set.
const fileOnly = "-"

// jobKeys lists every job file setting. Flags, variables, help, docs/job-file.md and
// docs/job.schema.json are generated from it. Sink flags apply to the first sink.
//
// To add a setting, decode it in pipeline/job, add it here and run TestPages with -update.
// Types, defaults and choices come from the decoder. Formats and backends describe their own
// options.
func jobKeys() []option {
	return []option{
		{"name", "", "Job name (default: the job file's name)"},
		{"owns", fileOnly, "Earlier names of this job, whose exports forget and --overwrite may delete whatever their source; --owns adds to the list"},
		{"guarantee", "", "Fail unless the destination supports this guarantee"},
		{"source", fileOnly, "Data to export"},
		{"sinks", fileOnly, "Destinations; one two-phase commit covers all of them"},
		{"checkpoint", fileOnly, "Checkpoint size; a new output file starts when any limit is reached"},
		{"vars", fileOnly, "Template variables: {day: 2026-11-30} defines {day}, as does --var day=2026-11-30"},
		{"source.path", "from", "Source: a file, directory, glob or URL (repeat it for several), a database URL, env:NAME for a database URL in a variable, or - for stdin"},
		{"source.table", "from-table", "Database table or view to export"},
		{"source.query", "query", "SQL query to export; template variables such as {key} become bound parameters"},
		{"source.command", "from-command", "Shell command whose output is exported if it exits with status 0; a list in a job file runs without a shell"},
		{"source.format", "from-format", "Source format (default: from the file extension)"},
		{"source.encoding", "encoding", "Encoding of a text source, such as windows-1252 (default: UTF-8, or as a byte order mark says)"},
		{"source.compression", "compression", "Compression of a text source, if its extension does not show it"},
		{"source.detect", fileOnly, "Detect dialects and partition columns (default: true, unless the job's previous export did not)"},
		{"source.hive_partitioning", "hive-partitioning", "Read name=value directories as columns: true or false (default: true for a new job)"},
		{"on_schema_change", "", "Action if the source has columns that the previous export lacks; add appends them as nullable"},
		{"source.columns", "columns", "Column names with optional types, such as id,amount:decimal(18,2)! where ! means NOT NULL"},
		{"source.columns.0.name", fileOnly, "Column name"},
		{"source.columns.0.type", fileOnly, "Column type; see docs/types.md"},
		{"source.columns.0.required", fileOnly, "Reject NULL values"},
		{"source.columns.0.from", fileOnly, "Name of the column in the source, if different"},
		{"source.columns.0.format", fileOnly, "Format of a date, time or timestamp in a CSV or JSON source, such as %d.%m.%Y"},
		{"source.columns.0.decimal", fileOnly, "Decimal separator of this column in a CSV or JSON source: a point or a comma"},
		{"source.columns.0.thousands", fileOnly, "Thousands separator of this column in a CSV or JSON source"},
		{"source.columns.0.cast", fileOnly, "Cast for Parquet and database sources: exact allows any cast and rejects values that do not fit; lossy rounds"},
		{"source.columns.0.value", fileOnly, "Value of a column that is not in the source; may use template variables and {file}, {path}, {row}"},
		{"source.sample_rows", "sample-rows", "Rows to sample when inferring columns"},
		{"where", "", "Export only the rows that satisfy this SQL condition, such as \"amount > 0\""},
		{"select", "", "Output columns as a SQL select list, such as \"id, CAST(ts AS DATE) AS day\" (default: all)"},
		{"source.split_bytes", "", "Split source files larger than this, such as 256MiB (default: based on the number of subtasks)"},
		{"sinks.0.to", "to", "Destination path or URL: a directory, a single file such as orders.csv, a database, a topic or env:NAME"},
		{"sinks.0.table", "table", "Table to load, if the destination is a database"},
		{"sinks.0.mode", "mode", "Add rows to the table, replace its contents atomically, or upsert and delete by key"},
		{"sinks.0.primary_key", "primary-key", "Key columns for mode upsert, such as region,id"},
		{"sinks.0.delete_missing", "delete-missing", "With mode upsert, also delete the keys that are absent from this export"},
		{"sinks.0.create_table", "create-table", "Create the table or topic if it does not exist"},
		{"sinks.0.staging", "staging", "Directory or URL for the spool of a table or topic (default: in the state directory)"},
		{"sinks.0.format", "format", "Output format (default: the source format, or parquet for a database)"},
		{"sinks.0.layout", "layout", "Publish files individually or as one atomic directory"},
		{"sinks.0.marker", "marker", "Name of an empty success marker to publish last, such as _SUCCESS"},
		{"sinks.0.manifest_to", fileOnly, "Directory for manifests (default: the destination)"},
		{"sinks.0.partition_by", "partition-by", "Columns for Hive partitioning, such as dt,region, or year, month, day or hour of one, such as day(ts)"},
		{"sinks.0.max_folders", "max-folders", "Maximum number of partition files that a subtask keeps open"},
		{"sinks.0.max_file_bytes", "max-file-bytes", "Maximum output file size, such as 256MiB (default: one file per checkpoint)"},
		{"sinks.0.replace", "replace", "Policy for an existing single file; ours replaces it atomically if clinkctl wrote it"},
		{"subtasks", "", "Number of parallel writers"},
		{"checkpoint.bytes", "", "Source bytes per checkpoint"},
		{"checkpoint.rows", "", "Rows per checkpoint (default: unlimited)"},
		{"checkpoint.interval", "", "Longest time per checkpoint, such as 1m (default: unlimited)"},
		{"commit", "", "When to publish: once per run, or after each checkpoint, which leaves partial output after a failure"},
		{"incremental", "", "Export only new source files, or only database rows beyond the last cursor value"},
		{"cursor", "", "Column that increases with every new row, such as id or created_at"},
		{"lag", "", "Longest time from assigning a cursor value to committing its row; required with a cursor"},
		{"cursor_zone", "", "Time zone of a cursor column that has none, such as Europe/Berlin"},
		{"start_from", "", "Position for an incremental job's first run: beginning, the last cursor value already exported or, for files, now or a modification time"},
		{"min_age", "", "Leave files modified more recently than this for a later incremental run"},
		{"on_changed_file", "", "Action for a file that changed after an incremental job exported it"},
		{"on_pending", "", "Action for the job's interrupted, uncommitted runs"},
		{"on_source_change", "", "Action if the source has changed since its key was committed; fail exits with code 4"},
		{"on_empty", "", "Action for empty input; skip and write commit the key"},
		{"expect_rows", "", "Fail unless the source has exactly this many records, including rejected and filtered ones"},
		{"min_rows", "", "Fail if fewer rows than this would be exported"},
		{"on_bad_row", "", "Action for an invalid row; fail aborts the run"},
		{"rejects_to", "", "Directory for rejected rows"},
		{"max_rejects", "", "Maximum number of rejected rows"},
		{"commit_wait", "", "How long to retry an unavailable destination during commit"},
		{"max_run", "", "Longest expected run; a longer one logs a warning, and destinations must keep staged files for this plus the maximum downtime"},
		{"max_downtime", "", "Longest expected delay before an interrupted run is resumed"},
		stateOption(), leaseOption(), graceOption(), workersOption(),
	}
}

// jobOptions returns the job settings that have a flag.
func jobOptions() []option {
	return append(slices.DeleteFunc(jobKeys(), func(o option) bool { return o.flag == fileOnly }),
		option{"source.csv.delimiter", "delimiter", "Field delimiter of a CSV source, such as ';' or tab (default: detected)"},
		option{"source.csv.skip", "skip", "Lines to skip above the header of a CSV source (default: detected)"},
		option{"source.csv.null", "null", "Text that means NULL in a CSV source, such as NA; repeat it for several (default: an empty field)"})
}

func stateOption() option {
	return option{"state", "", "State location: a directory, an s3://, gs:// or az:// URL, or sink to keep it at the destination (default: ~/.local/state/clinkctl)"}
}

func leaseOption() option {
	return option{"lease", "", "With state in an object store, time without a heartbeat before another process can take over a run (default: 1m)"}
}

func graceOption() option {
	return option{"grace", "", "Time allowed for a clean stop after a signal or --timeout"}
}

func workersOption() option {
	return option{"workers", "", "Threads for parsing and encoding; does not affect the output (default: one per core)"}
}

// The options below belong to a command and cannot appear in a job file.
func keyOption() option {
	return option{"", "key", "Idempotency key: each key is exported once, however often you retry"}
}
func againOption() option {
	return option{"", "again", "Export a committed key again, as extra copy number `N`"}
}
func waitOption() option {
	return option{"", "wait", "Wait up to this `duration` for a run locked by another process (default 0s)"}
}
func timeoutOption() option {
	return option{"", "timeout", "Stop after this `duration`, as on SIGTERM (default: no limit)"}
}
func progressOption() option {
	return option{"", "progress", "Progress display: auto, bar, lines, json or none (default auto: a bar on a terminal)"}
}
func metricsOption() option {
	return option{"", "metrics-file", "Write Prometheus metrics to this `file` on exit, such as /var/lib/node_exporter/{job}.prom"}
}
func eventsOption() option {
	return option{"", "events", "Append events to this `file` as JSON lines; - for stdout"}
}
func logFormatOption() option {
	return option{"", "log-format", "Log format: text or json (default text)"}
}

// sessionOptions are shared by the commands that modify runs.
func sessionOptions() []option {
	return []option{waitOption(), timeoutOption(), progressOption(), logFormatOption()}
}

// name is the flag's name.
func (o option) name() string {
	if o.flag != "" {
		return o.flag
	}
	return strings.NewReplacer(".", "-", "_", "-").Replace(o.path)
}

// env is the variable's name.
func (o option) env() string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(o.name(), "-", "_"))
}

// envPrefix starts the name of every environment variable.
const envPrefix = "CLINKCTL_"

// unknownVariables warns about CLINKCTL_ variables that match no option. CLINKCTL_TEST_ is
// reserved for tests, and CLINKCTL_VAR_ is set for source commands.
func unknownVariables(environ []string, options []option) (warnings []string) {
	var known []string
	for _, o := range options {
		known = append(known, strings.TrimPrefix(o.env(), envPrefix))
	}
	for _, v := range environ {
		name, _, _ := strings.Cut(v, "=")
		rest, ok := strings.CutPrefix(name, envPrefix)
		if !ok || strings.HasPrefix(rest, "TEST_") || strings.HasPrefix(rest, "VAR_") || slices.Contains(known, rest) {
			continue
		}
		w := "ignoring unknown environment variable " + name
		if near := format.Nearest(rest, known); near != "" {
			w += "; did you mean " + envPrefix + near + "?"
		}
		warnings = append(warnings, w)
	}
	return warnings
}

var inList = regexp.MustCompile(`\.\d+\.`)

// listed reports whether the option is inside a list element, which viper cannot merge.
func (o option) listed() bool { return inList.MatchString(o.path) }

// key is the setting's key for viper.
func (o option) key() string {
	switch {
	case o.path == "":
		return "--" + o.flag
	case o.listed():
		return o.path
	}
	return strings.ReplaceAll(o.path, ".", delimiter)
}

// addFlags registers options as string flags. Their values are validated along with the job
// file.
func addFlags(flags *pflag.FlagSet, options ...option) {
	for _, o := range options {
		flags.Var(&onceValue{repeats: o.path == "source.path" || o.path == "source.csv.null"}, o.name(), o.help)
		if o.name() == "temporal-tls" || o.name() == "create-table" || o.name() == "delete-missing" { // the boolean job keys
			f := flags.Lookup(o.name())
			f.Value, f.NoOptDefVal, f.DefValue = &onceValue{kind: "bool"}, "true", ""
		}
		if o == logFormatOption() {
			flags.BoolP(verboseFlag, "v", false, "Log each step of the commit protocol")
		}
	}
}

var errRepeated = errors.New("the flag can be given only once")

// onceValue is a string flag that rejects repetition, which would silently drop a value.
type onceValue struct {
	text  string
	given bool
	kind  string // type name shown in help

	repeats bool  // the setting takes a list, so repetition is allowed
	all     []any // every value given
}

func (o *onceValue) String() string { return o.text }

// Type implements pflag.Value.
func (o *onceValue) Type() string { return cmp.Or(o.kind, "string") }

// Set implements pflag.Value.
func (o *onceValue) Set(text string) error {
	if o.all = append(o.all, text); o.given && !o.repeats {
		return errRepeated
	}
	o.text, o.given = text, true
	return nil
}
