package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// As a last resort, the job stops a table's writers with LOCK TABLES while a snapshot starts. That
// must not harm the application. As long as the server lets writers go first, a waiting read lock
// holds up nobody. Each table has a session of its own, so the server sees no deadlock. All sessions
// give up before any of the application's lock timeouts can expire.

const (
	maxReadLocks    = 16 // with more tables than this, none is locked
	readLockTimeout = 250 * time.Millisecond
)

// readerPriority returns the setting that lets a waiting read lock go before writers, or "" if none does.
func (s server) readerPriority() string {
	if s["low_priority_updates"] == "ON" {
		return "low_priority_updates"
	}

	// The default is the largest integer of the server's platform.
	count, err := strconv.ParseUint(s["max_write_lock_count"], 10, 64)
	if err == nil && count < math.MaxUint32 {
		return "max_write_lock_count"
	}
	return ""
}

// readLocks is the set of tables whose writers are stopped while a snapshot starts, as far as that
// is possible.
type readLocks struct {
	log      *changeLog
	tables   []tablename.Name
	failures map[tablename.Name]string // why the last attempt to lock a table failed; see explain
}

func (r *readLocks) add(table tablename.Name) {
	if !slices.Contains(r.tables, table) {
		r.tables = append(r.tables, table)
	}
}

// while calls f while it holds as many of the read locks as it can get. f must not wait for a lock.
// The result has the tables that stayed locked, and so had no writer during the call.
func (r *readLocks) while(ctx context.Context, f func() error) (locked map[tablename.Name]bool, _ error) {
	if len(r.tables) > maxReadLocks {
		return nil, f()
	}
	if setting := r.log.server.readerPriority(); setting != "" {
		r.failures = map[tablename.Name]string{}
		for _, table := range r.tables {
			r.failures[table] = ", and under the server's " + setting + " a lock could deadlock them"
		}
		return nil, f()
	}

	sessions := make([]*database, len(r.tables))
	errs := make([]error, len(r.tables))

	// each runs a step in all sessions concurrently, except in those that have already failed.
	each := func(step func(i int) error) {
		var running sync.WaitGroup
		for i := range sessions {
			if errs[i] == nil {
				running.Go(func() { errs[i] = step(i) })
			}
		}
		running.Wait()
	}

	for i := range sessions {
		sessions[i] = r.log.pinnedSession()
		defer sessions[i].Close()
	}
	each(func(i int) error { // the idle timeout frees the table if this process stalls
		return sessions[i].Exec(ctx, "SET SESSION lock_wait_timeout = 1, wait_timeout = 5, autocommit = 1")
	})

	bounded, cancel := context.WithTimeout(ctx, readLockTimeout)
	defer cancel()
	each(func(i int) error { return sessions[i].Exec(bounded, "LOCK TABLES "+quoteTable(r.tables[i])+" READ") })
	err := f()
	each(func(i int) error { return sessions[i].Exec(ctx, "UNLOCK TABLES") }) // a reply proves that the lock has lasted

	locked = map[tablename.Name]bool{}
	r.failures = map[tablename.Name]string{}
	for i, table := range r.tables {
		locked[table] = errs[i] == nil
		r.failures[table] = r.explain(table, errs[i])
	}
	return locked, cmp.Or(ctx.Err(), err)
}

// explain returns why a table could not be locked, or "" if err is nil. The text continues a
// sentence about the table's writers.
func (r *readLocks) explain(table tablename.Name, err error) string {
	switch {
	case err == nil:
		return ""
	case errorNumber(err) == errDatabaseDenied:
		return fmt.Sprintf(", and the user may not lock it (have an administrator run: %s)",
			r.log.grant("LOCK TABLES ON "+sqldb.MySQL.Quote(table.Schema)+".*"))
	case isContention(err), errors.Is(err, context.DeadlineExceeded):
		return ", and they leave no gap for a lock"
	}
	return fmt.Sprintf(", and it cannot be locked: %v", err)
}
