package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/dbconn"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/tablename"
	"github.com/clinkctl/clinkctl/pipeline/internal/changes"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// A copy needs a snapshot with exactly the transactions before a place in the log. MariaDB reports that
// place. MySQL logs a transaction before it becomes visible, so the copied tables must have no writer
// while the snapshot starts.
//
// FLUSH TABLES is not used for that: behind a long query, it blocks the application until that query
// ends, even after its own timeout.

const (
	lockAttempts = 6
	lockTimeout  = 1500 * time.Millisecond // for all tables; the server allows each one second
	lockPause    = 500 * time.Millisecond
)

// startSnapshot begins a transaction on db, and returns its place as far as the given tables are concerned.
func (l *changeLog) startSnapshot(ctx context.Context, db *database, tables []tablename.Name) (place, error) {
	if l.server.isMariaDB() {
		if err := db.Exec(ctx, repeatableRead, startSnapshot); err != nil {
			return place{}, err
		}
		return committedPlace(ctx, db)
	}
	for attempt := range lockAttempts {
		// A read lock lets queries pass, but never gets ahead of writers that overlap.
		mode := "READ"
		if attempt%2 == 1 && l.server["read_only"] == "OFF" {
			mode = "WRITE"
		}
		at, err := l.startLocked(ctx, db, tables, mode)
		if !errors.Is(err, changes.ErrInUse) {
			return at, err
		}
		if err := retry.Sleep(ctx, lockPause); err != nil {
			return place{}, err
		}
	}
	var names []string
	for _, name := range tables {
		names = append(names, name.Table)
	}
	return place{}, fmt.Errorf("cannot lock a table to start the copy of %s: %w", sqldb.Some(names), changes.ErrInUse)
}

func (l *changeLog) startLocked(ctx context.Context, db *database, tables []tablename.Name, mode string) (place, error) {
	locker := l.session()
	defer locker.Close()
	// The idle timeout frees the tables if this process stalls.
	if err := locker.Exec(ctx, "SET SESSION lock_wait_timeout = 1, wait_timeout = 2, autocommit = 1"); err != nil {
		return place{}, err
	}
	var locks []string
	for _, name := range tables {
		locks = append(locks, quoteTable(name)+" "+mode)
	}
	limited, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	err := locker.Exec(limited, "LOCK TABLES "+strings.Join(locks, ", "))
	if n := errorNumber(err); n == errLockTimeout || n == errDeadlock || limited.Err() != nil {
		return place{}, changes.ErrInUse
	} else if err != nil {
		return place{}, err
	}
	if err := db.Exec(ctx, repeatableRead, startSnapshot); err != nil {
		return place{}, err
	}
	state, err := readLogState(ctx, locker) // its reply proves that the lock has lasted
	return state.end, err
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
