package position

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/runstate"
)

// Expecter reads the rows that a job's upserted tables should have at its position, so that verify
// --source can compare them. It modifies nothing.
type Expecter interface {
	// Expect takes a snapshot of the source. It returns the tables that can be compared, and a
	// description of every table, including the skipped ones.
	Expect(ctx context.Context, j *Job, from Start) (*request.Tables, []*Expected, error)

	// Repair returns the command that makes the job export the given tables again.
	Repair(j *Job, tables []*request.Table) string

	// Release frees whatever Expect still holds at the source.
	Release()
}

// Expected is a table whose source yields the rows that its destinations should have. The rows go
// to a stage.Comparison.
type Expected struct {
	*request.Table
	Skipped   string // why the table cannot be compared now, or ""
	Exempt    bool   // the table is skipped because no position covers any of its rows
	Pending   bool   // the next run has rows to export for the table
	KeepsRows bool   // its destinations keep rows that the source no longer has

	Warnings []message.Message // from the source, as of columns that are not exported and so not compared

	// ReadPending switches the source to the rows that the next run will export, whose keys the
	// comparison must skip. It may be nil.
	ReadPending func(context.Context) error
}

// CheckUnmoved fails if a run has committed since the position from was read, which invalidates a
// comparison at that position.
func (j *Job) CheckUnmoved(ctx context.Context, from Start) error {
	tail, err := j.Ledger.Key(from.Sequence, j.Again).Tail(ctx)
	if err == nil && tail.Mark != nil && tail.Mark.Run != from.Previous.Begun.Run {
		return outcome.Failf(outcome.Locked, nil, "run %s has changed the tables during the comparison; repeat it between two runs",
			tail.Mark.Run).Because(cause.LostRace)
	}
	return err
}

// CursorExpecter is the Expecter of a cursor job.
type CursorExpecter struct{}

// boundedSource is a snapshot that can be read for one range of its cursor after another.
type boundedSource interface {
	// Between restricts the snapshot to low < cursor <= high, and reports whether that range has
	// rows. An empty string means no bound.
	Between(ctx context.Context, low, high string) (bool, error)
}

// Expect implements Expecter.
func (CursorExpecter) Expect(ctx context.Context, j *Job, from Start) (_ *request.Tables, all []*Expected, _ error) {
	tables := j.Stay(from).Tables
	if err := tables.List(ctx, from.At.Tables, from.Previous); err != nil {
		return nil, nil, err
	}
	if err := tables.TakeSnapshotNow(ctx); err != nil {
		return nil, nil, err
	}

	skipped := map[*request.Table]bool{}
	for _, t := range tables.All {
		e := &Expected{Table: loadCursor(t, from).Table, KeepsRows: true}
		if err := restrictToExported(ctx, e, from.Previous); err != nil {
			return nil, nil, streams.Named(t.Name, outcome.SourceFailure(err))
		}
		all = append(all, e)
		skipped[t] = e.Skipped != ""
	}

	tables.LeaveOut(func(t *request.Table) bool { return skipped[t] })
	return tables, all, nil
}

// restrictToExported restricts a table's source to the rows that its position has passed, and fills
// in e. It sets e.Skipped if the table cannot be compared. previous is the job's last commit.
func restrictToExported(ctx context.Context, e *Expected, previous *runstate.State) error {
	at, column := e.Record.Position, e.Plan.Source.Cursor
	src, ok := e.Source.(boundedSource)
	switch {
	case column == nil || !ok:
		e.Skipped, e.Exempt = "it has no cursor, so every run exports all of it", true
		return nil
	case at == nil || at.High == "" || at.Cursor != column.Column:
		e.Skipped, e.Exempt = "its cursor has passed no rows", true
		return nil
	}

	migrated, err := mayBeStale(ctx, e.Table, previous)
	if migrated || err != nil {
		e.Skipped = "its columns have changed since the last run"
		return err
	}

	// The rows after the position are pending.
	e.Pending, err = src.Between(ctx, at.High, "")
	if err != nil {
		return err
	}
	e.ReadPending = func(ctx context.Context) error {
		_, err := src.Between(ctx, at.High, "")
		return err
	}

	// Each call of Between replaces the range, so the exported range must be selected last.
	_, err = src.Between(ctx, cursorValue(e.Plan.Incremental.Start), at.High)
	return err
}

// Repair returns the command that moves the tables back to their starting positions. It chains
// several commands if those positions differ.
func (CursorExpecter) Repair(j *Job, tables []*request.Table) string {
	flags := map[string]shell.Words{} // the --for-table flags, by starting position
	for _, t := range tables {
		start := cmp.Or(t.Plan.Incremental.Start, plan.StartBeginning)
		if t.Name == "" {
			return j.moveCommand(start).String()
		}
		flags[start] = flags[start].With("--for-table %s", tablename.Exact(t.Name))
	}

	var commands []string
	for _, start := range slices.Sorted(maps.Keys(flags)) {
		commands = append(commands, j.PositionCommand("%s --move-to %s --yes", flags[start], start).String())
	}
	return strings.Join(commands, " && ")
}

// Release implements Expecter.
func (CursorExpecter) Release() {}
