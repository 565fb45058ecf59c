package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/dbconn"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

const (
	requestTimeout = time.Minute // in addition to the lock timeout; it does not apply to a load
	closeTimeout   = 5 * time.Second
	maxIdle        = 3
)

// client is a small connection pool. It keeps no session state, so it works through PgBouncer.
type client struct {
	settings
	config *pgconn.Config
	idle   chan *pgconn.PgConn
	gate   stage.Gate
}

func newClient(at stage.Place) (*client, error) {
	s, err := settingsOf(at)
	if err != nil {
		return nil, err
	}
	connection, _ := upsert.CutTable(cmp.Or(at.URL, at.To))
	config, err := dbconn.Postgres(connection)
	return &client{settings: s, config: config, idle: make(chan *pgconn.PgConn, maxIdle)}, stage.Refuse(err)
}

func (c *client) acquire(ctx context.Context) (*pgconn.PgConn, error) {
	for {
		select {
		case conn := <-c.idle:
			ctx, cancel := context.WithTimeout(ctx, closeTimeout)
			err := conn.Ping(ctx)
			cancel()
			if err == nil {
				return conn, nil
			}
			disconnect(conn)
		default:
			conn, err := pgconn.ConnectConfig(ctx, c.config)
			if errors.Is(err, fs.ErrNotExist) { // a missing Unix socket must not pass for an absent note
				err = errors.New(err.Error())
			}
			return conn, err
		}
	}
}

// release rolls back any open transaction and returns the connection to the pool.
func (c *client) release(conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if leave, err := c.gate.Enter(ctx); err == nil {
		defer leave()
		c.recycle(ctx, conn)
	} else {
		disconnect(conn)
	}
}

// recycle is release for a caller that has entered the gate.
func (c *client) recycle(ctx context.Context, conn *pgconn.PgConn) {
	if !conn.IsClosed() && (conn.TxStatus() == 'I' || conn.Exec(ctx, "ROLLBACK").Close() == nil) {
		select {
		case c.idle <- conn:
			return
		default:
		}
	}
	disconnect(conn)
}

func disconnect(conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	dbconn.Disconnect(ctx, conn)
}

func (c *client) close() error {
	err := c.gate.Close()
	for {
		select {
		case conn := <-c.idle:
			disconnect(conn)
		default:
			return err
		}
	}
}

// request runs f on a pooled connection, with a deadline.
func (c *client) request(ctx context.Context, f func(context.Context, *pgconn.PgConn) error) error {
	leave, err := c.gate.Enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout+c.lockTimeout)
	defer cancel()
	conn, err := c.acquire(ctx)
	if err != nil {
		return err
	}
	defer c.recycle(ctx, conn)
	return f(ctx, conn)
}

// begin starts a transaction, overriding the defaults that would weaken or interrupt it, or that
// would misread values.
func (c *client) begin(ctx context.Context, conn *pgconn.PgConn) error {
	return conn.Exec(ctx, fmt.Sprintf(`BEGIN ISOLATION LEVEL READ COMMITTED;
		SET LOCAL lock_timeout = %d; SET LOCAL statement_timeout = 0; SET LOCAL idle_in_transaction_session_timeout = 0;
		SET LOCAL array_nulls = on; SET LOCAL xmloption = content;
		SELECT set_config('transaction_timeout', '0', true) WHERE current_setting('transaction_timeout', true) <> '0';
		SELECT set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = 'off'`,
		min(max(1, c.lockTimeout.Milliseconds()), math.MaxInt32))).Close()
}

// transact runs f in a short transaction.
func (c *client) transact(ctx context.Context, f func(context.Context, *pgconn.PgConn) error) error {
	return c.request(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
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
func finish(ctx context.Context, conn *pgconn.PgConn, command, gid string) error {
	sql := command
	if gid != "" {
		sql += " E'" + strings.NewReplacer(`\`, `\\`, "'", "''").Replace(gid) + "'"
	}
	results, err := conn.Exec(ctx, sql).ReadAll()
	if err == nil && results[0].CommandTag.String() != command {
		return fmt.Errorf("the server answered %s with %s", command, results[0].CommandTag)
	}
	return err
}
