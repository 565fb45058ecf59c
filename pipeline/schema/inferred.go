package schema

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/widen"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A table records which of its types were inferred. Unlike a declared type, an inferred one does not
// say that 007 means 7. So the sink never parses text for such a column: the decoder reads it, by the
// rules of inference.

// describe reads the table's columns, and which of them were inferred.
func (t *table) describe(ctx context.Context, at stage.Place) (err error) {
	if redefiner, ok := t.tables.(features.Redefiner); ok {
		t.definition, err = redefiner.Definition(ctx, at)
		t.redefiner = redefiner
		t.columns = t.definition.Columns
		t.inferred = t.definition.Inferred
	} else if tables, ok := t.tables.(features.InferredTables); ok {
		t.columns, t.inferred, err = tables.DescribeInferred(ctx, at)
	} else {
		t.columns, err = t.tables.Describe(ctx, at)
	}
	return err
}

// inferredColumn returns the table's column for a name, if it still has a type that was inferred.
func (t *table) inferredColumn(name string) (own stage.TableColumn, ok bool) {
	if at := t.find(name); at >= 0 && slices.Contains(t.inferred, t.columns[at].Name) {
		own = t.columns[at]
	}
	return own, features.HasSpellings(own.Type) || own.Declared == "decimal"
}

// infers reports whether a column has an inferred type once the run has altered the table.
func (t *table) infers(name string) bool {
	_, inferred := t.inferredColumn(name)
	change := t.change(name)
	return inferred || change != nil && change.Native == features.InferredOrigin
}

// inferredType returns the type in which to read a sampled column for an inferred column of a table.
func inferredType(c columnar.Column, own stage.TableColumn) columnar.Type {
	sampled, stored := c.Type.Kind.Micros(), own.Type.Kind.Micros()
	switch {
	case stored == 0: // a decimal of any size
		need := columnar.Type{Kind: columnar.Decimal}
		if c.Sample != nil {
			need = needed(c.Sample.Extent, need)
		}
		need, _ = widen.Number(need, columnar.Type{Kind: columnar.Decimal, Precision: 1, Scale: 1})
		need.Scale = min(need.Scale, columnar.MaxPrecision)
		return format.Spacious(need)
	case isTimestamp(sampled) && isTimestamp(stored), sampled == columnar.Time && stored == columnar.Time:
		return c.Type // one type of a server may stand for several
	}
	return own.Type
}

func isTimestamp(k columnar.Kind) bool { return k == columnar.Timestamp || k == columnar.TimestampTZ }

func isText(t columnar.Type) bool { return t.Kind == columnar.String || t.Kind == columnar.JSON }

// inferredTarget is an inferred column of a table, and the source column that is copied to it.
type inferredTarget struct {
	source *columnar.Column
	table  *table
	own    stage.TableColumn
}

func (r *resolution) inferredTargets(columns []columnar.Column) (targets []inferredTarget) {
	if !r.rules.text {
		return nil
	}
	for i, outputs := range lineage.Copies(r.Plan.Select, columns) {
		for _, name := range outputs {
			for _, t := range r.tables {
				if own, ok := t.inferredColumn(name); ok {
					targets = append(targets, inferredTarget{&columns[i], t, own})
				}
			}
		}
	}
	return targets
}

// toText returns the change that converts the column to text.
func (x inferredTarget) toText() []Difference {
	text := columnar.Type{Kind: columnar.String}
	return []Difference{{Column: x.own.Name, From: x.own.Declared, To: text.String(), change: stage.ColumnChange{Name: x.own.Name, Type: text}}}
}

// keepInferredTypes handles the undeclared columns whose sample does not confirm the type that a table
// inferred earlier. Their values are judged one by one, unless that would reject most rows.
func (r *resolution) keepInferredTypes(ctx context.Context, now []columnar.Column) error {
	for _, x := range r.inferredTargets(now) {
		c := x.source
		kept := inferredType(*c, x.own)
		if c.Type.Kind == 0 {
			c.Type = kept
			c.Sample = nil
		}
		if c.Declared || c.Sample == nil {
			continue
		}

		c.Type = typeFor(*c, kept)
		d := Difference{Column: c.Name, From: x.own.Declared, source: *c, known: columnar.Column{Type: kept}}
		rejectsRows := r.Plan.RejectsBadRows() && r.canReject(d)
		if isText(c.Type) && !rejectsRows && r.job().TakesDefinition(x.table.sink) { // convertInferred does the rest
			c.Type = columnar.Type{Kind: columnar.String}
			c.Declared = true
			r.Plan.Types = append(slices.Clip(r.Plan.Types), runstate.Column{Name: c.Name, Type: c.Type.String()})
			continue
		}

		if isText(c.Type) && r.Plan.RejectsBadRows() {
			if !rejectsRows {
				return r.refuseText(ctx, x)
			}
			r.warnAboutMisfits([]Difference{d})
		}

		unconfirmed := isText(c.Type) || c.Sample.Integral && spelling.IsInteger(kept.Kind)
		if unconfirmed && r.Plan.Select != "" { // otherwise parseTypes chooses the type
			c.Type = kept
			c.Sample = nil
		}
	}
	return nil
}

// convertInferred plans to convert the inferred columns that the job declares as text, or fails if text
// would be written to an inferred column.
func (r *resolution) convertInferred(ctx context.Context) error {
	source, err := r.Plan.Scope()
	if err != nil || !r.rules.text || !slices.ContainsFunc(source.Columns, func(c columnar.Column) bool { return isText(c.Type) }) {
		return nil // an invalid column is reported elsewhere
	}

	if !r.Plan.Infer && !r.Plan.AddColumns { // nothing else has needed them
		if err := r.describeTables(ctx); err != nil {
			return err
		}
	}

	for _, x := range r.inferredTargets(source.Columns) {
		generated := r.Plan.Columns[indexOf(source.Columns, x.source.Name)].Value != ""
		if !isText(x.source.Type) || generated {
			continue
		}

		change := x.toText()
		_, inCommit := x.table.redefiner.(features.CommitRedefiner)
		followsInCommit := inCommit && r.job().TakesDefinition(x.table.sink)
		if followsInCommit && r.declares(x.source.Name) {
			x.table.edited = append(x.table.edited, x.own.Name)
			r.Changes = append(r.Changes, Change{Table: x.table.sink.To, Diff: Diff{Redefined: change}, sink: x.table.sink})
			if err := r.adoptDefinition(x.table, &Change{tighten: features.Edits{Convert: x.table.edited}}, false); err != nil {
				return err
			}
			continue
		}

		statements, err := r.tryAlter(ctx, x.table, change)
		if err != nil || !r.Plan.Evolve || !r.declares(x.source.Name) {
			return r.refuseText(ctx, x)
		}
		r.Changes = append(r.Changes, Change{Table: x.table.sink.To, Diff: Diff{Widened: change}, DDL: statements, sink: x.table.sink, alter: changesOf(change)})
	}
	return nil
}

// declares reports whether the job declares a column's type, instead of leaving it to inference.
func (r *resolution) declares(name string) bool { return declaresType(r.Plan, name) }

// declaresType is resolution.declares for any plan.
func declaresType(p plan.Plan, name string) bool {
	return !p.Infer || !p.Infers(name) || slices.ContainsFunc(p.Types, named(name))
}

func (r *resolution) refuseText(ctx context.Context, x inferredTarget) error {
	advice, err := r.textAdvice(ctx, x)
	if err == nil {
		err = stage.Refuse(fmt.Errorf("column %s is now text, but the table's type %s was inferred from earlier values, and would lose spellings such as leading zeros; %s",
			x.source.Name, x.own.Declared, advice))
	}
	return outcome.DestinationFailure(x.table.sink.To, err)
}

// textAdvice says how to store a column's values as text.
func (r *resolution) textAdvice(ctx context.Context, x inferredTarget) (string, error) {
	flag := r.Plan.TypeAdvice(r.redeclare(x.source.Name, columnar.Type{Kind: columnar.String})) + r.orderCaveat(r.Plan.Columns, x.source.Name)
	_, err := r.tryAlter(ctx, x.table, x.toText())
	if errors.Is(err, stage.ErrRefused) {
		return "the column cannot be converted to text, so load all keys into a new table, and add: " + flag, nil
	}
	return "to convert the column to text, add: --on-schema-change evolve " + flag, err
}

// AdviseText improves the advice of a run's error, if an inferred column of a table would have lost the
// spelling of the value.
func (resolver *Resolver) AdviseText(ctx context.Context, p plan.Plan, bad *format.DataError) {
	source, err := p.Scope()
	if err != nil || bad.Cause != cause.LostSpelling || p.ManyTables() {
		return
	}

	r := &resolution{Resolver: resolver, Resolution: Resolution{Plan: p}, rules: evolution{text: true}}
	_ = r.describeTables(ctx) // without them, the general fix stands
	for _, x := range r.inferredTargets(source.Columns) {
		if x.source.Name != columnName(p, bad) {
			continue
		}
		if fix, err := r.textAdvice(ctx, x); err == nil {
			bad.Advice = advice.Plain(fix)
		}
	}
}
