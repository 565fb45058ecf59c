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

func (db *database) Read(ctx context.Context, r sqldb.Relation, fields []sqldb.Field) (sqldb.Rows, error) {
	conn, err := db.acquire(ctx, r)
	if err != nil {
		return nil, err
	}
	return startRows(ctx, conn, r, fields, func() { db.idle <- conn }), nil
}

// startRows starts a query. Closing the result calls release.
func startRows(ctx context.Context, conn *pgconn.PgConn, r sqldb.Relation, fields []sqldb.Field, release func()) sqldb.Rows {
	var list []string
	var formats []int16
	for _, f := range fields {
		w := f.Own.(wire)
		if f.Type.Kind == columnar.String { // both formats have the same bytes, and this one costs the server less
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

// joinStatements returns the statements that start a transaction in the leader's snapshot.
func (db *database) joinStatements() string {
	return db.begin + dbconn.LocalLimits(db.leader) + briefWait + "; SET TRANSACTION SNAPSHOT " + db.snapshot
}

// acquire returns a new connection in the snapshot, or one whose part has ended, whichever comes
// first. A new one may never come: the server or pooler may be full, or its lock may be queued
// behind an ALTER TABLE that is waiting for the leader.
func (db *database) acquire(ctx context.Context, r sqldb.Relation) (*pgconn.PgConn, error) {
	select {
	case conn := <-db.idle:
		return conn, nil
	default:
	}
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

type rows struct {
	release func()
	conn    *pgconn.PgConn
	in      *messages
	result  *pgconn.ResultReader
}

func (r *rows) Append(data []byte) ([]byte, error) {
	if cells, ok := r.in.takeRow(); ok {
		return append(data, cells...), nil
	}
	if !r.result.NextRow() {
		_, err := r.result.Close()
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return data, cmp.Or(dbconn.Classify(err), io.EOF)
	}
	for _, cell := range r.result.Values() {
		data = sqldb.AppendCell(data, cell)
	}
	return data, nil
}

// KeepsUp implements features.PacedReader.
func (r *rows) KeepsUp() bool { return dbconn.KeepsUp(r.conn.Conn()) }

func (r *rows) Close() {
	if r.conn != nil {
		_, _ = r.result.Close() // Append has reported any error
		r.release()
		r.conn = nil
	}
}
