package job

import (
	"slices"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// Converting a name twice does not change it. So the job may call a column by either name: all that it
// mentions are converted here, before the source's are known.

const columnNamesKey = "source.column_names"

// columnNameStyle reads source.column_names.
func (d *decoding) columnNameStyle(s *section, p *plan.Plan) {
	if style := s.choice("column_names", "keep", "snake_case"); style != "keep" {
		p.Source.ColumnNames = style
	}
}

// convertDeclared converts the names of declared columns, except those that the job has chosen itself.
func convertDeclared(src plan.Source, columns []runstate.Column) {
	for i, c := range columns {
		name := src.ConvertName(c.Name)
		if c.From != "" || c.Value != "" || name == c.Name {
			continue
		}

		// A declared column need not be in the sample, which then cannot tell its name in the source.
		columns[i].Name = name
		if c.Type != "" {
			columns[i].From = c.Name
		}
	}
}

// convertListed converts the names in source.columns.
func (d *decoding) convertListed(s *section, p *plan.Plan) {
	written := slices.Clone(p.Columns)
	convertDeclared(p.Source, p.Columns)

	for i, c := range p.Columns {
		first := slices.IndexFunc(p.Columns, func(o runstate.Column) bool { return o.Name == c.Name })
		if written[first].Name != written[i].Name {
			s.problem("columns", "%q and %q would both be named %s; give one of them another name, and its own as from",
				written[first].Name, written[i].Name, c.Name)
		}
	}
}

// convertTypes converts the names in source.types. The last declaration of a name still counts.
func convertTypes(p *plan.Plan) {
	convertDeclared(p.Source, p.Types)

	var last []runstate.Column
	for _, c := range p.Types {
		last = append(slices.DeleteFunc(last, func(o runstate.Column) bool { return o.Name == c.Name }), c)
	}
	p.Types = last
}

// convertReferences converts the names of the source's columns in a filter and a select list.
func convertReferences(p *plan.Plan, where *sqlparse.Expr, items []sqlparse.Item) {
	if !p.Source.ConvertsNames() {
		return
	}

	visit := func(e *sqlparse.Expr) {
		isQualifiedStar := e.Op == sqlparse.Star && e.Text != ""
		if e.Op == sqlparse.Column || isQualifiedStar {
			e.Text = referenceTo(p, e.Text)
			return
		}

		for i, name := range e.Exclude {
			e.Exclude[i].Text = referenceTo(p, name.Text)
		}
		for i, item := range e.Replace {
			e.Replace[i].Name = referenceTo(p, item.Name)
		}
	}

	where.Walk(visit)
	for _, item := range items {
		item.Expr.Walk(visit)
	}
}

// referenceTo returns the name of the column that an expression means by a name.
func referenceTo(p *plan.Plan, name string) string {
	converted := p.Source.ConvertName(name)
	declared := slices.Concat(p.Columns, p.Types)
	var names []string
	for _, c := range declared {
		names = append(names, c.Name)
	}

	renamed := slices.IndexFunc(declared, func(c runstate.Column) bool { return c.From == name })
	if renamed >= 0 && converted != name && !slices.Contains(names, name) {
		return names[renamed]
	}
	if at := sqlparse.Lookup(names, name); at >= 0 {
		return names[at]
	}
	return converted
}

// completeColumnNames checks that the job can convert names, and has the source sampled for its own.
// The sinks must have been decoded.
func (d *decoding) completeColumnNames(p *plan.Plan) {
	if !p.Source.ConvertsNames() {
		return
	}
	if p.CapturesChanges() {
		d.problem(columnNamesKey, "cannot be used with change capture, which follows columns by their names in the source; remove it, and rename columns with %s",
			advice.Key("select"))
		return
	}

	// Without a header, fields have no names, and declared columns match by position.
	if header, err := decode.Bool(p.Source.Options["header"]); err == nil && !header {
		for _, columns := range [][]runstate.Column{p.Columns, p.Selected} {
			for i, c := range columns {
				if p.Source.ConvertName(c.From) == c.Name {
					columns[i].From = ""
				}
			}
		}
		nameFields(p)
		return
	}

	if len(p.Columns) > 0 {
		p.Selected = p.Columns
		p.Columns = nil
		p.Infer = true
	}
}
