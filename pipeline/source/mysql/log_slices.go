package mysql

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/runstate"
)

// slicer implements changerows.Slicer with ranges of the primary key, in whose order InnoDB stores the
// rows. Only the server compares a key with a boundary.
type slicer struct{ *changerows.Captured }

// keyRange is the keys that remain to be copied. End is the highest at the first slice, since the rows
// with higher ones come from the log.
type keyRange struct {
	Order string      `json:"order"` // a digest of the key's columns, and of how they compare
	After sqldb.Bound `json:"after"`
	End   sqldb.Bound `json:"end"`

	// The totals of the slices so far, from which the rest is estimated.
	Rows  int64 `json:"rows"`
	Bytes int64 `json:"bytes"`
}

// db returns the table's session, which has the snapshot once the table is locked.
func (s slicer) db() *database { return s.DB.(*database) }

// column returns the definition of a column, or the zero value if it was just dropped.
func (s slicer) column(name string) shownColumn {
	shown, _ := s.db().shownAs(name)
	return shown
}

// whyIndivisible returns why the primary key cannot bound a slice, or "". usable has those of its leading
// columns that can. They are not enough, because any number of rows may agree in them.
func (s slicer) whyIndivisible(usable sqldb.Key) string {
	primary := s.Table.PrimaryKey
	if len(primary) == 0 {
		return "it has no primary key"
	}
	if len(usable) >= len(primary) {
		return ""
	}

	name := primary[len(usable)]
	switch _, hasUsableType := s.db().keyColumn(s.column(name)); {
	case !hasUsableType:
		return "the column " + name + " of its primary key has a type that cannot be read in ranges"
	case s.db().local[name]:
		return "the column " + name + " of its primary key is a TIMESTAMP, and the source's URL has a time_zone"
	}
	return "its primary key has only a prefix of the column " + name + ", or sorts it in another direction than the first"
}

// byPrimaryKey keeps the server from scanning a whole table for a few keys, whatever its statistics say.
func byPrimaryKey(r sqldb.Relation) sqldb.Relation {
	r.Index = "PRIMARY"
	return r
}

// Slice implements changerows.Slicer.
func (s slicer) Slice(ctx context.Context, rest json.RawMessage, bytes int64) (slice changerows.Slice, _ error) {
	defined, err := s.db().Define(ctx, s.Relation)
	if err != nil {
		return slice, err
	}
	key := sqldb.Key(defined.Key)
	if s.whyIndivisible(key) != "" { // it was altered after the copy was scheduled
		return slice, changes.ErrRetry
	}

	left, err := s.remaining(ctx, key, rest)
	if err != nil {
		return slice, err
	}
	high, taken, err := s.cut(ctx, key, left, bytes)
	if err != nil {
		return slice, err
	}

	// A key with an invalid date is never a boundary, so it may be above End. The last slice therefore
	// extends to the next boundary, if there is one.
	isLast := high == nil || reflect.DeepEqual(high, left.End)
	if isLast {
		high, err = s.lowest(ctx, key, key.Between(sqldb.MySQL, s.Relation, left.End, nil))
		if err != nil {
			return slice, err
		}
	}

	slice.Bytes = taken.Bytes
	slice.Restrict = func(r sqldb.Relation) sqldb.Relation {
		return key.Between(sqldb.MySQL, byPrimaryKey(r), left.After, high)
	}
	if isLast {
		return slice, nil
	}

	next := left
	next.After = high
	next.Rows += taken.RowCount
	next.Bytes += taken.Bytes
	rows, err := plannedRows(s.db().explain(ctx, s.Relation))
	if err != nil {
		return slice, err
	}
	slice.Left = max(1, rows-next.Rows) * (next.Bytes / max(1, next.Rows))
	slice.Rest, err = json.Marshal(next)
	return slice, err
}

// remaining returns the keys that have yet to be copied, given those that the last slice has left. If
// the keys now have another order, that is all of them.
func (s slicer) remaining(ctx context.Context, key sqldb.Key, rest json.RawMessage) (left keyRange, err error) {
	if rest != nil {
		if err := json.Unmarshal(rest, &left); err != nil {
			return left, fmt.Errorf("decode the stored progress of the copy: %w", err)
		}
	}

	order := runstate.DigestOf(fmt.Appendf(nil, "%q", key))
	if left.Order == order {
		return left, nil
	}
	end, err := s.queryBound(ctx, key.Highest(sqldb.MySQL, byPrimaryKey(s.Relation)))
	return keyRange{Order: order, End: end}, err
}

// cut returns the key at which the rows of a range reach the given bytes, or nil if they have less. It
// also returns the totals up to there.
func (s slicer) cut(ctx context.Context, key sqldb.Key, r keyRange, bytes int64) (sqldb.Bound, totals, error) {
	if err := s.db().Exec(ctx, resetTotals); err != nil {
		return nil, totals{}, err
	}

	rows := key.Between(sqldb.MySQL, s.Relation, r.After, r.End)
	high, err := s.lowest(ctx, key, rows.Where(reachesTotal(s.Captured, bytes)))
	if err != nil {
		return nil, totals{}, err
	}

	taken, err := dbconn.CollectOne[totals](s.db().Unprepared(ctx, selectTotals))
	return high, taken, err
}

// lowest returns the lowest boundary among some of the table's rows, or nil.
func (s slicer) lowest(ctx context.Context, key sqldb.Key, rows sqldb.Relation) (sqldb.Bound, error) {
	return s.queryBound(ctx, key.InKeyOrder(sqldb.MySQL, byPrimaryKey(rows), "LIMIT 1"), rows.Args...)
}

// queryBound returns the boundary that a query selects, or nil.
func (s slicer) queryBound(ctx context.Context, query string, args ...string) (sqldb.Bound, error) {
	found, err := s.db().Query(ctx, query, args...)
	if err != nil || found.Empty() {
		return nil, err
	}
	return sqldb.BoundOf(found.Rows[0]), nil
}
