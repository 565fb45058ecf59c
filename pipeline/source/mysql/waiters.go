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

// A snapshot's metadata locks block migrations, so package yield watches for waiting sessions and
// can make the job give way. Seeing other users' sessions or locks takes a privilege. But a waiting
// migration makes every new reader of its table wait too, so a second session finds it by trying to
// read.

// probesPerCheck bounds the statements of one call of Waiters. The next call continues with the other tables.
const probesPerCheck = 200

// snapshotLocks implements yield.Locks for the metadata locks of one connection.
type snapshotLocks struct {
	newConn func() *sqldb.Conn
	name    string // the name of a user lock, by which Release finds the connection
	held    *yield.Held

	monitor   *sqldb.Conn      // opened by the first call of Waiters
	relations []sqldb.Relation // the locked relations, in the order in which to probe them
}

func newSnapshotLocks(newConn func() *sqldb.Conn) *snapshotLocks {
	return &snapshotLocks{newConn: newConn, name: "clinkctl_snapshot_" + rand.Text()}
}

// hold tells package yield that the transaction has locked some relations.
func (db *database) hold(ctx context.Context, relations []sqldb.Relation) error {
	l := db.locks
	l.end()

	// Mark the connection for Release. Server errors are ignored, because Galera may refuse user
	// locks.
	if err := db.Exec(ctx, "DO GET_LOCK('"+l.name+"', 0)"); err != nil && errorNumber(err) == 0 {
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

// end tells package yield that the locks are no longer held.
func (l *snapshotLocks) end() { l.held.End() }

// close ends the watch and closes the monitoring connection.
func (l *snapshotLocks) close() {
	l.end()
	l.closeMonitor()
}

func (l *snapshotLocks) closeMonitor() {
	if l.monitor != nil {
		_ = l.monitor.Close() // it has no transaction
		l.monitor = nil
	}
}

// Waiters implements yield.Locks. It returns a waiter for each locked relation that a second session
// cannot read at once.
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
	err = l.probe(ctx, l.relations[:n], func(i int, r reply) error {
		if isContention(r.err) {
			contended = append(contended, l.relations[i])
		} else {
			free = append(free, l.relations[i])
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	// The next call starts with the contended relations, and then those that were not probed.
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

// probe takes each relation's metadata locks for a moment, which fails if a migration is waiting for
// one of them. It passes the outcomes to handle. A query is always the only relation of its snapshot.
func (l *snapshotLocks) probe(ctx context.Context, relations []sqldb.Relation, handle func(int, reply) error) error {
	if len(relations) == 1 && relations[0].Table == "" {
		err := l.monitor.Prepare(ctx, relations[0].Query)
		if err != nil && errorNumber(err) == 0 {
			return err
		}
		return handle(0, reply{err: err})
	}

	var statements []string
	for _, r := range relations {
		statements = append(statements, selectNothing(r.Table))
	}
	return runScript(ctx, l.monitor, statements, handle)
}

// migrationStatement matches the statements that may have to wait for a snapshot's metadata locks.
var migrationStatement = regexp.MustCompile(`(?i)(^|[^a-z_])(alter|create|drop|rename|truncate|lock|flush|optimize)\s`)

// findWaiter names the session that waits for a table, if the user may see it. It prefers a statement that
// mentions the table, and then the oldest, because those that queue behind it have waited less.
func (l *snapshotLocks) findWaiter(ctx context.Context, table string) (string, error) {
	all, err := dbconn.CollectSubset[dbconn.MySQLProcess](l.monitor.Unprepared(ctx, "SHOW FULL PROCESSLIST"))
	var waiting, mentioning []dbconn.MySQLProcess
	for _, p := range all {
		if !strings.HasPrefix(p.State, "Waiting for table") || !migrationStatement.MatchString(p.Info) {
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

// Release implements yield.Locks. It kills the snapshot's connection from a new one. Looking that
// connection up by its user lock makes sure that a load balancer has led to the same server. If
// Release fails, the locks end when the run closes its connection.
func (l *snapshotLocks) Release() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()

	conn := l.newConn()
	defer conn.Close()
	if err := conn.Exec(ctx); err != nil { // without statements, Exec only connects
		return
	}

	// IS_USED_LOCK returns the ID of the connection that holds the lock.
	rows, _ := conn.Query(ctx, "SELECT IS_USED_LOCK(?)", l.name)
	if !rows.Empty() && dbconn.Integer(rows.Value()) > 0 {
		_ = conn.Exec(ctx, "KILL "+rows.Value())
	}
}
