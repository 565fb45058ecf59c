package sqldb

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
)

// turns lets the cursors of many tables share a connection. Each has it until it pauses, so their waits
// overlap. A nil *turns belongs to a cursor that has the connection to itself.
type turns struct {
	mu     sync.Mutex
	logged map[string]bool
}

// yield lets the others use the connection until resume is called.
func (t *turns) yield() (resume func()) {
	if t == nil {
		return func() {}
	}
	t.mu.Unlock()
	return t.mu.Lock
}

// isNew reports whether no cursor has logged a message before.
func (t *turns) isNew(message string) bool {
	if t == nil {
		return true
	}
	seen := t.logged[message]
	t.logged[message] = true
	return !seen
}

// settleAll chooses the upper bound of every cursor, and leaves no snapshot.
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
				// This precedes the error of another cursor that finds the connection in a failed transaction.
				fail(tablename.Blame(t.s.plan.Source.Table, t.s.failed(err)))
			}
		})
	}
	running.Wait()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	now, horizon, err := cursors[0].s.times(ctx) // only a check that needs them reports the error
	for _, t := range cursors {
		t.times = func(context.Context) (time.Time, time.Time, error) { return now, horizon, err }
	}
	return nil
}

func (t *table) settle(ctx context.Context) (err error) {
	if t.high, err = t.s.upperBound(ctx, t.low); err != nil {
		return err
	}
	t.note, t.noteErr = t.s.cursorNote(ctx)
	return t.s.end(ctx)
}
