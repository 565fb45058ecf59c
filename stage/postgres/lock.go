package postgres

import (
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// A scoped replace deletes only the rows that match replace_where, its scope. It announces that
// scope in shared advisory locks, which a prepared transaction keeps:
//
//	(hash of the table's ID, 0)                             one for the table
//	(hash of the table's ID and column, hash of the value)  one per condition
//
// The replace proceeds if every other holder of the table's lock has a different value for one of
// the scope's columns. Each transaction takes its locks before it reads those of the others, so of
// two that overlap, at least one sees the other and waits.

// lockKey returns the first half of the advisory lock key for a column, or for the table if column
// is "". It has 31 bits, to fit a signed integer.
func (s *sink) lockKey(column string) uint32 { return crc32.ChecksumIEEE([]byte(s.id+column)) >> 1 }

// lockScope takes the advisory locks for f's scope, once no other transaction is replacing rows
// that f may select. It returns stage.ErrBusy after the lock timeout.
func (l *load) lockScope(ctx context.Context, f filter) error {
	// For each condition, build its lock, and a test for a lock on another value of the same
	// column.
	locks := fmt.Sprintf("SAVEPOINT scope; SELECT pg_advisory_xact_lock_shared(%d, 0)", l.lockKey(""))
	disjoint := []string{"false"}
	for i, c := range f.columns {
		if kind := kinds[c.base]; kind == 0 || kind == columnar.JSON {
			continue // its type may have no hash function
		}

		value := l.valueOf(c)
		if f.Scope[i].Day {
			value = "$1::date"
		}
		hash, err := dbconn.Query(ctx, l.conn, "SELECT hash_array(ARRAY["+value+"]) & 2147483647", f.Scope[i].Value)
		if err != nil {
			return err
		}

		column := l.lockKey(fmt.Sprint(":", c.name, ":", f.Scope[i].Day))
		locks += fmt.Sprintf(", pg_advisory_xact_lock_shared(%d, %s)", column, hash.Value())
		disjoint = append(disjoint, fmt.Sprintf("classid = %d AND objid <> %s", column, hash.Value()))
	}

	rivals := fmt.Sprintf(`SELECT 1 FROM pg_locks WHERE locktype = 'advisory' AND objsubid = 2 AND granted AND pid IS DISTINCT FROM pg_backend_pid()
			AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
		GROUP BY virtualtransaction HAVING bool_or(classid = %d) AND NOT bool_or(%s)`, l.lockKey(""), strings.Join(disjoint, " OR "))

	timeout := yield.LockTimeout(ctx, l.lockTimeout)
	start := time.Now()
	for {
		found, err := dbconn.QueryLast(ctx, l.conn, locks+";"+rivals)
		if err != nil {
			return err
		}
		if found.Empty() {
			return dbconn.Exec(ctx, l.conn, "RELEASE scope")
		}

		// Give up the locks while waiting, or two overlapping replaces would wait for each other.
		if err := dbconn.Exec(ctx, l.conn, "ROLLBACK TO scope; RELEASE scope"); err != nil {
			return err
		}
		if time.Since(start) > timeout {
			err := advice.Errorf("%w: another transaction is replacing rows that may match %s%s; retry when it has ended, or wait longer, for example with %s",
				stage.ErrBusy, f.Scope, l.blockers(ctx), upsert.LongerLockTimeout(backendName))
			yield.TimedOut(ctx, l.lockTimeout, err)
			return err
		}

		// The pause is random, because the other transaction may have backed off too.
		if err := retry.Sleep(ctx, rand.N(2*pollInterval)); err != nil {
			return err
		}
	}
}

// lockForInsert takes the lock that an INSERT takes. It prefers LOCK TABLE, which also covers the
// partitions but needs a privilege on the whole table. Without that privilege, planning an INSERT
// takes the lock.
func (r relation) lockForInsert(ctx context.Context, conn *pgconn.PgConn) error {
	allowed, err := dbconn.Query(ctx, conn, "SELECT has_table_privilege($1::regclass, 'INSERT, UPDATE, DELETE')", r.name)
	if err != nil {
		return err
	}

	if allowed.Value() != "t" {
		return dbconn.Exec(ctx, conn, "EXPLAIN INSERT INTO "+r.name+" DEFAULT VALUES")
	}
	return dbconn.Exec(ctx, conn, "LOCK TABLE "+r.name+" IN ROW EXCLUSIVE MODE")
}

// awaitReplaces waits for the replaces that are in progress, whatever their scope. The table lock
// waits for a replace of all rows, and the exclusive advisory lock for scoped ones.
func (s *sink) awaitReplaces(ctx context.Context, conn *pgconn.PgConn) error {
	if err := s.lockForInsert(ctx, conn); err != nil {
		return err
	}
	return dbconn.Exec(ctx, conn, fmt.Sprintf("SELECT pg_advisory_xact_lock(%d, 0)", s.lockKey("")))
}
