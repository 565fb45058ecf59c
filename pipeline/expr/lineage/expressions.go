package lineage

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// Expressions are a filter and the items of a select list.
type Expressions struct {
	Roots      []*sqlparse.Expr
	items      []sqlparse.Item
	selectsAll bool // there is no select list
}

// Parse leaves out an invalid filter or select list. Compiling them reports the error.
func Parse(where, selectList string) Expressions {
	x := Expressions{selectsAll: selectList == ""}
	if filter, _ := sqlparse.ParseExpr(where); filter != nil {
		x.Roots = append(x.Roots, filter)
	}
	x.items, _ = sqlparse.ParseItems(selectList)
	for _, item := range x.items {
		x.Roots = append(x.Roots, item.Expr)
	}
	return x
}

func refers(e *sqlparse.Expr, column string) bool {
	return e.Op == sqlparse.Column && strings.EqualFold(e.Text, column)
}

// Uses counts the references to a column, and those of them that only pass it to a column of text.
func (x Expressions) Uses(column string) (all, asText int) {
	for _, root := range x.Roots {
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

// Needs reports whether the output or the filter may depend on a column.
func (x Expressions) Needs(column string) bool {
	expandsIt := func(e *sqlparse.Expr) bool { return e.Op == sqlparse.Star && strings.EqualFold(e.Text, column) }
	uses, _ := x.Uses(column)
	return uses > 0 || x.Publishes(column) || slices.ContainsFunc(x.Roots, expandsIt)
}

// OnlyCasts reports whether a column is used, and only in casts that cannot fail, to types that accept allows.
func (x Expressions) OnlyCasts(column string, accept func(to columnar.Type) bool) bool {
	return x.onlyPasses(column, func(e *sqlparse.Expr) bool {
		infallible := e.Op == sqlparse.TryCast || e.Op == sqlparse.Cast && e.Type.Kind == columnar.String
		return infallible && accept(e.Type)
	})
}

// OnlyParses reports whether a column is used, and only as the text of strptime or try_strptime.
func (x Expressions) OnlyParses(column string) bool {
	return x.onlyPasses(column, func(e *sqlparse.Expr) bool { return e.Op == sqlparse.Call && strings.HasSuffix(e.Text, "strptime") })
}

// onlyPasses reports whether a column is used, and only as the first operand of expressions that accept allows.
func (x Expressions) onlyPasses(column string, accept func(*sqlparse.Expr) bool) bool {
	passed, forwarded := 0, x.selectsAll
	for _, root := range x.Roots {
		forwarded = forwarded || root.Op == sqlparse.Star && !root.Changes(column)
		root.Walk(func(e *sqlparse.Expr) {
			if accept(e) && len(e.Args) > 0 && refers(e.Args[0], column) {
				passed++
			}
		})
	}
	all, _ := x.Uses(column)
	return !forwarded && all > 0 && all == passed
}

// Multiplies reports whether an operand of a product reads a column.
func (x Expressions) Multiplies(column string) (found bool) {
	for _, root := range x.Roots {
		root.Walk(func(e *sqlparse.Expr) {
			if e.Op == "*" && !found {
				e.Walk(func(e *sqlparse.Expr) { found = found || refers(e, column) })
			}
		})
	}
	return found
}
