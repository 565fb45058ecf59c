package postgres

import (
	"context"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

// pool lends out the connections of a snapshot: the leader, which took the snapshot, and others
// that join it when readers have to wait. Since the server or pooler may be full, each further
// connection gets one attempt, and no reader depends on its success.
type pool struct {
	db     *database           // db.idle holds the leader while it is free
	size   int                 // the maximum number of connections, including the leader
	others chan *pgconn.PgConn // the free connections other than the leader

	ctx     context.Context // ends when the pool is closed
	cancel  context.CancelFunc
	joining sync.WaitGroup // the goroutines that are connecting
	mu      sync.Mutex
	dialed  int // the connections started besides the leader, including failed attempts
}

func newPool(db *database, size int) *pool {
	ctx, cancel := context.WithCancel(context.Background())
	return &pool{db: db, size: size, others: make(chan *pgconn.PgConn, size), ctx: ctx, cancel: cancel}
}

// acquire waits for a free connection, which the caller must release. With leaderOnly, it accepts
// only the leader.
func (p *pool) acquire(ctx context.Context, leaderOnly bool) (*pgconn.PgConn, error) {
	others := p.others
	if leaderOnly {
		others = nil // a nil channel is never ready
	}

	select {
	case conn := <-p.db.idle:
		return conn, nil
	case conn := <-others:
		return conn, nil
	default:
	}

	// No connection is free. Start another, and take whichever is available first.
	if !leaderOnly {
		p.grow()
	}
	select {
	case conn := <-p.db.idle:
		return conn, nil
	case conn := <-others:
		return conn, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// grow opens another connection in the background, if the pool has room. Failures are ignored,
// because the leader can read every table.
func (p *pool) grow() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dialed == p.size-1 || p.ctx.Err() != nil {
		return
	}

	p.dialed++
	p.joining.Go(func() {
		conn, err := dial(p.ctx, p.db.cfg)
		if err != nil {
			return
		}
		if dbconn.Exec(p.ctx, conn, p.db.joinStatements()) != nil {
			disconnect(conn)
			return
		}

		p.db.locks.add(conn)
		p.release(conn)
	})
}

// release takes a connection back. It discards the connection if the pool is closed or the
// connection is lost, except that a lost leader stays in an open pool, so that its next user fails.
func (p *pool) release(conn *pgconn.PgConn) {
	p.mu.Lock()
	defer p.mu.Unlock()

	switch {
	case p.ctx.Err() != nil, conn != p.db.leader && conn.IsClosed():
		disconnect(conn)
		p.dialed-- // another connection may take its place
	case conn == p.db.leader:
		p.db.idle <- conn
	default:
		p.others <- conn
	}
}

// close disconnects the free connections. Connections in use are disconnected when they are
// released.
func (p *pool) close() {
	p.mu.Lock()
	p.cancel()
	p.mu.Unlock()

	// Wait for the connection attempts last, since a pooler may hold a new connection back until
	// another has left.
	defer p.joining.Wait()

	for {
		select {
		case conn := <-p.others:
			disconnect(conn)
		case conn := <-p.db.idle:
			disconnect(conn)
		default:
			return
		}
	}
}
