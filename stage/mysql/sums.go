package mysql

import (
	"cmp"
	"context"
	"slices"
	"strings"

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
	query := q.SQL(func(expressions ...string) string {
		return "SELECT " + strings.Join(expressions, ", ") + t.scannedRows()
	})

	var result [][]string
	err := t.scan(ctx, query, func(row [][]byte) error {
		result = append(result, []string{string(row[0]), string(row[1]), string(row[2]), string(row[3])})
		return nil
	})
	if err != nil {
		return rowsums.Sums{}, err
	}
	return rowsums.Parse(result)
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
