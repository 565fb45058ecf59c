// Package lineage traces source columns through a select list.
package lineage

import (
	"cmp"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
)

// Copies returns, for each source column, the names of the outputs that have its values unchanged.
// An empty select list copies every column, and an invalid one none.
func Copies(selectList string, columns []columnar.Column) [][]string {
	outputs, names := make([][]string, len(columns)), transform.Names(columns)
	if selectList == "" {
		for i := range names {
			outputs[i] = names[i : i+1]
		}
		return outputs
	}
	items, _ := sqlparse.ParseItems(selectList) // compiling the list reports errors
	for _, item := range transform.ExpandStars(items, columns) {
		if at := sqlparse.Lookup(names, item.Expr.Text); item.Expr.Op == sqlparse.Column && at >= 0 {
			outputs[at] = append(outputs[at], cmp.Or(item.Name, names[at]))
		}
	}
	return outputs
}

// Masks returns the column names in the EXCLUDE and REPLACE lists of the select list's *.
func Masks(selectList string) (names []string) {
	items, _ := sqlparse.ParseItems(selectList) // compiling the list reports errors
	if star := StarOf(items); star != nil {
		for _, name := range star.Exclude {
			names = append(names, name.Text)
		}
		for _, item := range star.Replace {
			names = append(names, item.Name)
		}
	}
	return names
}

// StarOf returns the unqualified * of a select list, or nil.
func StarOf(items []sqlparse.Item) *sqlparse.Expr {
	for _, item := range items {
		if item.Expr.Op == sqlparse.Star && item.Expr.Text == "" {
			return item.Expr
		}
	}
	return nil
}
