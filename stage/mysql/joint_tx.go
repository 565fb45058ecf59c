package mysql

import (
	"context"
	"database/sql"
	"errors"
	"sync"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// jointTx is a transaction that writes several tables. It implements upsert.JointTx. It does not
// use sql.Tx, which would keep the prepared statements of every table until its end.
type jointTx struct {
	pool     *pool
	conn     *sql.Conn
	prepared *statementCache
	reading  sync.Mutex // held while a result may be open, which a ping would corrupt
	stop     func()     // stops the pings
}

// startTransaction takes a connection from the pool, and begins a transaction on it, after any
// SET TRANSACTION statements. The caller must keep the connection from going idle.
func (p *pool) startTransaction(ctx context.Context, settings ...string) (*jointTx, error) {
	defer p.supervise(ctx)()

	conn, err := p.db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	for _, statement := range append(settings, "START TRANSACTION") {
		if _, err := conn.ExecContext(ctx, statement); err != nil {
			discard(conn)
			return nil, dbconn.Classify(err)
		}
	}
	return &jointTx{pool: p, conn: conn, prepared: newStatementCache(conn), stop: func() {}}, nil
}

// beginJoint begins a transaction, and pings the server in the background until it ends.
func (p *pool) beginJoint(ctx context.Context) (*jointTx, error) {
	x, err := p.startTransaction(ctx)
	if err != nil {
		return nil, err
	}

	x.stop = retry.Every(context.WithoutCancel(ctx), p.key.idleLimit()/3, x.ping)
	return x, nil
}

// BeginJoint implements sqlsink.Store.
func (s *store) BeginJoint(ctx context.Context) (upsert.JointTx, error) { return s.beginJoint(ctx) }

// ping keeps the server from closing the idle connection, while the transaction waits for the
// commit decision and for the run's upserts. If the process stalls, the pings stop, and the server
// rolls the transaction back.
func (x *jointTx) ping(ctx context.Context) {
	x.reading.Lock()
	defer x.reading.Unlock()

	ctx = context.WithoutCancel(ctx) // cancelling a ping would close the connection
	_ = x.conn.PingContext(ctx)      // the next statement reports a lost connection
}

// Commit implements opentx.Tx. No replay can commit a transaction that is too large.
func (x *jointTx) Commit(ctx context.Context) error {
	err := x.end(ctx, "COMMIT")
	if errors.As(err, new(*upsert.TooLargeError)) {
		return cause.Tag(err, stage.ErrUnpublishable)
	}
	return err
}

// Rollback implements opentx.Tx.
func (x *jointTx) Rollback() {
	_ = x.end(context.Background(), "ROLLBACK") // after an error, end closes the connection instead
}

// end executes COMMIT or ROLLBACK, and gives up the connection.
func (x *jointTx) end(ctx context.Context, statement string) error {
	x.stop()
	defer x.pool.supervise(ctx)()

	if _, err := x.conn.ExecContext(ctx, statement); err != nil {
		discard(x.conn)
		return classify(err)
	}
	return x.conn.Close()
}

// Records returns a view of the transaction that can only swap a store's metadata records and clear
// its table.
func (x *jointTx) Records(s upsert.Store) upsert.Tx {
	return jointRecords{
		transaction: transaction{table: &table{store: s.(*store)}, tx: x.conn},
		reading:     &x.reading,
	}
}

// Rows returns a view of the transaction that writes a table's rows. From then on, the table
// prepares its statements on the transaction's connection.
func (x *jointTx) Rows(opened upsert.SQLTable) upsert.Tx {
	t := opened.(*table)
	t.prepared = x.prepared
	return transaction{table: t, tx: x.conn}
}

// jointRecords is the view that jointTx.Records returns.
type jointRecords struct {
	transaction
	reading *sync.Mutex // points to jointTx.reading
}

// Clear deletes the rows that a replace removes. It holds off the pings, because it may read a
// result on the transaction's connection.
func (x jointRecords) Clear(ctx context.Context) (int64, error) {
	x.reading.Lock()
	defer x.reading.Unlock()
	return x.transaction.Clear(ctx)
}
