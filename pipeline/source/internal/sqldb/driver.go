package sqldb

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

// Conn implements part of Database on one driver connection. It bypasses database/sql, whose
// pooling and conversions a snapshot does not need.
type Conn struct {
	Connect func(context.Context) (driver.Conn, error)
	Verify  func(context.Context) error // optional; it may use the new connection, which is closed if it fails
	conn    driver.Conn
}

// Result is a running statement.
type Result struct {
	driver.Rows
	Values    []driver.Value // a buffer for Next
	statement driver.Stmt
}

// Close releases the statement. Any error that matters was returned by Next.
func (r *Result) Close() { _, _ = r.Rows.Close(), r.statement.Close() }

// TypeName returns the database's name for the type of a column.
func (r *Result) TypeName(i int) string {
	return r.Rows.(driver.RowsColumnTypeDatabaseTypeName).ColumnTypeDatabaseTypeName(i)
}

func (c *Conn) connect(ctx context.Context) error {
	conn, err := c.Connect(ctx)
	if err != nil {
		return err
	}

	c.conn = conn
	if c.Verify == nil {
		return nil
	}

	if err := c.Verify(ctx); err != nil {
		c.conn = nil
		return errors.Join(err, conn.Close())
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
	for _, s := range statements {
		if _, err := c.conn.(driver.ExecerContext).ExecContext(ctx, s, nil); err != nil {
			return dbconn.Classify(err)
		}
	}
	return nil
}

// Start runs a query, after Exec has connected. It always prepares it, because MySQL's text
// protocol rounds floats.
func (c *Conn) Start(ctx context.Context, query string, args ...string) (*Result, error) {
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
	return &Result{rows, make([]driver.Value, len(rows.Columns())), statement}, nil
}

// Prepare has the server check a query, which it does not run.
func (c *Conn) Prepare(ctx context.Context, query string) error {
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
	return readAll(result.Rows)
}

// Unprepared is Query for a statement that cannot be prepared.
func (c *Conn) Unprepared(ctx context.Context, statement string) (dbconn.Result, error) {
	result, err := c.conn.(driver.QueryerContext).QueryContext(ctx, statement, nil)
	if err != nil {
		return dbconn.Result{}, dbconn.Classify(err)
	}
	defer result.Close()
	return readAll(result)
}

func readAll(rows driver.Rows) (dbconn.Result, error) {
	result := dbconn.Result{Columns: rows.Columns()}
	values := make([]driver.Value, len(result.Columns))
	for {
		if err := rows.Next(values); err == io.EOF {
			return result, nil
		} else if err != nil {
			return dbconn.Result{}, dbconn.Classify(err)
		}
		var row []string
		for _, v := range values {
			row = append(row, string(AppendValue(nil, v)))
		}
		result.Rows = append(result.Rows, row)
	}
}

// End implements Database.
func (c *Conn) End(ctx context.Context) error { return c.Exec(ctx, "ROLLBACK") }

// Close implements Database. It may be called more than once.
func (c *Conn) Close() error {
	if c.conn == nil {
		return nil
	}
	return c.conn.Close()
}

// AppendValue appends the exact text of a driver value, or nothing for NULL.
func AppendValue(text []byte, value driver.Value) []byte {
	switch v := value.(type) {
	case nil:
		return text
	case []byte:
		return append(text, v...)
	case string:
		return append(text, v...)
	case int64:
		return strconv.AppendInt(text, v, 10)
	case float32:
		return columnar.AppendFloat32(text, v)
	case float64:
		return columnar.AppendFloat64(text, v)
	}
	return fmt.Append(text, value)
}
