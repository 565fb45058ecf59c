package sqldb

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
)

// replicaGrace is how long after the lag a replica may take to prove that it has caught up.
const replicaGrace = 30 * time.Second

// errStopped ends a wait when the command is asked to stop.
var errStopped = cause.Stopped.Mark(errors.New("stopped while waiting for rows to commit"))

// Server is a Database with a clock of its own, which is ahead of its Horizon on a replica.
type Server interface {
	Clock(ctx context.Context) (time.Time, error)
}

// settlement is the part of a snapshot that waits for rows to commit, and reports how Window chose
// the cursor's upper bound.
type settlement struct {
	waitLog *slog.Logger      // may be nil
	held    *cursorcheck.Hold // see Held
	logged  map[string]bool   // the waits that any of the job's tables has logged; nil for its only table

	// heldRange is the SQL condition for the rows of held, until countHeld has counted them.
	heldRange string

	// recentRange is the same for the rows that Recent counts.
	recentRange string
	recent      int64
}

// LogWaits implements cursorcheck.Checker. It makes Window log what it waits for.
func (s *settlement) LogWaits(log *slog.Logger) { s.waitLog = log }

// Held implements cursorcheck.Checker. It describes the rows that Window has left for a later run
// although the lag has passed, or returns nil.
func (s *settlement) Held() *cursorcheck.Hold { return s.held }

// Recent implements cursorcheck.Checker. It returns the number of rows of a time cursor that are
// younger than the lag.
func (s *settlement) Recent() int64 { return s.recent }

// logWait logs the reason for a wait. Cursors that share a connection log each message only once.
func (s *settlement) logWait(message string, args ...any) {
	if s.waitLog == nil || s.logged[message] {
		return
	}

	s.waitLog.Info(message, args...)
	if s.logged != nil {
		s.logged[message] = true
	}
}

// lag returns the time that the job allows between assigning a cursor value and committing its row.
// The cursor must be open.
func (s *snapshot) lag() time.Duration {
	if s.onlyWaitsForWriters() {
		return 0
	}
	return time.Duration(s.plan.Source.Cursor.Lag)
}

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

// proposal is a cursor's range before open transactions have been considered.
type proposal struct {
	bounds
	due   *columnar.Int128 // what the upper bound would be without open transactions or a replica's delay
	guard guard            // may be nil
}

// propose reads what choosing the upper bound needs from a snapshot, which it takes if there is none.
// It returns nil if there can be no rows after the position low.
func (s *snapshot) propose(ctx context.Context, low string) (_ *proposal, err error) {
	s.held = nil
	s.heldRange = ""
	s.recent = 0
	s.recentRange = ""
	if err := s.openCursor(ctx); err != nil || s.cursor == nil {
		return nil, err
	}

	p := &proposal{}
	p.low, err = s.cursor.parse(low)
	if err != nil {
		return nil, err
	}
	if s.cursor.kind == columnar.Int64 {
		p.high, err = s.highest(ctx)
		if err != nil || !below(p.low, p.high) {
			return nil, err
		}
	}

	p.guard, err = s.openGuard(ctx)
	return p, err
}

// waitsForLag reports whether the cursor must wait for the lag after reading its highest value, as an
// integer cursor with a fixed lag does. A time cursor stays that far behind the horizon instead.
func (s *snapshot) waitsForLag() bool {
	return s.cursor.kind == columnar.Int64 && !s.onlyWaitsForWriters()
}

// applyLag completes a proposal with the server's times, which were read after its snapshot had ended.
func (s *snapshot) applyLag(p *proposal, now, horizon time.Time) {
	p.at = horizon
	p.due = p.high
	if s.cursor.kind != columnar.Int64 {
		p.due = s.cursor.before(now.Add(-s.lag()))
		p.high = s.cursor.before(horizon.Add(-s.lag()))
	}
}

// settle returns the upper bound for a proposal whose lag has passed: a cursor value up to which all
// rows have committed. If an open transaction or a replica's delay holds it back, settle records that
// in s.held. It is called outside a snapshot, and leaves none open.
func (s *snapshot) settle(ctx context.Context, p *proposal) (high *columnar.Int128, err error) {
	// Stay below the rows of open transactions, but never move the position back.
	var hold cursorcheck.Hold
	high = p.high
	if p.guard != nil && below(p.low, high) {
		high, hold, err = p.guard(ctx, p.bounds)
		if err != nil {
			return nil, err
		}
	}
	if below(high, p.low) {
		high = p.low
	}

	// A position may be ahead of the lag, as after the lag was increased.
	if s.cursor.kind != columnar.Int64 {
		newest := p.due
		if below(newest, p.low) {
			newest = p.low
		}
		s.recentRange = s.cursor.compare(">", newest)
	}
	if !below(high, p.due) {
		return high, nil
	}

	// The bound is held back. If no transaction is the cause, the replica's delay is.
	if hold.Reason == "" {
		hold.Reason = notReplayed(p.at)
	}
	s.held = &hold
	s.heldRange = s.cursor.between(high, p.due)
	return high, nil
}

// countHeld counts the rows that settle has held back. It drops a hold that is not worth reporting.
func (s *snapshot) countHeld(ctx context.Context) error {
	if s.heldRange == "" {
		return nil
	}
	rows, err := s.count(ctx, s.heldRange)
	if err != nil {
		return err
	}

	s.heldRange = ""
	s.held.Rows = rows
	if rows == 0 && !s.held.Overdue {
		s.held = nil
	}
	return nil
}

// countRecent counts the rows that settle has left out because they are younger than the lag.
func (s *snapshot) countRecent(ctx context.Context) (err error) {
	if s.recentRange != "" {
		s.recent, err = s.count(ctx, s.recentRange)
		s.recentRange = ""
	}
	return err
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
	resume := yieldTurn(ctx)
	defer resume()

	stall.From(ctx).Advance()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-cursorcheck.Stop(ctx):
		return errStopped
	case <-time.After(d):
		return nil
	}
}
