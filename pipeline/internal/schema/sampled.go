package schema

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// maxRareColumns is the most inferred columns that hardly any record has.
const maxRareColumns = 1000

// wantedColumns returns those of the source's columns that the plan exports. Selected columns with
// a declared type have Kind 0 until withDeclared restores them.
func (resolver *Resolver) wantedColumns(spec plan.Plan, found []columnar.Column) ([]columnar.Column, error) {
	if slices.ContainsFunc(spec.Sinks, func(s plan.Sink) bool { return fmt.Sprint(s.Options["compat"]) == "true" }) {
		for i, c := range found { // Spark cannot read nanosecond timestamps
			found[i] = c.Transform(func(c *columnar.Column) { c.Type.Kind = c.Type.Kind.Micros() })
		}
	}
	if len(spec.Selected) == 0 {
		return found, resolver.checkRareColumns(spec, found)
	}
	var names []string
	for _, c := range found {
		names = append(names, c.Name)
	}
	var wanted []columnar.Column
	for _, s := range spec.Selected {
		var c columnar.Column
		if s.Type == "" && len(found) > 0 {
			at := slices.Index(names, s.Name)
			if k, _ := resolver.evolution(spec); at < 0 && (k.untyped || spec.Source.Options["case"] == "ignore") {
				at = slices.IndexFunc(names, func(name string) bool { return format.Folded(strings.TrimSpace(name)) == format.Folded(s.Name) })
			}
			if at < 0 {
				return nil, outcome.Failf(outcome.Usage, "", "column %q was not found in the source, which has %s; check the name, or declare its type", s.Name, outcome.Abbreviate(names))
			}
			c = found[at]
		}
		c.Name = s.Name
		wanted = append(wanted, c)
	}
	return wanted, nil
}

// withDeclared returns the plan's columns in the selected order, with their declarations.
func withDeclared(spec plan.Plan) []runstate.Column {
	if len(spec.Selected) == 0 {
		return spec.Columns
	}
	columns := slices.Clone(spec.Selected)
	for _, c := range spec.Columns {
		if at := slices.Index(columns, runstate.Column{Name: c.Name}); at >= 0 {
			columns[at] = c
		}
	}
	return columns
}

// checkRareColumns rejects JSON whose keys are data, since the cost of exporting it grows with the
// square of its size. Jobs that have already exported such columns are exempt.
func (resolver *Resolver) checkRareColumns(spec plan.Plan, found []columnar.Column) error {
	var rare []string
	for _, c := range found {
		if c.Sample != nil && c.Sample.Rare {
			rare = append(rare, fmt.Sprintf("%.40q", c.Name))
		}
	}
	if len(rare) <= maxRareColumns || spec.Source.Detected.Off {
		return nil
	}
	runs, err := resolver.Store.WorkingSet(spec.Name)
	if err != nil {
		return err
	}
	for _, r := range runs {
		if b := r.Begun(); b != nil && r.View.State.Decision == runstate.Commit {
			if then, err := plan.Decode(b.Plan); err != nil || len(then.Columns) >= len(found) {
				return err
			}
		}
	}
	return outcome.SourceFailure(&format.DataError{File: spec.Source.Path, Offset: format.Unplaced, Advice: format.AdviceKeys,
		Reason: "the JSON keys look like data, not column names: hardly any records share " + outcome.Abbreviate(rare)})
}

// warnAboutTypes logs the columns whose inferred type says less than the source does.
func (resolver *Resolver) warnAboutTypes(columns []columnar.Column, copied bool) {
	for _, c := range columns {
		if c.Sample != nil && c.Sample.Warning != "" && (!copied || c.Sample.EvenIfCopied) {
			resolver.Log.Warn(fmt.Sprintf("column %s %s", c.Name, c.Sample.Warning))
		}
	}
}

// restated restates a newly inferred type in the terms of the previous run's type, where the
// source can be read as either. Values that do not fit are still rejected when they are read.
func (k evolution) restated(column columnar.Column, then columnar.Type) columnar.Type {
	now := column.Type
	_, nowFixed := fixed(now)
	_, thenFixed := fixed(then)
	switch {
	case now.Kind.IsNanos() && !then.Kind.IsNanos() && (!k.text || then.Kind == columnar.String):
		now.Kind = now.Kind.Micros()
	case !k.text:
	case then.Kind.IsNanos():
		now.Kind = now.Kind.Nanos()
	case then.Kind == columnar.Float64 && (nowFixed || now.Kind == columnar.Float64),
		then.Kind == columnar.Int64 && k.fixedSchema && column.Sample != nil && column.Sample.Integral:
		return then
	case now.Kind == columnar.Float64 && now.Precision > 0 && thenFixed:
		now.Kind = columnar.Decimal
	}
	return now
}
