package plan

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/internal/sqlparse"
	"github.com/clinkctl/clinkctl/runstate"
)

// expressions returns the filter and the items of the select list. Program reports their errors.
func (p Plan) expressions() (all []*sqlparse.Expr) {
	if where, _ := sqlparse.ParseExpr(p.Where); where != nil {
		all = append(all, where)
	}
	items, _ := sqlparse.ParseItems(p.Select)
	for _, item := range items {
		all = append(all, item.Expr)
	}
	return all
}

func refers(e *sqlparse.Expr, column string) bool {
	return e.Op == sqlparse.Column && strings.EqualFold(e.Text, column)
}

// uses counts the references to a column, and those of them that only pass it to a column of text.
func (p Plan) uses(column string) (all, asText int) {
	for _, root := range p.expressions() {
		if root.Op == sqlparse.CheckedCast && root.Type.Kind == columnar.String && refers(root.Args[0], column) {
			asText++
		}
		root.Walk(func(e *sqlparse.Expr) {
			if refers(e, column) {
				all++
			}
		})
	}
	return all, asText
}

// Mentions reports whether an expression reads a column by its name.
func (p Plan) Mentions(column string) bool {
	all, _ := p.uses(column)
	return all > 0
}

// OnlyAsText reports whether the select list assigns a column to VARCHAR, and nothing else reads it.
func (p Plan) OnlyAsText(column string) bool {
	all, asText := p.uses(column)
	return all > 0 && all == asText
}

// OnlyCasts reports whether a column is used, and only in casts that cannot fail, to types that accept allows.
func (p Plan) OnlyCasts(column string, accept func(to columnar.Type) bool) bool {
	return p.onlyPasses(column, func(e *sqlparse.Expr) bool {
		infallible := e.Op == sqlparse.TryCast || e.Op == sqlparse.Cast && e.Type.Kind == columnar.String
		return infallible && accept(e.Type)
	})
}

// OnlyParses reports whether a column is used, and only as the text of strptime or try_strptime.
func (p Plan) OnlyParses(column string) bool {
	return p.onlyPasses(column, func(e *sqlparse.Expr) bool { return e.Op == sqlparse.Call && strings.HasSuffix(e.Text, "strptime") })
}

// onlyPasses reports whether a column is used, and only as the first operand of expressions that accept allows.
func (p Plan) onlyPasses(column string, accept func(*sqlparse.Expr) bool) bool {
	passed, forwarded := 0, p.Select == ""
	for _, root := range p.expressions() {
		forwarded = forwarded || root.Op == sqlparse.Star && !root.Changes(column)
		root.Walk(func(e *sqlparse.Expr) {
			if accept(e) && len(e.Args) > 0 && refers(e.Args[0], column) {
				passed++
			}
		})
	}
	all, _ := p.uses(column)
	return !forwarded && all > 0 && all == passed
}

// Multiplies reports whether an operand of a product reads a column.
func (p Plan) Multiplies(column string) (found bool) {
	for _, root := range p.expressions() {
		root.Walk(func(e *sqlparse.Expr) {
			if e.Op == "*" && !found {
				e.Walk(func(e *sqlparse.Expr) { found = found || refers(e, column) })
			}
		})
	}
	return found
}

// Comparison is a column that an expression compares with a string literal.
type Comparison struct {
	Column, Literal string
	Ordered         bool // not only for equality
}

// Comparisons returns those of the filter and the select list, with the values of their variables.
func (p Plan) Comparisons() (all []Comparison) {
	visit := func(e *sqlparse.Expr) {
		ordered := slices.Contains([]sqlparse.Op{"<", "<=", ">", ">=", sqlparse.Between}, e.Op)
		column := slices.IndexFunc(e.Args, func(arg *sqlparse.Expr) bool { return arg.Op == sqlparse.Column })
		if column < 0 || !ordered && !slices.Contains([]sqlparse.Op{"=", "<>", sqlparse.In, sqlparse.Distinct}, e.Op) {
			return
		}
		for _, arg := range e.Args {
			if arg.Op == sqlparse.String {
				all = append(all, Comparison{e.Args[column].Text, sqlparse.Expand(arg.Text, func(name string) string { return p.Vars[name] }), ordered})
			}
		}
	}
	for _, root := range p.expressions() {
		root.Walk(visit)
	}
	return all
}

// Warnings describes the values that the select list may change although it does not say so.
func (p Plan) Warnings() []string {
	if p.Where, p.Vars = "", nil; !strings.Contains(p.Select, "CAST(") {
		return nil
	}
	if program, _ := p.Program(); program != nil { // validation reports the error
		return program.Warnings
	}
	return nil
}

// SameDay reports whether two runs have the same values of the {date} variables that choose the plan's rows.
func (p Plan) SameDay(a, b runstate.Token) bool {
	text := p.Where
	if p.InDuckDB() {
		text += " " + p.Source.Query
	}
	return !slices.ContainsFunc(sqlparse.Variables(text), func(name string) bool { return name != VarRun && RunVariable(name, a) != RunVariable(name, b) })
}
