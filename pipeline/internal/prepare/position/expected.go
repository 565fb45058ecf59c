package position

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/internal/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// Expecter reads the rows that a job's upserted tables should have at its position. It modifies nothing.
type Expecter interface {
	// Expect takes a snapshot, and describes all tables. The skipped ones are left out of the first result.
	Expect(ctx context.Context, j *Job, from Start) (*request.Tables, []*Expected, error)
	// Repair returns the command that has some tables exported again.
	Repair(j *Job, tables []*request.Table) string
	Release()
}

// Expected is a table whose source has the rows for a features.Comparison.
type Expected struct {
	*request.Table
	Skipped   string // why it cannot be compared now, or ""
	Exempt    bool   // it is skipped because it has no rows behind a position
	Pending   bool   // the next run exports to it
	KeepsRows bool   // its destinations keep rows that the source no longer has
	// ReadPending, unless it is nil, switches the source to the rows whose keys are to be set aside.
	ReadPending func(context.Context) error
}

// CheckUnmoved fails if a run has committed since a Start was found.
func (j *Job) CheckUnmoved(ctx context.Context, from Start) error {
	tail, err := j.Ledger.Key(from.Sequence, j.Again).Tail(ctx)
	if err == nil && tail.Mark != nil && tail.Mark.Run != from.Previous.Begun.Run {
		return outcome.Failf(outcome.Locked, "", "run %s has changed the tables during the comparison; repeat it between two runs", tail.Mark.Run)
	}
	return err
}

// CursorExpecter is the Expecter of a cursor job.
type CursorExpecter struct{}

// boundedSource is a snapshot that can be read for one range of its cursor after another.
type boundedSource interface {
	// Between restricts it to low < cursor <= high, where "" is no bound, and reports whether that has rows.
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

// bound restricts a table's source to the rows that its position has passed, or skips the table.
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
	e.Pending, err = src.Between(ctx, at.High, "")
	if err != nil {
		return err
	}
	e.ReadPending = func(ctx context.Context) error {
		_, err := src.Between(ctx, at.High, "")
		return err
	}
	_, err = src.Between(ctx, cursorValue(e.Plan.Incremental.Start), at.High)
	return err
}

// Repair implements Expecter.
func (CursorExpecter) Repair(j *Job, tables []*request.Table) string {
	flags := map[string]string{} // by starting position
	for _, t := range tables {
		start := cmp.Or(t.Plan.Incremental.Start, plan.StartBeginning)
		if t.Name == "" {
			return j.moveCommand(start)
		}
		flags[start] += "--for-table " + shell.Quote(tablename.Exact(t.Name)) + " "
	}
	var commands []string
	for _, start := range slices.Sorted(maps.Keys(flags)) {
		commands = append(commands, j.AmendCommand(flags[start]+"--move-to", start))
	}
	return strings.Join(commands, " && ")
}

// Release implements Expecter.
func (CursorExpecter) Release() {}
