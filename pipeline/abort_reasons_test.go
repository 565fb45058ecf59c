package pipeline_test

import (
	"testing"

	"github.com/clinkctl/clinkctl/pipeline"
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
		want pipeline.Code // Done if the export starts over
	}{
		"partial read":      {partialRead, pipeline.Done},
		"slot lost":         {"another process with the same key superseded this run", pipeline.Done},
		"yielded":           {"another run committed first", pipeline.Done},
		"current slot lost": {publish.ErrSlotLost.Error(), pipeline.Done},
		"current yielded":   {runstate.WhyYielded, pipeline.Done},
		"other":             {"on_pending: abort", pipeline.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, newWorld(t, 1, clusterRows), "k", nil)
			c.drainAt(isPrepared)
			c.expect(t, c.worker().Resume(t.Context(), nil, pipeline.ResumeOptions{Abandon: true, Why: reason.why}), pipeline.Done)
			c.finish(reason.want)
			if reason.want == pipeline.Done {
				c.checkWhole(t, sourceRows(clusterRows))
			}
		})
	}
}
