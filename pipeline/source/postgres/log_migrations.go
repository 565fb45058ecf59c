package postgres

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// findMigration sets t.Migration to the changes of columns since an earlier state that the table's
// mirrors can repeat. compareColumns finds any others.
func (t *followed) findMigration(old tableState) {
	// A window that has ended early leaves changes from before its migration in the log.
	t.Migrated = !old.Migration.IsZero() && !t.Truncates
	if t.Migrated {
		t.Migration = old.Migration
		return
	}

	t.Migration = migration.Columns{}
	if old.OID != t.state.OID {
		return
	}

	for _, c := range t.state.Columns {
		was, existed := old.numbered(c.Number)
		if !existed {
			if value, ok := t.constantDefault(old, c); ok {
				t.Migration.Add(c.Name, value)
			}
			continue
		}

		// The mirror may still have another column of the new name. A copy replaces that one's values.
		isAmbiguous := old.knows(c.Name) && !t.Truncates
		isExported := !was.Omitted && !c.Omitted
		if was.Name != c.Name && isExported && !isAmbiguous && t.CanRename(was.Name, c.Name) {
			t.Migration.Rename(was.Name, c.Name)
		}
	}
}

// constantDefault returns the value that a new column has in all rows of an earlier state, if the
// catalog proves it and the mirrors can take it.
func (t *followed) constantDefault(old tableState, c columnState) (value string, ok bool) {
	// A table that inherits the column may have had it before.
	hasChildren := t.root.Kind != partitionedTable && len(t.leaves) > 1
	if !c.Default || c.Omitted || hasChildren || !t.CanFill(c.Name) {
		return "", false
	}

	for _, leaf := range t.leaves {
		if _, isFollowed := old.Leaves[leaf.OID]; !isFollowed {
			continue
		}

		at := slices.IndexFunc(leaf.Columns, func(own columnInfo) bool { return own.Name == c.Name && own.Default })
		if at < 0 || ok && leaf.Columns[at].Missing != value {
			return "", false
		}
		value, ok = leaf.Columns[at].Missing, true
	}
	return value, ok
}

// newMigration returns the part of t.Migration that has happened since the stored state.
func (t *followed) newMigration() migration.Columns {
	if t.Migrated {
		return migration.Columns{}
	}
	return t.Migration
}

// checkMigrations completes the migrations of a window that has been read, and returns the tables that
// need a copy as Builder.Check does.
func (b *batch) checkMigrations(ctx context.Context, reachedEnd bool) error {
	for _, t := range b.tables {
		if err := b.rows.CheckMigration(ctx, t.Captured, defaultConverter, &b.window); err != nil {
			return err
		}
		if !reachedEnd && !t.Truncates {
			t.state.Migration = t.Migration
			t.state.History = t.history
		}
	}
	return b.rows.Check()
}

// defaultConverter is converter for the default of a new column. It refuses money, whose text depends on
// the locale.
func defaultConverter(f sqldb.Field) convertFunc {
	if f.Own.(wire).oid == moneyOID {
		return func(_, _ []byte) ([]byte, error) { return nil, errors.ErrUnsupported }
	}
	return converter(f, 0)
}
