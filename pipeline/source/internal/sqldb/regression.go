package sqldb

import (
	"cmp"
	"context"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
)

var _ cursorcheck.Checker = (*snapshot)(nil)

// CheckPosition implements cursorcheck.Checker. It may replace the snapshot with a later one.
func (s *snapshot) CheckPosition(ctx context.Context, p cursorcheck.Position) (*cursorcheck.Regression, error) {
	return s.checkPosition(ctx, p, s.times)
}

// timesFunc returns the server's time and its horizon, both read before the snapshot that the next
// query uses. The horizon is the time up to which the server has all commits. It is behind the clock
// on a replica.
type timesFunc func(context.Context) (now, horizon time.Time, err error)

// checkPosition reports whether the source is behind the position of the job's last commit, as after
// a restored backup, a restarted counter or a clock that was set back. New rows could then receive
// cursor values that the job has passed. It returns nil if there is no such evidence.
func (s *snapshot) checkPosition(ctx context.Context, p cursorcheck.Position, times timesFunc) (_ *cursorcheck.Regression, err error) {
	defer func() { err = s.failed(err) }()

	if err := s.openCursor(ctx); err != nil || s.cursor == nil {
		return nil, err
	}

	c := s.cursor
	low, lowErr := c.parse(p.Low)
	high, highErr := c.parse(cmp.Or(p.Accepted, p.High))
	if err := cmp.Or(highErr, lowErr); err != nil || high == nil {
		return nil, err
	}

	// Look for a row that the source should still have. The position of an integer cursor is the
	// value of a row. The position of a time cursor follows the clock, so all that is known is that
	// the last commit's range had rows.
	exported := c.compare(">=", high)
	if c.kind != columnar.Int64 {
		if p.Accepted != "" {
			return nil, nil
		}
		past, err := s.past(ctx)
		if err != nil || below(past, high) {
			return &cursorcheck.Regression{Kind: cursorcheck.AheadOfClock, Highest: c.text(past), Reused: true}, err
		}
		if low == nil || p.Low == p.High {
			return nil, nil
		}
		exported = c.compare(">", low)
	}
	if found, err := s.exists(ctx, exported); err != nil || found {
		return nil, err
	}

	// A replica may not have the rows yet, if the last run read from another server. That is
	// possible if the replica's delay exceeds the age of the last commit.
	now, horizon, err := times(ctx)
	if err != nil {
		return nil, err
	}
	hadRows := p.Low != p.High
	if hadRows && now.Sub(horizon) > max(p.Age, 0) {
		return nil, nil
	}

	// Look again, now in a snapshot that is at least as recent as the horizon.
	if found, err := s.exists(ctx, exported); err != nil || found {
		return nil, err
	}

	highest, err := s.highest(ctx)
	if highest == nil {
		return &cursorcheck.Regression{Kind: cursorcheck.Regressed}, err
	}

	// Values are known to be reused if the column's counter is below the position. A counter that is
	// also below the existing rows proves nothing, since it is not what assigns their values.
	counter, err := s.counter(ctx)
	reused := !below(counter, highest) && below(counter, high)
	return &cursorcheck.Regression{Kind: cursorcheck.Regressed, Highest: c.text(highest), Reused: reused}, err
}

// Lowest implements cursorcheck.Checker. It returns the lowest value of an integer cursor, or "" for
// a time cursor or an empty source.
func (s *snapshot) Lowest(ctx context.Context) (string, error) {
	if s.cursor == nil || s.cursor.kind != columnar.Int64 {
		return "", nil
	}
	lowest, err := s.first(ctx, "min("+s.cursor.Expression+")", "", "")
	return lowest, s.failed(err)
}

// Counter is a Database whose columns can take their values from a counter, such as a sequence or
// AUTO_INCREMENT.
type Counter interface {
	// LastAssigned returns the last value of the counter of a quoted table's column, or "" if it is unknown.
	LastAssigned(ctx context.Context, table, column string) (string, error)
}

// counter returns the last value that the cursor column's counter has assigned, or nil if it has no
// counter or the value is unknown.
func (s *snapshot) counter(ctx context.Context) (*columnar.Int128, error) {
	db, ok := s.db.(Counter)
	if !ok || s.relation.Table == "" || s.cursor.kind != columnar.Int64 {
		return nil, nil
	}

	text, err := db.LastAssigned(ctx, s.relation.Table, s.plan.Source.Cursor.Column)
	if err != nil {
		return nil, err
	}
	return s.cursor.parse(text)
}

// past returns the highest value of a time cursor that a row which is written now cannot have.
func (s *snapshot) past(ctx context.Context) (*columnar.Int128, error) {
	clock := s.db.Horizon
	if server, ok := s.db.(Server); ok {
		clock = server.Clock
	}
	now, err := AskOnce(ctx, "clock", clock)
	return s.cursor.before(now), err
}
