package sqldb

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
)

// DirtyReader is a Database that can show uncommitted rows. Its methods are called outside a snapshot.
type DirtyReader interface {
	// ReadsDirty reports whether the server and the relation's tables support QueryTwice.
	ReadsDirty(ctx context.Context, r Relation) (bool, error)
	// QueryTwice runs a query on the committed rows, and then again including uncommitted ones.
	QueryTwice(ctx context.Context, query string, args ...string) (committed, dirty dbconn.Result, err error)
	// OldestWriter returns the name and age of the oldest open transaction that has changed any table.
	// The name is "" if there is none, or if the session may not see it.
	OldestWriter(ctx context.Context) (name string, age time.Duration, err error)
}

// dirtyPage is the number of distinct cursor values that are compared at a time.
const dirtyPage = 20_000

// dirtyGuard finds the cursor values of uncommitted rows: those that only a dirty read returns. That
// read is the later one, so a concurrent update or delete of a settled row adds no value to it.
type dirtyGuard struct {
	*snapshot
	reader DirtyReader
}

func (g dirtyGuard) bound(ctx context.Context, b bounds) (_ *columnar.Int128, hold cursorcheck.Hold, err error) {
	if ok, err := g.reader.ReadsDirty(ctx, g.relation); err != nil || !ok {
		return b.high, hold, err
	}
	c := g.cursor
	summary := g.relation.Where(c.between(b.low, b.high)).Select("count(*)", "sum(crc32("+c.Expression+"))")
	committed, dirty, err := g.reader.QueryTwice(ctx, summary, g.relation.Args...)
	if err != nil || slices.Equal(committed.Rows[0], dirty.Rows[0]) {
		return b.high, hold, err
	}
	settled, open, err := g.lowestUncommitted(ctx, b)
	if err != nil || open == nil {
		return b.high, hold, err
	}
	hold.Reason = "an open transaction has written a row with the cursor value " + c.text(open)
	name, age, err := g.reader.OldestWriter(ctx)
	if name != "" {
		hold.Reason += fmt.Sprintf("; the oldest on the server is %s, open for %s", name, age)
	}
	hold.Overdue = name == "" || age >= g.overdueAge()
	if hold.Overdue && c.kind != columnar.Int64 {
		newestOverdue := c.before(b.at.Add(-g.overdueAge()))
		hold.Overdue = !below(newestOverdue, open)
	}
	return settled, hold, err
}

// valueCount is the number of rows that have a cursor value.
type valueCount struct {
	value string
	count int64
}

// valueCounts reads a page of lowestUncommitted. It avoids dbconn.Collect, because there may be a
// value for each exported row.
func valueCounts(page dbconn.Result) []valueCount {
	counts := make([]valueCount, len(page.Rows))
	for i, row := range page.Rows {
		counts[i] = valueCount{value: row[0], count: dbconn.Integer(row[1])}
	}
	return counts
}

// lowestUncommitted returns the lowest value in b that has an uncommitted row, or nil, and the highest
// value below it that has a row.
func (g dirtyGuard) lowestUncommitted(ctx context.Context, b bounds) (settled, open *columnar.Int128, _ error) {
	c := g.cursor
	settled = b.low
	for {
		query := g.relation.Where(c.between(settled, b.high)).Select(c.Expression, "count(*)")
		page := fmt.Sprintf("%s GROUP BY 1 ORDER BY 1 LIMIT %d", query, dirtyPage)
		first, second, err := g.reader.QueryTwice(ctx, page, g.relation.Args...)
		if err != nil {
			return nil, nil, err
		}
		committed, dirty := valueCounts(first), valueCounts(second)
		counts := map[string]int64{}
		for _, row := range committed {
			counts[row.value] = row.count
		}
		pageEnd := b.high
		if len(committed) == dirtyPage {
			if pageEnd, err = c.read(committed[dirtyPage-1].value); err != nil {
				return nil, nil, err
			}
		}
		for _, row := range dirty {
			value, err := c.read(row.value)
			if err != nil {
				continue // an invalid date, which is a bad row once it is committed
			}
			if below(pageEnd, value) {
				break
			}
			if row.count > counts[row.value] {
				return settled, value, nil
			}
			settled = value
		}
		settled = pageEnd
		if len(committed) < dirtyPage {
			return settled, nil, nil
		}
		stall.From(ctx).Advance()
	}
}
