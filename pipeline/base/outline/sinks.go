package outline

import "github.com/clinkctl/clinkctl/pipeline/plan"

// TableSinks returns the row sinks of a typical table of a job, in the plan's order. Unlike the roots of a
// job of many tables, they have their capabilities.
func TableSinks(p plan.Plan) []plan.Sink {
	if len(p.Rules) > 0 {
		return p.Rules[len(p.Rules)-1].Sinks
	}
	return p.RowSinks()
}
