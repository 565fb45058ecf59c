package postgres

import (
	"context"
	"encoding/json"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage/internal/loadorder"
)

// outside is the index of a table that is not in the graph.
const outside = -1

// graph holds some tables and the foreign keys that refer to them.
type graph struct {
	tables []node
	keys   []foreignKey
}

// node is a table of a graph, with what the catalog says about it.
type node struct {
	*sink
	found, rowSecurity bool // the table exists; row-level security applies to the role
	readable           bool // the role may select its rows
	oid                string
	lacks              string // the missing privileges for an append or replace, or ""
	role               string // the current user, quoted
	keptChild          string // a table that inherits from this one and is not wholly replaced, or ""
}

// isEmptied reports whether the load deletes all of the table's rows.
func (t node) isEmptied() bool {
	return t.found && t.Mode == "replace" && t.ReplaceWhere == "" && !t.rowSecurity
}

// emptiesChild reports whether the load deletes all the rows that could refer to a deleted one.
func (g graph) emptiesChild(k foreignKey) bool {
	if k.Child == k.Parent {
		return g.tables[k.Child].ReplaceWhere == ""
	}
	return k.Child != outside && g.tables[k.Child].isEmptied()
}

// foreignKey is a reference from the table Child to the table Parent. Both are indexes into
// graph.tables, but Child may be the constant outside. Partitions count as their table.
type foreignKey struct {
	loadorder.Reference
	child, columns string // the quoted names of the referring table and its columns
	onDelete       string // pg_constraint.confdeltype: "a" is NO ACTION, and "r" is RESTRICT
	indexed        bool   // an index can find the rows that refer to a key
	readable       bool   // the role may select the columns

	parent, referenced string // the quoted names of the referenced table or partition, and its columns
	checkable          bool   // the role may select from both tables, and sees all rows of the child
}

// modifiesChildren reports whether deleting a parent row deletes or updates the rows that refer to
// it.
func (k foreignKey) modifiesChildren() bool { return k.onDelete != "a" && k.onDelete != "r" }

// allowsReinsert reports whether a referenced row may be deleted and inserted again in one
// transaction.
func (k foreignKey) allowsReinsert() bool { return k.Deferrable && k.onDelete == "a" }

func (k foreignKey) String() string { return k.Name + " of " + k.child }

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
		g.tables = append(g.tables, node{sink: tables[i], found: row.Found, rowSecurity: row.RowSecurity,
			readable: row.Readable, oid: row.OID, lacks: row.Lacks, role: row.Role, keptChild: row.KeptChild})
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
		reference := loadorder.Reference{Child: row.Child, Parent: row.Parent, Name: row.Name, Deferrable: row.IsDeferrable}
		g.keys = append(g.keys, foreignKey{Reference: reference, child: row.ChildName, columns: row.Columns,
			onDelete: row.OnDelete, indexed: row.Indexed, readable: row.Readable,
			parent: row.ParentName, referenced: row.Referenced, checkable: row.Readable && row.Checkable})
	}
	return g, err
}
