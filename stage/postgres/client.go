package postgres

import (
	"context"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

const (
	requestTimeout = time.Minute // for what takes the same time however large the data is
	closeTimeout   = 5 * time.Second
)

// client is one table's use of a pool.
type client struct {
	settings
	pool   *pool
	gate   stage.Gate
	closed sync.Once
}

func (b *backend) newClient(at stage.Place) (*client, error) {
	s, err := settingsOf(at)
	if err != nil {
		return nil, err
	}
	to, err := dbconn.Connection(at)
	if err != nil {
		return nil, stage.Refuse(err)
	}
	connection, _ := upsert.CutTable(to)
	p, err := b.pools.join(connection, !s.member)
	return &client{settings: s, pool: p}, stage.Refuse(err)
}

func (c *client) acquire(ctx context.Context) (*pgconn.PgConn, error) {
	if c.member {
		return c.pool.get(ctx, idleGrace)
	}
	return c.pool.get(ctx, 0)
}

// hold is acquire for a load, which Close does not wait for.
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

func (c *client) close() error {
	err := c.gate.Close()
	c.closed.Do(func() { c.pool.leave(c.member) })
	return err
}

// withConnection runs f on a pooled connection, once it is its turn.
func (c *client) withConnection(ctx context.Context, f func(context.Context, *pgconn.PgConn) error) error {
	leave, err := c.gate.Enter(ctx)
	if err != nil {
		return err
	}
	defer leave()

	ctx, done := c.pool.awaitTurn(ctx)
	defer done()
	conn, err := c.acquire(ctx)
	if err != nil {
		return err
	}
	defer c.pool.put(ctx, conn)

	return c.noteLockTimeout(ctx, dbconn.Classify(f(ctx, conn)))
}

// request runs short statements outside a transaction. No lock timeout applies there, so it has a deadline.
func (c *client) request(ctx context.Context, f func(context.Context, *pgconn.PgConn) error) error {
	return c.withConnection(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout+c.lockTimeout)
		defer cancel()
		defer yield.During(ctx, c.pool.isWaitingForTable)()
		return f(ctx, conn)
	})
}

// noteLockTimeout returns err. If that is a lock timeout which begin has shortened, the run releases its source.
func (c *client) noteLockTimeout(ctx context.Context, err error) error {
	if sqlState(err) == lockNotAvailable {
		yield.TimedOut(ctx, c.lockTimeout,
			fmt.Errorf("%w: %w; retry when the other transaction has ended, or raise postgres.lock_timeout", stage.ErrBusy, err))
	}
	return err
}

// begin starts a transaction, overriding the defaults that would weaken or interrupt it, or that
// would misread values.
func (c *client) begin(ctx context.Context, conn *pgconn.PgConn) error {
	return dbconn.Exec(ctx, conn, fmt.Sprintf(`BEGIN ISOLATION LEVEL READ COMMITTED;
		SET LOCAL lock_timeout = %d; SET LOCAL statement_timeout = 0; SET LOCAL idle_in_transaction_session_timeout = 0;
		SET LOCAL array_nulls = on; SET LOCAL xmloption = content;
		SELECT set_config('transaction_timeout', '0', true) WHERE current_setting('transaction_timeout', true) <> '0';
		SELECT set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = 'off'`,
		milliseconds(yield.LockTimeout(ctx, c.lockTimeout)))+dbconn.LocalLimits(conn))
}

// commitAtOnce runs statements, commits the transaction in the same round trip, and begins another.
// Their locks therefore do not last longer if the network is slow.
func (c *client) commitAtOnce(ctx context.Context, conn *pgconn.PgConn, statements string) error {
	if err := dbconn.Exec(ctx, conn, statements+"; COMMIT"); err != nil {
		return err
	}
	return c.begin(ctx, conn)
}

// milliseconds converts a timeout for a server setting.
func milliseconds(d time.Duration) int64 { return min(max(1, d.Milliseconds()), math.MaxInt32) }

// transact runs f in a short transaction.
func (c *client) transact(ctx context.Context, f func(context.Context, *pgconn.PgConn) error) error {
	return c.withConnection(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		if err := c.begin(ctx, conn); err != nil {
			return err
		}
		if err := f(ctx, conn); err != nil {
			return err
		}
		return finish(ctx, conn, "COMMIT", "")
	})
}

// finish runs a command that ends a transaction. It checks the command tag, because COMMIT and
// PREPARE TRANSACTION roll a failed transaction back without reporting an error.
//
// It has a deadline, since the server would wait forever for a synchronous standby. Check deferred
// constraints beforehand.
func finish(ctx context.Context, conn *pgconn.PgConn, command, gid string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	sql := command
	if gid != "" {
		sql += " E'" + strings.NewReplacer(`\`, `\\`, "'", "''").Replace(gid) + "'"
	}
	results, err := conn.Exec(ctx, sql).ReadAll()
	if err == nil && results[0].CommandTag.String() != command {
		return fmt.Errorf("the server answered %s with %s", command, results[0].CommandTag)
	}
	return dbconn.Classify(err)
}
