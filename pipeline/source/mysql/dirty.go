package mysql

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// An incremental job must not move its cursor past rows that are not committed yet. It finds those
// rows with dirty reads. READ UNCOMMITTED needs only SELECT and shows the rows themselves, including
// those of a prepared XA transaction and those behind a view. The alternative, INNODB_TRX, needs the
// PROCESS privilege and does not say which tables a transaction has changed.

var _ interface {
	sqldb.Server
	sqldb.DirtyReader
	sqldb.Limited
} = (*database)(nil)

// queryAt runs a query in a transaction of its own, at the given isolation level.
func (db *database) queryAt(ctx context.Context, isolation string, s boundQuery) (rows dbconn.Result, err error) {
	begin := func() error {
		return db.Exec(ctx, "SET TRANSACTION ISOLATION LEVEL "+isolation, "START TRANSACTION READ ONLY")
	}
	r := sqldb.Relation{Query: s.text}
	err = db.beginLocked(ctx, []sqldb.Relation{r}, begin, func() (_ sqldb.Relation, err error) {
		rows, err = db.Query(ctx, s.text, s.args...)
		if s.isCombined && isContention(err) {
			return r, errBusy
		}
		return r, err
	})

	endErr := db.End(ctx)
	if err == nil {
		err = endErr
	}
	return rows, err
}

// ReadsDirty implements sqldb.DirtyReader. It tries READ UNCOMMITTED on the relation, which some
// storage engines and MySQL-compatible servers refuse.
func (db *database) ReadsDirty(ctx context.Context, r sqldb.Relation) (bool, error) {
	try := func(ctx context.Context, s boundQuery) ([]string, error) {
		rows, err := db.queryAt(ctx, "READ UNCOMMITTED", s)
		return firstRow(rows), err
	}

	_, err := askCombined(ctx, "reads dirty", r.Select("1")+" LIMIT 0", r.Args, try)
	if number := errorNumber(err); number != 0 && !slices.Contains(transient, number) {
		return false, nil
	}
	return err == nil, err
}

// transient lists the errors that say nothing about support for dirty reads: shutdown, lock wait
// timeout, deadlock, an interrupted query, a killed connection, and the statement timeouts of
// MariaDB and MySQL.
var transient = []uint16{errShutdown, errLockTimeout, errDeadlock, errInterrupted, errKilled, 1969, errQueryTimeout}

// QueryTwice implements sqldb.DirtyReader. It runs a query on the committed rows, and then again
// including uncommitted rows.
func (db *database) QueryTwice(ctx context.Context, query string, args ...string) (committed, dirty dbconn.Result, err error) {
	return db.queryTwice(ctx, boundQuery{text: query, args: args})
}

func (db *database) queryTwice(ctx context.Context, s boundQuery) (committed, dirty dbconn.Result, err error) {
	committed, err = db.queryAt(ctx, "REPEATABLE READ", s)
	if err == nil {
		dirty, err = db.queryAt(ctx, "READ UNCOMMITTED", s)
	}
	return committed, dirty, err
}

// DiffersDirty implements sqldb.DirtyReader. It reports whether uncommitted rows change a query's value.
func (db *database) DiffersDirty(ctx context.Context, query string, args ...string) (bool, error) {
	return askCombined(ctx, "differs dirty", query, args, func(ctx context.Context, s boundQuery) (differs []bool, _ error) {
		committed, dirty, err := db.queryTwice(ctx, s)
		if err != nil {
			return nil, err
		}

		for i, value := range firstRow(committed) {
			differs = append(differs, value != firstRow(dirty)[i])
		}
		return differs, nil
	})
}

// oldestWriter finds the oldest open transaction that has changed rows. It computes the age in the
// system's time zone, in which InnoDB reports the start.
const oldestWriter = `SELECT trx_mysql_thread_id AS thread_id,
		TIMESTAMPDIFF(SECOND, trx_started, CONVERT_TZ(UTC_TIMESTAMP(), '+00:00', 'SYSTEM')) AS seconds
	FROM information_schema.INNODB_TRX WHERE trx_rows_modified > 0 ORDER BY trx_started LIMIT 1`

// OldestWriter implements sqldb.DirtyReader. It describes the oldest open transaction that has
// changed any table. The name is "" if there is none, or if the user may not see it.
func (db *database) OldestWriter(ctx context.Context) (name string, age time.Duration, _ error) {
	type writer struct {
		ThreadID string
		Seconds  int64
	}
	writers, err := dbconn.Collect[writer](db.Query(ctx, oldestWriter))
	if errorNumber(err) != 0 { // the result only improves a message, and users usually lack the privilege
		return "", 0, nil
	}
	if err != nil || len(writers) == 0 {
		return "", 0, err
	}

	oldest := writers[0]
	name = "that of connection " + oldest.ThreadID
	if oldest.ThreadID == "0" {
		name = "a prepared one (see XA RECOVER)"
	}
	return name, time.Duration(oldest.Seconds) * time.Second, nil
}

// CursorLimit implements sqldb.Limited. It returns why the session cannot see uncommitted rows, or
// "" if it can.
func (db *database) CursorLimit(ctx context.Context, r sqldb.Relation, _ bool) (string, error) {
	isReplica, err := sqldb.AskOnce(ctx, "replica", db.isReplica)
	if err != nil {
		return "", err
	}
	if isReplica {
		return sqldb.ReplicaLimit, nil
	}

	if ok, err := db.ReadsDirty(ctx, r); err != nil || ok {
		return "", err
	}
	return "the server refuses READ UNCOMMITTED for this source, so only the lag protects rows that commit late", nil
}

// isReplica reports whether the server is known to be a running replica.
func (db *database) isReplica(ctx context.Context) (bool, error) {
	rows, err := db.Query(ctx, "SELECT VERSION()")
	if err != nil {
		return false, err
	}

	// The error is ignored, because Horizon reports a replica whose state cannot be read.
	delay, _ := db.replicationDelay(ctx, strings.Contains(rows.Value(), "MariaDB"))
	return delay > 0, nil
}
