package schema

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// fileSinks returns the plan's sinks that write its rows to files.
func fileSinks(p plan.Plan) []plan.Sink {
	return slices.DeleteFunc(slices.Clone(p.RowSinks()), func(s plan.Sink) bool { return s.Records != nil })
}

// isOneOfMany reports whether a plan is that of one table in a job of many.
func isOneOfMany(p plan.Plan) bool { return len(p.Sinks) > 0 && p.Sinks[0].Under != "" }

// committedPlan returns the plan of the job's latest commit that shows its output, or nil if the state has none.
func (r *resolution) committedPlan() *plan.Plan {
	if r.previous.hasReadState {
		return r.previous.committed
	}
	r.previous.hasReadState = true

	runs, _ := r.runs(r.Plan, false) // the run reports an unreadable state
	for _, e := range slices.Backward(r.Store.WithCommit(runs, r.Latest)) {
		if !e.Committed() {
			continue
		}

		then, err := plan.Decode(e.Begun().Plan)
		lacksColumns := then.Infer && len(then.Columns) == 0
		if err == nil && !lacksColumns {
			r.previous.committed = &then
			break
		}
	}
	return r.previous.committed
}

// appliedBefore reports whether a risk applied to the job's previous export: whether that had an affected
// sink and an affected column. Records that were copied unparsed may have had any column.
//
// Without the state, the destination's manifests decide. The search for the job's columns has usually
// read them already.
func (r *resolution) appliedBefore(ctx context.Context, affectsSink func(plan.Sink) bool, affectsColumn func(runstate.Column) bool) bool {
	hasColumn := func(columns []runstate.Column) bool {
		return len(columns) == 0 || slices.ContainsFunc(columns, affectsColumn)
	}

	if then := r.committedPlan(); then != nil {
		return slices.ContainsFunc(fileSinks(*then), affectsSink) && hasColumn(then.OutputColumns())
	}

	for _, s := range fileSinks(r.Plan) {
		if !affectsSink(s) {
			continue
		}
		if x := r.previous.published(ctx, s); x != nil && x.Relevance > history.Unrelated && hasColumn(x.Manifest.Columns) {
			return true
		}
	}
	return false
}
