// Package lineage traces source columns through a select list.
package lineage

import (
	"cmp"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/internal/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/internal/transform"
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
