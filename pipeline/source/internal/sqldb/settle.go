package sqldb

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
)

// replicaGrace is how long after the lag a replica may take to prove that it has caught up.
const replicaGrace = 30 * time.Second

// Server is a Database with a clock of its own, which is ahead of its Horizon on a replica.
type Server interface {
	Clock(ctx context.Context) (time.Time, error)
}

// settlement is the part of a snapshot that waits for rows to commit, and reports how Window chose
// the cursor's upper bound.
type settlement struct {
	waitLog *slog.Logger      // may be nil
	held    *cursorcheck.Hold // see Held
	turns   *turns            // nil unless other cursors use the same connection
}

// LogWaits implements cursorcheck.Checker. It makes Window log what it waits for.
func (s *settlement) LogWaits(log *slog.Logger) { s.waitLog = log }

// Held implements cursorcheck.Checker. It describes the rows that Window has left for a later run
// although the lag has passed, or returns nil.
func (s *settlement) Held() *cursorcheck.Hold { return s.held }

// logWait logs the reason for a wait. Cursors that share a connection log each message only once.
func (s *settlement) logWait(message string, args ...any) {
	if s.waitLog != nil && s.turns.isNew(message) {
		s.waitLog.Info(message, args...)
	}
}

// lag returns the time that the job allows between assigning a cursor value and committing its row.
func (s *snapshot) lag() time.Duration { return time.Duration(s.plan.Source.Cursor.Lag) }

// times returns the server's time and its horizon, which is the time up to which it has all commits.
// The two differ only on a replica. It ends the snapshot, so that the next snapshot contains
// everything before the horizon.
func (s *snapshot) times(ctx context.Context) (now, horizon time.Time, err error) {
	if err := s.end(ctx); err != nil {
		return now, horizon, err
	}

	if server, ok := s.db.(Server); ok {
		if now, err = server.Clock(ctx); err != nil {
			return now, horizon, err
		}
	}
	horizon, err = s.db.Horizon(ctx)
	if now.IsZero() || horizon.After(now) { // not a replica
		now = horizon
	}
	return now, horizon, err
}

// settle chooses the upper bound of a run that starts after low: a cursor value up to which all rows
// have committed. It returns nil if an integer cursor has no new rows. If an open transaction or a
// replica's delay holds rows back, it records that in s.held.
//
// If there may be new rows, settle ends the snapshot, because only a later one is certain to contain
// them all.
func (s *snapshot) settle(ctx context.Context, low *columnar.Int128) (_ *columnar.Int128, err error) {
	c := s.cursor
	b := bounds{low: low}
	if c.kind == columnar.Int64 {
		b.high, err = s.highest(ctx)
		if err != nil || !below(low, b.high) {
			return nil, err
		}
	}

	guard, err := s.openGuard(ctx)
	if err != nil {
		return nil, err
	}
	now, horizon, err := s.times(ctx)
	if err != nil {
		return nil, err
	}

	// Apply the lag. An integer cursor waits that long after reading its highest value, and a time
	// cursor stays that far behind the horizon. due is what the bound would be without open
	// transactions or a replica's delay.
	due := b.high
	b.at = horizon
	if c.kind == columnar.Int64 {
		if err := s.await(ctx, b); err != nil {
			return nil, err
		}
	} else {
		due = c.before(now.Add(-s.lag()))
		b.high = c.before(horizon.Add(-s.lag()))
	}

	// Stay below the rows of open transactions, but never move the position back.
	var hold cursorcheck.Hold
	if guard != nil && below(low, b.high) {
		if b.high, hold, err = guard(ctx, b); err != nil {
			return nil, err
		}
	}
	if below(b.high, low) {
		b.high = low
	}
	if !below(b.high, due) {
		return b.high, nil
	}

	// The bound is held back. If no transaction is the cause, the replica's delay is.
	if hold.Reason == "" {
		hold.Reason = notReplayed(horizon)
	}
	hold.Rows, err = s.count(ctx, c.between(b.high, due))
	if hold.Rows > 0 || hold.Overdue {
		s.held = &hold
	}
	if err != nil {
		return nil, err
	}

	// Counting has taken a snapshot again.
	return b.high, s.end(ctx)
}

// notReplayed tells the user that rows are held back by a replica's delay, and what to do about it.
func notReplayed(horizon time.Time) string {
	return "the replica has replayed nothing after " + horizon.UTC().Format(time.RFC3339) +
		", so it may lack earlier rows; read from the primary, or commit a heartbeat there every few seconds"
}

// await gives the rows of an integer cursor up to b.high time to commit. It waits until the lag has
// passed and the database's horizon has advanced by the lag too. It fails if a replica has not got
// that far within replicaGrace after the lag.
func (s *snapshot) await(ctx context.Context, b bounds) error {
	began, lag := time.Now(), s.lag()
	if lag >= time.Second {
		s.logWait("waiting for the lag, so that rows with lower cursor values can commit", "lag", lag, "highest", s.cursor.text(b.high))
	}

	for {
		horizon, err := s.db.Horizon(ctx) // also keeps the connection from timing out
		waited := time.Since(began)
		lagHasPassed := waited >= lag && horizon.Sub(b.at) >= lag
		if err != nil || lagHasPassed {
			return err
		}

		if waited > lag+replicaGrace {
			rows, err := s.count(ctx, s.cursor.between(b.low, b.high))
			if err != nil {
				return err
			}
			return fmt.Errorf("new rows are held back (%d): %s", rows, notReplayed(horizon))
		}

		if err := s.pause(ctx, min(max(lag-waited, 100*time.Millisecond), 5*time.Second)); err != nil {
			return err
		}
	}
}

// pause sleeps as part of an intended, bounded wait, so it reports progress to the stall monitor.
// Other cursors may use the connection meanwhile. It must be called outside a snapshot.
func (s *settlement) pause(ctx context.Context, d time.Duration) error {
	resume := s.turns.yield()
	defer resume()

	stall.From(ctx).Advance()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
