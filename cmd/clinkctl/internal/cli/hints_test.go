package cli

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/runstate"
)

func TestWithFlagNames(t *testing.T) {
	for message, want := range map[string]string{
		"increase max_folders":                  "increase --max-folders",
		"lower max_run and max_downtime.":       "lower --max-run and --max-downtime.",
		"set on_bad_row: reject (rejects_to)":   "set --on-bad-row reject (--rejects-to)",
		"see checkpoint.rows, or manifest_to":   "see --checkpoint-rows, or manifest_to",
		`column max_run has "a max_run b"`:      `column max_run has "a max_run b"`,
		"max_run.csv a/max_run --set max_run=1": "max_run.csv a/max_run --set max_run=1",
	} {
		if got := (&console{flagsOnly: true}).withFlagNames(message); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := new(console).withFlagNames(message); got != message {
			t.Errorf("with a job file: got %q, want %q", got, message)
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
