package sqldb

import (
	"context"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/table/rowsums"
)

// Summer is a Database that does the work of rowsums.Source for a relation.
type Summer interface {
	SummableColumns(ctx context.Context, r Relation) (map[string]columnar.Native, error)
	SumRows(ctx context.Context, r Relation, q rowsums.Query) (rowsums.Sums, error)
	Narrow(q rowsums.Query, s rowsums.Selection)
}

var _ rowsums.Source = (*table)(nil)

// SummableColumns implements rowsums.Source.
func (t *table) SummableColumns(ctx context.Context) (map[string]columnar.Native, error) {
	db, ok := t.s.db.(Summer)
	if !ok {
		return nil, nil
	}

	return alone(ctx, t.set, func(ctx context.Context) (map[string]columnar.Native, error) {
		types, err := db.SummableColumns(ctx, t.s.relation)
		return types, t.s.failed(err)
	})
}

// SumRows implements rowsums.Source for a table that has summable columns.
func (t *table) SumRows(ctx context.Context, q rowsums.Query) (rowsums.Sums, error) {
	defer stall.Wait(ctx, "sum the rows of", t.s.name()+" in source "+t.s.plan.Source.Path)()

	return alone(ctx, t.set, func(ctx context.Context) (rowsums.Sums, error) {
		sums, err := t.s.db.(Summer).SumRows(ctx, t.s.relation, q)
		return sums, t.s.failed(err)
	})
}

// Narrow implements rowsums.Source for a table that has summable columns.
func (t *table) Narrow(q rowsums.Query, s rowsums.Selection) { t.s.db.(Summer).Narrow(q, s) }
