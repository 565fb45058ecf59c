package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

// allRelations lists every table and view that a job can select.
//
// Sizes come from statistics, because pg_relation_size waits for locks. Before version 13, LOCK
// TABLE needs a privilege on each descendant, so a parent does not count as lockable there.
//
// Besides the server's own tables, is_system covers the member tables of an extension, the child
// tables in an extension's schemas, which is where TimescaleDB stores rows, and the work tables
// that pg_repack has in its schema while it runs.
const allRelations = `WITH members AS (SELECT classid, objid FROM pg_catalog.pg_depend WHERE deptype = 'e')
	SELECT c.oid, n.nspname AS schema, c.relname AS name, c.relkind AS kind, c.relispartition AS is_partition,
		pg_table_is_visible(c.oid) AS visible,
		n.nspname LIKE 'pg\_%' OR n.nspname = 'information_schema'
			OR n.nspname = 'repack' AND EXISTS (SELECT FROM pg_catalog.pg_extension WHERE extname = 'pg_repack')
			OR c.oid IN (SELECT objid FROM members WHERE classid = 'pg_catalog.pg_class'::regclass)
			OR n.oid IN (SELECT objid FROM members WHERE classid = 'pg_catalog.pg_namespace'::regclass)
				AND c.oid IN (SELECT inhrelid FROM pg_catalog.pg_inherits) AS is_system,
		greatest((c.relpages::int8 + coalesce(toast.relpages, 0)) * current_setting('block_size')::int,
			pg_stat_get_live_tuples(c.oid) * (28 + 4 * c.relnatts)) AS bytes,
		CASE WHEN c.relkind = 'p' THEN 0 WHEN c.reltuples > 0 THEN c.reltuples::int8 ELSE pg_stat_get_live_tuples(c.oid) END AS tuples,
		has_table_privilege(c.oid, 'SELECT') AS granted,
		c.relkind IN ('r', 'p') AND (NOT c.relhassubclass OR current_setting('server_version_num')::int >= 130000) AS lockable,
		row_security_active(c.oid) AS secured
	FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
		LEFT JOIN pg_catalog.pg_class toast ON toast.oid = c.reltoastrelid
	WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f') AND c.relpersistence <> 't' ORDER BY 2, 3`

// relationRow is a row of allRelations.
type relationRow struct {
	OID, Schema, Name, Kind        string
	IsPartition, Visible, IsSystem bool
	Granted, Lockable, Secured     bool
	Bytes, Tuples                  int64
}

// inheritance lists the links between child and parent relations. It omits a partition that is
// being detached, whose rows its parent no longer shows. The column inhdetachpending exists only
// since version 14, so it is read through to_jsonb.
const inheritance = `SELECT inhrelid AS child, inhparent AS parent FROM pg_catalog.pg_inherits i
	WHERE to_jsonb(i) ->> 'inhdetachpending' IS DISTINCT FROM 'true' ORDER BY inhseqno`

// exported returns the tables that a job exports, according to the transaction's snapshot.
func (db *database) exported(ctx context.Context, s *sqldb.Selector) (tables []*relation, _ error) {
	rows, err := dbconn.Collect[relationRow](db.Query(ctx, allRelations))
	if err != nil {
		return nil, err
	}

	// Apply the job's patterns to each relation.
	all := make([]*relation, len(rows))
	byOID := map[string]*relation{}
	for i, row := range rows {
		r := &relation{
			Entry:     sqldb.Entry{Name: tablename.Name{Schema: row.Schema, Table: row.Name}, Visible: row.Visible},
			oid:       row.OID,
			kind:      row.Kind,
			partition: row.IsPartition,
			bytes:     row.Bytes,
			rows:      row.Tuples,
			granted:   row.Granted,
			lockable:  row.Granted && row.Lockable,
			secured:   row.Secured,
		}
		if row.IsSystem {
			r.Class = sqldb.System
		} else if r.kind != ordinaryTable && r.kind != partitionedTable {
			r.Class = sqldb.Derived
		}
		r.choice = s.Choose(r.Entry)
		all[i] = r
		byOID[r.oid] = r
	}

	// Link the relations to their parents. pg_inherits also lists indexes, which byOID lacks.
	type link struct{ Child, Parent string }
	links, err := dbconn.Collect[link](db.Query(ctx, inheritance))
	if err != nil {
		return nil, err
	}
	for _, l := range links {
		if child, parent := byOID[l.Child], byOID[l.Parent]; child != nil && parent != nil {
			child.parents = append(child.parents, parent)
		}
	}

	// Decide which table exports the rows of each relation, and keep the tables that export any.
	assign(all)
	for _, r := range all {
		if r.stores != nil {
			tables = append(tables, r)
		}
	}
	return tables, nil
}

// obstacles lists what could keep the role from reading each of the tables $1, in their order. It
// also returns the names that a GRANT statement needs.
const obstacles = `SELECT NOT has_schema_privilege(relnamespace, 'USAGE') AS lacks_usage,
		NOT has_any_column_privilege(oid, 'SELECT') AS lacks_select,
		relpersistence = 'u' AND pg_is_in_recovery() AS unlogged_on_standby, NOT relispopulated AS unpopulated,
		NOT EXISTS (SELECT FROM pg_catalog.pg_attribute WHERE attrelid = oid AND attnum > 0 AND NOT attisdropped) AS lacks_columns,
		relnamespace::regnamespace AS schema, quote_ident(relname) AS name, quote_ident(current_user) AS role
	FROM unnest($1::oid[]) WITH ORDINALITY t(oid, n) JOIN pg_catalog.pg_class USING (oid) ORDER BY n`

// obstacleRow is a row of obstacles. Its names are quoted.
type obstacleRow struct {
	LacksUsage, LacksSelect, UnloggedOnStandby, Unpopulated, LacksColumns bool
	Schema, Name, Role                                                    string
}

// These are the expressions for the column numbers of a table's key in tableColumns. For change
// capture, the replica identity index stands in for a missing primary key.
const (
	primaryKey  = `k.conkey`
	capturedKey = `coalesce(k.conkey, (SELECT (indkey::int2[])[0:indnkeyatts - 1] FROM pg_catalog.pg_index WHERE indrelid = id AND indisreplident AND indisvalid))`
)

// tableColumns lists the columns of each table, the key first, and whether they are NOT NULL.
// Since version 18, a constraint that is not validated also sets attnotnull.
const tableColumns = `SELECT n, attname AS name, attnum AS number, attnum = ANY (%s) AS in_key, attnotnull AND NOT EXISTS (
		SELECT FROM pg_catalog.pg_constraint v WHERE v.conrelid = id AND v.contype = 'n' AND NOT v.convalidated AND v.conkey[1] = attnum) AS not_null,
		typcategory = 'A' AND attndims <= 1 OR coalesce(nullif(typbasetype, 0), atttypid) IN ('float4'::regtype, 'float8'::regtype) AS is_inexact,
		attlen = -1 AND typcategory <> 'N' AND NOT (typcategory = 'S' AND atttypmod BETWEEN 4 AND 259) AS is_long
	FROM unnest($1::oid[]) WITH ORDINALITY t(id, n)
		JOIN pg_catalog.pg_attribute ON attrelid = id AND attnum > 0 AND NOT attisdropped
		JOIN pg_catalog.pg_type y ON y.oid = atttypid
		LEFT JOIN pg_catalog.pg_constraint k ON k.conrelid = id AND k.contype = 'p'
	ORDER BY n, array_position(%[1]s, attnum), attnum`

// columnRow is a row of tableColumns. IsInexact marks floating-point and array columns, and IsLong
// the columns whose values may exceed what a destination can index.
type columnRow struct {
	N                 int // the position of its table, from 1
	Name              string
	Number            int
	InKey, NotNull    bool
	IsInexact, IsLong bool
}

// uniqueIndexes lists the indexes that may stand for a primary key, with the replica identity first
// and the others from the oldest. It omits the indexes of a table that others inherit from, which
// do not cover those tables, and indexes on a generated column, which the change log may lack.
const uniqueIndexes = `SELECT json_build_object('n', n, 'id', indexrelid, 'name', quote_ident(i.relname), 'columns', json_agg(attname ORDER BY place))
	FROM unnest($1::oid[]) WITH ORDINALITY t(id, n) JOIN pg_catalog.pg_class c ON c.oid = id
		JOIN pg_catalog.pg_index ON indrelid = id JOIN pg_catalog.pg_class i ON i.oid = indexrelid
		CROSS JOIN unnest((indkey::int2[])[0:indnkeyatts - 1]) WITH ORDINALITY k(number, place)
		JOIN pg_catalog.pg_attribute a ON attrelid = id AND attnum = number
	WHERE indisunique AND NOT indisprimary AND indisvalid AND indimmediate AND indpred IS NULL AND indexprs IS NULL
		AND (c.relkind = 'p' OR NOT c.relhassubclass)
	GROUP BY n, indexrelid, i.relname, indisreplident HAVING bool_and(coalesce(to_jsonb(a) ->> 'attgenerated', '') = '')
	ORDER BY n, NOT indisreplident, indexrelid`

// listUniqueKeys adds to each table the unique indexes that can stand for its primary key, which
// requires NOT NULL columns. oids has the OIDs of the tables, in the same order.
func (c *catalog) listUniqueKeys(ctx context.Context, oids []string, tables []tableset.Table) error {
	type index struct {
		N int // the position of its table, from 1
		tableset.UniqueKey
	}
	indexes, err := queryJSON[index](ctx, c.database, uniqueIndexes, arrayOf(oids))

	for _, index := range indexes {
		t := &tables[index.N-1]
		isNullable := func(name string) bool { return !slices.Contains(t.NotNull, name) }
		if !slices.ContainsFunc(index.Columns, isNullable) {
			t.Unique = append(t.Unique, index.UniqueKey)
		}
	}
	return err
}

// List implements sqldb.Catalog. It describes the tables that the selector chooses, with their
// sizes, columns and keys. It uses a transaction of its own, and does not lock the tables.
func (c *catalog) List(ctx context.Context, s *sqldb.Selector) (l tableset.Listing, err error) {
	if err := c.connect(ctx); err != nil {
		return l, err
	}

	c.selector = s
	c.begin = c.beginStatements()
	if c.captures {
		c.begin += c.liftTimeLimits()
	}
	if err := dbconn.Exec(ctx, c.leader, c.begin+noJIT); err != nil {
		return l, err
	}

	tables, err := c.relist(ctx)
	if err != nil {
		return l, err
	}
	var oids []string
	for _, r := range tables {
		oids = append(oids, r.oid)
	}

	// Describe each table. Its size includes the partitions and children that it exports.
	rows, err := dbconn.Collect[obstacleRow](c.Query(ctx, obstacles, arrayOf(oids)))
	if err != nil {
		return l, err
	}
	for i, r := range tables {
		t := tableset.Table{
			Name:       r.Name,
			Ref:        r.ref(),
			ID:         r.oid,
			Numbers:    map[string]int{},
			IsView:     r.kind == plainView,
			Unreadable: r.unreadable(rows[i]),
			MayFilter:  r.secured || r.kind == plainView,

			OmitsChildren: r.partial && r.kind != partitionedTable,
		}
		for _, s := range r.stores {
			t.Bytes += s.bytes
			t.Rows += s.rows
			if s != r && s.partition {
				t.Partitions = append(t.Partitions, s.oid)
			}
		}
		l.Tables = append(l.Tables, t)
		l.Warnings = append(l.Warnings, r.warnings()...)
	}

	// Add the columns and keys.
	key := primaryKey
	if c.captures {
		key = capturedKey
	}
	columns, err := dbconn.Collect[columnRow](c.Query(ctx, fmt.Sprintf(tableColumns, key), arrayOf(oids)))
	if err != nil {
		return l, err
	}
	for _, column := range columns {
		t := &l.Tables[column.N-1]
		t.Columns = append(t.Columns, column.Name)
		t.Numbers[column.Name] = column.Number
		if column.NotNull {
			t.NotNull = append(t.NotNull, column.Name)
		}
		if column.InKey {
			t.PrimaryKey = append(t.PrimaryKey, column.Name)
		}
		if column.IsInexact {
			t.Inexact = append(t.Inexact, column.Name)
		}
		if column.IsLong {
			t.Long = append(t.Long, column.Name)
		}
	}

	if c.captures {
		if err := c.listUniqueKeys(ctx, oids, l.Tables); err != nil {
			return l, err
		}
	}

	if s.WithIndexes {
		if err := c.listIndexes(ctx, l.Tables); err != nil {
			return l, err
		}
	}

	return l, c.End(ctx)
}

// noJIT is a statement to append, which keeps the server from compiling catalog queries, whose cost
// it overestimates. It is conditional because version 10 and compatible servers lack the setting.
const noJIT = "; SELECT set_config('jit', 'off', true) WHERE current_setting('jit', true) = 'on'"

// unreadable returns an error that says why the role cannot export r and how to fix that, or nil if
// nothing is in the way.
func (r *relation) unreadable(row obstacleRow) error {
	table := row.Schema + "." + row.Name
	var grants []string
	if row.LacksUsage {
		grants = append(grants, fmt.Sprintf("GRANT USAGE ON SCHEMA %s TO %s;", row.Schema, row.Role))
	}
	if row.LacksSelect || !r.separable() {
		grants = append(grants, fmt.Sprintf("GRANT SELECT ON %s TO %s;", table, row.Role))
	}

	switch {
	case !utf8.ValidString(r.ref()):
		return errors.New("its name is not valid UTF-8; rename or exclude it")
	case r.excludesAllPartitions():
		return advice.Errorf("%s matches all its partitions, so it would be exported without rows; remove that pattern, or exclude the table too",
			advice.Key("source.exclude_tables"))
	case len(grants) > 0:
		all := fmt.Sprintf("GRANT USAGE ON SCHEMA %s TO %s; GRANT SELECT ON ALL TABLES IN SCHEMA %[1]s TO %[2]s;", row.Schema, row.Role)
		return advice.Errorf("permission denied; exclude it, or run: %s", advice.Statement(cause.Privilege, strings.Join(grants, " ")).OrForSchema(all))
	case row.UnloggedOnStandby && r.kind != partitionedTable:
		return errors.New("a standby does not have the rows of an unlogged table; exclude it, or read from the primary")
	case row.Unpopulated:
		return fmt.Errorf("the materialized view is not populated; exclude it, or run: REFRESH MATERIALIZED VIEW %s;", table)
	case row.LacksColumns:
		return errors.New("it has no columns; exclude it")
	}
	return nil
}
