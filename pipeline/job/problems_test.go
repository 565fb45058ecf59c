package job_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// with is the good job with one setting changed; nil takes it away.
func with(path string, value any) m {
	settings := good()
	elements := strings.Split(path, ".")
	var at any = settings
	for _, e := range elements[:len(elements)-1] {
		switch v := at.(type) {
		case m:
			if v[e] == nil {
				v[e] = m{}
			}
			at = v[e]
		case []any:
			i, _ := strconv.Atoi(e)
			at = v[i]
		}
	}
	last := elements[len(elements)-1]
	switch {
	case value == nil:
		delete(at.(m), last)
	default:
		if list, ok := at.([]any); ok {
			i, _ := strconv.Atoi(last)
			list[i] = value
		} else {
			at.(m)[last] = value
		}
	}
	return settings
}

// TestProblems changes one thing in a good job. Every problem has the line and the path of what was changed, unless where
// says another path.
func TestProblems(t *testing.T) {
	for _, c := range []struct {
		path  string
		value any
		want  string // after "orders.yaml:7: <path>: "
	}{
		{"checkpoint.row", 1, "unknown key; valid keys: bytes, interval, rows"},
		{"source.columns.0.typ", "x", "unknown key; valid keys: cast, decimal, format, from, name, required, thousands, type, value, zone"},

		{"name", "Orders", `invalid name "Orders"; use lower-case letters, digits, dots, underscores and hyphens, starting with a letter or digit`},
		{"name", "../x", `invalid name "../x"; use lower-case letters, digits, dots, underscores and hyphens, starting with a letter or digit`},
		{"name", strings.Repeat("a", 101), "is too long: 101 bytes, limit 100"},
		{"name", "20261130t013000z7f3a9c1e", `"20261130t013000z7f3a9c1e" looks like a run ID; choose another name`},
		{"name", true, "must be a string, got true; put it in quotes"},
		{"name", "", "is empty"},
		{"guarantee", "at_most_once", `unsupported guarantee "at_most_once"; use exactly_once, effectively_once, at_least_once or omit it`},
		{"subtasks", "two", `must be an integer, got "two"`},
		{"subtasks", 1.5, "must be an integer, got 1.5"},
		{"subtasks", 0, "must be from 1 to 1000, got 0"},
		{"on_pending", "abrot", `must be resume or abort, got "abrot"`},
		{"on_empty", "maybe-not", `must be skip, write or fail, got "maybe-not"`},
		{"grace", 8, "must be a duration such as 500ms, 30s or 1h30m, got 8"},
		{"grace", "8", `must be a duration such as 500ms, 30s or 1h30m, got "8"`},
		{"commit_wait", "-1s", "must not be negative, got -1s"},
		{"state", "s3://x", "s3:// cannot hold state; use a local directory, sink, or a backend that can (see clinkctl backends)"},
		{"state", "~/x", `~ is not expanded in "~/x"; use the full path`},
		{"checkpoint", 5, "must be a mapping (key: value), got 5"},
		{"checkpoint.bytes", "512MB", `has an ambiguous unit in "512MB"; use MiB (1048576 bytes)`},
		{"checkpoint.bytes", "1k", `has an ambiguous unit in "1k"; use KiB (1024 bytes)`},
		{"checkpoint.bytes", "lots", `must be a whole number of bytes, KiB, MiB, GiB or TiB, got "lots"`},
		{"checkpoint.bytes", "1.5GiB", `must be a whole number of bytes, KiB, MiB, GiB or TiB, got "1.5GiB"`},
		{"checkpoint.bytes", "99999999999TiB", `is out of range: "99999999999TiB"`},
		{"checkpoint.bytes", 0, "must be at least 1, got 0"},
		{"checkpoint.bytes", []any{}, "must be a whole number of bytes, KiB, MiB, GiB or TiB, got an empty list"},
		{"checkpoint.rows", -1, "must be at least 1, got -1"},

		{"source", "in.csv", `must be a mapping (key: value), got "in.csv"`},
		{"source.path", 3.5, "must be a string, got 3.5; put it in quotes"},
		{"source.path", "s3://b/*.csv", "unsupported source scheme s3://; supported: local paths"},
		{"source.path", "in/**.csv", "** must be a whole path segment, as in in/**/*.csv"},
		{"source.path", "in/[a.csv", `invalid glob "in/[a.csv": unclosed [ or trailing \`},
		{"source.path", "in/{key}/x.csv", "uses {key}, which requires --key"},
		{"source.path", "in/{daet}.csv", "unknown variable {daet}; available variables: {key}, {job}, {run}, {date}"},
		{"source.path", "in/{row}.csv", "unknown variable {row}; available variables: {key}, {job}, {run}, {date}"},
		{"source.path", "in/{date:%!}.csv", "unsupported strftime directive in {date:%!}; use a format such as {date:%Y%m%d}"},
		{"source.path", "in/{date:%Y/%m}.csv", `uses {date:%Y/%m}, which is "2026/11": a variable in a path cannot contain / or \, or be . or ..`},
		{"source.format", "csvv", `must be csv, ndjson, lines or written, got "csvv"`},
		{"source.format", "written", "written is write-only; source formats: csv, ndjson, lines"},
		{"source.csv", "x", `must be a mapping (key: value), got "x"`},
		{"source.csv.delimiter", ";;", `csv option delimiter must be one character other than a line break or NUL; write a control character as \t, \001, \x01 or ^A`},
		{"source.csv.skip", "x", `csv option skip must be an integer, got "x"`},
		{"source.ndjson", m{"x": 1}, "these options apply to ndjson, but the format is csv"},
		{"source.split_bytes", 0, "must be at least 1, got 0"},
		{"source.columns", 5, "must be a list, got 5; for example:\n  columns:\n    - {name: id, type: int64, required: true}\n    - {name: amount, type: \"decimal(18,2)\"}"},
		{"source.columns", "s:struct<id>", `"id>" is not a column definition; write columns like id:int64,amount:decimal(18,2)! (! means required)`},
		{"source.columns", "id:int46", `unknown type "int46"; valid types: bool, int8 to int64, uint8 to uint64, float32, float64, decimal(p,s), date, time, timestamp, timestamptz, time_ns, timestamp_ns, timestamptz_ns, string, binary, uuid, json, list<...>, map<key,value>, struct<name:type,...>`},
		{"source.columns.0", 5, `must be a mapping (key: value), got 5`},
		{"source.columns.0.type", "decimal", `type "decimal" needs a precision and scale, such as decimal(18,2) for 18 digits with 2 decimal places`},
		{"source.columns.0.required", "yes", `must be true or false, got "yes"`},
		{"source.columns.1", m{"name": "id", "type": "string"}, "column id is declared twice"},
		{"source.columns.0.cast", "exact", "the cast exact applies only to typed sources; csv is parsed directly as the declared type, which only lossy changes"},
		{"source.columns.0.cast", "loose", `must be safe, exact or lossy, got "loose"`},
		{"source.columns.0.value", "x", `"x" is not an int64`},
		{"source.columns.0.value", "{fil}", "unknown variable {fil}; available variables: {key}, {job}, {run}, {date}, {file}, {path}, {row}"},
		{"source.columns.1", m{"name": "b", "type": "list<int64>", "value": "[]"}, "value: cannot be of type list<int64>"},
		{"source.columns.1", m{"name": "b", "type": "string", "value": "x", "from": "y"}, "value: cannot be combined with from or cast, which apply to source columns"},
		{"source.columns", []any{m{"name": "a", "type": "int64"}, m{"name": "b", "from": "a", "type": "string"}}, "column b: source column a is already read as int64; declare it once"},
		{"source.zero_dates", "null", "applies only to database sources; remove it"},
		{"source.sample_rows", 0, "must be at least 1, got 0"},
		{"sinks.0.ndjson", m{"compression": "bzip2"}, "compression: bzip2 is read-only; use gzip or zstd"},

		{"sinks", m{"to": "x"}, "must be a list, got a mapping; for example:\n  sinks:\n    - {to: out/, format: parquet}"},
		{"sinks", []any{}, "is empty; set a destination with --to, or sinks: [{to: ...}] in the job file"},
		{"sinks.0", "out/", `must be a mapping (key: value), got "out/"`},
		{"sinks.0.to", "-", "standard output (-) cannot be written exactly once; export to a file or directory, or make it the only destination of preview, or of run without --dry-run"},
		{"sinks.0.to", "s3://b/x", "unsupported backend scheme s3://; supported: local paths, mem://"},
		{"state", "st/{key}", "cannot use {key}; all runs of a job share one fixed state location"},
		{"vars", "day", `must be a mapping (key: value), got "day"`},
		{"vars.Day", "x", "invalid variable name; use lower-case letters, digits and underscores"},
		{"vars.row", "x", "{row} is a built-in variable; choose another name"},
		{"vars.day", "", "is empty"},
		{"vars.day", "x{run}", `invalid value "x{run}": variables cannot contain other variables`},
		{"sinks.0.to", "out/x.csv", "the extension implies csv but the format is ndjson; change the extension, keep it with layout: file, or add a trailing slash for a directory"},
		{"sinks.0.to", "afile/x.ndjson", "/home/ann/afile is a file; expected a directory"},
		{"sinks.0.replace", "ours", "requires a single-file destination, such as orders.csv; files in a directory are never replaced"},
		{"sinks.0.replace", "all", `must be ours or never, got "all"`},
		{"sinks.0.to", "afile", "/home/ann/afile is a file; expected a directory"},
		{"sinks.0.format", "lines", "lines cannot be used with declared columns; use one of csv, ndjson, written, tsv, json, or remove the columns"},
		{"sinks.0.format", "parquet", `must be csv, ndjson, lines, written, tsv or json, got "parquet"`},
		{"sinks.0.max_file_bytes", "1000", "must be at least 1MiB, got 1000"},
		{"sinks.0.max_folders", 5, "requires partition_by"},
		{"sinks.0.partition_by", 5, "must be a list of columns, such as [dt, region], got 5"},
		{"sinks.0.partition_by", []any{}, "is empty; expected a list of columns, such as [dt, region]"},
		{"sinks.0.partition_by", []any{"id", 2}, "must be a list of columns, such as [dt, region], got 2"},
		{"sinks.0.partition_by", "id,", "contains an empty name; expected a list of columns, such as [dt, region]"},
		{"sinks.0.partition_by", "idd", `has unknown column "idd"; the columns are id, zip`},
		{"sinks.0.partition_by", "id, id", `lists "id" twice`},
		{"sinks.0.partition_by", "id, zip", "lists every column, leaving none for the files; partition columns are stored only in directory names"},
	} {
		t.Run(c.path, func(t *testing.T) {
			w := world{files: []string{"/home/ann/afile"}}
			_, problems := decode(t, with(c.path, c.value), at7(c.path), w.env("orders.yaml"))
			at := c.path + ": "
			if _, of, ok := strings.Cut(c.want, ": "); ok && (of != "" && strings.HasPrefix(c.want, "value: ")) {
				at = c.path + "."
			}
			if diff := cmp.Diff("orders.yaml:7: "+at+c.want, strings.Join(problems, "\n")); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// TestProblemsElsewhere is of problems that are not told of what was changed.
func TestProblemsElsewhere(t *testing.T) {
	for name, c := range map[string]struct {
		settings m
		want     string // after "orders.yaml: "
	}{
		"no source": {with("source", nil), "source: is missing; set the files to export with --from, or source.path in the job file"},
		"no path":   {with("source.path", nil), "source.path: is missing; set the files to export (--from)"},
		"no sinks":  {with("sinks", nil), "sinks: is missing; set a destination with --to, or sinks: [{to: ...}] in the job file"},
		"no to":     {with("sinks.0.to", nil), "sinks.0.to: is missing; set a destination path or URL (--to)"},
		"no name":   {with("source.columns.0.name", nil), "source.columns.0.name: is missing"},
		"no type":   {with("source.columns.0.type", nil), "source.columns.0.type: is missing; valid types: bool, int8 to int64, uint8 to uint64, float32, float64, decimal(p,s), date, time, timestamp, timestamptz, time_ns, timestamp_ns, timestamptz_ns, string, binary, uuid, json, list<...>, map<key,value>, struct<name:type,...>"},
		"extension": {with("source.path", "in/x.gz"), "source.format: is missing and the extension .gz is not recognized; use one of csv, ndjson, lines"},
		"none":      {with("source.path", "in/x?"), "source.format: is missing and the path has no extension; use one of csv, ndjson, lines"},
		"missing":   {with("source.path", "in/x"), "source.path: /home/ann/in/x does not exist, so its format cannot be detected; correct the path"},
		"lines":     {with("source.format", "lines"), "source.columns: cannot be used with the lines format; set source.format to one of csv, ndjson"},
		"lines to another format": {m{"source": m{"path": "a.txt"}, "sinks": []any{m{"to": "out", "format": "csv"}}},
			"sinks.0.format: lines has no columns and cannot be converted to csv; set source.format"},
		"lines beside columns": {m{"source": m{"path": "a.csv"}, "sinks": []any{m{"to": "out", "format": "ndjson"}, m{"to": "copy", "format": "lines"}}},
			"sinks.1.format: lines cannot be used when the source or another sink needs columns; use one of csv, ndjson, written, tsv, json"},
	} {
		t.Run(name, func(t *testing.T) {
			_, problems := decode(t, c.settings, at7("nowhere"), world{}.env("orders.yaml"))
			want, _, _ := strings.Cut(c.want, "\norders.yaml: sinks.0.format: ...")
			if diff := cmp.Diff("orders.yaml: "+want, strings.Join(problems, "\n")); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestAllProblemsAtOnce(t *testing.T) {
	settings := m{"nam": "x", "subtasks": "two", "checkpoint": m{"bytes": "1MB"}, "sinks": []any{m{"to": "-", "frmat": "csv"}}}
	_, problems := decode(t, settings, at7("sinks"), world{}.env("orders.yaml"))
	var paths []string
	for _, p := range problems {
		rest := strings.TrimPrefix(strings.TrimPrefix(p, "orders.yaml: "), "orders.yaml:7: ")
		path, _, _ := strings.Cut(rest, ": ")
		paths = append(paths, path)
	}
	slices.Sort(paths)
	want := []string{"checkpoint.bytes", "nam", "sinks.0.frmat", "sinks.0.to", "source", "subtasks"}
	if diff := cmp.Diff(want, paths); diff != "" {
		t.Errorf("%s\n%s", diff, strings.Join(problems, "\n"))
	}
	if !strings.HasPrefix(problems[len(problems)-1], "orders.yaml:7: sinks.0.") {
		t.Errorf("problems are not in the order of their lines: %q", problems)
	}
}

func TestSourceAndDestinationApart(t *testing.T) {
	w := world{links: map[string]string{"/link.csv": "/out/sub0-20261130t013000z7f3a9c1e-000001.csv"}}
	artifacts := "can match output files (such as sub0-20261130t013000z7f3a9c1e-000001.csv) of sinks.0.to"
	for _, c := range []struct{ from, to, want string }{
		{"/data/*.csv", "/data", artifacts},
		{"/data/*.csv", "/data/out", ""},
		{"/data/orders-*.csv", "/data", ""},
		{"/data/*-000012.csv", "/data", "can match output files (such as sub0-20261130t013000z7f3a9c1e-000012.csv) of sinks.0.to"},
		{"/data/sub1-*.csv", "/data", "can match output files (such as sub1-20261130t013000z7f3a9c1e-000001.csv) of sinks.0.to"},
		{"/data/in.csv", "/data", ""},
		{"/*/*.csv", "/data", artifacts},
		{"/data/*/*.csv", "/data/out", artifacts},
		{"/data/*/x.csv", "/data/out", ""},
		{"/data/*", "/data/out", "can match the directory of sinks.0.to"},
		{"/data/*/*/x.csv", "/data/out", ""},
		{"/out/.clinkctl/x.csv", "/out", "can match .clinkctl of sinks.0.to"},
		{"/out/sub0-20261130t013000z7f3a9c1e-000001.csv", "/out", "can match the output file sub0-20261130t013000z7f3a9c1e-000001.csv of sinks.0.to"},
		{"/out/_manifest-20261130t013000z7f3a9c1e.json", "/out", "can match the manifest _manifest-20261130t013000z7f3a9c1e.json of sinks.0.to"},
		{"/link.csv", "/out", "can match the output file sub0-20261130t013000z7f3a9c1e-000001.csv of sinks.0.to"},
		{"/data/*.csv", "mem://data", ""},
	} {
		settings := m{"source": m{"path": c.from, "format": "csv"}, "sinks": []any{m{"to": c.to}}}
		_, problems := decode(t, settings, at7("source.path"), w.env("orders.yaml"))
		want := ""
		if c.want != "" {
			want = "orders.yaml:7: source.path: " + c.want + ", which this job writes; use separate source and destination directories"
		}
		if diff := cmp.Diff(want, strings.Join(problems, "\n")); diff != "" {
			t.Errorf("from %s to %s: %s", c.from, c.to, diff)
		}
	}
}

func TestSinksApart(t *testing.T) {
	w := world{links: map[string]string{"/link": "/a"}}
	for _, c := range []struct {
		a, b string
		bad  bool
	}{
		{"/a", "/a/", true}, {"/a", "/x/../a", true}, {"/a", "/link", true}, {"/a", "/a/.clinkctl", true}, {"/a/.clinkctl/x", "/a", true},
		{"mem://a", "mem://a", true}, {"/a", "/a/b", false}, {"/a", "/ab", false},
	} {
		settings := m{"source": m{"path": "/in.csv"}, "sinks": []any{m{"to": c.a}, m{"to": c.b}}}
		_, problems := decode(t, settings, at7("sinks.1"), w.env("orders.yaml"))
		if got := len(problems) == 1 && strings.HasPrefix(problems[0], "orders.yaml:7: sinks.1.to: is the same destination as sinks.0.to"); got != c.bad {
			t.Errorf("%s and %s: %q", c.a, c.b, problems)
		}
	}
}
