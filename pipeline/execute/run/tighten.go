package run

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/schema"
)

// tighten applies the schema changes that have to wait for the run's rows: a replaced table gets its
// source's definition, and a mirror loses the columns that its source has dropped. It does nothing
// if some of the rows were declared lost.
func (ar *Active) tighten(ctx context.Context) error {
	if len(ar.State().Lost()) > 0 {
		return nil
	}

	wasLoaded := func(s plan.Sink) bool {
		sink := slices.IndexFunc(ar.Plan.Sinks, func(own plan.Sink) bool { return own.To == s.To })
		return len(ar.keptAt(sink)) > 0
	}
	resolver := schema.Resolver{Scanner: ar.runner.Scanner}
	return resolver.Tighten(ctx, ar.ID(), ar.tablePlans(), wasLoaded)
}

// undoAlterations reverts what a run that has not committed did to its tables' definitions, unless it
// continues an export whose earlier checkpoints are published.
func (ar *Active) undoAlterations(ctx context.Context) {
	if !ar.State().Begun.Continues() {
		resolver := schema.Resolver{Scanner: ar.runner.Scanner}
		resolver.Undo(ctx, ar.ID(), ar.tablePlans())
	}
}

func (ar *Active) tablePlans() (plans []plan.Plan) {
	for _, s := range ar.streams() {
		plans = append(plans, s.Plan)
	}
	return plans
}
