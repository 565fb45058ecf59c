package postgres

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// definitionQuery describes the table $1 in the form of tableDefinition. $2 means that its descendants
// are not read. A key column is usable if the role can read it, and its type or domain is a built-in
// one whose text is exact and means the same in every session.
const definitionQuery = `WITH RECURSIVE descendants(oid) AS (
		SELECT inhrelid FROM pg_catalog.pg_inherits WHERE inhparent = $1::regclass
		UNION SELECT inhrelid FROM pg_catalog.pg_inherits JOIN descendants ON inhparent = descendants.oid)
	SELECT json_build_object('oid', c.oid, 'user', current_user, 'partitioned', relkind = 'p',
		'descendants', (SELECT array_agg(oid ORDER BY oid)::text FROM descendants),
		'files', (SELECT json_agg(relfilenode) FROM pg_catalog.pg_class
			WHERE relkind = 'r' AND oid = ANY (c.oid || ARRAY(SELECT oid FROM descendants WHERE NOT $2::bool))),
		'columns', (SELECT array_agg((attnum, attname, atttypid, atttypmod, attcollation) ORDER BY attnum)::text
			FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped),
		'key', (SELECT json_agg(json_build_object('name', attname, 'type', base.typname, 'usable',
				has_column_privilege(c.oid, attnum, 'SELECT') AND base.typnamespace = 'pg_catalog'::regnamespace
				AND base.typname IN ('int2', 'int4', 'int8', 'numeric', 'bool', 'text', 'varchar', 'bpchar', 'bytea',
					'uuid', 'date', 'time', 'timestamp', 'timestamptz', 'inet')) ORDER BY array_position(conkey, attnum))
			FROM pg_catalog.pg_constraint
			JOIN pg_catalog.pg_attribute ON attrelid = conrelid AND attnum = ANY (conkey)
			JOIN pg_catalog.pg_type t ON t.oid = atttypid
			JOIN pg_catalog.pg_type base ON base.oid = coalesce(nullif(t.typbasetype, 0), t.oid)
			WHERE conrelid = c.oid AND contype = 'p'))
	FROM pg_catalog.pg_class c WHERE c.oid = $1::regclass`

// tableDefinition is the result of definitionQuery.
type tableDefinition struct {
	OID, User, Descendants, Columns string
	Partitioned                     bool
	Key                             []struct {
		Name, Type string
		Usable     bool
	}
	Files []string `json:",omitempty"` // the relfilenode of each relation that stores its rows
}

// Define implements sqldb.Keyed.
func (db *database) Define(ctx context.Context, r sqldb.Relation) (sqldb.Definition, error) {
	found, err := queryJSON[tableDefinition](ctx, db, definitionQuery, r.Table, strconv.FormatBool(r.Only))
	if err != nil {
		return sqldb.Definition{}, err
	}
	if len(found) == 0 {
		return sqldb.Definition{}, fmt.Errorf("the snapshot does not have table %s; run the job again", r.Table)
	}
	t := found[0]
	files := t.Files
	t.Files = nil // they are not among the facts, because new ones may appear
	defined := sqldb.Definition{Scope: r, Storage: func(context.Context) ([]string, error) { return files, nil }}

	// A parent's key does not bind the tables that inherit from it, which may even have NULLs there.
	hasInheritedRows := t.Descendants != "" && !t.Partitioned && !r.Only
	for _, c := range t.Key {
		if !c.Usable || hasInheritedRows {
			break
		}
		column := sqldb.KeyColumn{Name: c.Name, Text: sqldb.Postgres.Quote(c.Name), Value: "?::pg_catalog." + c.Type}
		defined.Key = append(defined.Key, column)
	}

	// Partitions may come and go, unless a filter lists them. The user may be rotated, unless a
	// policy decides what each user sees.
	if t.Partitioned && r.Filter == "" {
		t.Descendants = ""
	}
	if !db.security.applies {
		t.User = ""
	}

	facts, err := json.Marshal(t)
	defined.Facts = string(facts)
	return defined, err
}

// Define implements sqldb.Keyed for one of many tables. The shared snapshot reads a fixed list of
// partitions, but ranges must also find the rows that move to a new one.
func (t *table) Define(ctx context.Context, r sqldb.Relation) (sqldb.Definition, error) {
	if !t.relation.partial {
		r = sqldb.Relation{Table: r.Table}
	}
	return t.database.Define(ctx, r)
}

// NewSession implements sqldb.Keyed.
func (db *database) NewSession() sqldb.Keyed {
	return &database{url: db.url, idle: make(chan *pgconn.PgConn, 1)}
}

// UsePlan implements sqldb.Keyed.
func (db *database) UsePlan(p plan.Plan) { db.security = rowSecurityFor(p) }
