package position

import (
	"cmp"
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// moveMembers applies --move-to to a job of many tables, and returns the new position. It moves the
// members (tables) that --for-table names, or else all that have a cursor.
func (a *amendment) moveMembers(ctx context.Context) (history.Position, error) {
	change, at := a.Plan.Amendment, history.Position{Cursor: runstate.TableCursors}
	if a.own.holdsPosition() {
		at.Tables = history.TablesAfter(a.own.Mark.State())
	}
	if a.Partial { // the tables that are not moved keep their losses
		a.addLostRun(ctx, &at, a.Previous)
	}

	// If --move-to names a run, find the position that each table had after that run.
	var earlier map[string]*plan.TablePosition
	if export, parseErr := runstate.ParseToken(change.MoveTo); parseErr == nil {
		then, err := a.moveToRun(ctx, export)
		if err != nil {
			return at, err
		}
		if change.Records != nil && change.Records.Tables != "" { // the exported rows stay at the former path
			then.Tables = withoutRows(then.Tables)
		}
		if change.Tables == nil && !a.own.holdsPosition() {
			return then, nil
		}
		earlier = map[string]*plan.TablePosition{}
		for _, r := range then.Tables {
			earlier[r.Table] = r.Position
		}
	}

	tables := a.step.Tables
	if err := tables.List(ctx, at.Tables, a.Previous); err != nil {
		return at, err
	}
	tables.LeaveOut(func(t *request.Table) bool { return t.Plan.Source.Cursor == nil })
	if err := tables.Choose(change.Tables, "the job's tables that have a cursor"); err != nil {
		return at, err
	}
	err := request.Each(ctx, tables.All, func(ctx context.Context, t *request.Table) error { return a.moveMember(ctx, t, earlier) })

	// Move the absent tables back too. A table that returns would otherwise skip the rows that the
	// move is meant to export again.
	goesBack := earlier != nil || change.MoveTo == plan.StartBeginning
	for i, r := range tables.Absent {
		if change.Tables == nil && goesBack && r.Position != nil {
			tables.Absent[i].Position = cmp.Or(earlier[r.Table], &plan.TablePosition{Cursor: r.Position.Cursor, Run: a.Run})
		}
	}

	// Keep reporting the losses of the tables that are not moved.
	for _, t := range tables.Left {
		if t.Record.Position != nil && t.Plan.Source.Cursor != nil {
			a.Cursors[t.Name] = request.CursorFindings{Losses: t.Record.Position.Losses}
		}
	}

	at.Tables = tables.Records()
	return at, err
}

// withoutRows returns a copy of records whose positions rely on no earlier rows, so that later runs
// do not expect those rows at the destinations.
func withoutRows(records []plan.TableRecord) []plan.TableRecord {
	records = slices.Clone(records)
	for i, r := range records {
		if r.Position != nil {
			at := *r.Position
			at.LastRows, at.Sinks = "", nil
			records[i].Position = &at
		}
	}
	return records
}

// moveMember sets a table's position to the value of --move-to. If that value is a run ID, earlier
// has that run's positions by table; otherwise it is nil.
func (j *Job) moveMember(ctx context.Context, t *request.Table, earlier map[string]*plan.TablePosition) error {
	to := j.Plan.Amendment.MoveTo

	// With a run ID or "current", the table inherits the value of an existing position, from.
	var from *plan.TablePosition
	inherits := true
	switch {
	case earlier != nil:
		from = earlier[t.Name]
		to = cmp.Or(t.Plan.Incremental.Start, plan.StartBeginning) // applies if the run lacked the table
	case to == plan.CurrentPosition:
		from = t.Record.Position
	default:
		inherits = false
	}
	if inherits && from == nil && t.Record.Position == nil {
		return nil // leave the table without a position, so that its first run checks for earlier exports
	}

	at := &plan.TablePosition{Cursor: t.Plan.Source.Cursor.Column, Run: t.Run, High: cursorValue(to)}
	if from != nil {
		if from.Cursor != at.Cursor {
			return outcome.Failf(outcome.Usage, nil,
				"that position is a value of cursor %q, not of %q; set a value of the new one with `%s`",
				from.Cursor, at.Cursor, t.MoveCommand(t.Name, "VALUE")).Because(cause.OtherCursor)
		}
		rows, err := j.checkMember(ctx, t, from)
		if err != nil {
			return err
		}

		at.High = from.High

		// The position keeps relying on the exported rows, unless "current" accepts their loss.
		lost := rows.lost != nil || len(rows.Emptied) > 0
		acceptsLoss := lost && to == plan.CurrentPosition
		if !acceptsLoss {
			at.LastRows, at.Sinks = from.LastRows, from.Sinks
		}
	}

	// If the source is behind the position, "current" lowers the position to the source's highest
	// value. Any other move records that the operator has accepted the gap.
	highest, err := checkCursorValue(ctx, t.Request, at.High)
	if err != nil {
		return err
	}
	if to == plan.CurrentPosition {
		at.High = cmp.Or(highest, at.High)
	} else {
		at.Accepted = highest
	}

	at.Low = at.High
	t.Record.Position = at

	// A table that was missing stays marked after a move to a run, because that run's position may
	// belong to the table that disappeared, and not to the one that has its name now.
	if earlier == nil {
		t.Record.Missing = ""
	}
	return nil
}
