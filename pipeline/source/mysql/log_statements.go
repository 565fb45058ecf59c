package mysql

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
)

// The binary log has DDL only as text, without the rows that it changes. The same goes for other
// statements if their session has changed binlog_format. This file finds the tables that such a
// statement may affect. Unless a statement is known to keep a table's rows, the table is copied
// again.

// effect is what a statement may do to rows.
type effect struct {
	truncated tablename.Name // the table that is emptied
	altered   tablename.Name // the table whose rows may change, though no foreign key acts
	dropped   []string       // the columns that altered loses, if nothing else happens to its rows
	unindexed tablename.Name // the table that loses an index
	redefined redefinition
	tables    []tablename.Name // tables whose rows may change in any way
	schemas   []string         // databases in which any table may change in any way
}

// redefinition is the part of an ALTER TABLE whose effect depends on the table's definition before it.
type redefinition struct {
	table             tablename.Name
	addsKey, dropsKey bool     // a foreign key may be added or dropped
	setsCharset       bool     // the table's default character set changes
	columns           []tokens // each modified column's name, followed by its new definition
}

func (r redefinition) isEmpty() bool {
	return !r.addsKey && !r.dropsKey && !r.setsCharset && r.columns == nil
}

// effectOf returns what a statement may do to rows. schema is its session's default database.
func effectOf(ts tokens, schema string) effect {
	if ts.accept("SET", "STATEMENT") { // MariaDB's prefix with settings for one statement
		ts.skipPast("FOR")
	}
	e := effectOfNamed(ts, schema)

	// Names are in the client's character set. A name that is not UTF-8 cannot be matched, so it may
	// mean any table of its database.
	for _, name := range append([]tablename.Name{e.truncated, e.altered, e.redefined.table}, e.tables...) {
		if !utf8.ValidString(name.Table) {
			e.schemas = append(e.schemas, name.Schema)
		}
	}
	return e
}

// effectOfNamed classifies a statement by its first keywords, and takes its table names as they are
// written.
func effectOfNamed(ts tokens, schema string) effect {
	switch {
	case ts.accept("TRUNCATE"):
		ts.accept("TABLE")
		return effect{truncated: ts.tableName(schema)}
	case ts.accept("ALTER"):
		return effectOfAlter(ts, schema)
	case ts.accept("CREATE", "OR", "REPLACE", "TABLE"):
		return effect{tables: []tablename.Name{ts.tableName(schema)}}
	case ts.acceptAny("DROP", "RENAME", "REPAIR"), ts.accept("CREATE", "OR", "REPLACE"):
		switch {
		case ts.acceptAny("DATABASE", "SCHEMA"):
			return effect{schemas: []string{ts.tableName("").Table}}
		case ts.acceptAny("TABLE", "TABLES"):
			return effect{tables: ts.tableNames(schema)}
		case ts.accept("INDEX") && ts.skipPast("ON"):
			return effect{unindexed: ts.tableName(schema)}
		}
		return effect{}
	case len(ts) == 0, ts.accept("ANALYZE", "TABLE"), ts.accept("ANALYZE", "TABLES"),
		ts.acceptAny("CREATE", "OPTIMIZE", "FLUSH", "GRANT", "REVOKE", "SET", "SAVEPOINT", "RELEASE", "INSTALL", "UNINSTALL"):
		return effect{}
	}

	// Any other statement can write to tables that it does not name, through triggers, views and
	// functions. So it affects the default database and every database that it mentions.
	var e effect
	for _, name := range ts.tableNames(schema) {
		if !slices.Contains(e.schemas, name.Schema) {
			e.schemas = append(e.schemas, name.Schema)
		}
	}
	return e
}

// effectOfAlter returns the effect of an ALTER statement, given the tokens after that keyword.
func effectOfAlter(ts tokens, schema string) (e effect) {
	table, dropsDuplicates, isTable := ts.alteredTable(schema)
	if !isTable {
		return effect{}
	}

	// The commas of REORGANIZE PARTITION separate names.
	clauses := []tokens{ts}
	if len(ts) == 0 || !ts[0].is("REORGANIZE") {
		clauses = ts.list()
	}

	onlyDrops := !dropsDuplicates // so far, rows change only by losing columns
	for _, clause := range clauses {
		dropsConstraint := clause.contains("DROP", "CONSTRAINT") // may be a unique key or a foreign key
		if dropsConstraint || clause.contains("DROP", "INDEX") || clause.contains("DROP", "KEY") {
			e.unindexed = table
		}
		e.redefined.addsKey = e.redefined.addsKey || clause.contains("REFERENCES")
		e.redefined.dropsKey = e.redefined.dropsKey || dropsConstraint || clause.contains("DROP", "FOREIGN")

		// The caller judges a modified column, since that takes the table's previous definition.
		if column := modifiedColumn(clause); column != nil && !dropsDuplicates {
			e.redefined.columns = append(e.redefined.columns, column)
			continue
		}

		definesColumn := len(clause) > 0 && clause[0].is("ADD")
		if !definesColumn && clause.charset() != "" {
			e.redefined.setsCharset = true
		}
		if keepsRows(clause) && !dropsDuplicates {
			continue
		}

		// The clause may change rows.
		e.altered = table
		column := droppedColumn(clause)
		e.dropped = append(e.dropped, column)
		onlyDrops = onlyDrops && column != ""
		if clause.containsAny("RENAME", "CHANGE") { // earlier changes may be logged under other names
			e.tables = append(e.tables, table)
		}

		// RENAME TO and clauses such as EXCHANGE PARTITION ... WITH TABLE affect a second table.
		renamesTable := clause.accept("RENAME") && !clause.accept("COLUMN")
		if renamesTable || clause.skipPast("TABLE") {
			clause.acceptAny("TO", "AS", "=")
			e.tables = append(e.tables, clause.tableName(schema))
		}
	}

	if !e.redefined.isEmpty() {
		e.redefined.table = table
	}
	if !onlyDrops {
		e.dropped = nil
	}
	return e
}

// alteredTable consumes what precedes the clauses of an ALTER statement, after that keyword. ignores
// means ALTER IGNORE, which deletes the rows that violate a unique key.
func (ts *tokens) alteredTable(schema string) (table tablename.Name, ignores, isTable bool) {
	ts.accept("ONLINE")
	ignores = ts.accept("IGNORE")
	ts.accept("ONLINE")
	if !ts.accept("TABLE") {
		return table, false, false
	}

	table = ts.tableName(schema)
	if ts.accept("WAIT") {
		ts.next()
	}
	ts.accept("NOWAIT")
	return table, ignores, true
}

// modifiedColumn returns the name and the definition in a clause of ALTER TABLE that redefines a column under
// the same name, or nil.
func modifiedColumn(clause tokens) tokens {
	renames := clause.accept("CHANGE")
	if !renames && !clause.accept("MODIFY") {
		return nil
	}
	clause.accept("COLUMN")
	clause.accept("IF", "EXISTS")

	// CHANGE has the former name before the new name.
	var former token
	if renames {
		former = clause.next()
	}
	if len(clause) == 0 {
		return nil
	}
	if renames && former.text != clause[0].text {
		return nil
	}
	return clause
}

// droppedColumn returns the column that a clause of ALTER TABLE drops, or "".
func droppedColumn(clause tokens) string {
	if !clause.accept("DROP") {
		return ""
	}
	clause.accept("COLUMN")
	clause.accept("IF", "EXISTS")

	if len(clause) != 1 || !utf8.ValidString(clause[0].text) {
		return ""
	}
	return clause[0].text
}

// keepsRows reports whether a clause of ALTER TABLE keeps the rows, their values and their primary key.
func keepsRows(clause tokens) bool {
	switch {
	case clause.contains("PRIMARY"):
		return false
	case clause.accept("ADD"):
		return clause.acceptAny("INDEX", "KEY", "UNIQUE", "FULLTEXT", "SPATIAL", "CONSTRAINT", "FOREIGN", "CHECK", "PARTITION") ||
			startsNull(clause)
	case clause.acceptAny("DROP", "RENAME"):
		return clause.acceptAny("INDEX", "KEY", "CHECK", "FOREIGN", "CONSTRAINT")
	case clause.accept("ALTER"):
		return clause.acceptAny("INDEX", "CHECK") || clause.contains("DEFAULT")
	case clause.contains("ENGINE"):
		return clause.namesOnlyInnoDB() && keepsOptions(clause)
	case clause.accept("REORGANIZE"): // this deletes the rows whose values the new partition lists omit
		return !clause.contains("VALUES", "IN")
	}

	return keepsOptions(clause) ||
		clause.acceptAny("ALGORITHM", "LOCK", "FORCE", "DISABLE", "ENABLE", "ANALYZE", "OPTIMIZE", "COALESCE", "REBUILD")
}

// keepsOptions reports whether a clause only sets table options or the partitioning. Partitioning
// keeps all rows, because the server refuses partitions that lack a place for some row.
func keepsOptions(clause tokens) bool {
	clause.accept("DEFAULT")
	return clause.accept("PARTITION", "BY") || clause.accept("REMOVE", "PARTITIONING") || clause.accept("CHARACTER", "SET") ||
		clause.acceptAny("ENGINE", "CHARSET", "COLLATE", "COMMENT", "AUTO_INCREMENT",
			"ROW_FORMAT", "KEY_BLOCK_SIZE", "COMPRESSION", "ENCRYPTION",
			"STATS_PERSISTENT", "STATS_AUTO_RECALC", "STATS_SAMPLE_PAGES",
			"AVG_ROW_LENGTH", "MIN_ROWS", "MAX_ROWS", "PACK_KEYS", "CHECKSUM")
}

// namesOnlyInnoDB reports whether every ENGINE option in a clause is InnoDB. Another engine, such as
// BLACKHOLE, may lose rows.
func (ts tokens) namesOnlyInnoDB() bool {
	for ts.skipPast("ENGINE") {
		ts.accept("=")
		if name := ts.next(); !strings.EqualFold(cmp.Or(name.literal, name.text), "InnoDB") {
			return false
		}
	}
	return true
}

// startsNull reports whether the definition of a new column leaves it NULL in existing rows. The
// server may make a TIMESTAMP NOT NULL by itself, but followed.compare sees that in the catalog.
func startsNull(column tokens) bool {
	if column.contains("NOT", "NULL") || column.containsAny("AS", "AUTO_INCREMENT", "SERIAL", "KEY", "VERSIONING") {
		return false
	}

	for column.skipPast("DEFAULT") {
		if !column.accept("NULL") {
			return false
		}
	}
	return true
}
