package postgres

import (
	"context"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// usedTables describes the tables and views that the transaction has locked. It omits partitions
// and other child tables whose parent is locked too.
const usedTables = `WITH locked AS (SELECT DISTINCT relation FROM pg_catalog.pg_locks WHERE pid = pg_backend_pid() AND locktype = 'relation')
	SELECT json_build_object('name', relname, 'schema', nspname, 'visible', pg_table_is_visible(c.oid), 'secured', relrowsecurity,
		'ambiguous', EXISTS (SELECT FROM pg_catalog.pg_class o WHERE o.relname = c.relname AND o.oid <> c.oid),
		'definition', CASE relkind WHEN 'v' THEN pg_get_viewdef(c.oid) END)
	FROM locked JOIN pg_catalog.pg_class c ON c.oid = relation JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
	WHERE relkind IN ('r', 'p', 'v', 'm', 'f') AND nspname <> 'pg_catalog'
		AND NOT EXISTS (SELECT FROM pg_catalog.pg_inherits WHERE inhrelid = c.oid AND inhparent IN (TABLE locked))`

// usedTable is a row of usedTables. Definition is the query of a view. Visible means that the
// search path finds the table, Secured that it has row-level security, and Ambiguous that another
// schema has a relation of the same name.
type usedTable struct {
	Name, Schema, Definition    string
	Visible, Secured, Ambiguous bool
}

// tableFunctions finds the user-defined functions that return rows and are called in the SQL text
// $1. The tables that such a function reads are not known.
const tableFunctions = `SELECT 1 FROM pg_catalog.pg_proc
	WHERE proretset AND pronamespace <> 'pg_catalog'::regnamespace AND strpos(lower($1), proname || '(') > 0`

// Access implements sqldb.Accessor. It describes how the rows of a locked relation depend on the
// current user, so that a job can tell a rotated user from one who reads other rows.
func (db *database) Access(ctx context.Context, r sqldb.Relation) (*access.Access, error) {
	tables, err := queryJSON[usedTable](ctx, db, usedTables)
	if err != nil {
		return nil, err
	}

	found := &access.Access{Schemas: map[string]string{}}
	sql := r.Query
	qualified := strings.Contains(r.Table, `"."`)
	for _, t := range tables {
		sql += t.Definition
		found.Secured = found.Secured || t.Secured

		// Only a name that is resolved through the search path can mean another table to another
		// user.
		if qualified || !t.Visible {
			continue
		}
		found.Schemas[t.Name] = t.Schema
		if t.Ambiguous {
			found.Ambiguous = append(found.Ambiguous, t.Name)
		}
	}

	functions, err := db.Query(ctx, tableFunctions, sql)
	found.PerUser = db.security.applies || access.NamesUser(sql) || !functions.Empty()
	return found, err
}
