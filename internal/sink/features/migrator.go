package features

import (
	"context"

	"github.com/clinkctl/clinkctl/stage"
)

// Migrator is a stage.Tables that can repeat what a migration has done to the columns of a mirror's
// source. Every SQL mirror has one.
type Migrator interface {
	// Migrate edits a table, and returns the statements that do so. With dryRun it only returns them. It
	// makes all edits or none, and refuses any that the table already has. Its errors are those of Alter.
	Migrate(ctx context.Context, at stage.Place, m Migration, dryRun bool) ([]string, error)

	// IsFilled reports whether an existing column is known to have a value in all rows. It may read the
	// whole table. Its errors are those of a Search.
	IsFilled(ctx context.Context, at stage.Place, c FilledColumn) (bool, error)
}

// Migration is the edits of one table.
type Migration struct {
	Rename map[string]string // the new names, by the present ones
	Add    []FilledColumn    // they keep no default for later rows
}

// IsEmpty reports whether there are no edits.
func (m Migration) IsEmpty() bool { return len(m.Rename)+len(m.Add) == 0 }

// FilledColumn is a column with the same value in all rows.
type FilledColumn struct {
	stage.ColumnChange
	Value   *string // as in package migration; nil is NULL, which only IsFilled takes
	NotNull bool
}
