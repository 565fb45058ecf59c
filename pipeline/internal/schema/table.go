package schema

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// tableColumns returns the columns in which to parse a text source for the plan's first existing
// table, or nil if there is none.
func (resolver *Resolver) tableColumns(ctx context.Context, p plan.Plan, inferred []columnar.Column) ([]runstate.Column, error) {
	k, err := resolver.evolution(p)
	if err != nil || !k.text || p.Select != "" {
		return nil, err
	}
	for _, s := range p.Sinks {
		backend, err := resolver.Catalog.Backend(s.To)
		if err != nil || backend.Columns == nil {
			continue // opening the sink reports the error
		}
		written, rowKind := slices.Clone(inferred), slices.IndexFunc(inferred, isRowKind)
		if s.Upserts() {
			written = slices.DeleteFunc(written, isRowKind)
		}
		done := stall.Wait(ctx, "read the columns of destination", s.To)
		columns, err := backend.Columns(ctx, resolver.Sinks.Localize(s.Place()), written)
		done()
		if err != nil {
			return nil, outcome.DestinationFailure(s.To, err)
		}
		// A table that is the only sink parses the text itself, so it accepts all that its server does.
		if len(p.Sinks) == 1 && p.Where == "" && p.Source.EffectiveOptions()["decimal"] != "," && !backend.TypedColumns {
			for i := range columns {
				columns[i].Type = columnar.Type{Kind: columnar.JSON}
				if k.untyped {
					columns[i].Type.Kind = columnar.String
				}
			}
		}
		if columns != nil && len(written) < len(inferred) {
			columns = slices.Insert(columns, rowKind, inferred[rowKind])
		}
		if columns != nil {
			return evolution{}.fresh(columns), nil
		}
	}
	if p.OnlyUpserts() { // the columns of a changelog vary from run to run: deletes have only keys
		return k.fresh(inferred), nil
	}
	return nil, nil
}
