package mysql

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// Seeing other users' sessions or locks takes a privilege. But a migration that waits for a snapshot makes
// every new reader of its table wait too, so a second session finds it by trying to read.

// probesPerCheck bounds the statements of one call of Waiters. The next call continues with the other tables.
const probesPerCheck = 200

// snapshotLocks implements yield.Locks for the metadata locks of one connection. Its methods end and close accept nil.
type snapshotLocks struct {
	newConn func() *sqldb.Conn
	name    string // of a user lock, by which another session finds the connection
	held    *yield.Held

	monitor   *sqldb.Conn // opened by the first call of Waiters
	relations []sqldb.Relation
}

func newSnapshotLocks(newConn func() *sqldb.Conn) *snapshotLocks {
	return &snapshotLocks{newConn: newConn, name: "clinkctl_snapshot_" + rand.Text()}
}

// hold reports that the transaction has locked some relations.
func (db *database) hold(ctx context.Context, relations []sqldb.Relation) error {
	l := db.locks
	l.end()
	if err := db.Exec(ctx, "DO GET_LOCK('"+l.name+"', 0)"); err != nil && errorNumber(err) == 0 { // Galera may refuse it
		return err
	}
	l.relations = slices.Clone(relations)
	l.held = yield.Hold(ctx, l)
	return nil
}

// End implements sqldb.Database.
func (db *database) End(ctx context.Context) error {
	defer db.locks.end()
	return db.Conn.End(ctx)
}

// Close implements sqldb.Database.
func (db *database) Close() error {
	defer db.locks.close()
	return db.Conn.Close()
}

func (l *snapshotLocks) end() {
	if l != nil {
		l.held.End()
	}
}

func (l *snapshotLocks) close() {
	if l != nil {
		l.end()
		l.closeMonitor()
	}
}

func (l *snapshotLocks) closeMonitor() {
	if l.monitor != nil {
		_ = l.monitor.Close() // it has no transaction
		l.monitor = nil
	}
}

// Waiters implements yield.Locks.
func (l *snapshotLocks) Waiters(ctx context.Context) (waiters []yield.Waiter, err error) {
	defer func() {
		if err != nil || ctx.Err() != nil { // either may have ended the connection
			l.closeMonitor()
		}
	}()
	if l.monitor == nil {
		l.monitor = l.newConn()
		if err := l.monitor.Exec(ctx, noLockWait, "SET SESSION autocommit = 1"); err != nil {
			return nil, err
		}
	}
	n := min(len(l.relations), probesPerCheck)
	var contended, free []sqldb.Relation
	for _, r := range l.relations[:n] {
		err := l.probe(ctx, r)
		switch {
		case isContention(err):
			contended = append(contended, r)
		case err != nil && errorNumber(err) == 0:
			return nil, err
		default:
			free = append(free, r)
		}
	}
	l.relations = slices.Concat(contended, l.relations[n:], free)
	for _, r := range contended {
		w := yield.Waiter{Table: "a table of the query", Queues: true}
		_, name := r.Name()
		if r.Table != "" {
			w.Table = "table " + name
		}
		w.Session, err = l.findWaiter(ctx, name)
		if err != nil {
			return nil, err
		}
		waiters = append(waiters, w)
	}
	return waiters, nil
}

// probe takes a relation's locks for a moment.
func (l *snapshotLocks) probe(ctx context.Context, r sqldb.Relation) error {
	if r.Table == "" {
		return l.monitor.Prepare(ctx, r.Query)
	}
	_, err := l.monitor.Unprepared(ctx, "SELECT 1 FROM "+r.Table+" LIMIT 0")
	return err
}

var migration = regexp.MustCompile(`(?i)(^|[^a-z_])(alter|create|drop|rename|truncate|lock|flush|optimize)\s`)

// findWaiter names the session that waits for a table, if the user may see it. It prefers a statement that
// mentions the table, and then the oldest, because those that queue behind it have waited less.
func (l *snapshotLocks) findWaiter(ctx context.Context, table string) (string, error) {
	all, err := dbconn.CollectSubset[dbconn.MySQLProcess](l.monitor.Unprepared(ctx, "SHOW FULL PROCESSLIST"))
	var waiting, mentioning []dbconn.MySQLProcess
	for _, p := range all {
		if !strings.HasPrefix(p.State, "Waiting for table") || !migration.MatchString(p.Info) {
			continue
		}
		waiting = append(waiting, p)
		if strings.Contains(strings.ToLower(p.Info), strings.ToLower(table)) {
			mentioning = append(mentioning, p)
		}
	}
	if len(waiting) == 0 {
		return "another user's connection (the privilege PROCESS would show which)", err
	}
	if len(mentioning) > 0 {
		waiting = mentioning
	}
	oldest := slices.MinFunc(waiting, func(a, b dbconn.MySQLProcess) int {
		return cmp.Or(cmp.Compare(b.Time, a.Time), cmp.Compare(a.ID, b.ID))
	})
	return fmt.Sprint("connection ", oldest.ID), nil
}

// Release implements yield.Locks. The user lock makes sure that a load balancer has led to the same server.
// If this fails, the locks end when the run closes its connection.
func (l *snapshotLocks) Release() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	conn := l.newConn()
	defer conn.Close()
	if err := conn.Exec(ctx); err != nil { // without statements, Exec only connects
		return
	}
	rows, _ := conn.Query(ctx, "SELECT IS_USED_LOCK(?)", l.name)
	if !rows.Empty() && dbconn.Integer(rows.Value()) > 0 {
		_ = conn.Exec(ctx, "KILL "+rows.Value())
	}
}
