package sqldb

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
)

// With lag: auto, an integer cursor does not wait for a fixed time. It reads its highest committed
// value, and then waits for the transactions that may have been given a lower one. Nothing else protects
// their rows, so it needs proof that the server assigns the values, and shows all such transactions.

// onlyWaitsForWriters reports whether the cursor, which must be open, is an integer with lag: auto.
func (s *snapshot) onlyWaitsForWriters() bool {
	return s.plan.Source.Cursor.AutoLag && s.cursor.kind == columnar.Int64
}

// NeedsLag returns the refusal of lag: auto for an integer cursor. why says what hides the transactions
// that may commit lower values.
func NeedsLag(why string) error {
	return Refusef("an integer cursor needs a fixed lag here, because %s; set it above the duration of the longest write transaction, as with %s, which each run then waits",
		why, advice.Flags("--lag 5m"))
}

// OnReplica is the reason for NeedsLag on a replica.
const OnReplica = "a replica does not show the primary's open transactions"

// IDWriterLister is a WriterLister that can also list the transactions that have only drawn a value.
type IDWriterLister interface {
	// WatchIDWriters is like WatchWriters. Its list fails if no lag is safe for the cursor. With needsAll,
	// it also fails, with NeedsLag, unless it has every transaction that may have been given a value.
	WatchIDWriters(ctx context.Context, cursor Field, needsAll bool) (list func(context.Context) ([]Writer, error), err error)
}

// DirtyIDReader is a DirtyReader that knows the limits of its dirty reads. Its methods are called
// outside a snapshot.
type DirtyIDReader interface {
	DirtyReader

	// CheckDirtyIDs fails with NeedsLag unless dirty reads of r show every value of the cursor that is in use.
	CheckDirtyIDs(ctx context.Context, r Relation, cursor Field) error
	// HasBlockedStatement reports whether a statement on a table may be waiting for a row lock. It may have
	// been given a value for a row that no read shows yet.
	HasBlockedStatement(ctx context.Context, table Relation) (bool, error)
	// QueryCommitted returns the only value of a query on the committed rows.
	QueryCommitted(ctx context.Context, query string, args ...string) (string, error)
}

// openIDGuard is openGuard for an integer cursor. It returns nil for a database that has one writer at a
// time, and so commits its values in order.
func (s *snapshot) openIDGuard(ctx context.Context) (guard, error) {
	isAuto := s.onlyWaitsForWriters()
	field, err := s.field(s.plan.Source.Cursor.Column)
	if err != nil {
		return nil, err
	}

	switch db := s.db.(type) {
	case IDWriterLister:
		list, err := db.WatchIDWriters(ctx, field, isAuto)
		return writerGuard{s, list}.bound, err
	case DirtyIDReader:
		if isAuto {
			return dirtyIDGuard{dirtyGuard{s, db}, db, field}.bound, nil
		}
		return dirtyGuard{s, db}.bound, nil
	}
	return nil, nil
}

// dirtyIDGuard repeats the check of a dirtyGuard until the uncommitted rows below the bound have been
// committed or rolled back.
type dirtyIDGuard struct {
	dirtyGuard
	ids   DirtyIDReader
	field Field
}

// bound implements guard. After longestWait, it returns the value below the rows that are still open.
func (g dirtyIDGuard) bound(ctx context.Context, b bounds) (_ *columnar.Int128, hold cursorcheck.Hold, err error) {
	if err := g.ids.CheckDirtyIDs(ctx, g.relation, g.field); err != nil {
		return nil, hold, err
	}

	// A statement that is blocked later has values above the bound, so one negative answer is enough.
	mayHideRows := true
	logged := false
	for began := time.Now(); ; {
		if mayHideRows {
			mayHideRows, err = g.mayHideRows(ctx, b)
			hold = cursorcheck.Hold{Reason: "a statement on the table seems to wait for a row lock, and may have been given a lower cursor value", Overdue: true}
		}
		if err == nil && !mayHideRows {
			b.low, hold, err = g.dirtyGuard.bound(ctx, b)
		}

		waited := time.Since(began)
		if err != nil || hold.Reason == "" || waited >= longestWait {
			return b.low, hold, err
		}

		if !logged && waited >= time.Second {
			g.logWait("waiting, because "+hold.Reason, "at_most", longestWait)
			logged = true
		}
		if err := g.pause(ctx, pollInterval(waited)); err != nil {
			return nil, hold, err
		}
	}
}

// mayHideRows reports whether a blocked statement may hold a value within b. That takes a value without
// a committed row.
func (g dirtyIDGuard) mayHideRows(ctx context.Context, b bounds) (bool, error) {
	blocked, err := g.ids.HasBlockedStatement(ctx, g.relation)
	if err != nil || !blocked {
		return false, err
	}

	c := g.cursor
	b.low = cmp.Or(b.low, new(columnar.Int128)) // the server assigns values from 1
	isComplete := fmt.Sprintf("count(DISTINCT %s) = %s - (%s)", c.Expression, c.text(b.high), c.text(b.low))
	complete, err := g.ids.QueryCommitted(ctx, g.relation.Where(c.between(b.low, b.high)).Select(isComplete), g.relation.Args...)
	return complete != "1", err
}
