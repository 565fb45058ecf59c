package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/retry"
)

// A joint transaction loads and locks the appended and replaced tables of a set. It can be replayed
// from spool files, so it is safe to end it if its process stalls while holding the locks.
//
// Between statements, the server's idle timeout ends the transaction. The server has no timeout
// for a silent COPY, so in that case a run that is blocked ends it, in evictStalled.

// Every joint transaction holds this advisory lock in shared mode, so that evictStalled can
// recognize it. The key is "clinkset" in ASCII.
const jointLockClass, jointLockObject = 0x636c696e, 0x6b736574

// stallLimit returns how long a joint transaction may be silent before it counts as stalled.
func (s *sink) stallLimit() time.Duration { return max(s.lockTimeout/2, missedBeats*s.env.Heartbeat) }

// keepAlive pings the server until stopKeepAlive. Nothing else may use the connection in between.
func (tx *jointTx) keepAlive() {
	tx.stopPings = retry.Every(context.Background(), tx.root.env.Heartbeat, func(context.Context) {
		// The ping has its own context, because cancelling it would close the connection.
		ctx, cancel := context.WithTimeout(context.Background(), tx.root.stallLimit())
		_ = tx.conn.Ping(ctx) // the next statement reports a lost connection
		cancel()
	})
}

// stopKeepAlive stops the pings, if any, and waits until the connection is free.
func (tx *jointTx) stopKeepAlive() {
	if tx.stopPings != nil {
		tx.stopPings()
		tx.stopPings = nil
	}
}

// evictStalled ends another joint transaction that has locked the table, if its COPY receives
// nothing for stallLimit. It reports whether it ended one. This works only for sessions of the same
// user, and from PostgreSQL 14 on.
func (s *sink) evictStalled(ctx context.Context) bool {
	const progress = "concat_ws(' ', pid, extract(epoch FROM query_start), bytes_processed)"
	waiting := fmt.Sprintf(` FROM pg_stat_progress_copy JOIN pg_stat_activity a USING (pid)
		WHERE wait_event = 'ClientRead' AND usename = session_user AND a.datname = current_database()
			AND pid IN (SELECT pid FROM pg_locks WHERE relation = to_regclass($1) AND granted)
			AND pid IN (SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND classid = %d AND objid = %d AND objsubid = 2)`,
		jointLockClass, jointLockObject)

	query := func(sql string, args ...any) (rows dbconn.Result) {
		// If the query fails, nothing is evicted, and the caller reports the lock conflict.
		_ = s.request(ctx, func(ctx context.Context, conn *pgconn.PgConn) (err error) {
			rows, err = dbconn.Query(ctx, conn, sql, args...)
			return err
		})
		return rows
	}

	before := query("SELECT "+progress+waiting, s.name)
	if before.Empty() || retry.Sleep(ctx, s.stallLimit()) != nil {
		return false
	}

	// End the sessions whose progress is still the same.
	evicted := false
	for _, seen := range before.Values() {
		terminated := query("SELECT pg_terminate_backend(pid)"+waiting+" AND "+progress+" = $2", s.name, seen)
		if !terminated.Empty() {
			evicted = true
		}
	}
	return evicted
}
