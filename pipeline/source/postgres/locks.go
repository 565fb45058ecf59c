package postgres

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/yield"
)

// A session that waits for one lock while it holds another can deadlock with a migration. The
// server checks each waiter only once, after deadlock_timeout, so it would abort whichever session
// began to wait last. Readers therefore wait only briefly for a lock, and then start over.

// briefWait is appended to the start of every transaction that locks tables. The timeout allows for
// the moments in which autovacuum locks a table to shrink it, and is far below any usual
// deadlock_timeout.
const briefWait = "; SET LOCAL lock_timeout = '100ms'"

// isLockFailure reports whether a statement has failed for lack of a lock.
func isLockFailure(err error) bool {
	code := errorCode(err)
	return code == lockNotAvailable || code == deadlockDetected
}

// locks implements yield.Locks for all connections that read one database. Package yield uses it to
// find sessions that the export holds up, and to give way to them. The leader is the connection
// that takes the snapshot.
type locks struct {
	cfg     *dbconn.PostgresConfig
	monitor *pgconn.PgConn // opened by the first call of Waiters

	mu      sync.Mutex
	held    *yield.Held      // the registration with package yield; nil outside a snapshot
	session session          // the leader's backend
	conns   []*pgconn.PgConn // the leader, and then the connections that have joined its snapshot
}

// session describes the backend of a transaction.
type session struct {
	pid         string        // from pg_backend_pid, because a pooler announces another process ID
	lockTimeout time.Duration // as configured; 0 means none
}

// session asks the server for the leader's process ID and for its configured lock_timeout, which
// SET LOCAL does not affect.
func (db *database) session(ctx context.Context) (session, error) {
	type backend struct {
		PID         string
		LockTimeout int64 // in milliseconds
	}
	row, err := dbconn.CollectOne[backend](db.Query(ctx, `SELECT pg_backend_pid() AS pid,
		(SELECT reset_val FROM pg_catalog.pg_settings WHERE name = 'lock_timeout') AS lock_timeout`))
	if err != nil {
		return session{}, err
	}

	return session{pid: row.PID, lockTimeout: time.Duration(row.LockTimeout) * time.Millisecond}, nil
}

// add registers a connection that will be in the snapshot.
func (l *locks) add(conn *pgconn.PgConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns = append(l.conns, conn)
}

// begin has package yield watch the locks, in place of any earlier ones. It is called once the
// leader, whose backend is s, has locked its tables.
func (l *locks) begin(ctx context.Context, s session) {
	l.end()

	l.mu.Lock()
	defer l.mu.Unlock()
	l.session = s
	l.held = yield.Hold(ctx, l)
}

// end stops package yield from watching the locks. It does nothing outside a snapshot.
func (l *locks) end() {
	l.mu.Lock()
	held := l.held
	l.held = nil
	l.mu.Unlock()

	held.End()
}

// close stops watching the locks and disconnects the monitor. l is nil for a database that has not
// connected.
func (l *locks) close() {
	if l == nil {
		return
	}

	l.end()
	if l.monitor != nil {
		disconnect(l.monitor)
		l.monitor = nil
	}
}

// noteFailure has package yield end the snapshot if err shows that one of the snapshot's statements
// could not get a lock, as on an index that is being rebuilt. It ignores other errors.
func (l *locks) noteFailure(err error) {
	if l == nil || !isLockFailure(err) {
		return
	}

	l.mu.Lock()
	held, limit := l.held, l.session.lockTimeout
	l.mu.Unlock()

	held.TimedOut(limit, fmt.Errorf("another transaction has locked a table or index of the source: %v", err))
}

// waitersQuery lists the sessions that wait for the backends $1, the table that each needs, and
// whether other sessions queue behind it. A concurrent index build waits for a transaction instead
// of a table, and has only a weak lock on its table. Writers then queue only if a session that
// needs a strong lock waits for the build.
const waitersQuery = `WITH l AS (SELECT * FROM pg_catalog.pg_locks)
	SELECT json_build_object('pid', w.pid, 'queues', w.relation IS NOT NULL OR EXISTS (
		SELECT FROM l WHERE CASE WHEN NOT l.granted AND l.relation IS NOT NULL AND l.mode <> 'ShareUpdateExclusiveLock'
			THEN w.pid = ANY (pg_blocking_pids(l.pid)) END), 'table', (
		SELECT min(c.relnamespace::regnamespace || '.' || quote_ident(relname)) FROM l JOIN pg_catalog.pg_class c
			ON c.oid = coalesce((SELECT indrelid FROM pg_catalog.pg_index WHERE indexrelid = l.relation), l.relation)
		WHERE l.pid = w.pid AND (NOT l.granted OR w.relation IS NULL AND l.mode = 'ShareUpdateExclusiveLock')))
	FROM l w WHERE CASE WHEN NOT w.granted THEN pg_blocking_pids(w.pid) && $1::int[] END`

// Waiters implements yield.Locks. It returns the sessions that wait for the snapshot's locks. It
// has its own connection, because other goroutines are using the connections of the snapshot.
func (l *locks) Waiters(ctx context.Context) (waiters []yield.Waiter, err error) {
	if l.monitor == nil || l.monitor.IsClosed() {
		l.monitor, err = dial(ctx, l.cfg)
		if err != nil {
			return nil, err
		}
	}

	l.mu.Lock()
	pids := []string{l.session.pid}
	for _, conn := range l.conns[1:] {
		pids = append(pids, strconv.Itoa(int(int32(conn.PID()))))
	}
	l.mu.Unlock()

	type waiter struct {
		PID    int
		Table  string
		Queues bool
	}
	found, err := queryJSON[waiter](ctx, &database{leader: l.monitor}, waitersQuery, arrayOf(pids))
	for _, w := range found {
		table := "table " + w.Table
		if w.Table == "" {
			table = "the database"
		}
		waiters = append(waiters, yield.Waiter{Session: fmt.Sprint("process ", w.PID), Table: table, Queues: w.Queues})
	}
	return waiters, err
}

// Release implements yield.Locks. It frees the locks at once by closing all connections of the
// snapshot. It cancels their queries first, because a backend that is computing a result would not
// notice its closed socket.
func (l *locks) Release() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	l.mu.Lock()
	defer l.mu.Unlock()

	var closing sync.WaitGroup
	for _, conn := range l.conns {
		closing.Go(func() {
			// Either call may fail because the session has ended already.
			_ = conn.CancelRequest(ctx)
			_ = conn.Conn().Close()
		})
	}
	closing.Wait()
}
