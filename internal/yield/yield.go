// Package yield makes a command give way to the application whose database it reads.
//
// A snapshot holds locks that the application's migrations need, and other statements queue behind a
// migration that waits. A source registers such locks with Hold. The command's Guard reports the sessions
// that wait for them, and releases them if one has waited too long, or if the command itself would have to
// wait for a lock. The command's attempt then fails, and StartOver decides about the next.
//
// The Guard looks for waiting sessions about once a second. A statement that blocks nobody while it waits,
// such as CREATE INDEX CONCURRENTLY, causes only a warning, unless a migration queues behind it. The pause
// before the next attempt starts at the job's yield_after, and doubles each time. A run to standard output
// cannot start over, because it has already printed rows.
//
// A Guard travels in a context. The functions of this package do nothing without one.
//
// Code that is about to wait for a lock says so through BeforeWait, During or LockTimeout. The loop of
// package export, or process.Guarded, begins the next attempt.
package yield

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/retry"
)

const (
	// maxAttempts limits how often in a row a command releases its snapshot.
	maxAttempts = 5
	// briefWait is the longest that a destination's server may wait for a lock during a snapshot. It
	// allows for the locks that a server takes by itself, as when it extends a table.
	briefWait = 500 * time.Millisecond

	firstPause, longestPause = 250 * time.Millisecond, 30 * time.Second
)

// Guard supervises the source locks of one command. It is safe for concurrent use.
type Guard struct {
	log   *slog.Logger
	after time.Duration
	outer *Guard // has the source's locks, if this is the Guard of Dispensable

	mu        sync.Mutex
	holds     map[*Held]bool
	cancels   map[*context.CancelCauseFunc]bool
	freeSince time.Time // when the last locks ended
	shortened bool      // LockTimeout has shortened a wait of this attempt
	release   *release  // nil unless this attempt has lost its snapshot

	// These cover the attempts since Reset.
	releases int
	waited   time.Duration // for the locks that have ended attempts
}

// release says why an attempt has lost its snapshot.
type release struct {
	reason reason
	err    error         // to report if no attempt follows
	limit  time.Duration // of a timedOut wait; 0 means none
}

type reason int

const (
	yielded  reason = iota // the application has waited too long
	waiting                // the command has gone on to wait for a lock
	timedOut               // a wait was cut short, and the next attempts repeat it
)

type contextKey struct{}

// New returns a Guard and a context that carries it. The application may wait for after, or without a limit if that is 0.
func New(ctx context.Context, log *slog.Logger, after time.Duration) (context.Context, *Guard) {
	g := &Guard{log: log, after: after, holds: map[*Held]bool{}, cancels: map[*context.CancelCauseFunc]bool{}}
	return context.WithValue(ctx, contextKey{}, g), g
}

func from(ctx context.Context) *Guard {
	g, _ := ctx.Value(contextKey{}).(*Guard)
	return g
}

// Dispensable returns a context for work beside the snapshot that the command can do without. Its waits
// for locks are cut short like any others, but that cancels this context, and leaves the snapshot alone.
func Dispensable(ctx context.Context) (context.Context, context.CancelFunc) {
	if outer := from(ctx); outer != nil {
		var g *Guard
		ctx, g = New(ctx, outer.log, outer.after)
		g.outer = outer
		ctx, _ = Interruptible(ctx) // the registration ends with g
	}
	return context.WithCancel(ctx)
}

// Holding reports whether the command has locks at its source.
func Holding(ctx context.Context) bool {
	g := from(ctx)
	if g == nil {
		return false
	}
	if g.outer != nil {
		g = g.outer
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.holds) > 0
}

var errWaiting = errors.New("the command had to wait for a lock at the destination or in the state")

// BeforeWait releases the source's locks, if there are any. Call it before waiting for another lock.
func BeforeWait(ctx context.Context) {
	if Holding(ctx) {
		from(ctx).letGo(release{reason: waiting, err: errWaiting})
	}
}

// During calls BeforeWait once a statement that cannot use LockTimeout is slow, and isWaiting then finds
// that it waits for a lock. Call done when the statement has ended.
func During(ctx context.Context, isWaiting func(context.Context) bool) (done func()) {
	if !Holding(ctx) {
		return func() {}
	}
	return retry.Every(ctx, briefWait, func(ctx context.Context) {
		if Holding(ctx) && isWaiting(ctx) {
			BeforeWait(ctx)
		}
	})
}

// LockTimeout returns how long a server may wait for a lock, which is limit unless the command has locks at
// its source. Call TimedOut if it expires.
func LockTimeout(ctx context.Context, limit time.Duration) time.Duration {
	if limit <= briefWait || !Holding(ctx) {
		return limit
	}
	g := from(ctx)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.shortened = true
	return briefWait
}

// TimedOut reports that a wait of LockTimeout has ended with err. If it was shortened, the source's locks are
// released, and further attempts make up the rest of limit.
func TimedOut(ctx context.Context, limit time.Duration, err error) {
	g := from(ctx)
	if g == nil {
		return
	}
	g.mu.Lock()
	shortened := g.shortened
	g.mu.Unlock()
	if shortened {
		g.letGo(release{reason: timedOut, err: err, limit: limit})
	}
}

// Interruptible returns a context that is cancelled if the source's locks are released before done is called.
// Its cause then says why. done does not cancel it.
func Interruptible(ctx context.Context) (_ context.Context, done func()) {
	g := from(ctx)
	if g == nil {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.release != nil {
		cancel(g.release.err)
	}
	g.cancels[&cancel] = true
	return ctx, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(g.cancels, &cancel)
	}
}

// Watch returns a function that reports whether no locks have been released since, even in an earlier attempt.
func Watch(ctx context.Context) (intact func() bool) {
	watched, _ := Interruptible(context.WithoutCancel(ctx))
	return func() bool { return watched.Err() == nil }
}

// letGo ends the attempt's snapshot. The first reason counts.
func (g *Guard) letGo(r release) {
	g.mu.Lock()
	if g.release == nil {
		g.release = &r
	}
	holds := g.holds
	if len(holds) > 0 {
		g.holds, g.freeSince = map[*Held]bool{}, time.Now()
	}
	for cancel := range g.cancels {
		(*cancel)(g.release.err)
	}
	g.mu.Unlock()
	for h := range holds {
		h.locks.Release()
	}
}

// Err returns why the current attempt has lost its snapshot, or nil. That explains any other error of the attempt.
func (g *Guard) Err() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.release == nil {
		return nil
	}
	return g.release.err
}

// Waited reports whether the attempt has released its snapshot to wait for a lock with the full timeout.
func (g *Guard) Waited() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.release != nil && g.release.reason == waiting
}

// StartOver begins the next attempt after one for which Err is not nil. It returns the pause that must
// precede it, or the error with which the command ends.
func (g *Guard) StartOver() (pause time.Duration, _ error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	r := g.release
	g.release, g.shortened = nil, false
	if r.reason == timedOut {
		g.waited += time.Since(g.freeSince) + briefWait
		pause = min(max(g.waited/2, firstPause), longestPause)
		if r.limit > 0 {
			pause = min(pause, r.limit-g.waited)
		}
		if pause <= 0 {
			return 0, r.err
		}
		g.waited += pause
		return pause, nil
	}
	g.releases++
	if g.releases == maxAttempts {
		return 0, fmt.Errorf("gave up after %d attempts: %w; run the command again later", maxAttempts, r.err)
	}
	if r.reason == yielded { // a deployment often has several migrations
		pause = max(g.after, time.Second) << (g.releases - 1)
	}
	return pause, nil
}

// ForgetTimeout undoes TimedOut for an attempt that has committed all the same, so that the next one need
// not repeat the wait.
func (g *Guard) ForgetTimeout() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.release != nil && g.release.reason == timedOut {
		g.release = nil
	}
}

// Reset forgets the earlier attempts, once the command has made progress or needs a new run for another reason.
func (g *Guard) Reset() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.release = nil
	g.shortened = false
	g.releases = 0
	g.waited = 0
}
