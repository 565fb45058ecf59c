package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/remote"
)

// table is the sqldb.Database of one table in a catalog's snapshot. All tables share the catalog's
// leader, the connection that holds the snapshot and a lock on every table. The leader returns to a
// savepoint to drop the settings and further locks that the work on one table leaves behind.
type table struct {
	*database
	attached   *database // from Attach; it takes snapshots of its own, once this one has ended
	catalog    *catalog
	relation   *relation
	firstField int    // the index of the table's first column in catalog.fields
	settings   string // statements to append before a read

}

// checkPolicy records whether a row-level security policy applies to the table. It asks the server
// only for a view, or for a table that was listed as having a policy.
func (t *table) checkPolicy(ctx context.Context) error {
	if t.relation.kind != plainView && !t.relation.secured {
		t.security.checked = true
		return nil
	}

	// The check of another table may have left row_security off.
	if err := dbconn.Exec(ctx, t.leader, toSavepoint); err != nil {
		return err
	}
	return t.findPolicy(ctx, t.relation.scope())
}

// Partition implements sqldb.Database. It divides the table into at most n parts. The catalog has
// already exported the snapshot for the connections that read them.
func (t *table) Partition(ctx context.Context, r sqldb.Relation, n int) ([]sqldb.Part, error) {
	if t.catalog.pool.size == 1 {
		return t.undivided(ctx, r)
	}
	return t.divide(ctx, r, n)
}

// NativeTypes implements sqldb.NativeTyper. It returns the PostgreSQL types of the table's columns.
// The first call fetches the types of all the catalog's tables in one query.
func (t *table) NativeTypes(ctx context.Context, r sqldb.Relation, fields []sqldb.Field) (_ []columnar.Native, err error) {
	c := t.catalog
	if c.natives == nil {
		if err := dbconn.Exec(ctx, c.leader, toSavepoint+noJIT); err != nil {
			return nil, err
		}
		if c.natives, err = c.NativeTypes(ctx, r, c.fields); err != nil {
			return nil, err
		}
	}

	return c.natives[t.firstField:][:len(fields)], nil
}

// Read implements sqldb.Database. It streams the table's rows on any free connection. If that
// connection cannot be prepared, Read falls back on the leader, which already has the table's lock.
// Another connection would queue for the lock behind an ALTER TABLE that is waiting for the leader.
func (t *table) Read(ctx context.Context, r sqldb.Relation, fields []sqldb.Field) (sqldb.Rows, error) {
	pool := t.catalog.pool
	leaderOnly := t.needsLeader()
	for {
		conn, err := pool.acquire(ctx, leaderOnly)
		if err != nil {
			return nil, err
		}
		if err = t.prepare(ctx, conn, r); err == nil {
			return startRows(ctx, conn, r, fields, func() { t.catalog.pool.release(conn) }), nil
		}

		pool.release(conn)
		if conn == t.leader {
			return nil, err
		}
		leaderOnly = true
	}
}

// needsLeader reports whether only the leader may read the table, as for a view or a foreign table.
// No other connection has verified the tables behind a view.
func (t *table) needsLeader() bool {
	return t.relation.kind == plainView || t.relation.kind == foreignTable
}

// unchanged is a query that returns true if a name still means the same table, and the snapshot can
// see the rows in the table's files. The leader's locks do not guarantee either: they allow a
// schema to be renamed, and they end with the leader's connection.
const unchanged = `SELECT %s::regclass::oid = %s AND NOT EXISTS (SELECT FROM pg_catalog.pg_class
	WHERE oid = ANY ('%s') AND relfilenode <> 0 AND relfilenode <> pg_relation_filenode(oid))`

// prepare makes conn ready to read the table. It releases the locks of the connection's previous
// table, locks this table, and verifies that it is still the table of the snapshot.
func (t *table) prepare(ctx context.Context, conn *pgconn.PgConn, r sqldb.Relation) error {
	c := t.catalog
	lock := r.Select() + " LIMIT 0"

	// The leader must keep its transaction. Any other connection starts a new one and imports the
	// snapshot again, which fails if the leader is gone.
	statements := "ROLLBACK; " + c.joinStatements() + "; " + lock
	if conn == t.leader {
		if conn.IsClosed() {
			return remote.ErrDisconnected
		}
		statements = toSavepoint + "; " + lock
	}

	verify := fmt.Sprintf(unchanged, literal(r.Table), t.relation.oid, arrayOf(t.relation.oids()))
	same, err := dbconn.QueryLast(ctx, conn, statements+t.settings+"; "+verify)
	if code := errorCode(err); code == undefinedTable || code == undefinedSchema {
		return sqldb.Vanished(err)
	}
	if err == nil && same.Value() != "t" {
		return errors.New("the table was replaced or truncated after the snapshot was taken; run the job again")
	}
	return err
}
