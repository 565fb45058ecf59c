package export

import (
	"cmp"
	"context"

	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// moveTables is move for many tables. It applies to those that the amendment names, or to all.
func (n *positioner) moveTables(ctx context.Context, own ownSequence) (position history.Position, err error) {
	change := n.request.Plan.Amendment
	if position.Cursor = runstate.TableCursors; own.open() {
		if err := n.settleIfIntact(ctx, own.Key, own.Mark); err != nil {
			return position, err
		}
		position.Tables = history.TablesAfter(own.Mark.State())
	}
	var earlier map[string]*plan.TablePosition
	if export, invalid := runstate.ParseToken(change.MoveTo); invalid == nil {
		then, err := n.moveToRun(ctx, own, tableCursors{}, export)
		if err != nil {
			return position, err
		}
		if change.Tables == nil && !own.open() {
			return then, nil
		}
		earlier = map[string]*plan.TablePosition{}
		for _, r := range then.Tables {
			earlier[r.Table] = r.Position
		}
	}
	if err := n.listTables(ctx, position.Tables); err != nil {
		return position, err
	}
	n.tables.leaveOut(func(t *tableRun) bool { return t.request.Plan.Source.Cursor == nil })
	if err := n.tables.choose(change.Tables, "the job's tables that have a cursor"); err != nil {
		return position, err
	}
	err = n.tables.each(ctx, func(t *tableRun, ctx context.Context) error { return t.move(ctx, change.MoveTo, earlier) })
	if change.Tables == nil && (earlier != nil || change.MoveTo == plan.StartBeginning) {
		n.moveAbsent(earlier)
	}
	n.request.found.cursors = map[string]cursorFindings{}
	for _, t := range n.tables.left { // their losses remain
		if at := t.record.Position; at != nil && t.request.Plan.Source.Cursor != nil {
			n.request.found.cursors[t.table.Ref] = cursorFindings{losses: at.Losses}
		}
	}
	position.Tables, n.tables = n.tables.records(), nil
	return position, err
}

// moveAbsent moves the tables that the source lacks to their positions in earlier, or else to the
// beginning. One that returns would otherwise skip the rows that the move is meant to export again.
func (n *positioner) moveAbsent(earlier map[string]*plan.TablePosition) {
	for i, r := range n.tables.absent {
		if r.Position != nil {
			n.tables.absent[i].Position = cmp.Or(earlier[r.Table], &plan.TablePosition{Cursor: r.Position.Cursor, Run: n.request.Run})
		}
	}
}

// move sets a table's position to a value of --move-to. If that is a run, earlier has its positions.
func (t *tableRun) move(ctx context.Context, to string, earlier map[string]*plan.TablePosition) error {
	var from *plan.TablePosition // whose value the table takes
	switch {
	case t.record.Position == nil && (to == currentPosition || earlier != nil && earlier[t.table.Ref] == nil):
		return nil // its first run checks for earlier exports
	case earlier != nil:
		from, to = earlier[t.table.Ref], cmp.Or(t.request.Plan.Incremental.Start, plan.StartBeginning)
	case to == currentPosition:
		from = t.record.Position
	}
	at := &plan.TablePosition{Cursor: t.request.Plan.Source.Cursor.Column, Run: t.request.Run}
	if from != nil {
		if err := t.inherit(ctx, at, from, to == currentPosition); err != nil {
			return err
		}
	} else if to != plan.StartBeginning {
		at.High = to
	}
	n := &positioner{newRun: t.newRun}
	if err := n.checkCursorValue(ctx, at.High); err != nil {
		return err
	}
	if at.Accepted = n.history.Accepted; to == currentPosition && at.Accepted != "" {
		at.High, at.Accepted = at.Accepted, ""
	}
	if at.Low, t.record.Position = at.High, at; earlier == nil { // a run's position may be of the table that was missing
		t.record.Missing = ""
	}
	return nil
}

// inherit gives a new position the value of another. It still relies on that one's rows, unless a
// destination has lost them and the operator accepts that.
func (t *tableRun) inherit(ctx context.Context, at, from *plan.TablePosition, acceptLoss bool) error {
	if from.Cursor != at.Cursor {
		return outcome.Failf(outcome.Usage, "", "that position is a value of cursor %q, not of %q; set a value of the new one with `%s`", from.Cursor, at.Cursor, t.moveTo("VALUE"))
	}
	if at.High = from.High; from.LastRows == "" {
		return nil
	}
	_, loss, err := t.exporter.lossAt(ctx, t.request.Plan.RowSinks(), from.Sinks, from.LastRows, t.readOnly)
	if loss == "" || !acceptLoss {
		at.LastRows, at.Sinks = from.LastRows, from.Sinks
	}
	return err
}
