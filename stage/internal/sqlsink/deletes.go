package sqlsink

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// CheckDeletes refuses to clear the tables of some Stores, children first, if a row that stays refers to a
// deleted one. Its foreign key would then prevent the delete, or change that row.
func CheckDeletes(ctx context.Context, cleared ...upsert.Store) error {
	isEmptied := map[string]bool{}
	for _, s := range cleared {
		info := s.(Store).Info()
		isEmptied[info.Catalog] = info.ReplaceWhere == ""
	}

	var problems []error
	for _, s := range cleared {
		parent := s.(Store)
		keys, err := parent.ReferringKeys(ctx)
		if err != nil {
			return err
		}

		info := parent.Info()
		for _, fk := range keys {
			acts := fk.OnDelete >= upsert.Cascade
			_, isCleared := isEmptied[fk.Child] // so the referring rows may be gone in time
			if isEmptied[fk.Child] || acts && info.AllowsCascades() || !acts && isCleared {
				continue
			}

			err := checkReferrers(ctx, parent, fk)
			if err != nil && !errors.Is(err, stage.ErrRefused) {
				return err
			}
			if info.Role != Single {
				err = tablename.Blame(info.To, err)
			}
			problems = append(problems, err)
		}
	}

	return stage.Refuse(errors.Join(problems...))
}

// checkReferrers returns stage.ErrRefused if a row that stays refers, through a foreign key, to one
// that the table's replace deletes.
func checkReferrers(ctx context.Context, parent Store, fk upsert.ForeignKey) error {
	deleted, err := parent.Replaced(ctx)
	if err != nil {
		return err
	}

	info := parent.Info()
	query := "SELECT 1 FROM " + fk.Child + " WHERE (" + strings.Join(fk.Columns, ", ") + ") IN (SELECT " + strings.Join(fk.Referenced, ", ") +
		" FROM " + info.Name + " WHERE " + deleted.Condition + ")"
	args := deleted.Args
	if fk.Child == fk.Parent {
		query += " AND (" + deleted.Condition + ") IS NOT TRUE"
		args = slices.Concat(args, args)
	}
	found, err := parent.QueryInt(ctx, query+" LIMIT 1", args...)

	action := "replacing the rows of " + fk.Parent
	acts := fk.OnDelete >= upsert.Cascade
	isDenied := errors.Is(err, stage.ErrUnverifiable)
	switch {
	case isDenied && acts:
		return upsert.RefuseUncheckedCascade(action, fk.Child, fk.Link)
	case isDenied: // the server checks the key
		return nil
	case err != nil || found == 0:
		return err
	case acts:
		return upsert.RefuseCascade(action, fk.Child, fk.Link)
	}
	return stage.Refuse(advice.Errorf("%s cannot be replaced, because the foreign key %s refers to it and a load into %s cannot defer it; replace that table too, or use %s",
		fk.Parent, describeKey(fk), info.Server, InPlaceMode(info.Settings)))
}

func describeKey(fk upsert.ForeignKey) string { return fk.Name + " of " + fk.Child }

// InPlaceMode returns the flags that do the work of a replace without deleting the rows that stay.
func InPlaceMode(s upsert.Settings) advice.Setting {
	if s.ReplaceWhere != "" {
		return advice.Flags("--mode upsert")
	}
	return advice.Flags("--mode upsert", "--delete-missing")
}
