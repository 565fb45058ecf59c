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

// settlement is the part of a snapshot that reports how Window chose its bound.
type settlement struct {
	waitLog *slog.Logger // may be nil
	held    *cursorcheck.Hold
	turns   *turns // nil unless other cursors use the same connection
}

func (s *settlement) LogWaits(log *slog.Logger) { s.waitLog = log }
func (s *settlement) Held() *cursorcheck.Hold   { return s.held }

func (s *settlement) logWait(message string, args ...any) {
	if s.waitLog != nil && s.turns.isNew(message) {
		s.waitLog.Info(message, args...)
	}
}

func (s *snapshot) lag() time.Duration { return time.Duration(s.plan.Source.Cursor.Lag) }

// times returns the server's time and its horizon. It ends the snapshot.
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

// settle returns a value up to which all rows have committed. If there may be new rows, it ends
// the snapshot, because only a later one is certain to contain them all.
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
	return b.high, s.end(ctx)
}

func notReplayed(horizon time.Time) string {
	return "the replica has replayed nothing after " + horizon.UTC().Format(time.RFC3339) +
		", so it may lack earlier rows; read from the primary, or commit a heartbeat there every few seconds"
}

// await waits for the lag, and until the database's horizon has advanced as far.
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

// pause sleeps as part of an intended, bounded wait, which is not a stall. It is called outside a
// snapshot.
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
