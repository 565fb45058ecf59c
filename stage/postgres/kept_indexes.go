package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// indexedTable is the result of indexedTableQuery.
type indexedTable struct {
	OID, Schema, Name      string // the names are quoted, and Name includes the schema
	IsOwned, NeverAnalyzed bool
	Columns                []string
	Indexes                []tabledef.Index
}

const indexedTableQuery = `SELECT json_build_object('oid', t.oid, 'schema', relnamespace::regnamespace,
		'name', relnamespace::regnamespace || '.' || quote_ident(relname),
		'isowned', pg_has_role(relowner, 'USAGE'), 'neveranalyzed', reltuples < 0 AND relkind = 'r',
		'columns', (SELECT json_agg(attname) FROM pg_attribute WHERE attrelid = t.oid AND attnum > 0),
		'indexes', (SELECT json_agg(description) FROM (` + dbconn.PostgresIndexes + ` AND indrelid = t.oid) i))
	FROM pg_class t WHERE t.oid = to_regclass(arg1)`

// Index implements features.DefinitionKeeper. Each index is built in a transaction, which readers
// do not wait for, and which leaves nothing behind if it is interrupted.
func (b tables) Index(ctx context.Context, at stage.Place, request features.Indexing) (created int, err error) {
	c, err := b.newClient(at)
	if err != nil {
		return 0, err
	}
	defer c.close()

	found, err := c.lookup(ctx, indexedTableQuery, c.Table)
	if err != nil || found.Empty() {
		return 0, err
	}
	var t indexedTable
	if err := json.Unmarshal([]byte(found.Value()), &t); err != nil {
		return 0, err
	}

	statements := t.statementsFor(request)
	if len(statements) > 0 && !t.IsOwned {
		return 0, fmt.Errorf("the role does not own the table; have its owner run: %s;", strings.Join(statements, "; "))
	}

	var failures []error
	for _, sql := range statements {
		if request.Stopped() {
			break
		}

		err := c.transact(ctx, func(ctx context.Context, conn *pgconn.PgConn) error { return execIndexing(ctx, conn, sql) })
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", sql, err))
		} else if strings.HasPrefix(sql, "CREATE") {
			created++
		}

		// The other statements would wait for the same lock or server.
		if err != nil && !mayConcernOneTable(err) {
			break
		}
	}
	return created, errors.Join(failures...)
}

// execIndexing runs a statement of statementsFor. Readers would queue behind one that drops an index,
// so that waits only briefly for its lock.
func execIndexing(ctx context.Context, conn *pgconn.PgConn, sql string) error {
	if strings.HasPrefix(sql, "DROP") {
		sql = "SET LOCAL lock_timeout = 100; " + sql
	}
	return dbconn.Exec(ctx, conn, sql)
}

// statementsFor returns the statements that the table still needs. ANALYZE comes first, so that a table
// with all its indexes is known to have had it.
func (t indexedTable) statementsFor(request features.Indexing) (statements []string) {
	var wanted []tabledef.Index
	for _, index := range request.Indexes {
		if request.Server != backendName {
			index = fromMySQL(index)
		}
		wanted = append(wanted, index.Leading(func(part tabledef.IndexPart) (tabledef.IndexPart, bool) {
			return part, slices.Contains(t.Columns, part.Column)
		}))
	}
	create, drop := tabledef.PlanIndexes(t.OID, t.Indexes, wanted)

	needsStatistics := request.Copied || t.NeverAnalyzed || len(create) > 0
	if request.OnlyDrops {
		create = nil
		needsStatistics = false
	}

	if needsStatistics && t.IsOwned {
		statements = append(statements, "ANALYZE "+t.Name)
	}
	for _, index := range create {
		columns := upsert.Join(index.Parts, ", ", func(_ int, part tabledef.IndexPart) string { return dbconn.QuotePostgres(part.Column) })
		statements = append(statements, fmt.Sprintf("CREATE INDEX IF NOT EXISTS %s ON %s USING %s (%s)",
			index.Name, t.Name, dbconn.QuotePostgres(index.Method), columns))
	}
	for _, index := range drop {
		statements = append(statements, "DROP INDEX IF EXISTS "+t.Schema+"."+dbconn.QuotePostgres(index.Name))
	}
	return statements
}

// fromMySQL returns the equivalent of an index of MySQL or MariaDB, or zero. A column of which the
// source indexes a prefix or a hash may have values that a B-tree would reject.
func fromMySQL(index tabledef.Index) tabledef.Index {
	isSupported := index.Method == tabledef.BTree || index.Method == tabledef.Hash
	switch {
	case !isSupported || len(index.Parts) == 0:
		return tabledef.Index{}
	case index.Method == tabledef.Hash || index.Parts[0].Prefix > 0:
		return tabledef.Index{Method: tabledef.Hash, Parts: index.Parts[:1]}
	}
	return index.Leading(func(part tabledef.IndexPart) (tabledef.IndexPart, bool) { return part, part.Prefix == 0 })
}
