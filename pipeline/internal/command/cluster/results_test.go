package cluster

import (
	"encoding/json"
	"testing"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
)

func TestResultsForOlderClientsLackNewerFields(t *testing.T) {
	full := storedResult{Result: outcome.Result{
		Code:      outcome.NeedsIntervention,
		Reason:    "a cause",
		Manifests: []string{"a manifest"},
		Losses:    []cursorcheck.Loss{{Kind: cursorcheck.Emptied, To: "a table"}},
	}}
	want := storedResult{Result: outcome.Result{
		Code:   outcome.NeedsIntervention,
		Losses: []cursorcheck.Loss{{Kind: cursorcheck.Emptied}},
	}}

	gotText, _ := json.Marshal(full.forOlderClients())
	wantText, _ := json.Marshal(want)
	if string(gotText) != string(wantText) {
		t.Errorf("got %s, want %s", gotText, wantText)
	}
	if full.Losses[0].To == "" {
		t.Error("the full result was modified")
	}
}

func TestOlderClientsRecognizePostponedTables(t *testing.T) {
	full := storedResult{Result: outcome.Result{Code: outcome.NeedsIntervention, Reason: string(cause.Postponed)}}
	if !full.forOlderClients().Completed() {
		t.Error("a run with postponed tables no longer counts as completed")
	}
}
