package postgres

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// A DELETE reaches other tables in two ways: through the action of a foreign key, and because a
// table includes the rows of those that inherit from it.

var _ upsert.Referenced = (*keyedTable)(nil)

// DirectKeys implements upsert.Referenced. An inheriting table counts as one whose rows refer to
// themselves in its parent.
func (t *keyedTable) DirectKeys(ctx context.Context) ([]upsert.ForeignKey, error) {
	keys := slices.DeleteFunc(slices.Clone(t.traits.Keys), func(fk upsert.ForeignKey) bool { return fk.Parent != t.name })

	children, err := t.lookup(ctx, `SELECT format('%s.%I', relnamespace::regnamespace, relname)
		FROM pg_inherits JOIN pg_class c ON c.oid = inhrelid WHERE inhparent = arg1::regclass AND NOT relispartition`, t.name)
	if err != nil {
		return nil, err
	}

	key := t.traits.Columns[:len(t.key)]
	for _, child := range children.Values() {
		keys = append(keys, upsert.ForeignKey{
			Child:      child,
			Parent:     t.name,
			Columns:    key,
			Referenced: key,
			OnDelete:   upsert.Cascade,
			Link:       "inheritance",
			Root:       upsert.TableName{Qualified: child},
		})
	}
	return keys, nil
}

// FindDependents implements upsert.Referenced.
func (t *keyedTable) FindDependents(ctx context.Context, tx upsert.Tx, q upsert.Dependents, visit func(upsert.Tuple) error) error {
	return mirrorTx{tx.(keyedTx)}.FindDependents(ctx, q, visit)
}
