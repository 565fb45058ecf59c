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

// A read lock that waits holds up nobody, if writers go first. Each table has a session of its own, so
// the server sees no deadlock, and all give up sooner than any of the application's lock timeouts can expire.

const (
	maxReadLocks    = 16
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

// readLocks is the tables whose writers are stopped while a snapshot starts, as far as that is possible.
type readLocks struct {
	log      *changeLog
	tables   []tablename.Name
	failures map[tablename.Name]string // of the last attempt, as the end of a sentence
}

func (r *readLocks) add(table tablename.Name) {
	if !slices.Contains(r.tables, table) {
		r.tables = append(r.tables, table)
	}
}

// while calls f, which must not wait for a lock. It returns the tables that had no writer meanwhile.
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
	each := func(step func(i int) error) { // a session stops at its first error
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
