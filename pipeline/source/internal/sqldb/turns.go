package sqldb

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
)

// turns lets the cursors of many tables share a connection while they wait for rows to commit. Each
// cursor has the connection until it pauses, so their waits overlap instead of adding up. A nil
// *turns belongs to a cursor that has the connection to itself.
type turns struct {
	mu     sync.Mutex      // held by the cursor that is using the connection
	logged map[string]bool // the messages that a cursor has logged
}

// yield lets the other cursors use the connection until resume is called. The caller must hold t.mu,
// and resume waits to lock it again.
func (t *turns) yield() (resume func()) {
	if t == nil {
		return func() {}
	}
	t.mu.Unlock()
	return t.mu.Lock
}

// isNew reports whether no cursor has logged the message before, and records it as logged.
func (t *turns) isNew(message string) bool {
	if t == nil {
		return true
	}
	seen := t.logged[message]
	t.logged[message] = true
	return !seen
}

// settleAll chooses the upper bound of every table that has a cursor. It is called before the shared
// snapshot is taken, and leaves no snapshot open. log may be nil.
func settleAll(ctx context.Context, all []*table, log *slog.Logger) error {
	var cursors []*table
	for _, t := range all {
		if t.s.plan.Source.Cursor != nil {
			cursors = append(cursors, t)
		}
	}
	if len(cursors) == 0 {
		return nil
	}

	// Each cursor gets a goroutine, but only one runs at a time. The first failure stops them all.
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	shared := &turns{logged: map[string]bool{}}
	var running sync.WaitGroup
	for _, t := range cursors {
		t.s.turns = shared
		if log != nil {
			t.s.LogWaits(log.With("table", t.s.name()))
		}
		running.Go(func() {
			shared.mu.Lock()
			defer shared.mu.Unlock()
			if ctx.Err() != nil {
				return
			}
			if err := t.settle(ctx); err != nil {
				// Record the error before unlocking, so that it precedes the error of another cursor
				// that finds the connection in a failed transaction.
				fail(tablename.Blame(t.s.plan.Source.Table, t.s.failed(err)))
			}
		})
	}
	running.Wait()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	// CheckPosition may need the server's times, which cannot be read during the shared snapshot. An
	// error in reading them is reported only by a check that does need them.
	now, horizon, err := cursors[0].s.times(ctx)
	for _, t := range cursors {
		t.times = func(context.Context) (time.Time, time.Time, error) { return now, horizon, err }
	}
	return nil
}

// settle stores the cursor's upper bound and its note for Diagnose, neither of which can be
// determined during the shared snapshot. It leaves no snapshot open.
func (t *table) settle(ctx context.Context) (err error) {
	if t.high, err = t.s.upperBound(ctx, t.low); err != nil {
		return err
	}
	t.note, t.noteErr = t.s.cursorNote(ctx)
	return t.s.end(ctx)
}
