package mysql

import (
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
)

// SQL mirrors can repeat some clauses of ALTER TABLE. But the changes before such a statement are
// decoded before it is read, and the catalog has no IDs for columns. A window therefore expects a
// migration from what the catalog shows, and the table needs a copy unless the log confirms it.

// expectMigration sets the renames of t.Migration and t.unconfirmed, given the stored state.
func (t *followed) expectMigration(old tableState) {
	t.Migration = migration.Columns{}
	t.unconfirmed = nil
	if !t.follows {
		return
	}

	// A column is taken for renamed if the next new one has its type, with no remaining column in between.
	added := t.state.namesNotIn(old)
	next := 0
	for _, was := range old.Columns {
		if at := slices.IndexFunc(t.state.Columns, func(c columnState) bool { return c.Name == was.Name }); at >= 0 {
			next = at + 1
			continue
		}

		for at := next; at < len(t.state.Columns) && slices.Contains(added, t.state.Columns[at].Name); at++ {
			now := t.state.Columns[at]
			isAlike := now.Type == was.Type && now.Collation == was.Collation
			if isAlike && !slices.Contains(t.unconfirmed, now.Name) && t.CanRename(was.Name, now.Name) {
				t.Migration.Rename(was.Name, now.Name)
				t.unconfirmed = append(t.unconfirmed, now.Name)
				next = at + 1
				break
			}
		}
	}

	for _, name := range added {
		if slices.Contains(t.filled, name) && !slices.Contains(t.unconfirmed, name) && t.CanFill(name) {
			t.unconfirmed = append(t.unconfirmed, name)
		}
	}
}

// confirm notes that the log has shown where a new name comes from.
func (t *followed) confirm(column string) {
	t.unconfirmed = slices.DeleteFunc(t.unconfirmed, func(name string) bool { return name == column })
}

// presentNames returns the present names of the columns in a change that has just been read.
func (t *followed) presentNames(logged []string) (names []string) {
	for _, name := range logged {
		if present := t.Migration.PresentName(name); slices.Contains(t.unconfirmed, present) {
			name = present
		}
		names = append(names, name)
	}
	return names
}

// checkMigrations completes the migrations of a window that has been read.
func (b *batch) checkMigrations(ctx context.Context) error {
	for _, t := range b.tables {
		if len(t.unconfirmed) > 0 {
			b.rows.Diverge(t.Captured, "the log does not show what the new column %s has in the existing rows", t.unconfirmed[0])
		}
		if err := b.rows.CheckMigration(ctx, t.Captured, nil, &b.window); err != nil {
			return err
		}
	}
	return b.rows.Check()
}

// migrator records the statements of a window that mirrors can repeat.
type migrator struct {
	*decoding
	tables     map[tablename.Name]*followed  // those whose mirrors may do so
	partitions map[tablename.Name]partitions // of the tables whose partitions the window has altered
}

// repeat records the clauses of a statement that mirrors can repeat, and returns the statement without
// them. schema and mode are its session's default database and sql_mode.
func (m *migrator) repeat(statement tokens, schema string, mode sqlMode) tokens {
	clauses := statement
	if clauses.accept("SET", "STATEMENT") {
		clauses.skipPast("FOR")
	}
	if !clauses.accept("ALTER") {
		return statement
	}
	table, ignores, isTable := clauses.alteredTable(schema)
	name := m.log.server.fold(table)

	if isTable && clauses.containsAny("PARTITION", "PARTITIONING") {
		if m.alterPartitions(name, clauses) {
			return nil
		}
		return statement
	}

	// ALTER COLUMN could give a new column another default within the same statement.
	t := m.tables[name]
	if t == nil || ignores || clauses.contains("ALTER") {
		return statement
	}

	rest := slices.Clone(statement[:len(statement)-len(clauses)])
	for _, clause := range clauses.list() {
		if !m.rename(t, clause) && !m.add(t, clause, mode) {
			rest = slices.Concat(rest, clause, tokens{{text: ","}})
		}
	}
	return append(rest, token{text: "FORCE"}) // a last clause that keeps the rows
}

// rename reports whether a clause confirms an expected rename, and keeps the column's values.
func (m *migrator) rename(t *followed, clause tokens) bool {
	redefines := clause.accept("CHANGE")
	if redefines {
		clause.accept("COLUMN")
	} else if !clause.accept("RENAME", "COLUMN") {
		return false
	}

	stored := m.from.Tables[t.Table.Ref]
	was := stored.columnIgnoringCase(clause.next().text)
	clause.accept("TO")
	present := clause.next().text
	isExpected := t.Migration.Renamed[was.Name] == present && slices.Contains(t.unconfirmed, present)
	if !isExpected || stored.Definition == nil || m.isInForeignKey(t, was.Name) || m.isInForeignKey(t, present) {
		return false
	}

	if redefines {
		before := typeOf(was, *stored.Definition)
		if !parseColumn(clause, before.charset, m.log.server).holds(before) || clause.contains("REFERENCES") {
			return false
		}
	}

	t.confirm(present)
	return true
}

// add reports whether a clause adds one of the table's new columns with a known value, and records that.
func (m *migrator) add(t *followed, clause tokens, mode sqlMode) bool {
	if keepsRows(clause) || !clause.accept("ADD") {
		return false
	}
	clause.accept("COLUMN")

	name := clause.next().text
	column, exists := t.state.column(name)
	isNew := exists && !m.from.Tables[t.Table.Ref].has(name) && t.Migration.FormerName(name) == name
	if !isNew || t.Migration.HasDefault(name) || !t.CanFill(name) || m.isInForeignKey(t, name) {
		return false
	}

	// The present type is the statement's, because redefining a new column makes the table diverge.
	server := m.log.server
	constant, isConstant := parseDefault(clause, server)
	value, isKnown := constant.storedAs(typeOf(column, definition{}), server)
	meansNull := value == "" && server.isMariaDB() && mode&emptyStringIsNull != 0
	if !isConstant || !isKnown || meansNull {
		return false
	}

	t.Migration.Add(name, value)
	t.confirm(name)
	return true
}

// isInForeignKey reports whether a column is at either end of a foreign key whose actions the job repeats.
func (m *migrator) isInForeignKey(t *followed, column string) bool {
	name := m.log.server.fold(t.Table.Name)
	column = strings.ToLower(column)
	return slices.ContainsFunc(m.keys, func(key actingKey) bool {
		isChild := key.Child == name && slices.Contains(key.Columns, column)
		isParent := key.Parent == name && slices.Contains(key.Referenced, column)
		return isChild || isParent
	})
}

// alterPartitions follows the clauses of a statement that mentions partitions. It reports whether they
// only remove rows, whose deletion it has added to the window.
func (m *migrator) alterPartitions(name tablename.Name, clauses tokens) bool {
	var removed []migration.Range
	m.partitions[name], removed = m.partitionsOf(name).alter(clauses)

	t := m.tables[name]
	if len(removed) == 0 || !t.CanDelete(removed[0]) {
		return false
	}
	for _, r := range removed {
		m.rows.DeleteRange(t.Captured, r)
	}
	return true
}

// partitionsOf returns what is known about a table's partitions at the place that has been reached.
func (m *migrator) partitionsOf(name tablename.Name) partitions {
	t := m.tables[name]
	if altered, isAltered := m.partitions[name]; isAltered || t == nil {
		return altered
	}
	return m.from.Tables[t.Table.Ref].Partitions
}
