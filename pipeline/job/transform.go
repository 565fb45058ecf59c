package job

import (
	"cmp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

var (
	runVariables = []string{plan.VarKey, plan.VarJob, plan.VarRun, plan.VarDate}
	rowVariables = []string{plan.VarFile, plan.VarPath, plan.VarRow}
)

// transform decodes where and select into a normal form, so that equivalent jobs have equal plans.
// With inferred columns, names and types are checked once the source has been sampled.
func (d *decoding) transform(top *section, p *plan.Plan, from *sourceFormat) {
	before := len(d.problems)
	where, err := sqlparse.ParseExpr(top.text("where", ""))
	d.expressionProblems("where", err)
	items, err := sqlparse.ParseItems(top.text("select", ""))
	d.expressionProblems("select", err)
	if where == nil && items == nil {
		return
	}
	convertReferences(p, where, items)

	if !from.declared { // a mistake should not wait for the source
		d.expressionProblems("where", transform.CheckCalls(where)...)
		for _, item := range items {
			d.expressionProblems("select", transform.CheckCalls(item.Expr)...)
		}
	}
	if from.name == copied {
		d.problem("source.format", "lines has no columns for where or select; use one of %s", d.formatsThat(isTyped))
		return
	}

	from.typed = true
	if scope, err := p.Scope(); err == nil && from.declared && len(d.problems) == before {
		items = transform.ExpandStars(items, scope.Columns)
		_, errs := transform.Compile(where, []sqlparse.Item{}, scope)
		d.expressionProblems("where", errs...)
		program, errs := transform.Compile(nil, items, scope)
		d.expressionProblems("select", errs...)
		if len(d.problems) == before {
			for i := range items {
				items[i].Name = program.Output[i].Name
			}
			// DuckDB received only the rows whose columns were all valid.
			keepAll := p.Former != nil && top.values["rejects_to"] != nil
			items = d.simplify(p, where, items, program.Output, keepAll)
		}
	}

	p.Where = where.String()
	p.Select = sqlparse.FormatItems(items)

	// A row of a query in DuckDB has no place in a file or table.
	var perRow []string
	if !p.InDuckDB() {
		perRow = rowVariables
	}
	d.bindVariables("where", p.Where, &p.Source, perRow...)
	d.bindVariables("select", p.Select, &p.Source, perRow...)
}

// checkRowVariables refuses per-row variables in the expressions of a job that reads a log.
func (d *decoding) checkRowVariables(p *plan.Plan) {
	check := func(path, text string) {
		for _, name := range rowVariables {
			if p.CapturesChanges() && slices.Contains(sqlparse.Variables(text), name) {
				d.problem(path, "cannot use {%s}, because a captured change has no place in a file or table; remove it", name)
			}
		}
	}
	check("where", p.Where)
	check("select", p.Select)
}

// expressionProblems reports the errors that are not nil.
func (d *decoding) expressionProblems(path string, errs ...*sqlparse.Error) {
	for _, err := range errs {
		if err != nil {
			d.problem(path, "at %d:%d: %v", err.Pos.Line, err.Pos.Column, err)
		}
	}
}

// bindVariables checks the variables in SQL text and stores the user-defined ones in src. The text
// may use those of the run, and further ones.
func (d *decoding) bindVariables(path, text string, src *plan.Source, further ...string) {
	d.warnUnexpanded(path, text, template.InValue)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(sqlparse.Variables(text)))) {
		if name == plan.VarKey {
			d.stands(path, name) // reports a missing --key
		}
		if d.known(path, name, slices.Concat(runVariables, further)...) && d.own[name] != "" {
			if src.Params == nil {
				src.Params = map[string]string{}
			}
			src.Params[name] = d.own[name]
		}
	}
}

// simplify drops the columns that nothing uses, unless keepAll is set. If the remaining ones can express the select list,
// it merges the list into them and returns nil.
func (d *decoding) simplify(p *plan.Plan, where *sqlparse.Expr, items []sqlparse.Item, output []columnar.Column, keepAll bool) []sqlparse.Item {
	used := map[string]bool{}
	isRowVariable := func(name string) bool { return slices.Contains(rowVariables, name) }
	visit := func(e *sqlparse.Expr) {
		if e.Op == sqlparse.String && slices.ContainsFunc(sqlparse.Variables(e.String()), isRowVariable) {
			e.Op = sqlparse.Column // only the source knows these
			if !used[e.Text] {
				p.Columns = append(p.Columns, runstate.Column{Name: e.Text, Type: "string", Value: d.generatedValue(e.Text)})
			}
		}
		if e.Op == sqlparse.Column {
			used[e.Text] = true
		}
	}
	where.Walk(visit)
	for i := range items {
		items[i].Expr.Walk(visit)
	}

	columns := map[string]runstate.Column{}
	for _, c := range p.Columns {
		columns[c.Name] = c
	}
	for i, item := range items {
		requiredInSource := item.Required && item.Expr.Op == sqlparse.Column && columns[item.Expr.Text].Required
		if requiredInSource {
			items[i].Required = false
		}
	}

	// Unused columns stay if dropping them would change how the source is read.
	needed := slices.DeleteFunc(slices.Clone(p.Columns), func(c runstate.Column) bool { return !used[c.Name] && !c.Required })
	header, err := decode.Bool(p.Source.Options["header"])
	matchedByPosition := err == nil && !header
	failsOnExtra := p.Source.Options["extra"] == "fail"
	readsSource := slices.ContainsFunc(needed, func(c runstate.Column) bool { return c.Value == "" })
	fixed := keepAll || matchedByPosition || failsOnExtra || p.InDuckDB() || !readsSource
	if !fixed {
		p.Columns = needed
	}

	// A column can express an item that is a plain column or a literal, but nothing else.
	var merged []runstate.Column
	renamed := map[string]string{}
	for i, item := range items {
		c := runstate.Column{Type: output[i].Type.String()}
		if item.Expr.Op == sqlparse.Column {
			c = columns[item.Expr.Text]
			renamed[c.Name] = item.Name
			if c.Value == "" {
				c.From = cmp.Or(c.From, c.Name)
			}
		} else {
			c.Value = d.literalValue(item.Expr, output[i].Type)
			if c.Value == "" {
				return items
			}
		}

		if item.Required && where != nil { // it applies only to the rows that pass
			return items
		}
		c.Name = item.Name
		c.Required = output[i].Required
		if c.From == c.Name {
			c.From = ""
		}
		merged = append(merged, c)
	}

	omitsColumns := len(renamed) < len(p.Columns)
	changesFixed := fixed && !slices.Equal(merged, p.Columns)
	if omitsColumns || changesFixed {
		return items
	}

	where.Walk(func(e *sqlparse.Expr) {
		if e.Op == sqlparse.Column {
			e.Text = renamed[e.Text]
		}
	})
	p.Columns = merged
	return nil
}

// generatedValue checks a string literal's variables and returns it as a column's value.
func (d *decoding) generatedValue(text string) string {
	d.warnUnexpanded("select", text, template.InValue)
	for _, name := range plan.VariablesOf(text) {
		d.known("select", name, plan.Variables...)
	}
	return d.expandValue(text)
}

// literalValue returns the column value that is equivalent to an expression of type t, or "".
func (d *decoding) literalValue(e *sqlparse.Expr, t columnar.Type) string {
	if e.Op == sqlparse.Cast && !t.Kind.Spans() {
		e = e.Args[0]
	}
	variables := plan.VariablesOf(e.Text)
	switch {
	case e.Op != sqlparse.String && e.Op != sqlparse.Number && e.Op != sqlparse.Bool:
	case strings.Contains(e.Text, "{{") || len(variables) != len(sqlparse.Variables(e.String())):
	case t.Kind == columnar.String, t.Kind == columnar.Date && len(variables) > 0, new(columnar.Vector).Parse(t, []byte(e.Text)) == nil:
		return d.generatedValue(e.Text)
	}
	return ""
}
