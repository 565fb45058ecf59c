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
	"sync/atomic"
	"time"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	// maxRequests limits a pool's concurrent statements outside transactions. Transactions have no
	// limit, because they make such requests and could starve them; a run has at most two.
	maxRequests = 4

	// linger is how long a shared pool stays open after its last store is closed.
	linger = time.Second
)

// poolKey has the settings of a session. Stores can share a pool only if their keys are equal.
type poolKey struct {
	url         string
	lockTimeout time.Duration
	timeZone    string
}

// pool has the connections to a server, and the facts that describeServer has read about it.
type pool struct {
	db       *sql.DB
	key      poolKey
	requests chan struct{}     // a semaphore with maxRequests places
	probe    yield.Probe[bool] // asks isWaiting on behalf of slow statements
	altering batch.Mutex       // held while a table is altered
	catalog  catalog           // cached foreign keys

	defaultDatabase string // the URL's database, or ""
	mariaDB         bool
	durable         bool // the server flushes its log at every commit
	foldsNames      bool // the server ignores the case of table names
	maxPacket       int  // the largest request in bytes that both server and driver allow

	loadDataFailed atomic.Bool // see loadData

	owner  *pools      // nil if the pool belongs to a single table
	users  int         // the number of open stores; guarded by owner.mu
	expiry *time.Timer // closes the pool once it has had no users for linger
}

// pools lets the sinks of a job with many tables share connections.
type pools struct {
	mu   sync.Mutex
	open map[poolKey]*pool
}

// acquire returns the shared pool for key, and opens it if necessary. If shared is nil, it opens a
// private pool. The caller must release the pool.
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
		// The pool was about to expire. Foreign keys may have changed since its last use.
		p.expiry.Stop()
		p.catalog.forget(ctx)
	}

	p.users++
	return p, nil
}

// release undoes acquire. It closes a private pool at once. A shared pool lingers after its last
// user has left, so that the next table can reuse its connections.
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

// expire closes a shared pool, unless it has been acquired again or has already expired.
func (p *pool) expire() {
	p.owner.mu.Lock()
	defer p.owner.mu.Unlock()
	if p.users == 0 && p.owner.open[p.key] == p {
		delete(p.owner.open, p.key)
		_ = p.db.Close() // all its connections are idle
	}
}

// idleLimit returns the session's wait_timeout, after which the server closes an idle connection.
// It is short enough to end a stalled process's transaction before the transactions that wait for
// its locks give up.
func (key poolKey) idleLimit() time.Duration {
	limit := min(key.lockTimeout/2, dbconn.MySQLTimeout(key.url))
	return max(time.Second, limit.Truncate(time.Second))
}

// timeouts returns the assignments that limit a session's waits.
func (key poolKey) timeouts() string {
	return fmt.Sprintf("innodb_lock_wait_timeout = %d, lock_wait_timeout = %[1]d, wait_timeout = %d",
		max(2, key.lockTimeout/time.Second), key.idleLimit()/time.Second)
}

// openPool connects to a server. Every connection gets the same session settings, whatever the
// server's defaults are.
func openPool(ctx context.Context, key poolKey) (*pool, error) {
	connector, err := dbconn.MySQL(key.url)
	if err != nil {
		return nil, stage.Refuse(err)
	}

	// The SQL mode allows invalid dates. The client validates dates itself, and lets invalid ones
	// pass only from another MySQL table.
	setUp := `SET sql_mode = '` + strictMode + `', autocommit = 1, sql_quote_show_create = 1,
		sql_safe_updates = 0, sql_select_limit = 18446744073709551615, ` + key.timeouts() + dbconn.MySQLNoTimeLimit
	if zone, _ := parseZone(key.timeZone); zone != nil { // the option has been validated
		setUp += ", time_zone = '" + key.timeZone + "'"
	}

	p := &pool{db: sql.OpenDB(sessions{connector, setUp}), key: key, requests: make(chan struct{}, maxRequests)}
	p.db.SetConnMaxIdleTime(key.idleLimit() / 2) // drop idle connections before the server does
	p.db.SetMaxIdleConns(maxRequests + 2)        // the requests, and a run's two transactions

	err = p.describeServer(ctx)
	if errorNumber(err) == unknownTimeZone {
		err = stage.Refuse(advice.Errorf("%w; load the server's time zone tables, or set %s to an offset such as +09:00",
			err, advice.ConnectorKey("mysql", "time_zone")))
	}
	if err != nil {
		return nil, errors.Join(dbconn.Refuse(err), p.db.Close())
	}
	return p, nil
}

// describeServer stores the server's version and settings in p. It refuses a read-only server.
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

// supervise watches the caller's statements until done is called. If one is slow while a session of
// the user waits for a metadata or table lock, the job releases the locks that it holds at its
// source, so that it does not block others meanwhile.
//
// Statements need no deadline: the session has lock timeouts, and its connection ends if the server
// is silent.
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

// request waits until fewer than maxRequests statements are running outside transactions, and then
// supervises the caller's statement. Call done when the statement has ended.
func (p *pool) request(ctx context.Context) (done func()) {
	select {
	case p.requests <- struct{}{}:
	case <-ctx.Done():
		return func() {} // the caller's statement will fail with the context's error
	}

	ended := p.supervise(ctx)
	return func() {
		ended()
		<-p.requests
	}
}

// discard closes a connection instead of returning it to its pool.
func discard(conn *sql.Conn) { _ = conn.Raw(func(any) error { return driver.ErrBadConn }) }

// sessions is a driver.Connector that runs the statement setUp on every new connection.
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
