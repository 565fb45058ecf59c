// Package tableset describes the tables of a job that exports many, and gives each its own plan.
//
// masks.go fits the job's * EXCLUDE and * REPLACE to each table, and mask_renames.go keeps a
// column masked after a rename, or stops its table.
package tableset

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// Table is a table or view that a job selects.
type Table struct {
	tablename.Name
	// Ref is the value of plan.Source.Table that reads it. It is shown to users and identifies the table
	// from run to run, so it depends only on the name and the URL.
	Ref        string
	ID         string // survives renaming; "" if the server has none
	Bytes      int64  // an estimate of its size, for comparison with the others; 0 if unknown
	Rows       int64  // an estimate; 0 if unknown
	IsView     bool
	PrimaryKey []string    // in key order
	Unique     []UniqueKey // those that a log can use besides the primary key, the best first
	NotNull    []string
	Inexact    []string // floating-point and nested columns
	Dates      []string // columns that can have the date 0000-00-00
	Long       []string // columns whose values may exceed what a destination can index
	Columns    []string
	Numbers    map[string]int // of Columns, as in origin.Column; nil if the server has none
	MayFilter  bool           // it is a view, or row-level security applies to it
	Unreadable error          // why the role cannot read it, and the fix; nil if it can

	// IsWorkTable means that only a wildcard selects it, and that it is named after another table of its
	// schema as gh-ost and pt-online-schema-change name their work tables.
	IsWorkTable bool

	Indexes       []tabledef.Index // listed only for keep_definitions
	Partitions    []string         // the IDs of those that could be listed as tables if they were detached
	OmitsChildren bool             // a query of it also returns the rows of inheriting tables, but its export does not
}

// LockLimit is how long a job that postpones tables waits for one that is locked, unless its session has a
// shorter limit.
const LockLimit = time.Minute

// ErrLocked marks the failure of a table that has been locked for that long.
var ErrLocked = errors.New("another transaction has kept it locked")

// UniqueKey is an index on NOT NULL columns that covers all rows, and that each statement checks at once.
type UniqueKey struct {
	Name    string // quoted
	ID      string // changes when it is created again; "" if the server has none
	Columns []string
}

// Listing is what a job's patterns select.
type Listing struct {
	Tables    []Table  // sorted by Ref
	Unmatched []string // the patterns of plan.Source.Tables that select nothing
	Warnings  []message.Message
}

// Source is what a connector opens for a plan with Source.Tables. Its methods from source.Snapshot
// fail, apart from Close, which ends the snapshot and closes every table.
type Source interface {
	source.Snapshot
	// List reads the catalog. It locks nothing.
	List(ctx context.Context) (Listing, error)
	// Begin chooses the upper bound of every cursor, waiting for all of them together, then locks all
	// tables and takes one snapshot. It is called once, after List, and returns a source for each request.
	//
	// These sources may be used concurrently with each other, and never end the snapshot. They have the
	// optional interfaces of a single table's, except those for ranges. Window takes the request's Low
	// and returns at once. A fixed number of connections serves them all, so Open waits while
	// max(1, Subtasks) readers are open, or one if the server cannot share a snapshot between connections.
	// Split returns one part in that case.
	Begin(ctx context.Context, tables []Request, log *slog.Logger) ([]source.Snapshot, error)
}

// Request asks for one table of a snapshot.
type Request struct {
	Table Table
	Plan  plan.Plan // with Source.Table
	// Replaced is the next value of plan.TableRecord.Replaced, once the table has been exported.
	Replaced bool
	Low      string // the position of Plan.Source.Cursor, as in source.Windowed
}
