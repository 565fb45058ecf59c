package postgres

import (
	"cmp"
	"context"
	"io"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// Read implements sqldb.Database. It streams the given fields of a relation on a connection in the
// snapshot, which becomes idle again when the rows are closed.
func (db *database) Read(ctx context.Context, r sqldb.Relation, fields []sqldb.Field) (sqldb.Rows, error) {
	conn, err := db.acquire(ctx, r)
	if err != nil {
		return nil, err
	}
	return startRows(ctx, conn, r, fields, func() { db.idle <- conn }), nil
}

// startRows starts the query for the given fields of a relation on conn. Closing the result calls
// release.
func startRows(ctx context.Context, conn *pgconn.PgConn, r sqldb.Relation, fields []sqldb.Field, release func()) sqldb.Rows {
	var list []string
	var formats []int16
	for _, f := range fields {
		w := f.Own.(wire)
		// A string has the same bytes in both formats, and text costs the server less.
		if f.Type.Kind == columnar.String {
			w.format = textFormat
		}
		list = append(list, sqldb.Postgres.Quote(f.Name)+w.cast)
		formats = append(formats, w.format)
	}

	result := &rows{
		release: release,
		conn:    conn,
		in:      messagesOf(conn),
		result:  start(ctx, conn, r.Select(list...), r.Args, formats),
	}
	return sqldb.ReadAhead(ctx, result, dbconn.PostgresLink(conn))
}

// joinStatements returns the statements with which another connection starts a transaction in the
// snapshot that the first connection, the leader, has exported.
func (db *database) joinStatements() string {
	return db.begin + dbconn.LocalLimits(db.leader) + briefWait + "; SET TRANSACTION SNAPSHOT " + db.snapshot
}

// acquire returns a connection in the snapshot: a new connection, or one that has finished reading
// its part, whichever comes first. A new connection may never come, so its errors are ignored: the
// server or pooler may be full, or its lock may be queued behind an ALTER TABLE that is waiting for
// the leader.
func (db *database) acquire(ctx context.Context, r sqldb.Relation) (*pgconn.PgConn, error) {
	select {
	case conn := <-db.idle:
		return conn, nil
	default:
	}

	// On return, cancel the connection attempt and then wait for it to end.
	var joining sync.WaitGroup
	defer joining.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	joined := make(chan *pgconn.PgConn)
	joining.Go(func() {
		conn, err := dial(ctx, db.cfg)
		if err != nil {
			return
		}

		err = dbconn.Exec(ctx, conn, db.joinStatements())
		if err == nil {
			err = lock(ctx, conn, r)
		}
		if err == nil {
			db.locks.add(conn)
			select {
			case joined <- conn:
				return
			case <-ctx.Done():
			}
		}

		// The connection has failed to join, or is no longer needed.
		disconnect(conn)
	})

	select {
	case conn := <-joined:
		return conn, nil
	case conn := <-db.idle:
		return conn, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// rows implements sqldb.Rows for a running query.
type rows struct {
	release func()         // gives conn back
	conn    *pgconn.PgConn // nil after Close
	in      *messages      // the input of conn, from which rows can be taken without the driver
	result  *pgconn.ResultReader
}

// Append implements sqldb.Rows. It appends the cells of the next row to data, and returns io.EOF
// once the server has confirmed that the result is complete.
func (r *rows) Append(data []byte) ([]byte, error) {
	// A row that has arrived completely is copied without being parsed.
	if cells, ok := r.in.takeRow(); ok {
		return append(data, cells...), nil
	}

	if !r.result.NextRow() {
		_, err := r.result.Close()
		if err == io.EOF { // a closed connection must not pass for the end of the result
			err = io.ErrUnexpectedEOF
		}
		return data, cmp.Or(dbconn.Classify(err), io.EOF)
	}

	for _, cell := range r.result.Values() {
		data = sqldb.AppendCell(data, cell)
	}
	return data, nil
}

// KeepsUp implements features.PacedReader. It reports whether the rows have so far been consumed
// faster than the server sends them.
func (r *rows) KeepsUp() bool { return dbconn.KeepsUp(r.conn.Conn()) }

// Close ends the query and gives its connection back. Further calls do nothing.
func (r *rows) Close() {
	if r.conn != nil {
		_, _ = r.result.Close() // Append has reported any error
		r.release()
		r.conn = nil
	}
}
