package postgres

import (
	"cmp"
	"context"
	"io"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

// copyStream is a running COPY FROM STDIN that is fed through a pipe. The caller must call end or
// abort before it uses the connection again.
type copyStream struct {
	binary bool
	pipe   *io.PipeWriter
	cancel func()

	// done is closed when the COPY has ended. Only then may tag and err be read.
	done chan struct{}
	tag  pgconn.CommandTag // set before done is closed, like err
	err  error
}

// copyFrom runs a COPY that reads rows to their end. table is quoted, and columns are not. If the
// rows are binary, it adds the format's header and trailer.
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

// startCopy starts a COPY in a goroutine. The COPY spans many calls, so it has a context of its
// own.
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

// write sends encoded rows. If the COPY has already failed, it returns that error. Cancelling ctx
// aborts the COPY.
func (c *copyStream) write(ctx context.Context, data []byte) error {
	defer context.AfterFunc(ctx, c.abort)()
	if _, err := c.pipe.Write(data); err != nil {
		<-c.done
		return cmp.Or(ctx.Err(), c.err, err)
	}
	return nil
}

// end completes the COPY and waits for the server's result. Cancelling ctx aborts the COPY.
func (c *copyStream) end(ctx context.Context) error {
	defer context.AfterFunc(ctx, c.abort)()
	_ = c.pipe.Close() // cannot fail
	<-c.done
	return cmp.Or(ctx.Err(), c.err)
}

// abort interrupts the COPY and waits for its goroutine.
func (c *copyStream) abort() {
	c.cancel()
	_ = c.pipe.CloseWithError(context.Canceled) // cannot fail
	<-c.done
}
