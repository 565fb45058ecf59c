package mysql

import (
	"context"

	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

var _ upsert.Referenced = (*table)(nil)

// DirectKeys implements upsert.Referenced. It finds only the keys of tables that the user can see.
func (t *table) DirectKeys(ctx context.Context) ([]upsert.ForeignKey, error) {
	return t.ReferringKeys(ctx)
}

// FindDependents implements upsert.Referenced.
func (t *table) FindDependents(ctx context.Context, tx upsert.Tx, q upsert.Dependents, visit func(upsert.Tuple) error) error {
	return tx.(transaction).FindDependents(ctx, q, visit)
}

// ReferringKeys implements sqlsink.Store.
func (s *store) ReferringKeys(ctx context.Context) ([]upsert.ForeignKey, error) {
	keys, err := s.referencesTo(ctx, s.database, s.catalogName())
	return definitions(keys), err
}

// ForgetKeys implements sqlsink.Store.
func (s *store) ForgetKeys(ctx context.Context) { s.catalog.forget(ctx) }
