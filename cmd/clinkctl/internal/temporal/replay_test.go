//go:build !slim

package temporal

import (
	"log/slog"
	"path/filepath"
	"testing"

	"go.temporal.io/sdk/worker"
)

// TestReplay checks that today's code can continue workflows that earlier versions started. The
// histories come from `temporal workflow show --output json`. Add new ones; never regenerate them.
// Those named after a release were recorded by TestUpgrade of e2e/temporal, with -histories.
func TestReplay(t *testing.T) {
	histories, err := filepath.Glob("testdata/*.json")
	if err != nil || len(histories) == 0 {
		t.Fatalf("no histories: %v", err)
	}
	for _, history := range histories {
		replayer := worker.NewWorkflowReplayer()
		registerWorkflows(replayer)
		if err := replayer.ReplayWorkflowHistoryFromJSONFile(slog.New(slog.DiscardHandler), history); err != nil {
			t.Errorf("%s: %v", history, err)
		}
	}
}
