package sqlite

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// SQLite can add and drop a column. For any other edit, the table is copied to a new one that takes its name.
// Dropping the old one must then neither set off foreign keys, nor make the rename rewrite views.
const (
	enforceKeys = "PRAGMA foreign_keys = ON; "
	ignoreKeys  = "PRAGMA foreign_keys = OFF; PRAGMA legacy_alter_table = ON; "
	copyName    = `"clinkctl_rebuilt"`
)

// edit changes a table's definition in one transaction, and returns the statements that show the change. change
// may append columns, and modify any in place.
func (s *store) edit(ctx context.Context, dryRun bool, change func(*definition) error) (statements []string, err error) {
	plan := func(x *session) (old, next definition, err error) {
		if old, err = s.describeIn(ctx, x); err != nil || old.columns == nil {
			return old, next, err
		}

		dependents, err := x.texts(ctx, "SELECT sql FROM sqlite_schema WHERE tbl_name = ? COLLATE NOCASE AND type <> 'table' AND sql IS NOT NULL", s.table)
		if err != nil {
			return old, next, err
		}

		old.dependents, next.key = slices.Concat(dependents...), old.key
		for _, c := range old.columns {
			next.columns = append(next.columns, new(*c))
		}
		if err = change(&next); err == nil {
			statements, err = s.statementsFor(old, next)
		}
		return old, next, err
	}

	err = s.read(ctx, func(x *session) error {
		_, _, err := plan(x)
		return err
	})
	if err != nil || dryRun || statements == nil {
		return statements, err
	}

	// Plan again, because another run may have altered the table.
	err = s.write(ctx, ignoreKeys, func(x *session) error {
		old, next, err := plan(x)
		if err == nil {
			err = s.checkEmpty(ctx, x, next)
		}
		if err == nil && needsCopy(old, next) {
			return s.rebuild(ctx, x, old, next)
		}
		return execAll(ctx, x, err, statements...)
	})
	return statements, err
}

// execAll runs statements until one fails, unless there is an earlier error.
func execAll(ctx context.Context, x *session, err error, statements ...string) error {
	for i := 0; i < len(statements) && err == nil; i++ {
		_, err = x.exec(ctx, statements[i])
	}
	return err
}

func needsCopy(old, next definition) bool {
	isSame := func(a, b *column) bool { return a.declared == b.declared && a.notNull == b.notNull }
	return !slices.Equal(old.key, next.key) || !slices.EqualFunc(old.columns, next.columns[:len(old.columns)], isSame)
}

// kept returns the definition without its dropped columns.
func (d definition) kept() definition {
	d.columns = slices.DeleteFunc(slices.Clone(d.columns), func(c *column) bool { return c.dropped })
	return d
}

func (s *store) statementsFor(old, next definition) (statements []string, _ error) {
	if needsCopy(old, next) {
		if !strings.HasSuffix(old.sql, old.body()) { // the copy would lose a default, a constraint or an option
			return nil, stage.Refuse(fmt.Errorf("SQLite cannot change a column of %s in place, and only a table that clinkctl has defined is rebuilt; "+
				"recreate it with its own keys and constraints, and these columns: %s", s.name, upsert.Join(next.kept().columns, ", ", func(_ int, c *column) string { return c.definition() })))
		}
		copied := list(copiedColumns(old, next), "")
		create, replace := s.rebuildStatements(old, next)
		insert := "INSERT INTO " + copyName + " (" + copied + ") SELECT " + copied + " FROM " + s.name
		return slices.Concat([]string{ignoreKeys + "BEGIN", create, insert}, replace, []string{"COMMIT"}), nil
	}

	for i, c := range next.columns {
		if c.dropped {
			statements = append(statements, "ALTER TABLE "+s.name+" DROP COLUMN "+quote(c.name))
		} else if i >= len(old.columns) {
			statements = append(statements, "ALTER TABLE "+s.name+" ADD COLUMN "+c.definition())
		}
	}
	return statements, nil
}

// checkEmpty refuses to undo the addition of a column that has a value.
func (s *store) checkEmpty(ctx context.Context, x *session, next definition) error {
	for _, c := range next.columns {
		if !c.mustBeEmpty {
			continue
		}
		rows, err := x.texts(ctx, "SELECT 1 FROM "+s.name+" WHERE "+quote(c.name)+" IS NOT NULL LIMIT 1")
		if err != nil {
			return err
		}
		if len(rows) > 0 {
			return stage.Refuse(fmt.Errorf("column %s of table %s has values", c.name, s.name))
		}
	}
	return nil
}

func copiedColumns(old, next definition) []*column {
	return definition{columns: next.columns[:len(old.columns)]}.kept().columns
}

// rebuildStatements returns the statement that creates a table's copy, and those that put it in the table's place.
func (s *store) rebuildStatements(old, next definition) (create string, replace []string) {
	replace = []string{"DROP TABLE " + s.name, "ALTER TABLE " + copyName + " RENAME TO " + s.name}
	return "CREATE TABLE " + copyName + next.kept().body(), append(replace, old.dependents...)
}

// rebuild gives a table a new definition. Unlike the INSERT of statementsFor, it fails if a value would change.
func (s *store) rebuild(ctx context.Context, x *session, old, next definition) error {
	create, replace := s.rebuildStatements(old, next)
	if _, err := x.exec(ctx, create); err != nil {
		return err
	}

	copied := copiedColumns(old, next)
	insert := "INSERT INTO " + copyName + " (" + list(copied, "") + ") VALUES " + placeholders(len(copied))
	err := x.query(ctx, "SELECT "+list(copied, "+")+" FROM "+s.name, nil, func(row []any) error {
		for i, c := range copied {
			if row[i] == nil || c.declared == old.column(c.name).declared {
				continue
			}
			value, err := c.canonical([]byte{}, appendValue(nil, row[i]), columnar.String)
			if err != nil {
				return stage.Refuse(fmt.Errorf("column %s of table %s has values that do not fit %s", c.name, s.name, c.declared))
			}
			row[i] = c.argument(value)
		}
		_, err := x.exec(ctx, insert, row...)
		return err
	})

	x.unprepare()
	return execAll(ctx, x, err, replace...)
}
