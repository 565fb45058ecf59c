package sqlite

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

// catalog implements sqldb.Catalog. All tables use its connection.
type catalog struct{ *database }

const (
	// relations lists the tables and views by name. Only a virtual table has a definition.
	relations = `SELECT l.name AS name, l.type AS kind, s.sql AS definition
		FROM pragma_table_list l LEFT JOIN sqlite_schema s ON s.name = l.name AND l.type = 'virtual' AND s.type = 'table'
		WHERE l.schema = 'main' ORDER BY 1`

	// columns lists the columns of the table ?1, with the primary key first. A primary key without
	// an index is the row ID, which unlike other keys cannot be NULL.
	columns = `SELECT name, upper(type) AS declared, pk > 0 AS in_key,
			"notnull" OR pk > 0 AND NOT EXISTS (SELECT 1 FROM pragma_index_list(?1) WHERE origin = 'pk') AS not_null
		FROM pragma_table_xinfo(?1) ORDER BY pk = 0, pk, cid`
)

// oldFullText matches the definition of an FTS3 or FTS4 table, whose modules the driver lacks.
var oldFullText = regexp.MustCompile(`(?i)\bUSING\W+fts[34]\b`)

// List implements sqldb.Catalog. It describes the tables that the selector chooses, in a
// transaction of its own.
func (c catalog) List(ctx context.Context, s *sqldb.Selector) (l tableset.Listing, _ error) {
	if err := c.takeSnapshot(ctx); err != nil {
		return l, err
	}

	type relation struct{ Name, Kind, Definition string }
	rows, err := dbconn.Collect[relation](c.Query(ctx, relations))
	if err != nil {
		return l, classify(err)
	}

	// A virtual table stores its data in shadow tables. SQLite recognizes only the shadow tables of
	// the modules that it has, so those of FTS3 and FTS4 are found by name.
	shadows := map[string]bool{}
	var skipped []string
	for _, row := range rows {
		name, kind := row.Name, row.Kind
		if oldFullText.MatchString(row.Definition) { // a virtual table is listed before its shadow tables
			for _, suffix := range []string{"content", "segments", "segdir", "docsize", "stat"} {
				shadows[name+"_"+suffix] = true
			}
		}

		e := sqldb.Entry{Name: tablename.Name{Schema: "main", Table: name}, Visible: true}
		if kind == "shadow" || shadows[name] || strings.HasPrefix(name, "sqlite_") {
			e.Class = sqldb.System
		} else if kind != "table" {
			e.Class = sqldb.Derived
		}

		if choice := s.Choose(e); choice.Selected() {
			l.Tables = append(l.Tables, c.inspect(ctx, e.Name, kind))
		} else if choice == sqldb.Skipped && kind == "virtual" {
			skipped = append(skipped, sqldb.Ref(name))
		}
	}

	// Unlike a view, a virtual table may hold the only copy of its rows, so skipping it needs a
	// warning.
	if len(skipped) > 0 {
		l.Warnings = append(l.Warnings, message.Warnf("table_selection", "wildcards do not select virtual tables, so these are not exported: "+
			"%s; name them in --from-tables or --exclude-tables", sqldb.Some(skipped)))
	}

	return l, c.End(ctx)
}

// inspect describes the columns, key and estimated size of a selected table. kind is its type in
// pragma_table_list. A failure is reported in the result's Unreadable field.
func (c catalog) inspect(ctx context.Context, name tablename.Name, kind string) tableset.Table {
	t := tableset.Table{Name: name, Ref: sqldb.Ref(name.Table), IsView: kind == "view"}
	type column struct {
		Name, Declared string
		InKey, NotNull bool
	}
	rows, err := dbconn.Collect[column](c.Query(ctx, columns, name.Table))
	if err != nil { // such as a view of a missing table
		t.Unreadable = c.Advise(err)
		return t
	}

	for _, row := range rows {
		t.Columns = append(t.Columns, row.Name)
		if row.InKey {
			t.PrimaryKey = append(t.PrimaryKey, row.Name)
		}
		if row.NotNull {
			t.NotNull = append(t.NotNull, row.Name)
		}
		if slices.ContainsFunc(suggestedTypes(row.Declared), tableset.IsDate) {
			t.Dates = append(t.Dates, row.Name)
		}
	}

	if kind == "table" {
		parts, _ := c.Partition(ctx, sqldb.Relation{Table: sqldb.SQLite.Quote(name.Table)}, 1) // fails only if ctx has ended
		t.Rows = parts[0].Rows
		t.Bytes = t.Rows * int64(len(rows)) * sqldb.TypicalCellBytes
	}
	return t
}

// Attach implements sqldb.Catalog. It gives a table a database with the table's own plan, on the
// shared connection.
func (c catalog) Attach(m *sqldb.Member) { m.DB = &database{Conn: c.Conn, plan: m.Plan} }

// Share implements sqldb.Catalog. It starts the read transaction for all tables, and sets their
// fields.
func (c catalog) Share(ctx context.Context, members []*sqldb.Member) (err error) {
	if err := c.takeSnapshot(ctx); err != nil {
		return err
	}

	for _, m := range members {
		if m.Fields, err = m.DB.(*database).describe(ctx, m.Relation); err != nil {
			if strings.Contains(err.Error(), "no such table") {
				return sqldb.Vanished(err)
			}
			return tablename.Wrap(m.Table.Ref, c.Advise(err))
		}
	}
	return nil
}
