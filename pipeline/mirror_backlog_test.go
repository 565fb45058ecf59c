package pipeline_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runindex"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

func TestLaterStepsOfABacklogCostNoMore(t *testing.T) {
	t.Parallel()
	const early, late = runindex.Threshold + 5, runindex.Threshold + 25

	w := newShop(t, byLog)
	w.job["step_bytes"] = 1
	w.sync()
	for range late + 1 {
		trade(w)
	}

	var operations atomic.Int64
	w.mem.OnOp(func(op vfs.Op) vfs.Fault {
		if !strings.Contains(op.Path, "ping") { // pings depend on real time
			operations.Add(1)
		}
		return vfs.Fault{}
	})

	type cost struct{ operations, journals int }
	var steps []cost
	w.command(func(e *pipeline.Engine, p plan.Plan) {
		e.OnRun = func(string) { steps = append(steps, cost{int(operations.Swap(0)), pipeline.CachedRuns(e)}) }
		w.expect(e.Run(w.context(), p, "", 0), outcome.Done)
	})
	w.checkEqual()

	// The count may vary a little, but not by an operation for each step in between.
	grows := steps[late].operations-steps[early].operations >= late-early
	if grows || steps[late].journals > steps[early].journals {
		t.Errorf("step %d costs %+v, but step %d costs %+v", early, steps[early], late, steps[late])
	}
}
