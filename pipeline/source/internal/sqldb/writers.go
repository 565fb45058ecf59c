package sqldb

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
)

// Writer is an open transaction that may have written rows.
type Writer struct {
	ID    string    // stays the same while the transaction is open
	Name  string    // for users, such as "the transaction of process 7"
	Start time.Time // on the server's clock; zero if unknown
}

// WriterLister is a Database that can list the open transactions on a relation's tables.
type WriterLister interface {
	// WatchWriters returns a function that lists the current writers. WatchWriters is called in a
	// snapshot of the relation, and list is called outside a snapshot.
	WatchWriters(ctx context.Context) (list func(context.Context) ([]Writer, error), err error)
}

// writerGuard keeps the upper bound of a cursor below the rows of open transactions, which the job
// would otherwise pass and never export. It knows which transactions have written, but not their
// cursor values.
//
// A time cursor stays one lag (the time that the job allows for a row to commit) below the start of
// each transaction. If the start is unknown or the cursor is an integer, the transaction must end
// before the bound can move. Writers that appear during that wait have values above the bound.
type writerGuard struct {
	*snapshot
	list func(context.Context) ([]Writer, error)
}

// bound implements guard. It returns the highest value up to b.high that is safe from open
// transactions, and a hold that tells the user why if that is lower than b.high. It returns b.low if
// a transaction that it must wait for does not end in time.
func (g writerGuard) bound(ctx context.Context, b bounds) (_ *columnar.Int128, hold cursorcheck.Hold, err error) {
	writers, err := g.list(ctx)
	if err != nil {
		return nil, hold, err
	}

	var awaited []Writer
	for _, w := range writers {
		switch {
		case w.Start.After(b.at):
			// The transaction began after the bound was chosen, so its values are higher.
		case w.Start.IsZero() || g.cursor.kind == columnar.Int64:
			awaited = append(awaited, w)
		default:
			if limit := g.cursor.before(w.Start.Add(-g.lag())); below(limit, b.high) {
				b.high = limit
				hold = g.holdFor(w, b.at.Sub(w.Start))
			}
		}
	}
	if len(awaited) == 0 {
		return b.high, hold, nil
	}

	// Without committed rows to export, there is nothing to wait for. The check takes a snapshot,
	// which a guard must not leave open.
	if found, err := g.exists(ctx, g.cursor.between(b.low, b.high)); err != nil || !found {
		endErr := g.end(ctx)
		return b.low, cursorcheck.Hold{Reason: "a transaction was open"}, cmp.Or(err, endErr)
	}

	if open, err := g.awaitWriters(ctx, awaited); err != nil || open.Reason != "" {
		return b.low, open, err
	}
	return b.high, hold, nil
}

// awaitWriters ends the snapshot and polls until the given transactions have ended. It then returns
// a zero hold. If the wait reaches its limit or a transaction becomes overdue, it returns the hold
// for the oldest one. The limit is at least the lag, so that a job whose lag covers its writers
// always advances.
func (g writerGuard) awaitWriters(ctx context.Context, awaited []Writer) (hold cursorcheck.Hold, _ error) {
	now, _, err := g.times(ctx)
	if err != nil {
		return hold, err
	}

	began := time.Now()
	limit := max(g.lag(), min(g.overdueAge(), longestWait))
	logged := false
	for {
		open, err := g.list(ctx)
		awaited = slices.DeleteFunc(awaited, func(w Writer) bool {
			return !slices.ContainsFunc(open, func(o Writer) bool { return o.ID == w.ID })
		})
		if err != nil || len(awaited) == 0 {
			return hold, err
		}

		oldest := slices.MinFunc(awaited, func(a, b Writer) int { return a.Start.Compare(b.Start) })
		waited := time.Since(began)
		age := waited
		if !oldest.Start.IsZero() {
			age += now.Sub(oldest.Start)
		}
		if waited >= limit || age >= g.overdueAge() {
			return g.holdFor(oldest, age), nil
		}

		if !logged && waited >= time.Second {
			g.logWait("waiting for the end of "+oldest.Name+", which has written to the source", "at_most", limit)
			logged = true
		}
		if err := g.pause(ctx, pollInterval(waited)); err != nil {
			return hold, err
		}
	}
}

// pollInterval returns the pause between two looks at open transactions, which grows with the wait.
func pollInterval(waited time.Duration) time.Duration {
	return min(10*time.Millisecond+waited/4, time.Second)
}

// holdFor describes a writer that holds back the bound. If its start is unknown, age is a lower
// bound and the hold counts as overdue, which makes the run warn.
func (g writerGuard) holdFor(w Writer, age time.Duration) cursorcheck.Hold {
	open := age.Round(100 * time.Millisecond).String()
	if w.Start.IsZero() {
		open = "at least " + open
	}
	return cursorcheck.Hold{Reason: fmt.Sprintf("%s has written to the source and has been open for %s", w.Name, open),
		Overdue: w.Start.IsZero() || age >= g.overdueAge()}
}
