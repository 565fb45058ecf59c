package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// graph is the sqlsink.Graph of some tables, in which partitions count as their table.
type graph struct {
	sqlsink.Graph
	warnings []message.Message // about foreign keys that make a replace take quadratic time
}

func (s *sink) Info() sqlsink.Info {
	role := sqlsink.Single
	if s.member {
		role = sqlsink.SetMember
	}
	return sqlsink.Info{Settings: s.Settings, Role: role, Server: "PostgreSQL", To: s.to, Name: s.name, Catalog: s.name, Defers: true}
}

// tableRows implements sqlsink.Rows in a transaction.
type tableRows struct {
	table *sink
	conn  *pgconn.PgConn
}

func (r tableRows) Replaced(ctx context.Context) (sqlsink.Selection, error) {
	f, err := r.table.bindScope(ctx, r.conn, r.table.ReplaceWhere)
	return sqlsink.Selection{Condition: f.condition(), Args: f.args, Numbered: true}, err
}

func (r tableRows) QueryInt(ctx context.Context, query string, args ...any) (int64, error) {
	rows, err := dbconn.Query(ctx, r.conn, query, args...)
	if rows.Empty() {
		return 0, err
	}
	return dbconn.Integer(rows.Value()), err
}

// jsonList encodes names as a JSON array, never null, so that a query can take them as one
// parameter.
func jsonList(names []string) string {
	text, _ := json.Marshal(append([]string{}, names...)) // strings cannot fail
	return string(text)
}

// nodeRow and keyRow are the results of readGraph's queries.
type (
	nodeRow struct {
		Found, RowSecurity, Readable bool
		OID, Lacks, Role, KeptChild  string
	}
	keyRow struct {
		Child, Parent                              int
		Name, ChildName, Columns, OnDelete         string
		ParentName, Referenced                     string
		IsDeferrable, Indexed, Readable, Checkable bool
	}
)

// readGraph reads the role's privileges on the tables, and the foreign keys that refer to them. It
// takes two queries, however many tables there are.
func readGraph(ctx context.Context, conn *pgconn.PgConn, tables []*sink) (g graph, _ error) {
	var names, modes []string
	for _, t := range tables {
		mode := t.Mode
		if t.ReplaceWhere != "" {
			mode = "scoped"
		}
		names = append(names, t.name)
		modes = append(modes, mode)
	}

	nodes, err := dbconn.Collect[nodeRow](dbconn.Query(ctx, conn, `WITH t AS (SELECT *, to_regclass(name) id
			FROM ROWS FROM (json_array_elements_text($1), json_array_elements_text($2)) WITH ORDINALITY t (name, mode, n))
		SELECT id IS NOT NULL AS found, row_security_active(id) AS row_security, concat_ws(', ',
			CASE WHEN mode = 'scoped' AND NOT has_any_column_privilege(id, 'SELECT') THEN 'SELECT' END,
			CASE WHEN mode <> 'upsert' AND NOT has_any_column_privilege(id, 'INSERT') THEN 'INSERT' END,
			CASE WHEN mode IN ('replace', 'scoped') AND NOT has_table_privilege(id, 'DELETE') THEN 'DELETE' END) AS lacks,
			quote_ident(current_user) AS role, id::oid AS oid, has_table_privilege(id, 'SELECT') AS readable,
			(SELECT min(inhrelid::regclass::text) FROM pg_inherits JOIN pg_class c ON c.oid = inhparent WHERE relkind = 'r' AND inhparent = t.id
				AND inhrelid NOT IN (SELECT id FROM t WHERE mode = 'replace' AND NOT row_security_active(id))) AS kept_child
		FROM t ORDER BY n`, jsonList(names), jsonList(modes)))
	if err != nil {
		return g, err
	}
	for i, row := range nodes {
		t := tables[i]
		g.Tables = append(g.Tables, sqlsink.Node{Info: t.Info(), Rows: tableRows{t, conn}, Filtered: row.RowSecurity})
	}
	for i := range tables {
		err := g.checkTable(ctx, conn, nodes, i)
		if err != nil && !errors.Is(err, stage.ErrRefused) {
			return g, err
		}
		g.Tables[i].Problem = err
	}

	// The catalog has a copy of a constraint for each partition. A copy matters only if its
	// partition is itself one of the tables.
	keys, err := dbconn.Collect[keyRow](dbconn.Query(ctx, conn, `WITH RECURSIVE tree (id, n, is_partition) AS (
			SELECT c.oid, n - 1, relispartition FROM json_array_elements_text($1) WITH ORDINALITY t (name, n) JOIN pg_class c ON c.oid = to_regclass(name)
			UNION SELECT inhrelid, n, false FROM pg_inherits JOIN tree ON inhparent = id)
		SELECT coalesce(child.n, -1) AS child, parent.n AS parent, quote_ident(conname) AS name, condeferrable AS is_deferrable,
			(SELECT relnamespace::regnamespace || '.' || quote_ident(relname) FROM pg_class WHERE oid = conrelid) AS child_name,
			(SELECT string_agg(quote_ident(attname), ', ' ORDER BY array_position(conkey, attnum))
				FROM pg_attribute WHERE attrelid = conrelid AND attnum = ANY (conkey)) AS columns,
			(SELECT relnamespace::regnamespace || '.' || quote_ident(relname) FROM pg_class WHERE oid = confrelid) AS parent_name,
			(SELECT string_agg(quote_ident(attname), ', ' ORDER BY array_position(confkey, attnum))
				FROM pg_attribute WHERE attrelid = confrelid AND attnum = ANY (confkey)) AS referenced,
			has_table_privilege(confrelid, 'SELECT') AND NOT row_security_active(conrelid) AS checkable,
			confdeltype AS on_delete, EXISTS (SELECT FROM pg_index WHERE indrelid = conrelid AND indkey[0] = ANY (conkey)) AS indexed,
			has_schema_privilege(connamespace, 'USAGE') AND has_table_privilege(conrelid, 'SELECT') AS readable
		FROM pg_constraint JOIN tree parent ON parent.id = confrelid LEFT JOIN tree child ON child.id = conrelid
		WHERE contype = 'f' AND (conparentid = 0 OR parent.is_partition OR child.is_partition) ORDER BY 2, 1, 5, 3`, jsonList(names)))
	for _, row := range keys {
		g.add(row)
	}
	return g, err
}

// add adds a foreign key.
func (g *graph) add(row keyRow) {
	action := keyActions[row.OnDelete]
	if row.IsDeferrable && row.OnDelete == "a" {
		action = upsert.Tolerate
	}

	k := sqlsink.Reference{From: row.Child, To: row.Parent, Unreadable: !row.Readable || !row.Checkable}
	k.ForeignKey = upsert.ForeignKey{
		Child: row.ChildName, Columns: []string{row.Columns},
		Parent: row.ParentName, Referenced: []string{row.Referenced},
		OnDelete: action, Deferrable: row.IsDeferrable,
		Name: row.Name, Link: "the foreign key " + row.Name,
	}
	g.Keys = append(g.Keys, k)

	if parent := g.Tables[k.To]; parent.Mode == "replace" && !row.Indexed {
		g.warnings = append(g.warnings, message.Notef(message.OfDestination, "the foreign key %s has no index, so each row that is deleted from %s takes a scan of that table; "+
			"if it is large, run: CREATE INDEX ON %s (%s)", k, parent.Name, k.Child, row.Columns))
	}
}

// checkTable returns stage.ErrRefused if the ith table is missing, the role may not load it, or its replace
// would delete rows of an inheriting table that is not wholly replaced too.
func (g graph) checkTable(ctx context.Context, conn *pgconn.PgConn, rows []nodeRow, i int) error {
	t, row := g.Tables[i], rows[i]
	action := "replacing the rows of " + t.Name
	switch {
	case !row.Found:
		return upsert.MissingTable(t.Name)
	case row.Lacks != "" && t.Role != sqlsink.Single: // a single table's first statement reports it
		return permanent{fmt.Errorf("the role may not %s the rows of %s; have its owner run: GRANT %s ON %[2]s TO %[4]s", t.Mode, t.Name, row.Lacks, row.Role)}
	case t.Mode != "replace" || t.AllowsCascades() || row.KeptChild == "":
		return nil
	case !row.Readable || row.RowSecurity:
		return upsert.RefuseUncheckedCascade(action, row.KeptChild, "inheritance")
	}

	deleted, err := t.Replaced(ctx)
	if err != nil {
		return err
	}
	replaced := row.OID
	for j, other := range g.Tables {
		if rows[j].Found && other.IsEmptied() {
			replaced += ", " + rows[j].OID
		}
	}

	inheritor, err := dbconn.Query(ctx, conn, "SELECT tableoid::regclass FROM "+t.Name+
		" WHERE tableoid NOT IN ("+replaced+") AND "+deleted.Condition+" LIMIT 1", deleted.Args...)
	if err != nil || inheritor.Empty() {
		return err
	}
	return upsert.RefuseCascade(action, inheritor.Value(), "inheritance")
}

// checkDeleteEffects refuses the replace of a single table if it would fail, or change rows that it does not replace.
func (s *sink) checkDeleteEffects(ctx context.Context, conn *pgconn.PgConn) error {
	g, err := readGraph(ctx, conn, []*sink{s})
	if err == nil {
		_, err = g.Order(ctx)
	}
	return err
}
