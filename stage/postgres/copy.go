package postgres

import (
	"cmp"
	"context"
	"io"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

// copyStream is a running COPY FROM STDIN. It ends with end or abort.
type copyStream struct {
	binary bool
	pipe   *io.PipeWriter
	cancel func()
	done   chan struct{}
	tag    pgconn.CommandTag // set before done is closed, like err
	err    error
}

// copyFrom runs a COPY of rows.
func copyFrom(ctx context.Context, conn *pgconn.PgConn, table string, columns []string, binary bool, rows io.Reader) (pgconn.CommandTag, error) {
	var names []string
	for _, name := range columns {
		names = append(names, dbconn.QuotePostgres(name))
	}
	sql := "COPY " + table + " (" + strings.Join(names, ", ") + ") FROM STDIN"
	if binary {
		sql += " (FORMAT binary)"
		rows = io.MultiReader(strings.NewReader(binaryHeader), rows, strings.NewReader(binaryTrailer))
	}
	tag, err := conn.CopyFrom(ctx, rows, sql)
	return tag, dbconn.Classify(err)
}

func startCopy(conn *pgconn.PgConn, table string, columns []string, binary bool) *copyStream {
	reader, writer := io.Pipe()
	ctx, cancel := context.WithCancel(context.Background())
	c := &copyStream{binary: binary, pipe: writer, cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(c.done)
		defer cancel()
		c.tag, c.err = copyFrom(ctx, conn, table, columns, binary, reader)
		_ = reader.Close() // cannot fail
	}()
	return c
}

func (c *copyStream) write(ctx context.Context, data []byte) error {
	defer context.AfterFunc(ctx, c.abort)()
	if _, err := c.pipe.Write(data); err != nil {
		<-c.done
		return cmp.Or(ctx.Err(), c.err, err)
	}
	return nil
}

func (c *copyStream) end(ctx context.Context) error {
	defer context.AfterFunc(ctx, c.abort)()
	_ = c.pipe.Close() // cannot fail
	<-c.done
	return cmp.Or(ctx.Err(), c.err)
}

func (c *copyStream) abort() {
	c.cancel()
	_ = c.pipe.CloseWithError(context.Canceled) // cannot fail
	<-c.done
}
