package pipeline_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// TestPlanOfARun: the names that a run knows are those of its token, whatever the clock says; its digest is that of the job.
func TestPlanOfARun(t *testing.T) {
	const run = runstate.Token("20261130t013000z7f3a9c1e")
	written := plan.Plan{Source: plan.Source{Path: "/in/{date:%Y%m%d}.csv"},
		Sinks: []plan.Sink{{To: "/out/{date}/{run}"}, {To: "/log/{date:%H%%}/{nobody}"}}}
	of := written.Of(run)
	got := []string{of.Source.Path, of.Sinks[0].To, of.Sinks[1].To}
	if diff := cmp.Diff([]string{"/in/20261130.csv", "/out/2026-11-30/" + string(run), "/log/01%/{nobody}"}, got); diff != "" {
		t.Error(diff)
	}
	if written.Sinks[0].To != "/out/{date}/{run}" {
		t.Errorf("the plan itself has changed: %+v", written.Sinks)
	}
}

func TestKnownDateForm(t *testing.T) {
	for form, want := range map[string]bool{"%Y-%m-%d": true, "week %V of %G": true, "%%": true, "%-d": true, "plain": true, "%!": false, "%": false, "%Y%": false} {
		if got := plan.ValidDateFormat(form); got != want {
			t.Errorf("%q: %t", form, got)
		}
	}
}
