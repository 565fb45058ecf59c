package sqldb

import (
	"cmp"
	"context"
	"io"
	"math"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// Explainer is a Database that can tell how it would run a query.
type Explainer interface {
	// Sorts reports whether the query's plan sorts rows. It does not run the query.
	Sorts(ctx context.Context, query string, args ...string) (bool, error)
}

// sampledRows is how many rows are read to estimate the size of a range's rows.
const sampledRows = 100

// Range returns the next rows with low < cursor <= bound, up to about one checkpoint of them, as a
// source that shares the snapshot. high is the range's last cursor value, or bound if no rows
// follow. before is the number of rows in the earlier ranges, whose numbering the source continues.
//
// Range is called after Window and Bind, and invalidates the previous range.
func (s *snapshot) Range(ctx context.Context, low, bound string, limit plan.Checkpoint, before int64) (_ source.Source, high string, err error) {
	defer func() { err = s.failed(err) }()

	from, lowErr := s.cursor.parse(low)
	end, boundErr := s.cursor.parse(bound)
	if err := cmp.Or(lowErr, boundErr); err != nil {
		return nil, "", err
	}

	// Convert the checkpoint's limits to a number of rows.
	rows := cmp.Or(limit.Rows, math.MaxInt32)
	if limit.Bytes > 0 {
		size, err := s.rowSize(ctx, from, end)
		if err != nil {
			return nil, "", err
		}
		// Leave a margin, since a range that exceeds the limit ends with a small extra file.
		rows = max(1, min(rows, limit.Bytes/10*9/size))
	}

	to, err := s.cut(ctx, from, end, rows)
	if err != nil {
		return nil, "", err
	}
	s.window = s.cursor.between(from, to)
	return &cursorRange{snapshot: s, from: from, to: to, before: before}, s.cursor.text(to), nil
}

// rowSize returns the average size in bytes of the first rows with from < cursor <= to. The result
// is at least 1.
func (s *snapshot) rowSize(ctx context.Context, from, to *columnar.Int128) (int64, error) {
	sample := s.relation.Where(s.cursor.between(from, to))
	sample.Order = s.cursor.Expression + " LIMIT " + strconv.Itoa(sampledRows)

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	rows, err := s.db.Read(ctx, sample, s.selected)
	if err != nil {
		return 0, err
	}
	defer func() {
		// Rows.Close requires that the context has been cancelled.
		cancel()
		rows.Close()
	}()

	var row []byte
	var count, size int64
	for {
		row, err = rows.Append(row[:0])
		if err == io.EOF {
			return max(1, size/max(1, count)), nil
		}
		if err != nil {
			return 0, err
		}
		count++
		size += int64(len(row))
	}
}

// cut returns the upper bound for a range of about n rows after from: the cursor value of the nth
// row, or end if no rows follow that value. Since ranges are defined by values, all rows that tie
// with the nth are in the range too.
func (s *snapshot) cut(ctx context.Context, from, end *columnar.Int128, n int64) (*columnar.Int128, error) {
	rest := s.relation.Where(s.cursor.between(from, end)).Select(s.cursor.Expression)
	for ; ; n *= 2 {
		rows, err := s.db.Query(ctx, rest+" ORDER BY 1 LIMIT 1 OFFSET "+strconv.FormatInt(n-1, 10), s.relation.Args...)
		if err != nil || rows.Empty() {
			return end, err
		}

		v, err := s.cursor.read(rows.Value())
		if err != nil || !below(from, v) {
			continue // a value such as a year BC cannot be a position, so look twice as far
		}

		// If nothing follows v, extend this range to the end instead of leaving an empty one.
		if next, err := s.firstAfter(ctx, v, end); err != nil || next == "" {
			return end, err
		}
		return v, nil
	}
}

// firstAfter returns "1" if there is a row with from < cursor <= to, and otherwise "". The ORDER BY
// makes the server use the cursor's index.
func (s *snapshot) firstAfter(ctx context.Context, from, to *columnar.Int128) (string, error) {
	return s.first(ctx, "1", s.cursor.between(from, to), " ORDER BY "+s.cursor.Expression)
}

// MissingIndex returns the cursor's SQL expression if no index provides its order, or "".
func (s *snapshot) MissingIndex(ctx context.Context) (string, error) {
	db, ok := s.db.(Explainer)
	if !ok {
		return "", nil
	}

	sorts, err := db.Sorts(ctx, s.relation.Select(s.cursor.Expression)+" ORDER BY 1 LIMIT 1", s.relation.Args...)
	if err != nil || !sorts {
		return "", s.failed(err)
	}
	return s.cursor.Expression, nil
}
