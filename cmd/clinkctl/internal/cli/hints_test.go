package cli

import (
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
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
	csv := func(mapping string) advice.Setting { return advice.Option("csv", "%s", mapping) }
	for want, s := range map[string]advice.Setting{
		"--max-folders":                            advice.Key("max_folders"),
		"--checkpoint-rows":                        advice.Key("checkpoint.rows"),
		"manifest_to":                              advice.Key("manifest_to"),
		"--on-bad-row reject":                      advice.Value("on_bad_row", "reject"),
		"--commit checkpoint":                      advice.Value("commit", "checkpoint"),
		"--replace ours":                           advice.Value("replace", "ours"),
		"--create-table":                           advice.Value("create_table", "true"),
		"use --set source.detect=false":            advice.Value("source.detect", "false").Set(),
		`use --null '' --null '\N' --null=-`:       csv(`null: ["", "\\N", "-"]`).Set(),
		`use --set 'source.csv.null=""'`:           csv(`null: ""`).Set(),
		"use --delimiter tab":                      csv(`delimiter: "\t"`).Set(),
		"use --delimiter '}'":                      csv(`delimiter: "}"`).Set(),
		"--skip 1 --set 'source.csv.header=[...]'": csv("skip: 1, header: [...]"),
		"use --set source.csv.trim=true":           csv("trim: true").Set(),
		"use --set source.parquet.missing=null":    advice.Option("parquet", `missing: "null"`).Set(),
		"use --set sinks.0.csv.nul=keep":           csv("nul: keep").OfSink().Set(),
		"use --set sinks.0.s3.checksum=md5":        advice.Value("checksum", "md5").Set(),
		"use --set source.gcs.anonymous=true":      advice.Value("anonymous", "true").Set(),
		"--set sinks.0.s3.retries=2":               advice.Option("s3", "retries: 2"),
		"set retries: 2":                           advice.Value("retries", "2").Set(), // two connectors have it
	} {
		if got := hintConsole(t, true).spell(s); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := hintConsole(t, false).spell(s); got != s.String() {
			t.Errorf("with a job file: got %q, want %q", got, s)
		}
	}
}

func TestConnectorOptionsHaveTheirPath(t *testing.T) {
	for want, s := range map[string]advice.Setting{
		"sinks.0.s3.retries":         advice.ConnectorKey("s3", "retries"),
		"--set source.gcs.retries=2": advice.ConnectorValue("gcs", "retries", "2"),
		"--set 'sinks.0.s3.acl=a b'": advice.ConnectorValue("s3", "acl", "a b"),
		"sftp.upload=direct":         advice.ConnectorValue("sftp", "upload", "direct"), // not in the job
	} {
		for _, flagsOnly := range []bool{true, false} {
			if got := hintConsole(t, flagsOnly).spell(s); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	}
}

func TestServerErrorsHaveARemedy(t *testing.T) {
	reply := func(why cause.Cause) error { return cause.Reply{Err: io.EOF, Cause: why} }
	for want, err := range map[string]error{
		"password":          reply(cause.Authentication),
		"name of the":       reply(cause.MissingDatabase),
		"grant":             reply(cause.Privilege),
		"server is running": syscall.ECONNREFUSED,
	} {
		if got := remedyFor(fmt.Errorf("read orders: %w", err)); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	}
}

func TestHintsForJobFiles(t *testing.T) {
	for want, s := range map[string]advice.Setting{
		"on_schema_change: add":     advice.Flags("--on-schema-change add"),
		"lag":                       advice.Flags("--lag"),
		"source.sample_rows: 30000": advice.Flags("--sample-rows 30000"),
		"create_table: true":        advice.Flags("--create-table"),
		"source.hive_partitioning: true and on_empty: fail": advice.Flags("--hive-partitioning true", "--on-empty fail"),
		"--on-empty fail --overwrite":                       advice.Flags("--on-empty fail", "--overwrite"),
		"--subtasks 2":                                      advice.Flags("--subtasks 2"), // given on the command line
	} {
		if got := hintConsole(t, false, "--subtasks=1").spell(s); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := hintConsole(t, true).spell(s); got != s.String() {
			t.Errorf("with flags: got %q, want %q", got, s)
		}
	}
}

func TestCommittedExportDoesNotExpire(t *testing.T) {
	var text strings.Builder
	summarize(&text, outcome.Result{Run: "r", Outcome: runstate.Done, Label: "exactly_once until 2026-12-01T01:30:00Z"}, false)
	if !strings.HasSuffix(text.String(), "guarantee: exactly_once\n") {
		t.Error(text.String())
	}
}
