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

// awaitTurn delays a request while maxRequests others are running, and returns its context.
//
// Two kinds of request go ahead without a turn, or they might never get one: a request that another
// one makes, and one that is queued behind lock waits, since it may be what releases the lock.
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

// isWaitingForTable reports whether a session like the pool's is known to wait for a table.
func (p *pool) isWaitingForTable(ctx context.Context) bool {
	return p.probe.Ask(ctx, p.countLockWaits).ForTables > 0
}

// lockWaits counts the sessions that are waiting for locks.
type lockWaits struct{ Total, ForTables int }

// countLockWaits covers all sessions like the pool's, because a pooler hides which are its own. After an
// error, no wait is known.
func (p *pool) countLockWaits(ctx context.Context) lockWaits {
	conn, err := p.get(ctx, idleGrace)
	if err != nil {
		return lockWaits{}
	}
	defer p.put(ctx, conn)

	// A user who acts as a group role by default could not see their own sessions.
	waits, _ := dbconn.CollectOne[lockWaits](dbconn.QueryLast(ctx, conn, `SET LOCAL ROLE NONE;
		SELECT count(*) AS total, count(*) FILTER (WHERE wait_event = 'relation') AS for_tables FROM pg_stat_activity
		WHERE wait_event_type = 'Lock' AND usename = session_user AND datname = current_database()
			AND application_name = current_setting('application_name')`))
	return waits
}
