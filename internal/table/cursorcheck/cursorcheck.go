// Package cursorcheck describes what a database source can verify about an incremental cursor, and
// the rows that a job has missed or is waiting for. Cursor values are as in source.Windowed.
package cursorcheck

import (
	"context"
	"log/slog"
	"time"
)

// Checker is a source.Windowed that compares cursors with the state of its server.
type Checker interface {
	// CheckPosition returns how the source has fallen behind a position, or nil. It fails if the
	// position is not a value of the cursor. It is called before Window.
	CheckPosition(ctx context.Context, p Position) (*Regression, error)
	// Lowest returns the source's lowest value of an integer cursor, or "". It is called after Window.
	Lowest(ctx context.Context) (string, error)
	// LogWaits makes Window log what it waits for.
	LogWaits(log *slog.Logger)
	// Held returns what Window has left for a later run although the lag has passed, or nil.
	Held() *Hold
	// Recent returns the number of rows that Window has left for a later run because the lag has not
	// passed for them.
	Recent() int64
}

// stopKey is the context key of the channel that ends a wait for rows to commit.
type stopKey struct{}

// WithStop returns a context under which a source stops waiting for rows to commit, and fails, once
// stop is closed. Unlike a cancellation, that interrupts no statement.
func WithStop(ctx context.Context, stop <-chan struct{}) context.Context {
	return context.WithValue(ctx, stopKey{}, stop)
}

// Stop returns the channel that WithStop has stored, or nil.
func Stop(ctx context.Context) <-chan struct{} {
	stop, _ := ctx.Value(stopKey{}).(<-chan struct{})
	return stop
}

// Position is the range Low < cursor <= High of a job's last commit. It is empty if that commit only
// set the position.
type Position struct {
	Low, High string
	Accepted  string        // Regression.Highest when an operator set High above it
	Age       time.Duration // of the commit's snapshot
}

// Regression is a source that is behind a position.
type Regression struct {
	Kind    Kind   // Regressed or AheadOfClock
	Highest string // the server's time, or the source's highest value, which is "" if it is empty
	Reused  bool   // new rows are known to receive values that the position has passed
}

// Hold describes committed rows that are older than the lag but cannot be exported yet.
type Hold struct {
	Rows    int64  `json:"rows"`
	Reason  string `json:"reason"`
	Overdue bool   `json:"overdue,omitempty"` // the transaction is older than ten lags or waits, or its age is unknown
}

// Kind is the cause of a Loss.
type Kind string

// The kinds of losses. Their values are stored and appear in JSON output.
const (
	LateRows     Kind = "late_rows"      // rows appeared in a range that had been exported
	Regressed    Kind = "regressed"      // the source assigns values again that the position has passed
	AheadOfClock Kind = "ahead_of_clock" // the position was later than the server's time
	LostFiles    Kind = "lost_files"     // a restored destination lacks source files that are gone too
	StaleRows    Kind = "stale_rows"     // a migration has changed the values of rows that the position has passed

	Emptied        Kind = "emptied"         // an upserted table was emptied or recreated
	DeclaredLost   Kind = "declared_lost"   // an operator has given up the staged rows of a committed run
	ReusedID       Kind = "reused_id"       // another row seems to have the ID of the last exported one
	ReplacedSource Kind = "replaced_source" // the source table was replaced or reloaded
)

// Loss is a range After < cursor <= Through of which a job has missed rows, or may have.
type Loss struct {
	Table   string `json:"table,omitempty"` // only in the results of a job of many tables
	Kind    Kind   `json:"kind"`
	Rows    int64  `json:"rows,omitempty"` // a lower bound; 0 if unknown
	After   string `json:"after,omitempty"`
	Through string `json:"through"`
	Highest string `json:"highest,omitempty"` // as in Regression
	Files   string `json:"files,omitempty"`   // names the first of LostFiles, whose Through is a run
	Change  string `json:"change,omitempty"`  // that has caused StaleRows
	To      string `json:"to,omitempty"`      // the destination that was Emptied
}
