package status

import (
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/runstate"
)

func TestYieldedRunCountsAsSuccess(t *testing.T) {
	const run = "20261130t013000z7f3a9c1e"
	for why, want := range map[string]bool{runstate.WhyYielded: true, "bad row": false} {
		state := &runstate.State{Begun: &runstate.Begun{Run: run}, Decision: runstate.Abort, Why: why, Ended: &runstate.Ended{Outcome: runstate.Aborted}}
		s := Run{Ended: time.Unix(1, 0)}
		s.fill(state)
		failed := hasFailed(state, nil)
		if failed == want || s.LastSuccess().IsZero() == want {
			t.Errorf("%s: failed %v, success at %v", why, failed, s.LastSuccess())
		}
	}
}
