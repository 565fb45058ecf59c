package postgres

import (
	"cmp"
	"context"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/rowsums"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

var _ upsert.Summer = (*keyedTable)(nil)

// SumQuery implements upsert.Summer.
func (t *keyedTable) SumQuery(source []columnar.Native) (rowsums.Query, bool) {
	q := rowsums.Query{Dialect: rowsums.Postgres{}}
	for i, c := range t.written {
		form, ok := c.sumForm(source[i])
		if !ok {
			return q, false
		}
		q.Columns = append(q.Columns, rowsums.Column{Name: c.name, Form: form})
	}
	return q, true
}

// sumForm returns the form in which both servers hash the column. It reports false unless the column
// has a type that a job would create for the source's.
func (c column) sumForm(source columnar.Native) (rowsums.Form, bool) {
	var dialect rowsums.Postgres
	element, _, isArray := strings.Cut(nativeType(source), "[]")
	if element == "" || isArray != c.array || c.isUsersType {
		return rowsums.Form{}, false
	}

	// A source calls every type text that is not built in. The mirror has it as text, an enum or an
	// extension's type.
	isKept := c.base == "text" || c.base == ""
	isPlainText := source.Family == "text" && tabledef.Decode[tabledef.Source](source.Definition).Kind == ""
	switch {
	case element == "text" && isKept && isArray:
		return dialect.As("text[]"), true
	case element == "text" && isPlainText && c.declared == "text":
		return dialect.As("text"), true
	case element == "text":
		return dialect.Printed(), isKept
	}

	// A mirror may have jsonb for json, or the reverse.
	declared := strings.TrimSuffix(c.declared, "[]")
	isSame := declared == element || kinds[declared] == columnar.JSON && kinds[element] == columnar.JSON
	return dialect.As(c.unmodified), isSame && typeName.MatchString(c.unmodified)
}

// SumRows implements upsert.Summer.
func (t *keyedTable) SumRows(ctx context.Context, q rowsums.Query) (rowsums.Sums, error) {
	return q.Scan(ctx, t.scannedRows(), t.scan)
}

// LimitScans implements upsert.Summer.
func (t *keyedTable) LimitScans(condition string) { t.scanLimit = condition }

// scannedRows returns the FROM and WHERE clauses of a scan, which skips the keys that contain a NULL.
func (t *keyedTable) scannedRows() string {
	clauses := " FROM " + t.name + " t WHERE " + cmp.Or(t.scanLimit, "true")
	if len(t.key) > 0 {
		clauses += " AND ROW(" + upsert.Join(t.key, ", ", storedKey) + ") IS NOT NULL"
	}
	return clauses
}
