package sqldb

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// replicaGrace is how long after the lag a replica may take to prove that it has caught up.
const replicaGrace = 30 * time.Second

var _ source.Windowed = (*snapshot)(nil)

func (s *snapshot) Window(ctx context.Context, low string) (high string, err error) {
	defer func() { err = s.failed(err) }()
	s.window = noRows
	if err := s.openCursor(ctx); err != nil || s.cursor == nil {
		return low, err
	}
	from, err := s.cursor.parse(low)
	if err != nil {
		return "", err
	}
	to, err := s.settle(ctx, from)
	if err != nil {
		return "", err
	}
	if err := s.begin(ctx); err != nil {
		return "", err
	}
	if err := s.checkValues(ctx, s.cursor.Cursor); err != nil {
		return "", err
	}
	if err := s.checkUnique(ctx, from); err != nil {
		return "", err
	}
	window := s.cursor.between(from, to)
	if found, err := s.first(ctx, "1", window, ""); err != nil || found == "" {
		return low, err
	}
	s.window = window
	return s.cursor.text(to), nil
}

func (s *snapshot) Count(ctx context.Context, low, high string) (int64, error) {
	if s.cursor == nil {
		return 0, nil
	}
	from, lowErr := s.cursor.parse(low)
	to, highErr := s.cursor.parse(high)
	if err := cmp.Or(lowErr, highErr); err != nil {
		return 0, err
	}
	count, err := s.first(ctx, "count(*)", s.cursor.between(from, to), "")
	if err != nil {
		return 0, s.failed(err)
	}
	return strconv.ParseInt(count, 10, 64)
}

// Regressed implements source.Regressor. Only an integer cursor can regress, because the position of
// a time cursor follows the clock and is normally above every value.
func (s *snapshot) Regressed() string { return s.regressed }

// first returns an expression's value in the first matching row, or "".
func (s *snapshot) first(ctx context.Context, expression, where, clauses string) (string, error) {
	rows, err := s.db.Query(ctx, s.relation.Where(where).Select(expression)+clauses+" LIMIT 1", s.relation.Args...)
	if err != nil || len(rows) == 0 {
		return "", err
	}
	return rows[0][0], nil
}

// openCursor sets s.cursor, unless the column has neither a type nor values.
func (s *snapshot) openCursor(ctx context.Context) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	f, err := s.field(s.plan.Source.Cursor.Column)
	if err != nil {
		return err
	}
	fields, err := s.typed(ctx, []Field{f})
	if err != nil {
		return err
	}
	if f = fields[0]; f.Type.Kind == 0 {
		return s.checkValues(ctx, s.db.Cursor(f))
	}
	s.cursor, err = newCursor(s.db.Cursor(f), f.Type, s.plan.Source.Cursor)
	return err
}

// settle returns a value up to which all rows have committed. If there may be new rows, it ends
// the snapshot, because only a later one is certain to contain them all.
func (s *snapshot) settle(ctx context.Context, low *columnar.Int128) (high *columnar.Int128, err error) {
	c, lag := s.cursor, time.Duration(s.plan.Source.Cursor.Lag)
	if c.kind == columnar.Int64 {
		text, err := s.first(ctx, "max("+c.Expression+")", "NOT ("+c.Invalid+")", "")
		if err != nil {
			return nil, err
		}
		if high, err = c.parse(text); high == nil {
			return nil, err
		}
		if low != nil && high.Compare(*low) <= 0 {
			if high.Compare(*low) < 0 {
				s.regressed = c.text(high)
			}
			return nil, nil
		}
	}
	s.fields = nil
	if err := s.db.End(ctx); err != nil {
		return nil, err
	}
	horizon, err := s.db.Horizon(ctx)
	if err != nil {
		return nil, err
	}
	if c.kind != columnar.Int64 {
		return c.before(horizon.Add(-lag)), nil
	}
	return high, s.await(ctx, horizon, lag)
}

// await waits for lag, and until the database's horizon has advanced as far.
func (s *snapshot) await(ctx context.Context, start time.Time, lag time.Duration) error {
	began := time.Now()
	for {
		horizon, err := s.db.Horizon(ctx) // also keeps the connection from timing out
		waited := time.Since(began)
		if err != nil || waited >= lag && horizon.Sub(start) >= lag {
			return err
		}
		stall.From(ctx).Advance() // this wait is intended and bounded
		if waited > lag+replicaGrace {
			return fmt.Errorf("the replica has replayed nothing after %s, so rows may still be missing; read from the primary, or commit a heartbeat there every few seconds", horizon.UTC().Format(time.RFC3339))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(min(max(lag-waited, 100*time.Millisecond), 5*time.Second)):
		}
	}
}

func (s *snapshot) checkValues(ctx context.Context, c Cursor) error {
	if found, err := s.first(ctx, "1", c.Invalid, ""); err != nil || found == "" {
		return err
	}
	return &format.DataError{Offset: format.Unplaced, Column: s.plan.Source.Cursor.Column,
		Reason: "the cursor is NULL or invalid in some rows, which would never be exported",
		Advice: "fix the rows where " + c.Invalid + ", or exclude them in --query; --where applies only after a row is read"}
}

// checkUnique rejects an integer cursor with ties, since no lag covers a value that is used again.
// It checks rows instead of constraints, which views, queries and partitioned tables lack.
func (s *snapshot) checkUnique(ctx context.Context, low *columnar.Int128) error {
	c, where := s.cursor, ""
	if c.kind != columnar.Int64 {
		return nil
	}
	if low != nil {
		where = c.compare(">=", low)
	}
	tie, err := s.first(ctx, c.Expression, where, " GROUP BY 1 HAVING count(*) > 1")
	if err != nil || tie == "" {
		return err
	}
	return Refusef("cursor column %s is not unique: %s occurs more than once; use an auto-increment or timestamp column", s.plan.Source.Cursor.Column, tie)
}
