package run

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/internal/schema"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// tighten applies the schema changes that have to wait for the run's rows: a replaced table gets its
// source's definition, and a mirror loses the columns that its source has dropped. It does nothing
// if some of the rows were declared lost.
func (ar *Active) tighten(ctx context.Context) error {
	if len(ar.State().Lost()) > 0 {
		return nil
	}

	var plans []plan.Plan
	for _, s := range ar.streams() {
		plans = append(plans, s.Plan)
	}

	wasLoaded := func(s plan.Sink) bool {
		sink := slices.IndexFunc(ar.Plan.Sinks, func(own plan.Sink) bool { return own.To == s.To })
		return len(ar.keptAt(sink)) > 0
	}
	resolver := schema.Resolver{Scanner: ar.runner.Scanner}
	return resolver.Tighten(ctx, ar.ID(), plans, wasLoaded)
}
