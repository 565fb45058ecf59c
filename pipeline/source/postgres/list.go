package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/tableset"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// allRelations lists what can be selected from. Sizes come from statistics, because pg_relation_size
// waits for locks. An extension owns its member tables, and the child tables in its schemas, which is
// where TimescaleDB stores rows. pg_repack has work tables in its schema while it runs.
// Before version 13, LOCK TABLE needs a privilege on each descendant.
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

// inheritance omits a partition that is being detached, which its parent no longer shows. That column
// exists since version 14.
const inheritance = `SELECT inhrelid AS child, inhparent AS parent FROM pg_catalog.pg_inherits i
	WHERE to_jsonb(i) ->> 'inhdetachpending' IS DISTINCT FROM 'true' ORDER BY inhseqno`

// exported returns the tables that a job exports, according to the transaction's snapshot.
func (db *database) exported(ctx context.Context, s *sqldb.Selector) (tables []*relation, _ error) {
	rows, err := dbconn.Collect[relationRow](db.Query(ctx, allRelations))
	if err != nil {
		return nil, err
	}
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
	type link struct{ Child, Parent string }
	links, err := dbconn.Collect[link](db.Query(ctx, inheritance))
	if err != nil {
		return nil, err
	}
	for _, l := range links {
		if child, parent := byOID[l.Child], byOID[l.Parent]; child != nil && parent != nil { // not indexes
			child.parents = append(child.parents, parent)
		}
	}
	assign(all)
	for _, r := range all {
		if r.stores != nil {
			tables = append(tables, r)
		}
	}
	return tables, nil
}

// obstacles lists, in order, what could keep the role from reading each table, and then names for GRANT.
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

// The expressions for a table's key in tableColumns.
const (
	primaryKey  = `k.conkey`
	capturedKey = `coalesce(k.conkey, (SELECT (indkey::int2[])[0:indnkeyatts - 1] FROM pg_catalog.pg_index WHERE indrelid = id AND indisreplident AND indisvalid))`
)

// tableColumns lists the columns of each table, the key first, and whether they are NOT NULL.
// Since version 18, a constraint that is not validated also sets attnotnull.
const tableColumns = `SELECT n, attname AS name, attnum = ANY (%s) AS in_key, attnotnull AND NOT EXISTS (
		SELECT FROM pg_catalog.pg_constraint v WHERE v.conrelid = id AND v.contype = 'n' AND NOT v.convalidated AND v.conkey[1] = attnum) AS not_null,
		typcategory = 'A' AND attndims <= 1 OR coalesce(nullif(typbasetype, 0), atttypid) IN ('float4'::regtype, 'float8'::regtype) AS is_inexact,
		attlen = -1 AND typcategory <> 'N' AND NOT (typcategory = 'S' AND atttypmod BETWEEN 4 AND 259) AS is_long
	FROM unnest($1::oid[]) WITH ORDINALITY t(id, n)
		JOIN pg_catalog.pg_attribute ON attrelid = id AND attnum > 0 AND NOT attisdropped
		JOIN pg_catalog.pg_type y ON y.oid = atttypid
		LEFT JOIN pg_catalog.pg_constraint k ON k.conrelid = id AND k.contype = 'p'
	ORDER BY n, array_position(%[1]s, attnum), attnum`

// columnRow is a row of tableColumns.
type columnRow struct {
	N                 int // the position of its table, from 1
	Name              string
	InKey, NotNull    bool
	IsInexact, IsLong bool
}

// uniqueIndexes lists the indexes that may stand for a primary key: the replica identity, and then the oldest.
// That of a parent does not cover the tables that inherit from it. The log may lack a generated column.
const uniqueIndexes = `SELECT json_build_object('n', n, 'id', indexrelid, 'name', quote_ident(i.relname), 'columns', json_agg(attname ORDER BY place))
	FROM unnest($1::oid[]) WITH ORDINALITY t(id, n) JOIN pg_catalog.pg_class c ON c.oid = id
		JOIN pg_catalog.pg_index ON indrelid = id JOIN pg_catalog.pg_class i ON i.oid = indexrelid
		CROSS JOIN unnest((indkey::int2[])[0:indnkeyatts - 1]) WITH ORDINALITY k(number, place)
		JOIN pg_catalog.pg_attribute a ON attrelid = id AND attnum = number
	WHERE indisunique AND NOT indisprimary AND indisvalid AND indimmediate AND indpred IS NULL AND indexprs IS NULL
		AND (c.relkind = 'p' OR NOT c.relhassubclass)
	GROUP BY n, indexrelid, i.relname, indisreplident HAVING bool_and(coalesce(to_jsonb(a) ->> 'attgenerated', '') = '')
	ORDER BY n, NOT indisreplident, indexrelid`

// listUniqueKeys adds those keys to the tables with the given OIDs.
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

func (c *catalog) List(ctx context.Context, s *sqldb.Selector) (l tableset.Listing, err error) {
	if err := c.connect(ctx); err != nil {
		return l, err
	}
	c.selector = s
	c.begin = c.beginStatements()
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
	rows, err := dbconn.Collect[obstacleRow](c.Query(ctx, obstacles, arrayOf(oids)))
	if err != nil {
		return l, err
	}
	for i, r := range tables {
		t := tableset.Table{
			Name:       r.Name,
			Ref:        r.ref(),
			ID:         r.oid,
			IsView:     r.kind == plainView,
			Unreadable: r.unreadable(rows[i]),
			MayFilter:  r.secured || r.kind == plainView,
		}
		for _, s := range r.stores {
			t.Bytes += s.bytes
			t.Rows += s.rows
		}
		l.Tables = append(l.Tables, t)
		l.Warnings = append(l.Warnings, r.warnings()...)
	}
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
	return l, c.End(ctx)
}

// noJIT keeps the server from compiling catalog queries, whose cost it overestimates. Version 10 and
// compatible servers lack the setting.
const noJIT = "; SELECT set_config('jit', 'off', true) WHERE current_setting('jit', true) = 'on'"

// unreadable interprets a row of obstacles.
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
	case len(grants) > 0:
		return cause.Privilege.Mark(errors.New("permission denied; exclude it, or run: " + strings.Join(grants, " ")))
	case row.UnloggedOnStandby && r.kind != partitionedTable:
		return errors.New("a standby does not have the rows of an unlogged table; exclude it, or read from the primary")
	case row.Unpopulated:
		return fmt.Errorf("the materialized view is not populated; exclude it, or run: REFRESH MATERIALIZED VIEW %s;", table)
	case row.LacksColumns:
		return errors.New("it has no columns; exclude it")
	}
	return nil
}
