package dbconn

import (
	"context"
	"errors"
	"regexp"

	"github.com/jackc/pgx/v5/pgconn"
)

// PostgresConfig has the settings of a URL.
type PostgresConfig struct {
	*pgconn.Config
	route route
}

// Copy returns a deep copy.
func (c *PostgresConfig) Copy() *PostgresConfig { return &PostgresConfig{c.Config.Copy(), c.route} }

// ConnectPostgres opens a connection.
func ConnectPostgres(ctx context.Context, shared *PostgresConfig) (conn *pgconn.PgConn, err error) {
	err = shared.route.logIn(ctx, shared.Password, func(password string) error {
		cfg := shared.Config.Copy()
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
