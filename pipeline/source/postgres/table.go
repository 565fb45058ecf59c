package postgres

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/remote"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// table is the sqldb.Database of one table in a catalog's snapshot.
type table struct {
	*database
	catalog    *catalog
	relation   *relation
	firstField int    // in catalog.fields
	settings   string // statements to append before a read

	mu       sync.Mutex
	warnings []string
}

// checkPolicy does what findPolicy does, but asks the server only if the catalog leaves a doubt.
func (t *table) checkPolicy(ctx context.Context) error {
	if t.relation.kind != plainView && !t.relation.secured {
		t.security.checked = true
		return nil
	}
	if err := dbconn.Exec(ctx, t.leader, toSavepoint); err != nil { // another table may have left its setting
		return err
	}
	t.catalog.queriesUntilReset = 0
	return t.findPolicy(ctx, t.relation.scope())
}

func (t *table) Query(ctx context.Context, query string, args ...string) (dbconn.Result, error) {
	if err := t.catalog.resetLeaderIfDue(ctx); err != nil {
		return dbconn.Result{}, err
	}
	return t.database.Query(ctx, query, args...)
}

// Clock implements sqldb.Server.
func (t *table) Clock(ctx context.Context) (time.Time, error) {
	if err := t.catalog.resetLeaderIfDue(ctx); err != nil {
		return time.Time{}, err
	}
	return t.database.Clock(ctx)
}

func (t *table) Partition(ctx context.Context, r sqldb.Relation, n int) ([]sqldb.Part, error) {
	if err := t.catalog.resetLeaderIfDue(ctx); err != nil {
		return nil, err
	}
	if t.catalog.pool.size == 1 {
		return t.undivided(ctx, r)
	}
	return t.divide(ctx, r, n)
}

// NativeTypes implements sqldb.NativeTyper. The first call fetches those of all tables.
func (t *table) NativeTypes(ctx context.Context, r sqldb.Relation, fields []sqldb.Field) (_ []columnar.Native, err error) {
	c := t.catalog
	if c.natives == nil {
		c.queriesUntilReset = 0
		if err := dbconn.Exec(ctx, c.leader, toSavepoint+noJIT); err != nil {
			return nil, err
		}
		if c.natives, err = c.NativeTypes(ctx, r, c.fields); err != nil {
			return nil, err
		}
	}
	return c.natives[t.firstField:][:len(fields)], nil
}

// Read prefers any free connection, but falls back on the leader, which already has the table's lock.
// Another connection would queue for it behind an ALTER TABLE that is waiting for the leader. Only the
// leader reads views, because only it has verified the tables behind them.
func (t *table) Read(ctx context.Context, r sqldb.Relation, fields []sqldb.Field) (sqldb.Rows, error) {
	pool := t.catalog.pool
	leaderOnly := t.needsLeader()
	for {
		conn, err := pool.acquire(ctx, leaderOnly)
		if err != nil {
			return nil, err
		}
		if err = t.prepare(ctx, conn, r); err == nil {
			return startRows(ctx, conn, r, fields, func() { t.release(conn) }), nil
		}
		pool.release(conn)
		if conn == t.leader {
			return nil, err
		}
		leaderOnly = true
	}
}

func (t *table) needsLeader() bool {
	return t.relation.kind == plainView || t.relation.kind == foreignTable
}

// unchanged is true if a name still means the same table, and the snapshot can see the rows in its
// files. The leader's locks allow a schema to be renamed, and end with its connection.
const unchanged = `SELECT %s::regclass::oid = %s AND NOT EXISTS (SELECT FROM pg_catalog.pg_class
	WHERE oid = ANY ('%s') AND relfilenode <> 0 AND relfilenode <> pg_relation_filenode(oid))`

// prepare releases the locks of a connection's previous table, and takes and verifies those of this one.
// Importing the snapshot again fails if the leader is gone.
func (t *table) prepare(ctx context.Context, conn *pgconn.PgConn, r sqldb.Relation) error {
	c := t.catalog
	lock := r.Select() + " LIMIT 0"
	statements := "ROLLBACK; " + c.joinStatements() + "; " + lock
	if conn == t.leader {
		if conn.IsClosed() {
			return remote.ErrDisconnected
		}
		statements = toSavepoint + "; " + lock
		c.queriesUntilReset = 0
	}
	verify := fmt.Sprintf(unchanged, literal(r.Table), t.relation.oid, t.relation.oids())
	same, err := dbconn.QueryLast(ctx, conn, statements+t.settings+"; "+verify)
	if code := errorCode(err); code == undefinedTable || code == undefinedSchema {
		return sqldb.Vanished(err)
	}
	if err == nil && same.Value() != "t" {
		return errors.New("the table was replaced or truncated after the snapshot was taken; run the job again")
	}
	return err
}

// release returns a connection to the pool, after looking at the tables that a view's functions have read.
func (t *table) release(conn *pgconn.PgConn) {
	defer t.catalog.pool.release(conn)
	if t.security.watched {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.warnings = append(t.warnings, t.security.newlySecured(t.catalog.pool.ctx, conn)...)
	}
}

// Warnings implements sqldb.Warner.
func (t *table) Warnings(context.Context) (warnings []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	warnings, t.warnings = t.warnings, nil
	return warnings
}
