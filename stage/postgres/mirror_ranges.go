package postgres

import (
	"context"
	"fmt"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// CheckBounds implements upsert.MirrorStore.
func (s store) CheckBounds(ctx context.Context, bounds []migration.Bound) error {
	all, err := s.columns(ctx, s.lookup)
	if err != nil {
		return err
	}

	_, err = s.boundColumns(all, bounds)
	return err
}

// boundColumns returns the column of each bound, provided that it has the source's values.
func (s store) boundColumns(all []column, bounds []migration.Bound) ([]column, error) {
	returns := func(c column, wanted stage.QueryColumn) bool { return s.returns(c, wanted) && c.base != "bpchar" }
	return upsert.MatchBounds(s.name, all, func(c column) string { return c.name }, bounds, returns)
}

// DeleteRange implements upsert.MirrorTx.
func (x mirrorTx) DeleteRange(ctx context.Context, r migration.Range) error {
	columns, err := x.boundColumns(x.written, r)
	if err != nil {
		return stage.Refuse(err)
	}

	var args []any
	condition := upsert.Join(r, " AND ", func(i int, b migration.Bound) string {
		compared := dbconn.QuotePostgres(columns[i].name)
		if b.Kind == columnar.String {
			compared += `::text COLLATE "C"`
		}

		return b.Condition(compared, func(value string) string {
			if b.Function != "" && value == migration.FirstDay {
				return "'-infinity'"
			}
			args = append(args, inputText(b.Kind, value))
			return fmt.Sprintf("$%d::text::%s", len(args), sqlTypes[b.Kind])
		})
	})

	_, err = dbconn.Query(ctx, x.conn, "DELETE FROM "+x.name+" WHERE "+condition, args...)
	if err != nil {
		return x.outcome(ctx, err)
	}
	return x.checkRowsGone(ctx, condition, args...)
}
