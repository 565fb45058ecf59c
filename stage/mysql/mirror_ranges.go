package mysql

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// CheckBounds implements upsert.MirrorStore.
func (s *store) CheckBounds(ctx context.Context, bounds []migration.Bound) error {
	all, err := s.columns(ctx)
	if err != nil {
		return s.ExplainBusy(err)
	}

	_, err = boundColumns(s.name, all, bounds)
	return err
}

// boundColumns returns the column of each bound, provided that it has the source's values. A CHAR drops
// their trailing spaces.
func boundColumns(table string, all []*column, bounds []migration.Bound) ([]*column, error) {
	returns := func(c *column, wanted stage.QueryColumn) bool {
		if wanted.Kind == columnar.String {
			return c.returns(wanted) && c.charset != "" && c.base != "char"
		}
		return c.returnsKey(wanted) && c.sortsAsItCompares()
	}
	return upsert.MatchBounds(table, all, func(c *column) string { return c.name }, bounds, returns)
}

// DeleteRange implements upsert.MirrorTx.
func (x transaction) DeleteRange(ctx context.Context, r migration.Range) error {
	columns, err := boundColumns(x.name, slices.Concat(x.key, x.values), r)
	if err != nil {
		return stage.Refuse(err)
	}

	condition := upsert.Join(r, " AND ", func(i int, b migration.Bound) string { return boundCondition(columns[i], b) })
	return x.Exec(ctx, "DELETE FROM "+x.name+" WHERE "+condition)
}

// boundCondition returns the SQL condition for the values of a column that are within a bound.
func boundCondition(c *column, b migration.Bound) string {
	compared, operand := c.comparable(), "%s"
	switch b.Function {
	case migration.Year:
		compared = "YEAR(" + compared + ")"
		operand = "YEAR(%s)"
	case migration.ToDays: // applying it to an incomplete date would fail the statement
		compared = fmt.Sprintf("IF(MONTH(%s) = 0 OR DAY(%[1]s) = 0, 0, TO_DAYS(%[1]s))", compared)
		operand = "TO_DAYS(%s)"
	}

	return b.Condition(compared, func(value string) string { return fmt.Sprintf(operand, constant(b.Kind, value)) })
}

// comparable returns the expression by which the column equals only the same constant.
func (c *column) comparable() string {
	if c.charset == "" && c.kind != columnar.JSON {
		return quoteName(c.name)
	}
	return "CAST(CONVERT(" + quoteName(c.name) + " USING utf8mb4) AS BINARY)"
}

// constant returns a value of package migration as SQL.
func constant(kind columnar.Kind, value string) string {
	switch {
	case kind == columnar.Bool:
		return strconv.FormatBool(value == "true")
	case !kind.Spans() && plainNumber.MatchString(value): // a string would be compared as a float
		return value
	}
	return "'" + stringEscapes.Replace(value) + "'"
}

var (
	plainNumber   = regexp.MustCompile(`^-?\d+(\.\d+)?$`)
	stringEscapes = strings.NewReplacer(`'`, `''`, `\`, `\\`) // every session has the same sql_mode
)
