package tableset

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// IsDate reports whether a column of a type can have the date 0000-00-00 at its source.
func IsDate(t columnar.Type) bool {
	return t.Kind == columnar.Date || t.Kind == columnar.Timestamp || t.Kind == columnar.TimestampTZ
}

// nullsZeroDates reports whether a plan may export NULL from a NOT NULL column, in place of a zero date.
func (t Table) nullsZeroDates(column string, p plan.Plan) bool {
	if !p.Source.NullZeroDates {
		return false
	}

	// SQLite reads a column as the type that the job gives it, whatever its table declares.
	for _, c := range slices.Concat(p.Columns, p.Selected, p.Types) {
		declared, err := columnar.ParseType(c.Type)
		if err == nil && cmp.Or(c.From, c.Name) == column && IsDate(declared) {
			return true
		}
	}

	return slices.Contains(t.Dates, column)
}
