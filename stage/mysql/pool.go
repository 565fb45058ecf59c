package mysql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	// maxRequests limits a pool's concurrent statements outside transactions. Transactions have no
	// limit, because they make such requests and could starve them; a run has at most two.
	maxRequests = 4
	linger      = time.Second // of a shared pool after its last store is closed
)

type poolKey struct {
	url         string
	lockTimeout time.Duration
	timeZone    string
}

// pool has the connections to a server, and what is known about it.
type pool struct {
	db       *sql.DB
	key      poolKey
	requests chan struct{}
	probe    yield.Probe[bool]
	altering sync.Mutex
	catalog  catalog

	defaultDatabase string // the URL's database, or ""
	mariaDB         bool
	durable         bool // the server flushes its log at every commit
	foldsNames      bool // the server ignores the case of table names
	maxPacket       int  // the largest request in bytes that both server and driver allow

	owner  *pools // nil if the pool belongs to a single table
	users  int    // guarded by owner.mu
	expiry *time.Timer
}

// pools lets the roots and members of table sets share connections.
type pools struct {
	mu   sync.Mutex
	open map[poolKey]*pool
}

// acquire returns a shared pool, or a private one if shared is nil.
func (shared *pools) acquire(ctx context.Context, key poolKey) (*pool, error) {
	if shared == nil {
		return openPool(ctx, key)
	}
	shared.mu.Lock()
	defer shared.mu.Unlock()
	p := shared.open[key]
	if p == nil {
		var err error
		if p, err = openPool(ctx, key); err != nil {
			return nil, err
		}
		p.owner = shared
		shared.open[key] = p
	} else if p.users == 0 {
		p.expiry.Stop()
		p.catalog.forget()
	}
	p.users++
	return p, nil
}

func (p *pool) release() error {
	if p.owner == nil {
		return p.db.Close()
	}
	p.owner.mu.Lock()
	defer p.owner.mu.Unlock()
	p.users--
	if p.users == 0 {
		p.expiry = time.AfterFunc(linger, p.expire)
	}
	return nil
}

func (p *pool) expire() {
	p.owner.mu.Lock()
	defer p.owner.mu.Unlock()
	if p.users == 0 && p.owner.open[p.key] == p {
		delete(p.owner.open, p.key)
		_ = p.db.Close() // all its connections are idle
	}
}

// idleLimit is the session's wait_timeout, which ends a stalled process's transaction before those
// that wait for its locks give up.
func (key poolKey) idleLimit() time.Duration {
	limit := min(key.lockTimeout/2, dbconn.MySQLTimeout(key.url))
	return max(time.Second, limit.Truncate(time.Second))
}

func openPool(ctx context.Context, key poolKey) (*pool, error) {
	connector, err := dbconn.MySQL(key.url)
	if err != nil {
		return nil, stage.Refuse(err)
	}
	// The client validates dates, and lets invalid ones pass only from another MySQL table.
	setUp := fmt.Sprintf(`SET sql_mode = '`+strictMode+`', autocommit = 1, sql_quote_show_create = 1,
		sql_safe_updates = 0, sql_select_limit = 18446744073709551615, innodb_lock_wait_timeout = %d, lock_wait_timeout = %[1]d, wait_timeout = %d`,
		max(2, key.lockTimeout/time.Second), key.idleLimit()/time.Second) + dbconn.MySQLNoTimeLimit
	if zone, _ := parseZone(key.timeZone); zone != nil { // the option has been validated
		setUp += ", time_zone = '" + key.timeZone + "'"
	}
	p := &pool{db: sql.OpenDB(sessions{connector, setUp}), key: key, requests: make(chan struct{}, maxRequests)}
	p.db.SetConnMaxIdleTime(key.idleLimit() / 2)
	p.db.SetMaxIdleConns(maxRequests + 2)
	err = p.describeServer(ctx)
	if errorNumber(err) == unknownTimeZone {
		err = stage.Refuse(fmt.Errorf("%w; load the server's time zone tables, or set mysql.time_zone to an offset such as +09:00", err))
	}
	if err != nil {
		return nil, errors.Join(dbconn.Refuse(err), p.db.Close())
	}
	return p, nil
}

func (p *pool) describeServer(ctx context.Context) error {
	type serverFacts struct {
		DefaultDatabase, Version, ReadOnly, FlushLog string
		LowerCaseNames, MaxPacket                    int
	}
	server, err := dbconn.CollectOne[serverFacts](p.query(ctx, `SELECT DATABASE() AS default_database, VERSION() AS version, @@read_only AS read_only,
		@@lower_case_table_names AS lower_case_names, @@innodb_flush_log_at_trx_commit AS flush_log, @@max_allowed_packet AS max_packet`))
	if err != nil {
		return err
	}
	if server.ReadOnly != "0" && server.ReadOnly != "OFF" { // a replica's metadata may be out of date
		return stage.Refuse(errors.New("the server is read-only; connect to the primary"))
	}
	p.defaultDatabase = server.DefaultDatabase
	p.mariaDB = strings.Contains(server.Version, "MariaDB")
	p.foldsNames = server.LowerCaseNames != 0
	p.durable = server.FlushLog == "1" || server.FlushLog == "3"
	p.maxPacket = min(server.MaxPacket, driverPacket)
	return nil
}

// supervise releases the source's locks if a statement waits for a lock before done is called.
// Statements need no deadline: the session has lock timeouts, and its connection ends if it is silent.
func (p *pool) supervise(ctx context.Context) (done func()) {
	return yield.During(ctx, func(ctx context.Context) bool { return p.probe.Ask(ctx, p.isWaiting) })
}

// isWaiting reports whether one of the user's sessions is known to wait for a metadata or table lock.
func (p *pool) isWaiting(ctx context.Context) bool {
	user, err := p.read(ctx, "SELECT SUBSTRING_INDEX(USER(), '@', 1)")
	if err != nil {
		return false
	}
	all, _ := dbconn.CollectSubset[dbconn.MySQLProcess](p.read(ctx, "SHOW PROCESSLIST"))
	return slices.ContainsFunc(all, func(s dbconn.MySQLProcess) bool {
		return s.User == user.Value() && strings.HasPrefix(s.State, "Waiting for ") && strings.HasSuffix(s.State, "lock")
	})
}

// request is supervise for a statement outside a transaction, once it is that statement's turn.
func (p *pool) request(ctx context.Context) (done func()) {
	select {
	case p.requests <- struct{}{}:
	case <-ctx.Done():
		return func() {}
	}

	ended := p.supervise(ctx)
	return func() {
		ended()
		<-p.requests
	}
}

// discard closes a connection instead of returning it to its pool.
func discard(conn *sql.Conn) { _ = conn.Raw(func(any) error { return driver.ErrBadConn }) }

// sessions runs a statement on every new connection.
type sessions struct {
	driver.Connector
	setUp string
}

func (s sessions) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := s.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := conn.(driver.ExecerContext).ExecContext(ctx, s.setUp, nil); err != nil {
		return nil, errors.Join(dbconn.Classify(err), conn.Close())
	}
	return conn, nil
}
