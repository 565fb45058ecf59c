package cli

import (
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/plan"
)

func TestDisplayedPlanHidesUnsetVariablesOfRoute(t *testing.T) {
	t.Setenv("BASTION_KEY", "set")
	const route = "ssh_host=jump&ssh_key_file=env%3ABASTION_KEY&ssh_key_passphrase="
	shown := displayedPlan(plan.Plan{Sinks: []plan.Sink{{Route: route + "env%3Ahunter2"}}})
	if got, want := shown.Sinks[0].Route, route+"env:(not set)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
