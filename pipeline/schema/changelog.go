package schema

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
)

func isRowKind(c columnar.Column) bool { return c.Name == stage.RowKind }

// respellKeys gives the primary key and the version column of each upserted sink the spelling of the
// exported columns, where the job's differs only in case.
func (r *resolution) respellKeys() {
	p := &r.Plan
	if !slices.ContainsFunc(p.Sinks, plan.Sink.Upserts) {
		return
	}

	var exported []stage.TableColumn
	for _, c := range p.OutputColumns() {
		exported = append(exported, stage.TableColumn{Name: c.Name})
	}
	respell := func(name string) string {
		if at := tablechange.FindColumn(exported, name); at >= 0 {
			return exported[at].Name
		}
		return name
	}

	p.Sinks = slices.Clone(p.Sinks)
	for i, s := range p.Sinks {
		if !s.Upserts() {
			continue
		}

		records := *s.Records
		records.PrimaryKey = nil
		records.VersionColumn = respell(records.VersionColumn)
		var key []any
		for _, name := range s.Records.PrimaryKey {
			records.PrimaryKey = append(records.PrimaryKey, respell(name))
			key = append(key, respell(name))
		}
		if slices.Equal(records.PrimaryKey, s.Records.PrimaryKey) && records.VersionColumn == s.Records.VersionColumn {
			continue
		}

		r.recordShape(s)
		shape := maps.Clone(s.Shape)
		shape["primary_key"] = key
		if records.VersionColumn != "" {
			shape["version_column"] = records.VersionColumn
		}
		p.Sinks[i].Shape = shape
		p.Sinks[i].Records = &records
	}
}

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
		return outcome.Fail(outcome.Usage, nil, errors.Join(problems...)).
			Because(cause.ChangelogColumns)
	}
	return nil
}
