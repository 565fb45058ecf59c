package mysql

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

// MariaDB opens a table to report more than its name, so details are requested only for the databases
// in which a pattern matches.
const (
	allNames = "SELECT TABLE_SCHEMA, TABLE_NAME, COALESCE(DATABASE(), '') AS current_db FROM information_schema.TABLES"

	schemaTables = `SELECT TABLE_NAME, TABLE_TYPE, t.ENGINE, DATA_LENGTH, TABLE_ROWS, e.TRANSACTIONS
		FROM information_schema.TABLES t LEFT JOIN information_schema.ENGINES e ON e.ENGINE = t.ENGINE WHERE TABLE_SCHEMA = ?`
	schemaColumns = `SELECT TABLE_NAME, COLUMN_NAME, IS_NULLABLE, PRIVILEGES, DATA_TYPE, EXTRA FROM information_schema.COLUMNS
		WHERE TABLE_SCHEMA = ? ORDER BY ORDINAL_POSITION`
	schemaKeys = `SELECT TABLE_NAME, INDEX_NAME, COLUMN_NAME, SUB_PART, INDEX_TYPE FROM information_schema.STATISTICS
		WHERE TABLE_SCHEMA = ? AND NON_UNIQUE = 0 ORDER BY INDEX_NAME, SEQ_IN_INDEX`
)

// These are the rows of allNames, schemaTables, schemaColumns and schemaKeys.
type (
	nameRow  struct{ TableSchema, TableName, CurrentDB string }
	tableRow struct {
		TableName, TableType, Engine string
		DataLength, TableRows        string // NULL for a view, and may exceed an int64
		Transactions                 string // "NO" only if the engine is known to have no transactions
	}
	columnRow struct {
		TableName, ColumnName, Privileges string
		DataType, Extra                   string
		IsNullable                        bool
	}
	keyRow struct {
		TableName, IndexName, IndexType string
		ColumnName                      string // NULL for an expression
		SubPart                         string // the length of a prefix, or NULL
	}
)

var (
	systemSchemas = []string{"information_schema", "mysql", "performance_schema", "sys"}
	tableTypes    = []string{"BASE TABLE", "SYSTEM VERSIONED"} // the types that store rows, unlike views
	// proxyEngines show rows that are stored in other tables or on other servers.
	proxyEngines = []string{"CONNECT", "FEDERATED", "MRG_MYISAM"}
)

// List implements sqldb.Catalog. It returns the tables that the selector chooses.
func (c *catalog) List(ctx context.Context, s *sqldb.Selector) (l tableset.Listing, _ error) {
	if err := c.configure(ctx); err != nil {
		return l, err
	}
	names, err := dbconn.Collect[nameRow](c.Query(ctx, allNames))
	if err != nil {
		return l, err
	}

	// List each database once, if the selector may choose one of its tables.
	c.engines = map[tablename.Name]string{}
	listed := map[string]bool{}
	for _, row := range names {
		e := sqldb.Entry{
			Name:    tablename.Name{Schema: row.TableSchema, Table: row.TableName},
			Visible: row.TableSchema == row.CurrentDB,
		}
		if listed[e.Schema] || !s.Considers(e) {
			continue
		}
		listed[e.Schema] = true
		if err := c.listSchema(ctx, s, e.Schema, e.Visible, &l); err != nil {
			return l, err
		}
	}

	return l, c.End(ctx) // the server may have autocommit off
}

// listSchema adds the selected tables of a database to l, and records their storage engines. current
// means that it is the session's default database, whose tables need no qualified name.
func (c *catalog) listSchema(ctx context.Context, s *sqldb.Selector, schema string, current bool, l *tableset.Listing) error {
	rows, err := dbconn.Collect[tableRow](c.Query(ctx, schemaTables, schema))
	if err != nil {
		return err
	}

	var uncovered []string // the tables that a snapshot does not cover
	tables := map[string]*tableset.Table{}
	for _, row := range rows {
		e := sqldb.Entry{Name: tablename.Name{Schema: schema, Table: row.TableName}, Visible: current}
		if slices.Contains(systemSchemas, schema) {
			e.Class = sqldb.System
		} else if !slices.Contains(tableTypes, row.TableType) || slices.Contains(proxyEngines, strings.ToUpper(row.Engine)) {
			e.Class = sqldb.Derived
		}
		if !s.Choose(e).Selected() {
			continue
		}

		isView := row.TableType == "VIEW"
		t := &tableset.Table{Name: e.Name, Ref: sqldb.Ref(schema, e.Table), IsView: isView, MayFilter: isView}
		if current {
			t.Ref = sqldb.Ref(e.Table)
		}
		t.Bytes = dbconn.Integer(row.DataLength)
		t.Rows = dbconn.Integer(row.TableRows)
		tables[e.Table] = t

		c.engines[e.Name] = row.Engine
		if row.Transactions == "NO" {
			uncovered = append(uncovered, t.Ref+" ("+row.Engine+")")
		}
	}

	if len(uncovered) > 0 {
		l.Warnings = append(l.Warnings, message.Notef(message.OfSource, "%s", "the snapshot does not cover tables without transactions, so the rows of "+
			sqldb.Some(uncovered)+
			" may be newer than the others; convert them to InnoDB, or stop their writers during the export"))
	}
	if len(tables) == 0 {
		return nil
	}

	if err := c.inspect(ctx, schema, tables); err != nil {
		return err
	}
	if s.WithIndexes {
		if err := c.listIndexes(ctx, schema, tables); err != nil {
			return err
		}
	}
	for _, t := range tables {
		l.Tables = append(l.Tables, *t)
	}
	return nil
}

// inspect fills in the keys and columns of a database's tables, and marks the tables that the user
// cannot read.
func (c *catalog) inspect(ctx context.Context, schema string, tables map[string]*tableset.Table) error {
	keys, err := dbconn.Collect[keyRow](c.Query(ctx, schemaKeys, schema))
	if err != nil {
		return err
	}
	for _, row := range keys {
		if t := tables[row.TableName]; t != nil && row.IndexName == "PRIMARY" {
			t.PrimaryKey = append(t.PrimaryKey, row.ColumnName)
		}
	}

	columns, err := dbconn.Collect[columnRow](c.Query(ctx, schemaColumns, schema))
	if err != nil {
		return err
	}
	readable := map[string]bool{} // by table: the user may read at least one column
	keyColumns := map[nameInTable]bool{}
	for _, row := range columns {
		t := tables[row.TableName]
		if t == nil {
			continue
		}

		t.Columns = append(t.Columns, row.ColumnName)
		if !row.IsNullable {
			t.NotNull = append(t.NotNull, row.ColumnName)
		}
		if row.DataType == "date" || row.DataType == "datetime" || row.DataType == "timestamp" {
			t.Dates = append(t.Dates, row.ColumnName)
		}
		if row.DataType == "float" || row.DataType == "double" {
			t.Inexact = append(t.Inexact, row.ColumnName)
		}

		mayBeInKey := !row.IsNullable && !strings.Contains(row.Extra, "INVISIBLE")
		keyColumns[nameInTable{row.TableName, row.ColumnName}] = mayBeInKey
		readable[row.TableName] = readable[row.TableName] || strings.Contains(row.Privileges, "select")
	}
	addUniqueKeys(tables, keys, keyColumns)

	for name, t := range tables {
		if readable[name] {
			continue
		}

		// The table seems unreadable, but only a query can confirm that. Its error also says what is
		// wrong with a view or a damaged table.
		quoted := sqldb.MySQL.Quote(schema) + "." + sqldb.MySQL.Quote(name)
		_, err := c.Unprepared(ctx, selectNothing(quoted))
		switch errorNumber(err) {
		case 0: // success, or an error that is not from the server
			if err != nil {
				return err
			}
		case errTableDenied, errColumnDenied:
			t.Unreadable = cause.Privilege.Mark(fmt.Errorf("permission denied; grant the user SELECT on %s, or exclude it", quoted))
		default:
			t.Unreadable = fmt.Errorf("%w; repair or exclude it", err)
		}
	}

	return nil
}

// nameInTable identifies a column or an index within a database.
type nameInTable struct{ table, name string }

// addUniqueKeys gives the tables the unique indexes that can stand in for a primary key. parts has a
// row for each column of each index. keyColumns has the columns that such an index may contain.
func addUniqueKeys(tables map[string]*tableset.Table, parts []keyRow, keyColumns map[nameInTable]bool) {
	columns := map[nameInTable][]string{}
	unfit := map[nameInTable]bool{}
	var indexes []nameInTable
	for _, part := range parts {
		index := nameInTable{part.TableName, part.IndexName}
		if columns[index] == nil {
			indexes = append(indexes, index)
		}
		columns[index] = append(columns[index], part.ColumnName)

		// The index must have whole values, not prefixes or hashes. MariaDB hashes the values that
		// are too long for an index.
		isWhole := part.SubPart == "" && part.IndexType == "BTREE"
		unfit[index] = unfit[index] || !isWhole || !keyColumns[nameInTable{part.TableName, part.ColumnName}]
	}

	for _, index := range indexes {
		t := tables[index.table]
		if t != nil && !unfit[index] && !slices.Equal(columns[index], t.PrimaryKey) {
			t.Unique = append(t.Unique, tableset.UniqueKey{Name: sqldb.MySQL.Quote(index.name), Columns: columns[index]})
		}
	}
}
