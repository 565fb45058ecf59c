package lineage

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// Publishes reports whether the output has the values of a source column, unchanged or only cast.
func (x Expressions) Publishes(column string) bool {
	return x.selectsAll || slices.ContainsFunc(x.items, func(item sqlparse.Item) bool {
		e := item.Expr
		for e.IsCast() {
			e = e.Args[0]
		}
		return refers(e, column) || e.Op == sqlparse.Star && e.Text == "" && !e.Changes(column)
	})
}

// PublishesAll reports whether Publishes holds for any column.
func (x Expressions) PublishesAll() bool {
	star := StarOf(x.items)
	return x.selectsAll || star != nil && len(star.Exclude)+len(star.Replace) == 0
}

// Names reports whether an item of the select list has a name.
func (x Expressions) Names(output string) bool {
	return slices.ContainsFunc(x.items, func(item sqlparse.Item) bool { return strings.EqualFold(item.Name, output) })
}
