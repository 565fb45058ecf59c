package yield

import (
	"context"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/retry"
)

// Locks are the locks of a snapshot. Both methods are called while other goroutines use the snapshot.
type Locks interface {
	// Waiters returns the sessions that wait for one of the locks. Calls do not overlap, or follow Held.End.
	Waiters(ctx context.Context) ([]Waiter, error)
	// Release ends the locks at once. Every later use of the snapshot must fail.
	Release()
}

// Waiter is a session that waits for a snapshot.
type Waiter struct {
	Session string // such as "process 4711"
	Table   string // such as "table public.orders"
	Queues  bool   // other sessions' reads or writes of the table wait behind it
}

func (w Waiter) String() string {
	return w.Session + " waits for this command to release " + w.Table
}

// Held is the registration of some Locks. Its methods accept nil.
type Held struct {
	guard *Guard
	locks Locks
	stop  func()

	since  map[Waiter]time.Time // when each current waiter was first seen
	warned bool                 // that Waiters fails
}

// Hold watches some locks until End is called.
func Hold(ctx context.Context, locks Locks) *Held {
	g := from(ctx)
	if g == nil {
		return nil
	}
	h := &Held{guard: g, locks: locks}
	interval := time.Second
	if g.after > 0 {
		interval = min(max(g.after/4, 100*time.Millisecond), interval)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.holds[h] = true
	h.stop = retry.Every(context.WithoutCancel(ctx), interval, h.check)
	return h
}

// End reports that the locks have ended. It may be called again.
func (h *Held) End() {
	if h == nil {
		return
	}
	h.stop()
	g := h.guard
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.holds[h] {
		delete(g.holds, h)
		g.freeSince = time.Now()
	}
}

// TimedOut reports that a statement of the snapshot has needed a further lock, and failed with err instead of
// waiting. Further attempts wait for limit in all, or without a limit if that is 0.
func (h *Held) TimedOut(limit time.Duration, err error) {
	if h != nil {
		h.guard.letGo(release{reason: timedOut, err: err, limit: limit})
	}
}

func (h *Held) isActive() bool {
	h.guard.mu.Lock()
	defer h.guard.mu.Unlock()
	return h.guard.holds[h]
}

// check warns about each new waiter, and releases the locks once one has held up others too long.
func (h *Held) check(ctx context.Context) {
	if !h.isActive() {
		return
	}
	g, now := h.guard, time.Now()
	waiters, err := h.locks.Waiters(ctx)
	if err != nil { // the server may have no connection to spare, which must not fail the export
		if g.after > 0 && !h.warned && ctx.Err() == nil {
			h.warned = true
			message.Warnf("check_skipped", "cannot see whether the application waits for this command, so %s may have no effect", advice.Key("yield_after")).
				Log(g.log, "error", err)
		}
		return
	}
	earlier := h.since
	h.since = map[Waiter]time.Time{}
	for _, w := range waiters {
		since, known := earlier[w]
		if !known {
			since = now
			g.warn(w)
		}
		h.since[w] = since
		if w.Queues && g.after > 0 && now.Sub(since) >= g.after {
			g.letGo(release{reason: yielded, err: advice.Errorf("%s had waited for %s as long as %s allows (%s)", w.Session, w.Table, advice.Key("yield_after"), g.after)})
			return
		}
	}
}

func (g *Guard) warn(w Waiter) {
	text := advice.Textf("%s", w)
	if w.Queues {
		text = advice.Textf("%s, and all other statements on that table wait behind it", text)
	}
	if w.Queues && g.after == 0 {
		text = advice.Textf("%s; set %s to let the job give way", text, advice.Key("yield_after"))
	}
	message.Warnf("blocked_application", "%s", text).Log(g.log)
}
