package postgres

import (
	"context"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

const (
	requestTimeout = time.Minute // for requests whose duration does not depend on the amount of data
	closeTimeout   = 5 * time.Second
)

// client runs the requests of one table on its database's shared connection pool.
type client struct {
	settings
	pool   *pool
	gate   stage.Gate // lets close wait for running requests and reject later ones
	closed sync.Once
}

// newClient decodes a place's settings and joins its database's pool, without connecting yet. The
// caller must close the client.
func (b *backend) newClient(at stage.Place) (*client, error) {
	s, err := settingsOf(at)
	if err != nil {
		return nil, err
	}
	to, err := dbconn.Connection(at)
	if err != nil {
		return nil, stage.Refuse(err)
	}

	// The members of a table set reuse the pool's configuration instead of reading it again.
	connection, _ := upsert.CutTable(to)
	p, err := b.pools.join(connection, !s.member)
	return &client{settings: s, pool: p}, stage.Refuse(err)
}

// acquire takes a connection from the pool, which the caller must release. An idle connection is
// pinged first, except that the sinks of a table set trust a recently used one.
func (c *client) acquire(ctx context.Context) (*pgconn.PgConn, error) {
	if c.member || c.root {
		return c.pool.get(ctx, idleGrace)
	}
	return c.pool.get(ctx, 0)
}

// acquireForLoad acquires a connection for a load's long transaction. It fails if the client is
// closed, but close does not wait for the connection to be released.
func (c *client) acquireForLoad(ctx context.Context) (*pgconn.PgConn, error) {
	leave, err := c.gate.Enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	return c.acquire(ctx)
}

// release rolls back any open transaction and returns the connection to the pool.
func (c *client) release(conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	c.pool.put(ctx, conn)
}

// close waits for running requests and leaves the pool. It may be called again.
func (c *client) close() error {
	err := c.gate.Close()
	c.closed.Do(func() { c.pool.leave(c.member) })
	return err
}

// withConnection runs f on a pooled connection, and classifies its error. It waits while the pool
// is running its maximum number of requests.
func (c *client) withConnection(ctx context.Context, f func(context.Context, *pgconn.PgConn) error) error {
	leave, err := c.gate.Enter(ctx)
	if err != nil {
		return err
	}
	defer leave()

	return c.onConnection(ctx, f)
}

// onConnection is withConnection for a caller that already keeps the client from being closed.
func (c *client) onConnection(ctx context.Context, f func(context.Context, *pgconn.PgConn) error) error {
	ctx, done := c.pool.awaitTurn(batch.Alone(ctx))
	defer done()
	conn, err := c.acquire(ctx)
	if err != nil {
		return err
	}
	defer c.pool.put(ctx, conn)

	return c.noteLockTimeout(ctx, dbconn.Classify(f(ctx, conn)))
}

// request runs f, which sends short statements outside a transaction. No lock timeout applies
// there, so f gets a deadline.
func (c *client) request(ctx context.Context, f func(context.Context, *pgconn.PgConn) error) error {
	return c.withConnection(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout+c.lockTimeout)
		defer cancel()

		// Tell the source if f waits for a lock, so that the source can release its own locks.
		defer yield.During(ctx, c.pool.isWaitingForTable)()
		return f(ctx, conn)
	})
}

// noteLockTimeout reports a lock timeout to package yield, and returns err unchanged. If the
// timeout was shortened because the run holds locks at its source, the run then releases those
// locks.
func (c *client) noteLockTimeout(ctx context.Context, err error) error {
	if sqlState(err) == lockNotAvailable {
		yield.TimedOut(ctx, c.lockTimeout, advice.Errorf("%w: %w; %s", stage.ErrBusy, err, upsert.LockAdvice(backendName)))
	}
	return err
}

// standardInput makes the server parse values in the default way.
const standardInput = "SELECT set_config('array_nulls', 'on', true), set_config('xmloption', 'content', true)"

// commitDurably makes a transaction's commit wait for the disk.
const commitDurably = "SELECT set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = 'off'"

// begin starts a transaction, overriding the defaults that would weaken or interrupt it, or that
// would misread values. It also runs the statements of setUp.
func (c *client) begin(ctx context.Context, conn *pgconn.PgConn, setUp ...string) error {
	sql := fmt.Sprintf("BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = %d; SET LOCAL statement_timeout = 0; SELECT %s;",
		milliseconds(yield.LockTimeout(ctx, c.lockTimeout)), dbconn.LiftTransactionTimeout)
	return dbconn.Exec(ctx, conn, sql+standardInput+";"+commitDurably+dbconn.LocalLimits(conn)+";"+strings.Join(setUp, ";"))
}

// milliseconds converts a timeout for a server setting. The result is at least 1, because 0
// disables the timeout.
func milliseconds(d time.Duration) int64 { return min(max(1, d.Milliseconds()), math.MaxInt32) }

// transact runs f in a short transaction, and commits unless f fails.
func (c *client) transact(ctx context.Context, f func(context.Context, *pgconn.PgConn) error) error {
	return c.withConnection(ctx, c.inTransaction(f))
}

// inTransaction returns a function that begins a transaction, calls f, and commits unless f fails.
func (c *client) inTransaction(f func(context.Context, *pgconn.PgConn) error) func(context.Context, *pgconn.PgConn) error {
	return func(ctx context.Context, conn *pgconn.PgConn) error {
		if err := c.begin(ctx, conn); err != nil {
			return err
		}
		if err := f(ctx, conn); err != nil {
			return err
		}
		return finish(ctx, conn, "COMMIT", "")
	}
}

// finish runs a command that ends a transaction. gid is the ID of a prepared transaction, or "" if
// the command takes none. It checks the command tag, because COMMIT and PREPARE TRANSACTION roll a
// failed transaction back without reporting an error.
//
// It has a deadline, since the server would wait forever for a synchronous standby. Callers must
// therefore check deferred constraints, which can take long, beforehand.
func finish(ctx context.Context, conn *pgconn.PgConn, command, gid string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	sql := command
	if gid != "" {
		sql += " " + stringLiteral(gid)
	}

	results, err := conn.Exec(ctx, sql).ReadAll()
	if err == nil && results[0].CommandTag.String() != command {
		return fmt.Errorf("the server answered %s with %s", command, results[0].CommandTag)
	}
	return dbconn.Classify(err)
}
