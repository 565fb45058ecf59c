package dbconn

import (
	"context"
	"errors"
	"io"
	"regexp"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// PostgresConfig has the settings of a URL.
type PostgresConfig struct {
	*pgconn.Config
	// MayIdle lifts the idle timeout of a direct session, which has to wait while the job's others work.
	MayIdle bool

	route route
}

// Copy returns a deep copy.
func (c *PostgresConfig) Copy() *PostgresConfig {
	return &PostgresConfig{c.Config.Copy(), c.MayIdle, c.route}
}

// ConnectPostgres opens a connection that has a Link. Close it with Disconnect.
func ConnectPostgres(ctx context.Context, shared *PostgresConfig) (*pgconn.PgConn, error) {
	link := &Link{timeout: shared.route.timeout()}
	cfg := shared.Copy()
	var stream *postgresStream
	cfg.BuildFrontend = func(from io.Reader, to io.Writer) *pgproto3.Frontend {
		stream = &postgresStream{link: link, from: from, to: to, isReplication: cfg.RuntimeParams["replication"] != ""}
		return shared.BuildFrontend(stream, stream)
	}
	conn, err := cfg.logIn(ctx)
	if err != nil {
		return nil, err
	}

	session := &postgresSession{link: link, conn: conn, config: shared}
	conn.CustomData()[sessionKey] = session
	if err := session.setUp(ctx); err != nil {
		_ = conn.Close(ctx) // it holds nothing yet
		return nil, err
	}

	go link.watch(session, conn.Conn().RemoteAddr(), conn.CleanupDone())
	go stream.keepAlive(conn.CleanupDone())
	return conn, nil
}

// Disconnect closes a connection. Until ctx ends, it also waits for pgconn to cancel an interrupted
// statement, which may hold locks. If the server has not answered by then, it terminates the session.
func Disconnect(ctx context.Context, conn *pgconn.PgConn) {
	wasInterrupted := conn.IsClosed()
	_ = conn.Close(ctx) // the socket is closed even after an error
	if !wasInterrupted {
		return
	}

	select {
	case <-conn.CleanupDone():
	case <-ctx.Done():
		sessionOf(conn).terminate()
	}
}

func (c *PostgresConfig) logIn(ctx context.Context) (conn *pgconn.PgConn, err error) {
	err = c.route.logIn(ctx, c.Password, func(password string) error {
		cfg := c.Config.Copy()
		cfg.Password = password
		conn, err = connectPostgres(ctx, cfg)
		return err
	})
	return conn, err
}

// connectPostgres is pgconn.ConnectConfig. If a server has rejected the login, the error omits that it
// had declined TLS before, which sslmode=prefer allows.
func connectPostgres(ctx context.Context, cfg *pgconn.Config) (*pgconn.PgConn, error) {
	conn, err := pgconn.ConnectConfig(ctx, cfg)
	if _, rejected := errors.AsType[*pgconn.PgError](err); rejected {
		return nil, Classify(loginError{err})
	}
	return conn, err
}

var declinedTLS = regexp.MustCompile(`\n\t.*server refused TLS connection\n\t`)

type loginError struct{ error }

func (e loginError) Error() string { return declinedTLS.ReplaceAllString(e.error.Error(), " ") }

func (e loginError) Unwrap() error { return e.error }
