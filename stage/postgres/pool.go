package postgres

import (
	"context"
	"errors"
	"io/fs"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/yield"
)

const (
	// fullTimeout is how long a request waits for a connection after the server has refused it a new one.
	fullTimeout = 15 * time.Second

	// idleGrace is how long the tables of a set reuse an idle connection without a ping, and how
	// long the pool keeps its connections after the last of these tables is closed.
	idleGrace = time.Second
)

// pools holds a backend's connections, by URL.
type pools struct {
	mu    sync.Mutex // also guards the fields of each pool
	byURL map[string]*pool
}

// pool holds the connections that all tables of a database share. It keeps no session state, so it
// works through PgBouncer.
type pool struct {
	*pools
	url      string
	turns    chan struct{}       // limits the short requests; a load or a scan does not count
	released chan *pgconn.PgConn // passes a connection to a caller for whom the server has no new one
	config   *dbconn.PostgresConfig
	probe    yield.Probe[lockWaits]
	users    int         // the number of clients that have joined and not left
	idle     []idleConn  // the most recently used connection is last
	expiry   *time.Timer // closes the connections of a pool without users
}

// idleConn is an unused connection. A zero since forces a ping before reuseOrConnect returns it.
type idleConn struct {
	*pgconn.PgConn
	since time.Time
}

// join returns the pool of a URL, creating it if necessary, and counts the caller as a user until
// it calls leave. With reload, it reads the password and certificate files again.
func (all *pools) join(url string, reload bool) (*pool, error) {
	all.mu.Lock()
	defer all.mu.Unlock()

	p := all.byURL[url]
	if p == nil {
		p = &pool{pools: all, url: url, turns: make(chan struct{}, maxRequests), released: make(chan *pgconn.PgConn)}
	}
	if reload || p.config == nil {
		config, err := dbconn.Postgres(url)
		if err != nil {
			return nil, err
		}
		p.config = config
	}

	if p.expiry != nil {
		p.expiry.Stop()
	}
	all.byURL[url] = p
	p.users++
	return p, nil
}

// leave ends a join. The last user closes the connections, at once or, with linger, shortly afterwards.
func (p *pool) leave(linger bool) {
	p.mu.Lock()
	p.users--
	if p.users == 0 && linger {
		p.expiry = time.AfterFunc(idleGrace, p.closeUnused)
	}
	p.mu.Unlock()

	if !linger {
		p.closeUnused()
	}
}

// closeUnused closes the idle connections and forgets the pool, unless the pool has a user or is
// already forgotten.
func (p *pool) closeUnused() {
	var idle []idleConn
	p.mu.Lock()
	if p.users == 0 && p.byURL[p.url] == p {
		idle, p.idle = p.idle, nil
		delete(p.byURL, p.url)
	}
	p.mu.Unlock()

	for _, conn := range idle {
		disconnect(conn.PgConn)
	}
}

// get returns an idle connection or a new one. It pings a connection that has been idle for longer
// than trusted. If the server allows no more connections, it waits up to fullTimeout for another
// user of the pool to release one.
func (p *pool) get(ctx context.Context, trusted time.Duration) (*pgconn.PgConn, error) {
	conn, err := p.reuseOrConnect(ctx, trusted)
	if !dbconn.IsFull(err) {
		return conn, err
	}

	ctx, cancel := context.WithTimeout(ctx, fullTimeout)
	defer cancel()
	for ctx.Err() == nil {
		if idle := p.takeIdle(); idle.PgConn != nil {
			return idle.PgConn, nil
		}

		select {
		case conn := <-p.released:
			return conn, nil
		case <-time.After(pollInterval):
		}
	}
	return nil, err
}

// takeIdle removes and returns the most recently used idle connection, or the zero value if there
// is none.
func (p *pool) takeIdle() (conn idleConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if last := len(p.idle) - 1; last >= 0 {
		conn = p.idle[last]
		p.idle = p.idle[:last]
	}
	return conn
}

// reuseOrConnect returns an idle connection that was used within trusted or answers a ping. If
// there is none, it connects.
func (p *pool) reuseOrConnect(ctx context.Context, trusted time.Duration) (*pgconn.PgConn, error) {
	for {
		conn := p.takeIdle()
		if conn.PgConn == nil {
			p.mu.Lock()
			config := p.config
			p.mu.Unlock()

			conn, err := dbconn.ConnectPostgres(ctx, config)

			// Callers take fs.ErrNotExist to mean that a metadata record is absent, so the error
			// for a missing Unix socket must not wrap it.
			if errors.Is(err, fs.ErrNotExist) {
				err = errors.New(err.Error())
			}
			return conn, err
		}

		if time.Since(conn.since) < trusted || ping(ctx, conn.PgConn) == nil {
			return conn.PgConn, nil
		}
		disconnect(conn.PgConn)
	}
}

// put rolls back any open transaction and keeps or closes the connection.
func (p *pool) put(ctx context.Context, conn *pgconn.PgConn) {
	const noTransaction = 'I'
	usable := !conn.IsClosed()
	if usable && conn.TxStatus() != noTransaction {
		err := dbconn.Exec(ctx, conn, "ROLLBACK")
		usable = err == nil
	}

	// Prefer a caller of get that is waiting because the server is full.
	if usable {
		select {
		case p.released <- conn:
			return
		default:
		}
	}

	p.mu.Lock()
	keep := usable && p.users > 0 && len(p.idle) < maxRequests
	if keep {
		p.idle = append(p.idle, idleConn{conn, time.Now()})
	}
	if !usable {
		// The idle connections may be broken too, so have them pinged before they are used.
		for i := range p.idle {
			p.idle[i].since = time.Time{}
		}
	}
	p.mu.Unlock()

	if !keep {
		disconnect(conn)
	}
}

func ping(ctx context.Context, conn *pgconn.PgConn) error {
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	return conn.Ping(ctx)
}

// disconnect closes a connection, waiting at most closeTimeout.
func disconnect(conn *pgconn.PgConn) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	dbconn.Disconnect(ctx, conn)
}
