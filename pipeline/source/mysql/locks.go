package mysql

import (
	"context"
	"fmt"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

// A transaction keeps the metadata lock of every table that it has used. If it then waits for a
// second table, migrations of the first table wait too, and all queries of that table queue behind
// them. So a transaction waits only for its first table. If any other table is busy, it starts over.

const (
	// noLockWait is as close to no wait as MySQL allows.
	noLockWait     = "SET SESSION lock_wait_timeout = 1 /*M!100301 , lock_wait_timeout = 0 */"
	normalLockWait = "SET SESSION lock_wait_timeout = DEFAULT"
	lockPause      = 100 * time.Millisecond // between attempts to lock a view or query
)

// lockFunc locks some relations by using them. With an error, it returns the relation that has caused
// it, if that is known.
type lockFunc func() (failed sqldb.Relation, _ error)

// beginLocked starts a transaction that holds the metadata locks of all relations. It calls begin to
// start the transaction, and then lock. It repeats both while a lock is unavailable, for up to the
// server's lock_wait_timeout.
func (db *database) beginLocked(ctx context.Context, relations []sqldb.Relation, begin func() error, lock lockFunc) error {
	var first string // the table that was busy in the previous attempt, and is now locked first
	start := time.Now()
	for {
		if err := begin(); err != nil {
			return err
		}
		if err := db.lockTable(ctx, first); err != nil {
			return err
		}

		busy, err := db.tryLocks(ctx, lock)
		if err == nil {
			return db.hold(ctx, relations)
		}
		if !isContention(err) {
			return err
		}

		// Release all locks before waiting for the busy relation.
		if err := db.End(ctx); err != nil {
			return err
		}
		blocked := err
		expired, err := db.lockWaitExpired(ctx, start)
		if err != nil {
			return err
		}
		if expired {
			return blocked
		}

		first, err = db.awaitLock(ctx, busy)
		if db.postpones && errorNumber(err) == errLockTimeout { // the run can go on without this table
			return tablename.Attribute(fmt.Errorf("table %s: %w", busy.Table, tableset.ErrLocked), blocked)
		}
		if err != nil {
			return err
		}
	}
}

// isContention reports whether a statement failed because of another session's locks or DDL.
func isContention(err error) bool {
	n := errorNumber(err)
	return n == errLockTimeout || n == errDeadlock || n == errConcurrentDDL
}

// tryLocks calls lock with lock waits turned off.
func (db *database) tryLocks(ctx context.Context, lock lockFunc) (failed sqldb.Relation, err error) {
	if err := db.Exec(ctx, noLockWait); err != nil {
		return failed, err
	}

	failed, err = lock()

	restoreErr := db.Exec(ctx, normalLockWait)
	if err == nil {
		err = restoreErr
	}
	return failed, err
}

// lockWaitExpired reports whether the server's lock_wait_timeout has passed since start.
func (db *database) lockWaitExpired(ctx context.Context, start time.Time) (bool, error) {
	rows, err := db.Unprepared(ctx, "SELECT @@lock_wait_timeout")
	if err != nil {
		return false, err
	}
	return time.Since(start) >= time.Duration(dbconn.Integer(rows.Value()))*time.Second, nil
}

// awaitLock waits outside a snapshot until a table is available, and returns its quoted name. A view
// or query would wait for one of its tables while it holds the locks of the others, so for those
// awaitLock only pauses, and returns "".
func (db *database) awaitLock(ctx context.Context, r sqldb.Relation) (table string, _ error) {
	isTable, err := db.isBaseTable(ctx, r)
	if err != nil {
		return "", err
	}

	if isTable {
		table = r.Table
		err = db.lockTable(ctx, table)
	} else {
		err = retry.Sleep(ctx, lockPause)
	}
	if err != nil {
		return "", err
	}

	return table, db.End(ctx) // the server may have autocommit off
}

// selectNothing returns a query that opens a quoted table, and so takes its metadata lock.
func selectNothing(table string) string { return "SELECT 1 FROM " + table + " LIMIT 0" }

// lockTable waits for the metadata lock of a quoted table. It does nothing if table is "". Server
// errors other than contention are ignored, because the next use of the table reports them.
func (db *database) lockTable(ctx context.Context, table string) error {
	if table == "" {
		return nil
	}

	if db.postpones { // tryLocks restores the limit
		if err := db.limitLockWait(ctx); err != nil {
			return err
		}
	}

	_, err := db.Unprepared(ctx, selectNothing(table))
	if errorNumber(err) != 0 && !isContention(err) {
		return nil
	}
	return err
}

// limitLockWait lowers the session's lock timeout to tableset.LockLimit. It is for a job that can
// postpone a locked table to a later run.
func (db *database) limitLockWait(ctx context.Context) error {
	return db.Exec(ctx, fmt.Sprintf("SET SESSION lock_wait_timeout = CAST(LEAST(@@lock_wait_timeout, %d) AS UNSIGNED)",
		int(tableset.LockLimit.Seconds())))
}

// isBaseTable reports whether a relation is neither a view nor a query.
func (db *database) isBaseTable(ctx context.Context, r sqldb.Relation) (bool, error) {
	if r.Table == "" {
		return false, nil
	}

	schema, name := r.Name()
	tables, err := db.Query(ctx, `SELECT 1 FROM information_schema.tables
		WHERE table_schema = IF(? = '', DATABASE(), ?) AND table_name = ? AND table_type <> 'VIEW'`, schema, schema, name)
	return !tables.Empty(), err
}
