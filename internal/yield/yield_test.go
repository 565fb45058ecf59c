package yield

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type wantedLocks struct {
	wanted, released atomic.Bool
}

func (l *wantedLocks) Waiters(context.Context) ([]Waiter, error) {
	if !l.wanted.Load() {
		return nil, nil
	}
	return []Waiter{{Session: "process 7", Table: "table t", Queues: true}}, nil
}

func (l *wantedLocks) Release() { l.released.Store(true) }

// pass lets the bubble's clock advance.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestWarnsOnceAndKeepsTheSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		ctx, g := New(t.Context(), slog.New(slog.NewTextHandler(&log, nil)), 0)
		locks := &wantedLocks{}
		defer Hold(ctx, locks).End()
		locks.wanted.Store(true)
		pass(time.Hour)
		if strings.Count(log.String(), "process 7 waits") != 1 || g.Err() != nil || locks.released.Load() {
			t.Errorf("error %v, log: %s", g.Err(), &log)
		}
	})
}

func TestYieldsABoundedNumberOfTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, g := New(t.Context(), slog.New(slog.DiscardHandler), 8*time.Second)
		var pauses []time.Duration
		for range 2 * maxAttempts {
			locks := &wantedLocks{}
			held := Hold(ctx, locks)
			reading, done := Interruptible(ctx)
			for range 2 { // a waiter that gives up in time does not count toward the next
				locks.wanted.Store(true)
				pass(7 * time.Second)
				locks.wanted.Store(false)
				pass(time.Second)
			}
			if locks.released.Load() {
				t.Fatal("released too early")
			}
			locks.wanted.Store(true)
			pass(9 * time.Second)
			if !locks.released.Load() || reading.Err() == nil || Holding(ctx) {
				t.Fatal("not released")
			}
			done()
			held.End()
			pause, err := g.StartOver()
			if err != nil {
				break
			}
			pauses = append(pauses, pause/time.Second)
		}
		if want := []time.Duration{8, 16, 32, 64}; !slices.Equal(pauses, want) {
			t.Errorf("paused for %d seconds, want %d", pauses, want)
		}
	})
}

func TestShortenedWaitsAddUpToTheLockTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 30 * time.Second
		ctx, g := New(t.Context(), slog.New(slog.DiscardHandler), 0)
		busy, start := errors.New("busy"), time.Now()
		TimedOut(ctx, limit, busy)
		if LockTimeout(ctx, limit) != limit || g.Err() != nil {
			t.Fatal("a command without a snapshot must wait as usual")
		}
		var err error
		for err == nil && time.Since(start) < time.Hour {
			locks := &wantedLocks{}
			held := Hold(ctx, locks)
			pass(LockTimeout(ctx, limit))
			TimedOut(ctx, limit, busy)
			held.End()
			if !locks.released.Load() {
				t.Fatal("not released")
			}
			var pause time.Duration
			pause, err = g.StartOver()
			pass(pause)
		}
		if took := time.Since(start); err != busy || took < limit || took > limit+briefWait {
			t.Errorf("gave up after %s with %v", took, err)
		}
	})
}

func TestDispensableWorkGivesWayInsteadOfTheSnapshot(t *testing.T) {
	for name, wait := range map[string]func(context.Context){
		"announced": BeforeWait,
		"timed out": func(ctx context.Context) {
			if LockTimeout(ctx, time.Minute) == briefWait {
				TimedOut(ctx, time.Minute, errors.New("locked"))
			}
		},
	} {
		ctx, g := New(t.Context(), slog.New(slog.DiscardHandler), 0)
		locks := &wantedLocks{}
		held := Hold(ctx, locks)

		work, cancel := Dispensable(ctx)
		wait(work)
		if work.Err() == nil || g.Err() != nil || locks.released.Load() {
			t.Errorf("%s: the work has ended with %v, and the snapshot with %v", name, work.Err(), g.Err())
		}
		cancel()

		held.End()
		work, cancel = Dispensable(ctx)
		wait(work)
		if work.Err() != nil {
			t.Errorf("%s: the work may not wait, although the source has no locks", name)
		}
		cancel()
	}
}
