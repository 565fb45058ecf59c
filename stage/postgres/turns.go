package postgres

import (
	"context"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/retry"
)

const (
	// maxRequests limits a pool's concurrent short requests.
	maxRequests = 4
	// queueCheck is how often a queued request looks whether those ahead of it are waiting for locks.
	queueCheck = 2 * time.Second
)

// turnKey marks the context of a request that has its turn in a pool.
type turnKey struct{ pool *pool }

// awaitTurn delays a request while maxRequests others are running. The request must use the
// returned context, and call done when it ends.
//
// Two kinds of request go ahead without a turn, or they might never get one: a request that is
// nested in another, and a request that is queued behind lock waits, since it may be what releases
// the lock.
func (p *pool) awaitTurn(ctx context.Context) (_ context.Context, done func()) {
	if ctx.Value(turnKey{p}) != nil {
		return ctx, func() {}
	}
	ctx = context.WithValue(ctx, turnKey{p}, true)

	queued, leaveQueue := context.WithCancel(ctx)
	defer leaveQueue()
	stopChecks := retry.Every(queued, queueCheck, func(ctx context.Context) {
		if p.probe.Ask(ctx, p.countLockWaits).Total >= maxRequests {
			leaveQueue()
		}
	})
	defer stopChecks()

	select {
	case p.turns <- struct{}{}:
		return ctx, func() { <-p.turns }
	case <-queued.Done():
		return ctx, func() {}
	}
}

// isWaitingForTable reports whether a session that may be the pool's is known to wait for a table
// lock.
func (p *pool) isWaitingForTable(ctx context.Context) bool {
	return p.probe.Ask(ctx, p.countLockWaits).ForTables > 0
}

// lockWaits counts the sessions that are waiting for locks.
type lockWaits struct{ Total, ForTables int }

// countLockWaits counts the waiting sessions that have the pool's user, database and application
// name, because a pooler such as PgBouncer hides which sessions are the pool's own. After an error,
// it returns zeros.
func (p *pool) countLockWaits(ctx context.Context) lockWaits {
	conn, err := p.get(ctx, idleGrace)
	if err != nil {
		return lockWaits{}
	}
	defer p.put(ctx, conn)

	// Reset the role, because a user who acts as a group role by default cannot see their own
	// sessions.
	waits, _ := dbconn.CollectOne[lockWaits](dbconn.QueryLast(ctx, conn, `SET LOCAL ROLE NONE;
		SELECT count(*) AS total, count(*) FILTER (WHERE wait_event = 'relation') AS for_tables FROM pg_stat_activity
		WHERE wait_event_type = 'Lock' AND usename = session_user AND datname = current_database()
			AND application_name = current_setting('application_name')`))
	return waits
}
