package postgres

import (
	"context"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

// pool lends out the connections of a snapshot: the leader, and others that join when readers have to
// wait. Each of those gets one attempt, and nothing waits for it, since the server or pooler may be full.
type pool struct {
	db     *database // its idle channel has the leader
	size   int
	others chan *pgconn.PgConn

	ctx     context.Context // ends when the pool is closed
	cancel  context.CancelFunc
	joining sync.WaitGroup
	mu      sync.Mutex
	dialed  int
}

func newPool(db *database, size int) *pool {
	ctx, cancel := context.WithCancel(context.Background())
	return &pool{db: db, size: size, others: make(chan *pgconn.PgConn, size), ctx: ctx, cancel: cancel}
}

func (p *pool) acquire(ctx context.Context, leaderOnly bool) (*pgconn.PgConn, error) {
	others := p.others
	if leaderOnly {
		others = nil
	}
	select {
	case conn := <-p.db.idle:
		return conn, nil
	case conn := <-others:
		return conn, nil
	default:
	}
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

// grow starts another connection, if the pool has room.
func (p *pool) grow() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dialed == p.size-1 || p.ctx.Err() != nil {
		return
	}
	p.dialed++
	p.joining.Go(func() {
		conn, err := dial(p.ctx, p.db.cfg)
		if err != nil { // the leader can read every table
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

// release takes a connection back. A lost leader stays in the pool, so that its next user fails.
func (p *pool) release(conn *pgconn.PgConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.ctx.Err() != nil, conn != p.db.leader && conn.IsClosed():
		disconnect(conn)
		p.dialed-- // another may take its place
	case conn == p.db.leader:
		p.db.idle <- conn
	default:
		p.others <- conn
	}
}

// close disconnects the free connections. The others follow when they are released.
func (p *pool) close() {
	p.mu.Lock()
	p.cancel()
	p.mu.Unlock()
	defer p.joining.Wait() // last, since a pooler may hold one back until another has left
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
