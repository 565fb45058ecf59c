package schema

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
)

func isRowKind(c columnar.Column) bool { return c.Name == stage.RowKind }

// checkChangelog validates the final columns of a plan that upserts. Row kinds must not be dropped
// by accident, since every delete would become an upsert. inferred is nil for declared columns.
func checkChangelog(ctx context.Context, p plan.Plan, src source.Source, inferred []columnar.Column) error {
	if !slices.ContainsFunc(p.Sinks, plan.Sink.Upserts) {
		return nil
	}
	schema, err := p.Schema()
	if err != nil || len(schema.Columns) == 0 {
		return nil // an invalid select list is reported elsewhere
	}
	var problems []error
	for _, s := range p.Sinks {
		if s.Upserts() {
			problems = append(problems, stage.CheckChangelog(schema.Columns, s.Records.PrimaryKey)...)
		}
	}
	dropped := p.Select != "" || !p.ReadsRowKind()
	if dropped && !slices.ContainsFunc(schema.Columns, isRowKind) && !p.Mentions(stage.RowKind) {
		if inferred == nil {
			inferred, _ = src.Infer(ctx) // columns may be declared because inference fails
		}
		if slices.ContainsFunc(inferred, isRowKind) {
			problems = append(problems, errors.New("the source's "+stage.RowKind+" is not exported, so its deletes would become upserts; add it to the columns, as a string"))
		}
	}
	if len(problems) > 0 {
		return outcome.Fail(outcome.Usage, "", errors.Join(problems...)).
			Because("the changelog's columns do not suit its destinations")
	}
	return nil
}
