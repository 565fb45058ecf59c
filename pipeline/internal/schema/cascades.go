package schema

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/cascade"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// findCascades records in the plan where the deletes of delete_missing lead. For one of many tables, the
// caller completes that with CheckCascades.
func (r *resolution) findCascades(ctx context.Context) error {
	p := &r.Plan
	p.Resolved.Cascades = nil
	for _, s := range p.RowSinks() {
		backend, _ := r.Catalog.Backend(s.To) // opening the sink reports the error
		finder, hasForeignKeys := backend.Tables.(features.CascadeFinder)
		if !hasForeignKeys || !s.Upserts() || !s.Records.DeleteMissing {
			continue
		}

		var c cascade.Cascade
		var err error
		c.Setting, _ = s.Reach[cascade.Option].(string)
		done := stall.Wait(ctx, "read the foreign keys of destination", s.To)
		c.Table, c.Reached, err = finder.FindCascades(ctx, r.Sinks.Localize(s.Place()))
		done()

		// A plan that can do without the answer is still shown. Its run reports the error.
		if err != nil && c.Setting == cascade.Fail {
			return outcome.DestinationFailure(s.To, err)
		}
		p.Resolved.Cascades = append(p.Resolved.Cascades, c)
	}

	if isOneOfMany(*p) {
		return nil
	}
	return CheckCascades(p)
}

// CheckCascades takes the plans of all tables of a job, and fails for a cascade that the job refuses. It first
// removes the job's own tables with delete_missing from the cascades, because their exported rows are protected.
func CheckCascades(tables ...*plan.Plan) error {
	isOwn := map[string]bool{}
	for _, p := range tables {
		for _, c := range p.Resolved.Cascades {
			isOwn[c.Table] = true
		}
	}

	for _, p := range tables {
		for i := range p.Resolved.Cascades {
			c := &p.Resolved.Cascades[i]
			c.Reached = slices.DeleteFunc(c.Reached, func(name string) bool { return isOwn[name] })
			if len(c.Reached) > 0 && c.Setting == cascade.Fail {
				return outcome.Failf(outcome.Usage, "", "%s, and the job has on_cascade: fail; nothing was changed. "+
					"Remove ON DELETE from those keys, or accept it with on_cascade: allow", cascade.Problem(*c)).Because(cause.Unpublishable)
			}
		}
	}
	return nil
}
