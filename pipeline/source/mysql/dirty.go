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
func (db *database) queryAt(ctx context.Context, isolation, query string, args []string) (rows dbconn.Result, err error) {
	begin := func() error {
		return db.Exec(ctx, "SET TRANSACTION ISOLATION LEVEL "+isolation, "START TRANSACTION READ ONLY")
	}
	err = db.beginLocked(ctx, []sqldb.Relation{{Query: query}}, begin, func(int) (err error) {
		rows, err = db.Query(ctx, query, args...)
		return err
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
	_, err := db.queryAt(ctx, "READ UNCOMMITTED", r.Select("1")+" LIMIT 0", r.Args)
	if number := errorNumber(err); number != 0 && !slices.Contains(transient, number) {
		return false, nil
	}
	return err == nil, err
}

// transient lists the errors that say nothing about support for dirty reads: shutdown, lock wait
// timeout, deadlock, an interrupted query, a killed connection, and the statement timeouts of
// MariaDB and MySQL.
var transient = []uint16{1053, 1205, 1213, 1317, 1927, 1969, 3024}

// QueryTwice implements sqldb.DirtyReader. It runs a query on the committed rows, and then again
// including uncommitted rows.
func (db *database) QueryTwice(ctx context.Context, query string, args ...string) (committed, dirty dbconn.Result, err error) {
	committed, err = db.queryAt(ctx, "REPEATABLE READ", query, args)
	if err == nil {
		dirty, err = db.queryAt(ctx, "READ UNCOMMITTED", query, args)
	}
	return committed, dirty, err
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
	rows, err := db.Query(ctx, "SELECT VERSION()")
	if err != nil {
		return "", err
	}

	// The error is ignored, because Horizon reports a replica whose state cannot be read.
	if delay, _ := db.replicationDelay(ctx, strings.Contains(rows.Value(), "MariaDB")); delay > 0 {
		return sqldb.ReplicaLimit, nil
	}

	if ok, err := db.ReadsDirty(ctx, r); err != nil || ok {
		return "", err
	}
	return "the server refuses READ UNCOMMITTED for this source, so only the lag protects rows that commit late", nil
}
