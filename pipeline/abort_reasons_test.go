package pipeline_test

import (
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// The literals are abort reasons as release 641c604 journals them. Never edit them: a coordinator
// must recognize the reasons of older versions, and write reasons that those recognize.
func TestCoordinatorReadsStoredAbortReasons(t *testing.T) {
	const partialRead = "run 20261130t013000z7f3a9c1e was interrupted before all rows were staged; " +
		"this source cannot be resumed, so the run was aborted and nothing was published; run the export again"
	for name, reason := range map[string]struct {
		why  string
		want outcome.Code // Done if the export starts over
	}{
		"partial read":      {partialRead, outcome.Done},
		"slot lost":         {"another process with the same key superseded this run", outcome.Done},
		"yielded":           {"another run committed first", outcome.Done},
		"current slot lost": {publish.ErrSlotLost.Error(), outcome.Done},
		"current yielded":   {runstate.WhyYielded, outcome.Done},
		"other":             {"on_pending: abort", outcome.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, newWorld(t, 1, clusterRows), "k", nil)
			c.drainAt(isPrepared)
			c.expect(t, c.worker().Resume(t.Context(), nil, run.ResumeOptions{Abandon: true, Why: reason.why}), outcome.Done)
			c.finish(reason.want)
			if reason.want == outcome.Done {
				c.checkWhole(t, sourceRows(clusterRows))
			}
		})
	}
}
