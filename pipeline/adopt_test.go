package pipeline_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate/objects/objectstest"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// Two hosts find a commit record whose run is missing from their shared state. One stalls at a
// request to the state while the other finishes the run. The stalled one must report success or a
// lock, never an interrupted run.
func TestConcurrentAdoption(t *testing.T) {
	committed, p := small(t, *seed)
	committed.dieAt(t, p, "k", 1, func(op vfs.Op) bool {
		return op.Modifies() && strings.Contains(strings.ToLower(op.Path), "manifest")
	})

	locked := 0
	sweepEvery(t, 1, func(t *testing.T, k int) bool {
		w, store := committed.fork(), objectstest.New()
		var rival []outcome.Result
		stalling := &stopping{Memory: store, at: k, onStop: func() {
			rival = w.elsewhere(store).Run(t.Context(), p, "k", 0)
		}}

		stalled := w.elsewhere(stalling).Run(t.Context(), p, "k", 0)
		switch outcome.WorstOf(stalled) {
		case outcome.Locked:
			locked++
		case outcome.Done:
		default:
			t.Errorf("the stalled host: %s", show(stalled))
		}

		w.expect(t, rival, outcome.Done)
		w.checkWhole(t, sourceRows(smallRows))
		return rival != nil
	})

	if locked == 0 {
		t.Fatal("the stalled host never lost the run")
	}
}
