package plan

import (
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
)

// A Projection yields the plan's Columns, and then hidden columns that only the Program reads: one for
// each of rowLiterals, and one for each of spelledColumns. They are derived from the plan, so no journal,
// manifest or schema comparison has them, and * does not select them.

func isRowVariable(name string) bool { return name == VarFile || name == VarPath || name == VarRow }

// isRowLiteral reports whether an expression is a string with a variable that only the source knows.
func isRowLiteral(e *sqlparse.Expr) bool {
	return e.Op == sqlparse.String && slices.ContainsFunc(sqlparse.Variables(e.String()), isRowVariable)
}

// expressionsUse reports whether the filter or the select list has a variable for which match is true.
func (p Plan) expressionsUse(match func(name string) bool) bool {
	return slices.ContainsFunc(sqlparse.Variables(p.Where), match) || slices.ContainsFunc(sqlparse.Variables(p.Select), match)
}

// rowLiterals returns the distinct texts of the row literals in the filter and the select list. A job
// that declares its columns has none, because decoding it has turned them into columns with a Value.
func (p Plan) rowLiterals() (texts []string) {
	if !p.expressionsUse(isRowVariable) {
		return nil
	}

	where, _ := sqlparse.ParseExpr(p.Where) // Program reports errors
	items, _ := sqlparse.ParseItems(p.Select)
	walk(where, items, func(e *sqlparse.Expr) {
		if isRowLiteral(e) && !slices.Contains(texts, e.Text) {
			texts = append(texts, e.Text)
		}
	})
	return texts
}

func walk(where *sqlparse.Expr, items []sqlparse.Item, visit func(*sqlparse.Expr)) {
	where.Walk(visit)
	for _, item := range items {
		item.Expr.Walk(visit)
	}
}

// addHidden appends the hidden columns to the projected ones.
func (pr *Projection) addHidden(p Plan) error {
	for _, text := range p.rowLiterals() {
		column := columnar.Column{Name: text, Type: columnar.Type{Kind: columnar.String}}
		pr.columns = append(pr.columns, projected{Column: column, from: -1, value: text, isLiteral: true})
	}
	if !p.Source.KeepSpelling {
		return nil
	}

	scope, err := p.Scope()
	if err != nil {
		return err
	}
	pr.addSpellings(p.spelledColumns(scope.Columns))
	return nil
}

// expand returns the text of a generated column for the given values of its variables.
func (c *projected) expand(value func(name string) string) string {
	if c.isLiteral {
		return template.ExpandSQL(c.value, value)
	}
	return Expand(c.value, value)
}

// Expressions is a filter and a select list, with the columns of a Projection that they refer to.
type Expressions struct {
	Where *sqlparse.Expr
	Items []sqlparse.Item
	Scope transform.Scope
}

// Expressions parses the filter and the select list, and makes them refer to the hidden columns.
func (p Plan) Expressions() (x Expressions, err error) {
	x.Scope, err = p.Scope()
	if err != nil {
		return x, err
	}

	var invalid *sqlparse.Error
	x.Where, invalid = sqlparse.ParseExpr(p.Where)
	if invalid != nil {
		return x, invalid
	}
	x.Items, invalid = p.items()
	if invalid != nil {
		return x, invalid
	}

	own := x.Scope.Columns
	literals, spelled := p.rowLiterals(), p.spelledColumns(own)
	if len(literals)+len(spelled) == 0 {
		return x, nil
	}

	x.Items = transform.ExpandStars(x.Items, own)
	for _, text := range literals {
		x.addRowLiteral(text)
	}
	if len(spelled) == 0 {
		return x, nil
	}

	// An error lists the columns, so an invalid job gets none with the names of spellings.
	if _, errs := transform.Compile(x.Where, x.Items, x.Scope); len(errs) > 0 {
		return x, nil
	}
	useSpellings(x.Items, own, spelled)
	for _, s := range spelled {
		x.Scope.Columns = append(x.Scope.Columns, columnar.Column{Name: spelledPrefix + own[s.index].Name, Type: s.text})
	}
	return x, nil
}

// addRowLiteral replaces a row literal with a new column.
func (x *Expressions) addRowLiteral(text string) {
	name := text
	for slices.Contains(transform.Names(x.Scope.Columns), name) {
		name += "'"
	}
	x.Scope.Columns = append(x.Scope.Columns, columnar.Column{Name: name, Type: columnar.Type{Kind: columnar.String}})

	walk(x.Where, x.Items, func(e *sqlparse.Expr) {
		if e.Op == sqlparse.String && e.Text == text {
			e.Op = sqlparse.Column
			e.Text = name
			e.Literal = text
		}
	})
}
