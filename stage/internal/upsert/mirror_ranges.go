package upsert

import (
	"context"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/stage"
)

// CheckBounds implements features.JointMirror.
func (m *Mirror) CheckBounds(ctx context.Context, bounds []migration.Bound) error {
	table, referrers, err := m.Referrers(ctx)
	if err != nil {
		return err
	}
	if len(referrers) > 0 {
		return cause.Tag(fmt.Errorf("a foreign key of %s refers to its mirror %s", referrers[0], table), stage.ErrUnsearchable)
	}

	return m.store.CheckBounds(ctx, bounds)
}

// MatchBounds returns the table's column for each bound. Its other arguments and its errors are those
// of MatchQuery.
func MatchBounds[C any](
	table string, all []C, name func(C) string, bounds []migration.Bound, returns func(C, stage.QueryColumn) bool,
) (columns []C, _ error) {
	// Several bounds may have the same column.
	for _, b := range bounds {
		matched, err := MatchQuery(table, all, name, []stage.QueryColumn{{Name: b.Column, Kind: b.Kind}}, returns)
		if err != nil {
			return nil, err
		}
		columns = append(columns, matched...)
	}
	return columns, nil
}

// deleteRange applies the table's next change, which removes the rows of a partition.
func (x *mirrorTx) deleteRange(ctx context.Context, t *mirrorTable) error {
	r, err := migration.DecodeRange(t.next.Values)
	if err != nil {
		return err
	}

	// A foreign key may have been added since CheckBounds.
	for _, fk := range t.applier.Referrers {
		if fk.OnDelete >= Cascade {
			return &stage.Violation{Err: fmt.Errorf(
				"%w: deleting the rows of a partition would change %s through a foreign key; have its owner run: %s",
				stage.ErrRejected, fk.Child, fk.Drop)}
		}
	}

	if err := x.do(func() error { return t.tx.DeleteRange(ctx, r) }); err != nil {
		return fmt.Errorf("delete the rows of a partition: %w", err)
	}
	return nil
}
