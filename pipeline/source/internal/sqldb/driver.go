package sqldb

import (
	"context"
	"database/sql/driver"
	"errors"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

// Conn implements part of Database on one driver connection. It bypasses database/sql, whose
// pooling and conversions a snapshot does not need.
type Conn struct {
	// Connect opens the connection. It also returns a Link if the server ends idle sessions, and
	// Conn then keeps the session alive with pings.
	Connect func(context.Context) (driver.Conn, *dbconn.Link, error)

	// Verify, if set, checks a new connection and may run statements on it. If Verify fails, the
	// connection is closed.
	Verify func(context.Context) error

	conn  driver.Conn
	link  *dbconn.Link
	pings pinger
}

// Link returns the link that Connect returned, or nil if there is none yet.
func (c *Conn) Link() *dbconn.Link { return c.link }

// Result is a running statement.
type Result struct {
	driver.Rows
	Values      []driver.Value // a buffer for Next
	statement   driver.Stmt    // nil unless it was prepared
	resumePings func()
}

// Close releases the statement. Any error that matters was returned by Next.
func (r *Result) Close() {
	_ = r.Rows.Close()
	if r.statement != nil {
		_ = r.statement.Close()
	}
	r.resumePings()
}

// TypeName returns the database's name for the type of a column.
func (r *Result) TypeName(i int) string {
	return r.Rows.(driver.RowsColumnTypeDatabaseTypeName).ColumnTypeDatabaseTypeName(i)
}

// connect opens and verifies the connection, and starts the keep-alive pings if it needs them.
func (c *Conn) connect(ctx context.Context) error {
	conn, link, err := c.Connect(ctx)
	if err != nil {
		return err
	}

	c.conn = conn
	c.link = link
	if c.Verify != nil {
		if err := c.Verify(ctx); err != nil {
			c.conn = nil
			return errors.Join(err, conn.Close())
		}
	}

	if link != nil {
		c.pings.start(conn.(driver.Pinger), link.Heartbeat())
	}
	return nil
}

// Exec connects if necessary and runs statements that return no rows.
func (c *Conn) Exec(ctx context.Context, statements ...string) error {
	if c.conn == nil {
		if err := c.connect(ctx); err != nil {
			return err
		}
	}

	defer c.pings.pause(ctx)()
	for _, s := range statements {
		if _, err := c.conn.(driver.ExecerContext).ExecContext(ctx, s, nil); err != nil {
			return dbconn.Classify(err)
		}
	}
	return nil
}

// Start runs a query and returns its open result, which the caller must close. Exec must have
// connected first. The query is always prepared, because MySQL's text protocol rounds floats.
func (c *Conn) Start(ctx context.Context, query string, args ...string) (*Result, error) {
	defer c.pings.pause(ctx)()
	statement, err := c.conn.(driver.ConnPrepareContext).PrepareContext(ctx, query)
	if err != nil {
		return nil, dbconn.Classify(err)
	}

	var values []driver.NamedValue
	for i, arg := range args {
		values = append(values, driver.NamedValue{Ordinal: i + 1, Value: arg})
	}
	rows, err := statement.(driver.StmtQueryContext).QueryContext(ctx, values)
	if err != nil {
		return nil, errors.Join(dbconn.Classify(err), statement.Close())
	}

	// The connection is busy until the result is closed, so the result has a pause of its own.
	return &Result{
		Rows:        rows,
		Values:      make([]driver.Value, len(rows.Columns())),
		statement:   statement,
		resumePings: c.pings.pause(ctx),
	}, nil
}

// StartUnprepared is Start for text that cannot be prepared, and may have several results.
func (c *Conn) StartUnprepared(ctx context.Context, text string) (*Result, error) {
	resume := c.pings.pause(ctx)
	rows, err := c.conn.(driver.QueryerContext).QueryContext(ctx, text, nil)
	if err != nil {
		resume()
		return nil, dbconn.Classify(err)
	}
	return &Result{Rows: rows, resumePings: resume}, nil
}

// Prepare has the server check a query without running it.
func (c *Conn) Prepare(ctx context.Context, query string) error {
	defer c.pings.pause(ctx)()
	statement, err := c.conn.(driver.ConnPrepareContext).PrepareContext(ctx, query)
	if err != nil {
		return dbconn.Classify(err)
	}
	return statement.Close()
}

// Query implements Database.
func (c *Conn) Query(ctx context.Context, query string, args ...string) (dbconn.Result, error) {
	result, err := c.Start(ctx, query, args...)
	if err != nil {
		return dbconn.Result{}, err
	}
	defer result.Close()
	return dbconn.ReadRows(result.Rows)
}

// Unprepared runs a statement that cannot be prepared, and returns its whole result.
func (c *Conn) Unprepared(ctx context.Context, statement string) (dbconn.Result, error) {
	defer c.pings.pause(ctx)()
	return dbconn.QueryUnprepared(ctx, c.conn, statement)
}

// End implements Database.
func (c *Conn) End(ctx context.Context) error { return c.Exec(ctx, "ROLLBACK") }

// Close implements Database. It may be called more than once.
func (c *Conn) Close() error {
	if c.conn == nil {
		return nil
	}
	c.pings.stop()
	return c.conn.Close()
}
