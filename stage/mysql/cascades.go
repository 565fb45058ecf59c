package mysql

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

var _ upsert.Referenced = (*table)(nil)

// DirectKeys implements upsert.Referenced. It finds only the keys of tables that the user can see.
func (t *table) DirectKeys(ctx context.Context) ([]upsert.ForeignKey, error) {
	keys, err := t.referencesTo(ctx, t.database, t.catalogName())
	return definitions(keys), err
}

// FindDependents implements upsert.Referenced.
func (t *table) FindDependents(ctx context.Context, tx upsert.Tx, q upsert.Dependents, visit func(upsert.Tuple) error) error {
	return tx.(transaction).FindDependents(ctx, q, visit)
}

// checkDeletes refuses to clear some tables, children first, if a row that stays refers to a deleted
// one. Its foreign key would then prevent the delete, or change that row.
func checkDeletes(ctx context.Context, cleared []*store) error {
	isEmptied := map[string]bool{}
	for _, s := range cleared {
		isEmptied[s.catalogName()] = s.ReplaceWhere == ""
	}

	var problems []error
	for _, parent := range cleared {
		keys, err := parent.referencesTo(ctx, parent.database, parent.catalogName())
		if err != nil {
			return err
		}

		for _, fk := range keys {
			acts := fk.OnDelete >= upsert.Cascade
			_, isCleared := isEmptied[fk.Child] // so the referring rows may be gone in time
			if isEmptied[fk.Child] || acts && parent.AllowsCascades() || !acts && isCleared {
				continue
			}

			err := parent.checkReferrers(ctx, fk)
			if err != nil && !errors.Is(err, stage.ErrRefused) {
				return err
			}
			if parent.role != singleTable {
				err = parent.blame(err)
			}
			problems = append(problems, err)
		}
	}

	return stage.Refuse(errors.Join(problems...))
}

// checkReferrers returns stage.ErrRefused if a row that stays refers, through a foreign key, to one
// that the table's replace deletes.
func (s *store) checkReferrers(ctx context.Context, fk foreignKey) error {
	deleted, err := s.removal(ctx)
	if err != nil {
		return err
	}

	query := "SELECT 1 FROM " + fk.Child + " WHERE (" + strings.Join(fk.Columns, ", ") + ") IN (SELECT " + strings.Join(fk.Referenced, ", ") + deleted.from + ")"
	args := deleted.args
	if fk.Child == fk.Parent {
		query += " AND (" + deleted.condition + ") IS NOT TRUE"
		args = slices.Concat(args, args)
	}
	rows, err := s.query(ctx, query+" LIMIT 1", args...)

	action := "replacing the rows of " + fk.Parent
	acts := fk.OnDelete >= upsert.Cascade
	switch {
	case denied(err) && acts:
		return upsert.RefuseUncheckedCascade(action, fk.Child, fk.Link)
	case denied(err): // the server checks the key
		return nil
	case err != nil || rows.Empty():
		return err
	case acts:
		return upsert.RefuseCascade(action, fk.Child, fk.Link)
	}
	return stage.Refuse(advice.Errorf("%s cannot be replaced, because the foreign key %s refers to it and MySQL cannot defer it; replace that table too, or use %s",
		fk.Parent, fk, s.inPlaceMode()))
}
