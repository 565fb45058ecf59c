package sqldb

import (
	"context"
	"fmt"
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
	// DiffersDirty reports whether QueryTwice has two different results for a query of one value.
	DiffersDirty(ctx context.Context, query string, args ...string) (bool, error)
	// OldestWriter returns the name and age of the oldest open transaction that has changed any table.
	// The name is "" if there is none, or if the session may not see it.
	OldestWriter(ctx context.Context) (name string, age time.Duration, err error)
}

// dirtyPage is the number of distinct cursor values that are compared at a time.
const dirtyPage = 20_000

// dirtyGuard keeps the upper bound of a cursor below the rows of open transactions, which the job
// would otherwise pass and never export.
//
// It finds their cursor values by running a query twice: uncommitted rows are the ones that only the
// dirty read returns. The dirty read comes second, so a concurrent update or delete of an already
// committed row adds no value to it.
type dirtyGuard struct {
	*snapshot
	reader DirtyReader
}

// bound implements guard. It returns b.high, unless a row within b is uncommitted. In that case it
// returns a value below that row, and a hold that tells the user why.
func (g dirtyGuard) bound(ctx context.Context, b bounds) (_ *columnar.Int128, hold cursorcheck.Hold, err error) {
	if ok, err := g.reader.ReadsDirty(ctx, g.relation); err != nil || !ok {
		return b.high, hold, err
	}

	// Compare a count and a checksum first. If they agree, the values need not be listed.
	c := g.cursor
	summary := g.relation.Where(c.between(b.low, b.high)).Select("concat_ws(' ', count(*), sum(crc32(" + c.Expression + ")))")
	differs, err := g.reader.DiffersDirty(ctx, summary, g.relation.Args...)
	if err != nil || !differs {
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

	// The hold deserves a warning if the oldest writer is old or unknown. For a time cursor, the
	// uncommitted value must be that old too, since the oldest writer may have changed only other
	// tables.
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

// valueCounts converts a result whose columns are a cursor value and its number of rows. It avoids
// dbconn.Collect, because there may be a value for each exported row.
func valueCounts(page dbconn.Result) []valueCount {
	counts := make([]valueCount, len(page.Rows))
	for i, row := range page.Rows {
		counts[i] = valueCount{value: row[0], count: dbconn.Integer(row[1])}
	}
	return counts
}

// lowestUncommitted compares the committed and dirty row counts of each cursor value in b, a page at
// a time. open is the lowest value that has an uncommitted row, or nil if there is none. settled is
// the highest value below open that has a row, or b.low if no such value exists.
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

		// If the page is full, the committed counts are known only up to its last value.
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
