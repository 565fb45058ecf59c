package cli

import (
	"bytes"
	"cmp"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/setting"
	"github.com/clinkctl/clinkctl/stage"
)

// hintConsole has the job flags, and a source and a sink on different object stores.
func hintConsole(t *testing.T, flagsOnly bool, args ...string) *app {
	a := &app{console: console{flagsOnly: flagsOnly, jobFile: !flagsOnly, flags: pflag.NewFlagSet("", pflag.ContinueOnError), formats: []string{"csv", "parquet"}}}
	config.AddFlags(a.flags, config.JobOptions()...)
	if err := a.flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	a.backends = []stage.Backend{
		{Name: "s3", Scheme: "s3", Options: []setting.Key{{Path: "checksum"}, {Path: "retries"}}},
		{Name: "gcs", Scheme: "gs", Options: []setting.Key{{Path: "anonymous"}, {Path: "retries"}}},
	}
	a.locateConnectors(plan.Plan{Source: plan.Source{Path: "gs://in/a.csv"}, Sinks: []plan.Sink{{To: "s3://out/"}}})
	return a
}

func TestHintsForFlags(t *testing.T) {
	for message, want := range map[string]string{
		"increase max_folders":                     "increase --max-folders",
		"lower max_run and max_downtime.":          "lower --max-run and --max-downtime.",
		"set on_bad_row: reject (rejects_to)":      "set --on-bad-row reject (--rejects-to)",
		"see checkpoint.rows, or manifest_to":      "see --checkpoint-rows, or manifest_to",
		"needs commit: checkpoint":                 "needs --commit checkpoint",
		"or set replace: ours to":                  "or set --replace ours to",
		"set create_table: true":                   "set --create-table",
		"set source.detect: false":                 "use --set source.detect=false",
		`set csv: {null: ["", "\\N", "-"]}`:        `use --null '' --null '\N' --null=-`,
		`set csv: {null: ""}`:                      `use --set 'source.csv.null=""'`,
		`Set csv: {delimiter: "\t"}`:               "Use --delimiter tab",
		`set csv: {delimiter: "}"}`:                "use --delimiter '}'",
		`with csv: {skip: 1, header: [...]}`:       "with --skip 1 --set 'source.csv.header=[...]'",
		`set csv: {trim: true}, or {case: x}`:      "use --set source.csv.trim=true, or --set source.csv.case=x",
		`set parquet: {missing: "null"}`:           "use --set source.parquet.missing=null",
		"set the sink's csv: {nul: keep}":          "use --set sinks.0.csv.nul=keep",
		"set checksum: md5 or checksum: none":      "use --set sinks.0.s3.checksum=md5 or --set sinks.0.s3.checksum=none",
		"set anonymous: true":                      "use --set source.gcs.anonymous=true",
		"use s3: {retries: 2}":                     "use --set sinks.0.s3.retries=2",
		`if \" is a quote, set csv: {escape: "x"}`: `if \" is a quote, use --set source.csv.escape=x`,
		"set retries: 2":                           "",
		`column max_run has "a max_run b"`:         "",
		`"set csv: {skip: 1}" is not a date`:       "",
		"max_run.csv a/max_run --set max_run=1":    "",
		"run `clinkctl run --where max_run`":       "",
		"a.csv:1: column skip: 1 is too small":     "",
	} {
		if got, want := hintConsole(t, true).forUser(message), cmp.Or(want, message); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := hintConsole(t, false).forUser(message); got != message {
			t.Errorf("with a job file: got %q, want %q", got, message)
		}
	}
}

func TestHintsForJobFiles(t *testing.T) {
	for message, want := range map[string]string{
		"a is new; --on-schema-change add accepts it":  "a is new; on_schema_change: add accepts it",
		"increase --lag and retry":                     "increase lag and retry",
		"use --sample-rows 30000.":                     "use source.sample_rows: 30000.",
		"or use --create-table to create it":           "or use create_table: true to create it",
		"use --hive-partitioning true --on-empty fail": "use source.hive_partitioning: true and on_empty: fail",
		"use --on-bad-row reject --rejects-to dir":     "",
		"use --overwrite to replace it":                "",
		"use --subtasks 2":                             "", // given on the command line
	} {
		if got, want := hintConsole(t, false, "--subtasks=1").forUser(message), cmp.Or(want, message); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestWarningsNameTheJob(t *testing.T) {
	for _, kind := range []string{"text", "json"} {
		var out bytes.Buffer
		c := &console{err: ui.NewTerminal(&out, func(string) string { return "" }), jobText: "--from in/ --to out/"}
		if err := c.setLog(kind); err != nil {
			t.Fatal(err)
		}
		c.log.With("job", "j").Warn("use `clinkctl position " + pipeline.JobArguments + " --yes`")
		if !strings.Contains(out.String(), "`clinkctl position --from in/ --to out/ --yes`") || strings.Count(out.String(), "\n") != 1 {
			t.Errorf("%s: %s", kind, &out)
		}
	}
}

func TestCommittedExportDoesNotExpire(t *testing.T) {
	var text strings.Builder
	summarize(&text, pipeline.Result{Run: "r", Outcome: runstate.Done, Label: "exactly_once until 2026-12-01T01:30:00Z"})
	if !strings.HasSuffix(text.String(), "guarantee: exactly_once\n") {
		t.Error(text.String())
	}
}
