package sqldb

import (
	"cmp"
	"context"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

var _ source.Windowed = (*snapshot)(nil)

// Window implements source.Windowed. It chooses the highest cursor value up to which all rows have
// committed, and restricts the snapshot to the window low < cursor <= high. It returns low if that
// window has no rows.
func (s *snapshot) Window(ctx context.Context, low string) (high string, err error) {
	defer func() { err = s.failed(err) }()

	to, err := s.upperBound(ctx, low)
	if err != nil {
		return "", err
	}
	return s.restrict(ctx, low, to)
}

// upperBound returns the highest cursor value that a run after the position low may export, or nil
// if there is none. It may wait for rows to commit, and may end the snapshot.
func (s *snapshot) upperBound(ctx context.Context, low string) (*columnar.Int128, error) {
	p, err := s.propose(ctx, low)
	if err != nil || p == nil {
		return nil, err
	}

	// This ends the snapshot, because only a later one is certain to contain all new rows.
	now, horizon, err := s.times(ctx)
	if err != nil {
		return nil, err
	}
	s.applyLag(p, now, horizon)

	if s.waitsForLag() {
		if err := s.await(ctx, p.bounds); err != nil {
			return nil, err
		}
	}
	return s.settle(ctx, p)
}

// restrict checks that the cursor's values are usable, and limits the snapshot to the rows with
// low < cursor <= to. It returns the job's next position: to as text, or low if there are no such
// rows.
func (s *snapshot) restrict(ctx context.Context, low string, to *columnar.Int128) (high string, _ error) {
	s.window = noRows
	if err := s.begin(ctx); err != nil || s.cursor == nil {
		return low, err
	}

	from, err := s.cursor.parse(low)
	if err != nil {
		return "", err
	}
	if err := s.countHeld(ctx); err != nil {
		return "", err
	}
	if err := s.countRecent(ctx); err != nil {
		return "", err
	}
	if err := s.checkValues(ctx, s.cursor.Cursor); err != nil {
		return "", err
	}
	if err := s.checkUnique(ctx, from); err != nil {
		return "", err
	}

	window := s.cursor.between(from, to)
	if found, err := s.exists(ctx, window); err != nil || !found {
		return low, err
	}
	s.window = window
	return s.cursor.text(to), nil
}

// Count implements source.Windowed. It returns the number of rows with low < cursor <= high.
func (s *snapshot) Count(ctx context.Context, low, high string) (int64, error) {
	if s.cursor == nil {
		return 0, nil
	}
	from, lowErr := s.cursor.parse(low)
	to, highErr := s.cursor.parse(high)
	if err := cmp.Or(lowErr, highErr); err != nil {
		return 0, err
	}

	count, err := s.count(ctx, s.cursor.between(from, to))
	return count, s.failed(err)
}

// Between restricts the snapshot to low < cursor <= high, and reports whether there are such rows.
// An empty low or high leaves that side unbounded. Unlike Window, it does not wait for commits.
func (s *snapshot) Between(ctx context.Context, low, high string) (bool, error) {
	if err := s.openCursor(ctx); err != nil || s.cursor == nil {
		return false, s.failed(err)
	}
	from, lowErr := s.cursor.parse(low)
	to, highErr := s.cursor.parse(high)
	if err := cmp.Or(lowErr, highErr); err != nil {
		return false, err
	}

	switch {
	case to != nil:
		s.window = s.cursor.between(from, to)
	case from != nil:
		s.window = s.cursor.compare(">", from)
	default:
		s.window = ""
	}

	found, err := s.exists(ctx, s.window)
	return found, s.failed(err)
}

// count returns the number of matching rows. It takes a snapshot if there is none.
func (s *snapshot) count(ctx context.Context, where string) (int64, error) {
	if err := s.begin(ctx); err != nil {
		return 0, err
	}
	count, err := s.first(ctx, "count(*)", where, "")
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(count, 10, 64)
}

// exists reports whether a row matches. It takes a snapshot if there is none.
func (s *snapshot) exists(ctx context.Context, where string) (bool, error) {
	if err := s.begin(ctx); err != nil {
		return false, err
	}
	found, err := s.first(ctx, "1", where, "")
	return found != "", err
}

// ValueQuerier is a Database with a cheaper way than Query to get one value from each of many tables.
type ValueQuerier interface {
	// QueryValue runs a query with one column and at most one row. It returns "" for NULL or no row.
	QueryValue(ctx context.Context, query string, args ...string) (string, error)
}

// first returns an expression's value in the first row that matches where, or "" if no row does.
// clauses is "" or further SQL with a leading space, such as " ORDER BY id".
func (s *snapshot) first(ctx context.Context, expression, where, clauses string) (string, error) {
	query := s.relation.Where(where).Select(expression) + clauses + " LIMIT 1"
	if db, ok := s.db.(ValueQuerier); ok {
		return db.QueryValue(ctx, query, s.relation.Args...)
	}

	rows, err := s.db.Query(ctx, query, s.relation.Args...)
	if err != nil || rows.Empty() {
		return "", err
	}
	return rows.Value(), nil
}

// highest returns the highest valid cursor value, or nil.
func (s *snapshot) highest(ctx context.Context) (*columnar.Int128, error) {
	text, err := s.first(ctx, "max("+s.cursor.Expression+")", "NOT ("+s.cursor.Invalid+")", "")
	if err != nil {
		return nil, err
	}
	return s.cursor.read(text)
}

// end releases the snapshot, if there is one.
func (s *snapshot) end(ctx context.Context) error {
	if s.fields == nil {
		return nil
	}
	s.fields = nil
	return s.db.End(ctx)
}

// TextTimes is a Database that stores times as text, not all of which fits a timestamp column.
type TextTimes interface {
	// TimeKind returns Timestamp or TimestampTZ for a cursor whose first rows were sampled as strings.
	TimeKind(ctx context.Context, r Relation, f Field, rows int64) (columnar.Kind, error)
}

// openCursor takes a snapshot if there is none, and sets s.cursor from the type of the job's cursor
// column. s.cursor stays nil if the column has neither a type nor values to infer one from.
func (s *snapshot) openCursor(ctx context.Context) error {
	if err := s.begin(ctx); err != nil || s.cursor != nil {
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

	// Without a type there is no cursor, but rows in which the column is NULL are still an error.
	f = fields[0]
	if f.Type.Kind == 0 {
		return s.checkValues(ctx, s.db.Cursor(f))
	}
	if db, ok := s.db.(TextTimes); ok && f.Type.Kind == columnar.String {
		sampleRows := cmp.Or(s.plan.Source.SampleRows, plan.DefaultSampleRows)
		f.Type.Kind, err = db.TimeKind(ctx, s.relation, f, sampleRows)
		if err != nil {
			return err
		}
	}

	s.cursor, err = newCursor(s.db.Cursor(f), f.Type, s.plan.Source.Cursor)
	return err
}
