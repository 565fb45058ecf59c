// Package changes is the contract of a source that reads its server's log of changes.
//
// A run exports one window of whole transactions, and copies the tables that it cannot follow, as
// they are at the window's end. The position after the window commits with the rows.
package changes

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/logstatus"
	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/stage"
)

// Source is what a connector opens for a plan with Incremental.Changes. By itself it reads a snapshot,
// with the columns of a copy, and modifies nothing.
type Source interface {
	// Log does not connect. The result outlasts the source.
	Log() Log
}

// Log is a job's access to a server's log. From its first Begin until Close, other processes
// get stage.ErrBusy. It is not used concurrently.
type Log interface {
	// Next returns the tables of a plan, whose Begin reads a window. It does no I/O.
	Next(p plan.Plan, r Request) (Batch, error)
	// Status returns how long the server keeps the request's position, or nil if it has none.
	Status(ctx context.Context, r Request) (*logstatus.Status, error)
	// Holds reports whether a table now has a row with a value, given as text. It may scan the table.
	Holds(ctx context.Context, table tablename.Name, column, value string) (bool, error)
	io.Closer
}

// Subscription is a Log for which the server stores something, and keeps the changes until they are acknowledged.
type Subscription interface {
	// Acknowledge lets the server discard the log before a position. It is idempotent.
	Acknowledge(ctx context.Context, position json.RawMessage) error
	// Protect makes the subscription stop rejecting the application's writes, even if a table then needs a
	// copy. It returns *Unwritable for the tables that it cannot repair, which in a dry run are all.
	Protect(ctx context.Context, p plan.Plan, r Request) error
	// Drop removes the subscription, and returns what it has removed, or would remove in a dry run.
	Drop(ctx context.Context, r Request) ([]string, error)
	// Created describes what this Log has created on the server, or is "".
	Created() string
	// Undo removes that again.
	Undo(ctx context.Context) error
	// RestartFlags returns the flags that the job lacks to replace a lost subscription.
	RestartFlags() shell.Words
}

// Request asks for the window after a position.
type Request struct {
	StepBytes int64  // of changes, after which a window ends
	Job       string // gives the subscription its default name
	Owner     string // identifies the job's destinations
	From      json.RawMessage
	// Copy has the tables, by Ref, to copy again, after a truncate. Those that From lacks are copied anyway.
	Copy   map[string]bool
	Copies CopyRules
	// Shortcuts has, by Ref, the migrations that need not make a table diverge.
	Shortcuts map[string]migration.Shortcuts
	// Restart means that Copy has all tables, and that the subscription may be replaced.
	Restart bool
	// Inherits means that the subscription is the job's even if it was made for another Owner.
	Inherits bool
	Mirrors  Mirrors // may be nil
	TempDir  string
	Logger   *slog.Logger // for what Begin changes on the server
	// DryRun makes Begin only check. It then returns ErrDryRun, or the error that a run would have.
	DryRun bool
	// Compare makes Begin read the window up to a new snapshot, and give each table its changes and then a
	// copy of the partitions that From covers. It modifies nothing. A new or truncated table has diverged.
	Compare bool
}

// CopyRules says how a window treats the tables that need a copy. With the zero value, it copies all of
// them whole. The maps are by Ref.
type CopyRules struct {
	InSteps  bool // StepBytes also limits the copied rows
	MayDefer bool // a window that is full of changes may leave its copies to a later one

	Begun      map[string]int    // how many copies of a table the command has begun
	Paused     map[string]bool   // unfinished copies that must not advance
	FromEmpty  map[string]bool   // see plan.TableCopy
	NotInPlace map[string]string // why a table's mirrors cannot keep their earlier rows during a copy
}

// Mirrors has the rows of the followed tables at the request's position, by Ref. It is valid during Begin.
// Errors are those of a features.JointMirror.
type Mirrors interface {
	Search(ctx context.Context, table string, q features.Query) (FindFunc, error)
	// HasReferrers reports whether a mirror of the table has any; see features.JointMirror.
	HasReferrers(ctx context.Context, table string) (bool, error)
	// CheckBounds is that of features.JointMirror, for all mirrors of the table.
	CheckBounds(ctx context.Context, table string, bounds []migration.Bound) error

	// These combine the answers of all mirrors of a table; see stage.Mirror. ScanKeys returns JSON.
	Constraints(ctx context.Context, tables []string) (map[string]features.Constraints, error)
	HasRows(ctx context.Context, table string) (bool, error)
	ScanKeys(ctx context.Context, table string, scan stage.KeyScan, visit func(key [][]byte) error) ([]byte, error)
}

// FindFunc is features.Search.Find.
type FindFunc func(ctx context.Context, values [][][]byte, visit func(row [][]byte) error) error

// Batch is the tables of one window. Their rows have the columns that Columns returns.
type Batch interface {
	tableset.Source
	// Window is valid once Begin has succeeded or returned ErrDryRun.
	Window() Window
}

// Window describes what a Batch has read.
type Window struct {
	Position json.RawMessage // opaque, and without secrets
	Text     string          // the same, for users
	More     bool            // Position is before the moment at which the Log's first window was read
	Skipped  int64           // bytes of log between the two positions
	Age      time.Duration   // time between them
	// CompleteUntil is a time on the source's clock. Every transaction that had committed by then is before
	// Position. It is zero if the window proves no such time.
	CompleteUntil time.Time
	// Changed has the tables, by Ref, that have rows, or have gained or lost a column.
	Changed map[string]bool
	// Migrations has, by Ref, what the mirrors of changed tables must repeat before they take the rows.
	Migrations map[string]migration.Columns
	// Copies has the tables that need a copy, in the state in which this window leaves each.
	Copies []plan.TableCopy
	// MoreCopies means that another window would advance one of them.
	MoreCopies bool
	// Deferred means that the window has advanced none, because it was full of changes.
	Deferred bool
	// Noteworthy means that Position holds more news than an offset.
	Noteworthy bool
	Diagnosis  stage.Diagnosis // in a dry run: what an administrator should change on the server
	Warnings   []message.Message
}

// The errors of Begin, beside *Diverged.
var (
	ErrDryRun = errors.New("dry run")
	ErrRetry  = errors.New("a table was altered while the run started; run the job again once the migrations have ended")
	// ErrInUse is not stage.ErrBusy, because each further attempt would hold up the application.
	ErrInUse = errors.New("another transaction is using it")
)

// Diverged reports that the log does not lead from the position to the source's present rows.
type Diverged struct {
	Tables map[string]string // why, by Ref
	Log    string            // why the log as a whole is unusable; Tables is then empty

	// Discarded means that the server no longer has the log after the position, but shows no sign of a
	// restore or of being another server.
	Discarded bool
}

func (d *Diverged) Error() string {
	reasons := []string{d.Log}
	for _, table := range slices.Sorted(maps.Keys(d.Tables)) {
		reasons = append(reasons, "table "+table+": "+d.Tables[table])
	}
	return strings.TrimSpace(strings.Join(reasons, "\n"))
}

// Unsweepable reports that the keys of a table's mirror cannot be looked up at the source, so that the
// mirror cannot keep its rows during a copy in steps.
type Unsweepable struct {
	Table string // its Ref
	Err   error
}

func (u *Unsweepable) Error() string { return u.Err.Error() }

// Unwritable reports the tables whose updates and deletes a subscription rejects.
type Unwritable struct {
	Tables     []string
	Statements []string // that would repair them
}

// Problem is Error without the remedy.
func (u *Unwritable) Problem() string {
	return "the job's publication makes the application's updates and deletes of " + strings.Join(u.Tables, ", ") + " fail"
}

func (u *Unwritable) Error() string {
	return u.Problem() + ", and the job cannot repair that; have the publication's owner run: " + strings.Join(u.Statements, " ")
}
