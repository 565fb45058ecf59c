package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// rewritten finds locked tables whose storage is newer than the snapshot. After TRUNCATE or a
// rewriting ALTER TABLE, an older snapshot sees no rows at all.
const rewritten = `SELECT 1 FROM pg_catalog.pg_locks l LEFT JOIN pg_catalog.pg_class c ON c.oid = l.relation
	WHERE l.pid = pg_backend_pid() AND l.locktype = 'relation'
	AND (c.oid IS NULL OR c.relfilenode <> 0 AND c.relfilenode <> pg_relation_filenode(c.oid))`

// takeSnapshot starts a transaction whose snapshot has the rows of all tables that lockAll locks.
//
// If another session has locked a table, takeSnapshot releases the other tables and tries again,
// for as long as the session's lock_timeout allows. Between two such attempts it calls awaitOne,
// unless that is nil, to wait for a table. If a table was rewritten after the snapshot, it tries
// again a limited number of times.
func (db *database) takeSnapshot(ctx context.Context, lockAll, awaitOne func() error) error {
	start := time.Now()
	pauses := retry.Exponential(10*time.Millisecond, time.Second)()

	for rewrites := 0; rewrites < sqldb.SnapshotAttempts; {
		complete, lockErr := db.trySnapshot(ctx, lockAll)
		isFatal := lockErr != nil && !isLockFailure(lockErr)
		if complete || isFatal {
			return lockErr
		}

		if err := db.End(ctx); err != nil {
			return err
		}
		if lockErr == nil {
			rewrites++
			continue
		}

		// Another session has locked one of the tables.
		s, err := db.session(ctx)
		if err != nil {
			return err
		}
		if s.lockTimeout > 0 && time.Since(start) >= s.lockTimeout {
			return fmt.Errorf("another transaction has kept a table locked for the session's lock_timeout of %s: %w",
				s.lockTimeout, lockErr)
		}

		if awaitOne != nil {
			if err := awaitOne(); err != nil {
				return err
			}
		}
		if err := retry.Sleep(ctx, pauses.NextBackOff()); err != nil {
			return err
		}
	}

	return sqldb.ErrRewritten
}

// trySnapshot makes one attempt to take or import the snapshot and to lock the tables. It leaves
// its transaction open, even after a failure. If complete is false without an error, a table was
// rewritten before it was locked, so the snapshot lacks its rows.
func (db *database) trySnapshot(ctx context.Context, lockAll func() error) (complete bool, _ error) {
	begin := db.begin + dbconn.LocalLimits(db.leader) + briefWait
	if db.imported != "" {
		begin += "; SET TRANSACTION SNAPSHOT '" + db.imported + "'"
	}
	if err := dbconn.Exec(ctx, db.leader, begin); err != nil {
		return false, err
	}

	if err := lockAll(); err != nil {
		return false, err
	}
	if stale, err := db.Query(ctx, rewritten); err != nil || !stale.Empty() {
		return false, err
	}

	// From now on, watch for sessions that wait for the locks.
	s, err := db.session(ctx)
	if err != nil {
		return false, err
	}
	db.locks.begin(ctx, s)
	return true, nil
}

// End implements sqldb.Database. It releases the snapshot and its locks.
func (db *database) End(ctx context.Context) error {
	defer db.locks.end()
	return dbconn.Exec(ctx, db.leader, "ROLLBACK")
}
