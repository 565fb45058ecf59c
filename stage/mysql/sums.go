package mysql

import (
	"cmp"
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/rowsums"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

var _ upsert.Summer = (*table)(nil)

// SumQuery implements upsert.Summer.
func (t *table) SumQuery(source []columnar.Native) (rowsums.Query, bool) {
	var dialect rowsums.MySQL
	q := rowsums.Query{Dialect: dialect}
	for i, c := range slices.Concat(t.key, t.values) {
		if !c.hashesLike(parseNative(source[i])) {
			return q, false
		}
		q.Columns = append(q.Columns, rowsums.Column{Name: c.name, Form: dialect.As(c.base)})
	}
	return q, true
}

// hashesLike reports whether equal bytes are equal values in the column and in one of the source's type.
func (c *column) hashesLike(source nativeType) bool {
	sameType := source.base != "" && source.base == parseType(c.declared).base
	return sameType && source.charset() == c.charset
}

// SumRows implements upsert.Summer.
func (t *table) SumRows(ctx context.Context, q rowsums.Query) (rowsums.Sums, error) {
	return q.Scan(ctx, t.scannedRows(), t.scan)
}

// LimitScans implements upsert.Summer.
func (t *table) LimitScans(condition string) { t.scanLimit = condition }

// scannedRows returns the FROM and WHERE clauses of a scan, which skips the keys that contain a NULL.
func (t *table) scannedRows() string {
	clauses := " FROM " + t.name + " WHERE " + cmp.Or(t.scanLimit, "true")
	for _, c := range t.key {
		clauses += " AND " + quoteName(c.name) + " IS NOT NULL"
	}
	return clauses
}
