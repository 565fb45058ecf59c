package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/dbconn"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/pipeline/internal/changes"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// A copy needs a snapshot with exactly the transactions before a place in the log. MariaDB reports that
// place. MySQL logs a transaction before it becomes visible, so the copied tables must have no writer
// while the snapshot starts.
//
// A session that waits for one table while it holds another makes the application's transactions fail
// with deadlocks, so the tables are spread over sessions. A waiting read lock holds up nobody, but never
// gets ahead of writers that overlap. FLUSH TABLES would, but behind a long query it blocks the
// application until that query ends, even after its own timeout.

const (
	maxLockSessions   = 16
	readLockTime      = 5 * time.Second // for all attempts
	writeLockAttempts = 2
	firstLockTimeout  = 1500 * time.Millisecond // the server allows each table one second
	otherLocksTimeout = 250 * time.Millisecond
	lockPause         = 100 * time.Millisecond
)

// startSnapshot begins the batch's transaction, and returns its place as far as the given tables are concerned.
func (b *batch) startSnapshot(ctx context.Context, tables []string) (at place, err error) {
	if b.log.server.isMariaDB() {
		if err := b.Exec(ctx, repeatableRead, startSnapshot); err != nil {
			return place{}, err
		}
		return committedPlace(ctx, b.database)
	}
	isDone := func(mode string, sessions int) bool {
		at, err = b.startLocked(ctx, tables, mode, sessions)
		return !errors.Is(err, changes.ErrInUse) || retry.Sleep(ctx, lockPause) != nil
	}
	for start := time.Now(); time.Since(start) < readLockTime; {
		if isDone("READ", min(len(tables), maxLockSessions)) {
			return at, err
		}
	}
	if b.request.Compare || b.log.server["read_only"] != "OFF" {
		return at, err
	}
	b.request.Logger.Warn("the writers leave no gap in which a copy can start, so it takes a write lock, which can make their transactions fail with a deadlock")
	for range writeLockAttempts {
		if isDone("WRITE", 1) {
			break
		}
	}
	return at, err
}

// startLocked is one attempt. It locks the first table before the others, and moves one that it could
// not lock to the front.
func (b *batch) startLocked(ctx context.Context, tables []string, mode string, sessions int) (place, error) {
	lockers, err := b.log.connectLockers(ctx, sessions)
	for _, locker := range lockers {
		defer locker.Close()
	}
	if err != nil {
		return place{}, err
	}
	groups, errs := make([][]string, len(lockers)), make([]error, len(lockers))
	for i, table := range tables {
		groups[i%len(groups)] = append(groups[i%len(groups)], table)
	}
	errs[0] = lockTables(ctx, lockers[0], groups[0], mode, firstLockTimeout)
	var others sync.WaitGroup
	for i := 1; i < len(lockers) && errs[0] == nil; i++ {
		others.Go(func() { errs[i] = lockTables(ctx, lockers[i], groups[i], mode, otherLocksTimeout) })
	}
	others.Wait()
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		copy(tables, slices.Concat(tables[i:], tables[:i]))
		return place{}, errs[i]
	}
	if err := b.Exec(ctx, repeatableRead, startSnapshot); err != nil {
		return place{}, err
	}
	state, err := readLogState(ctx, lockers[0])
	for i, locker := range lockers { // a reply proves that the lock has lasted
		others.Go(func() { errs[i] = locker.Exec(ctx, "UNLOCK TABLES") })
	}
	others.Wait()
	return state.end, cmp.Or(err, cmp.Or(errs...))
}

// connectLockers returns n sessions, or fewer if the server limits them. Their idle timeout frees the
// tables if this process stalls.
func (l *changeLog) connectLockers(ctx context.Context, n int) (lockers []*database, err error) {
	all, errs := make([]*database, n), make([]error, n)
	var connecting sync.WaitGroup
	for i := range all {
		all[i] = l.session()
		connecting.Go(func() {
			errs[i] = all[i].Exec(ctx, "SET SESSION lock_wait_timeout = 1, wait_timeout = 5, autocommit = 1")
		})
	}
	connecting.Wait()
	for i, db := range all {
		if errs[i] == nil {
			lockers = append(lockers, db)
		} else {
			err = errors.Join(errs[i], db.Close())
		}
	}
	if lockers == nil {
		return nil, err
	}
	return lockers, nil
}

func lockTables(ctx context.Context, db *database, tables []string, mode string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := db.Exec(ctx, "LOCK TABLES "+strings.Join(tables, " "+mode+", ")+" "+mode)
	if n := errorNumber(err); n == errLockTimeout || n == errDeadlock || ctx.Err() == context.DeadlineExceeded {
		return fmt.Errorf("cannot lock a table to start reading %s: %w", sqldb.Some(tables), changes.ErrInUse)
	}
	return err
}

// committedPlace returns the place of MariaDB's snapshot or, outside one, of its last visible commit.
func committedPlace(ctx context.Context, db *database) (place, error) {
	rows, err := db.Unprepared(ctx, `SHOW STATUS WHERE Variable_name IN ('Binlog_snapshot_file', 'Binlog_snapshot_position')`)
	if len(rows) != 2 {
		return place{}, cmp.Or(err, errors.New("the server does not report the position of a snapshot"))
	}
	return place{rows[0][1], dbconn.Integer(rows[1][1])}, nil
}

// checkLockPrivilege tries to lock a table that does not exist.
func (l *changeLog) checkLockPrivilege(ctx context.Context, schema string) error {
	if l.server.isMariaDB() {
		return nil
	}
	quoted := sqldb.MySQL.Quote(schema)
	switch err := l.control.Exec(ctx, "LOCK TABLES "+quoted+".clinkctl_no_such_table READ", "UNLOCK TABLES"); errorNumber(err) {
	case errDatabaseDenied:
		return l.needsGrant(ctx, "lock the tables for the moment in which a copy starts", "LOCK TABLES ON "+quoted+".*")
	case errNoSuchTable, errTableDenied:
		return nil
	default:
		return err
	}
}
