package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/retry"
)

// A joint transaction can be replayed, so it is ended if its process stalls while it holds the locks.
// The server does that between statements. It has no timeout for a silent COPY, so there a run that is
// blocked does it.

// Every joint transaction holds this advisory lock, in shared mode. It is "clinkset" in ASCII.
const jointLockClass, jointLockObject = 0x636c696e, 0x6b736574

// stallLimit is how long a joint transaction may be silent.
func (s *sink) stallLimit() time.Duration { return max(s.lockTimeout/2, missedBeats*s.env.Heartbeat) }

// keepAlive pings the server until stopKeepAlive. Nothing else may use the connection in between.
func (tx *jointTx) keepAlive() {
	tx.stopPings = retry.Every(context.Background(), tx.root.env.Heartbeat, func(context.Context) {
		ctx, cancel := context.WithTimeout(context.Background(), tx.root.stallLimit()) // cancelling would close the connection
		_ = tx.conn.Ping(ctx)                                                          // the next statement reports a lost connection
		cancel()
	})
}

func (tx *jointTx) stopKeepAlive() {
	if tx.stopPings != nil {
		tx.stopPings()
		tx.stopPings = nil
	}
}

// evictStalled ends another joint transaction that has locked the table, if its COPY receives nothing for
// stallLimit. It reports whether it did. That needs the same role, and version 14.
func (s *sink) evictStalled(ctx context.Context) bool {
	const progress = "concat_ws(' ', pid, extract(epoch FROM query_start), bytes_processed)"
	waiting := fmt.Sprintf(` FROM pg_stat_progress_copy JOIN pg_stat_activity a USING (pid)
		WHERE wait_event = 'ClientRead' AND usename = session_user AND a.datname = current_database()
			AND pid IN (SELECT pid FROM pg_locks WHERE relation = to_regclass($1) AND granted)
			AND pid IN (SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND classid = %d AND objid = %d AND objsubid = 2)`,
		jointLockClass, jointLockObject)
	query := func(sql string, args ...any) (rows dbconn.Result) {
		_ = s.request(ctx, func(ctx context.Context, conn *pgconn.PgConn) (err error) { // the caller reports the lock instead
			rows, err = dbconn.Query(ctx, conn, sql, args...)
			return err
		})
		return rows
	}
	before := query("SELECT "+progress+waiting, s.name)
	if before.Empty() || retry.Sleep(ctx, s.stallLimit()) != nil {
		return false
	}
	evicted := false
	for _, seen := range before.Values() {
		terminated := query("SELECT pg_terminate_backend(pid)"+waiting+" AND "+progress+" = $2", s.name, seen)
		if !terminated.Empty() {
			evicted = true
		}
	}
	return evicted
}
