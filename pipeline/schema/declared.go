package schema

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// wantedColumns returns those of the source's columns that the plan exports, under their output names.
// Those with a declared type have it, and are marked Declared.
func (r *resolution) wantedColumns(found []columnar.Column) (wanted []columnar.Column, err error) {
	p := r.Plan
	if slices.ContainsFunc(p.Sinks, func(s plan.Sink) bool { return fmt.Sprint(s.Options["compat"]) == "true" }) {
		for i, c := range found { // Spark cannot read nanosecond timestamps
			found[i] = c.Transform(func(c *columnar.Column) { c.Type.Kind = c.Type.Kind.Micros() })
		}
	}

	if len(p.Selected) == 0 {
		wanted = found
		if err := r.checkRareColumns(p, found); err != nil {
			return nil, err
		}
	}

	for _, d := range r.declarations() {
		c := columnar.Column{Name: d.Name}
		at := r.find(found, cmp.Or(d.From, d.Name))
		if d.Type != "" {
			if c, err = plan.ParseColumn(d); err != nil {
				return nil, err
			}
			c.Declared = !r.isRetypedAtSource(d)
			if at >= 0 {
				c.Sample = found[at].Sample
			}
		} else if at >= 0 {
			c = found[at]
			c.Name = d.Name
		}

		if len(p.Selected) == 0 {
			if at >= 0 {
				wanted[at] = c
			} else if r.mayHide(found) {
				wanted = append(wanted, c)
			}
			continue
		}

		switch {
		case at >= 0, c.Declared, len(found) == 0:
			wanted = append(wanted, c)
		case !p.AddColumns && !r.missingIsNull():
			return nil, notFound(d.Name, found)
		}
	}

	return wanted, r.checkRenames(wanted)
}

// declarations returns the job's list of columns, with the types that were declared for them later, or else
// only those types.
func (r *resolution) declarations() []runstate.Column {
	p := r.Plan
	if len(p.Selected) == 0 {
		return p.Types
	}

	all := slices.Clone(p.Selected)
	for _, d := range p.Types {
		if at := slices.IndexFunc(all, named(d.Name)); at >= 0 {
			all[at] = d
		} else {
			all = append(all, d)
		}
	}
	return all
}

// mayHide reports whether the source can have a column that inference has not found.
func (r *resolution) mayHide(found []columnar.Column) bool {
	return len(found) > 0 && r.rules.text && !r.rules.untyped && r.rows >= r.Plan.SampleLimit()
}

// checkRenames fails if a column is renamed to the name of another column of the source.
func (r *resolution) checkRenames(wanted []columnar.Column) error {
	for _, d := range r.Plan.Types {
		i := indexOf(wanted, d.Name)
		if d.From == "" || i < 0 {
			continue
		}

		isTaken := !wanted[i].Declared || indexOf(wanted[i+1:], d.Name) >= 0
		if isTaken {
			return outcome.Failf(outcome.Usage, nil, "cannot rename column %s to %s, which the source also has; choose another name", d.From, d.Name).
				Because(cause.DuplicateColumn)
		}
	}
	return nil
}

// find returns the index of the source column that a declared name stands for, or -1.
func (r *resolution) find(found []columnar.Column, name string) int {
	at := indexOf(found, name)
	if at < 0 && r.Plan.Source.ConvertsNames() {
		at = indexOf(found, r.Plan.Source.ConvertName(name))
	}
	ignoresCase := r.rules.untyped || r.Plan.Source.Options["case"] == "ignore"
	if at < 0 && ignoresCase {
		at = slices.IndexFunc(found, func(c columnar.Column) bool { return format.Folded(strings.TrimSpace(c.Name)) == format.Folded(name) })
	}
	return at
}

func indexOf(columns []columnar.Column, name string) int {
	return slices.IndexFunc(columns, func(c columnar.Column) bool { return c.Name == name })
}

func named(name string) func(runstate.Column) bool {
	return func(c runstate.Column) bool { return c.Name == name }
}

// applyDeclarations puts the plan's columns in the selected order, and gives them their declarations.
// A declared name that neither the source nor an earlier export has is an error.
func (r *resolution) applyDeclarations(found []columnar.Column) error {
	p := &r.Plan
	if len(p.Columns) == 0 && len(found) == 0 {
		return nil
	}

	var selected []runstate.Column
	for _, d := range r.declarations() {
		at := slices.IndexFunc(p.Columns, named(d.Name))
		switch {
		case at < 0 && len(found) > 0 && !r.inTable(d.Name):
			return notFound(cmp.Or(d.From, d.Name), found)
		case at < 0:
			continue
		case d.Type != "":
			p.Columns[at] = d
		}
		selected = append(selected, p.Columns[at])
	}

	if len(p.Selected) > 0 {
		p.Columns = selected
	}
	return nil
}

func notFound(name string, found []columnar.Column) error {
	var names []string
	for _, c := range found {
		names = append(names, c.Name)
	}
	return outcome.Failf(outcome.Usage, nil, "column %q was not found in the source, which has %s; check the name, or declare it with its type in %s", name, outcome.Abbreviate(names), advice.Key("source.columns")).Because(cause.Columns)
}

// missingIsNull reports whether the job itself says that a missing column is NULL.
func (r *resolution) missingIsNull() bool {
	missing, given := r.Plan.Source.Options["missing"]
	return given && missing != "fail"
}
