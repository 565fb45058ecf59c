package export

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/shell"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// tableCursors is the position of a job of many tables: a cursor value for each that has a cursor. The
// others are exported whole by every run.
type tableCursors struct{ cursor }

func (tableCursors) at(context.Context, *positioner, string) (history.Position, error) {
	return history.Position{Cursor: runstate.TableCursors}, nil
}

// advance takes the snapshot, and leaves out the tables that have no new rows.
func (tableCursors) advance(ctx context.Context, n *positioner, position *history.Position) (bool, error) {
	if err := n.listTables(ctx, position.Tables); err != nil {
		return false, err
	}
	if err := n.tables.each(ctx, (*tableRun).checkPosition); err != nil {
		return false, err
	}
	if err := n.beginSnapshot(ctx); err != nil {
		return false, err
	}
	if err := n.tables.each(ctx, (*tableRun).advance); err != nil {
		return false, err
	}
	found := n.request.found
	found.cursors, n.repositioned = map[string]cursorFindings{}, n.repositioned || len(found.missing) > 0
	for _, t := range n.tables.all {
		found.cursors[t.table.Ref], n.repositioned = t.request.found.cursor, n.repositioned || t.repositioned
	}
	n.tables.leaveOut(func(t *tableRun) bool { return t.idle })
	position.Tables = n.tables.records()
	return len(n.tables.all) > 0, nil
}

// checkPosition makes sure that a table can continue from its position, or gives it its first.
func (t *tableRun) checkPosition(ctx context.Context) error {
	p, at := t.request.Plan, t.record.Position
	switch {
	case p.Source.Cursor == nil:
		t.record.Position = nil
		return nil
	case at == nil:
		return t.firstPosition(ctx)
	case at.Cursor != p.Source.Cursor.Column:
		return outcome.Failf(outcome.Usage, "", "it is exported by cursor %q, which cannot change to %q; restore it, or set a value of the new one with `%s`",
			at.Cursor, p.Source.Cursor.Column, t.moveTo("VALUE"))
	case at.LastRows == "":
		return nil
	}
	sink, loss, err := t.exporter.lossAt(ctx, p.RowSinks(), at.Sinks, at.LastRows, t.readOnly)
	if loss == "" {
		return err
	}
	return outcome.Failf(outcome.NeedsIntervention, t.moveTo(plan.StartBeginning), "destination %s %s, so it lacks rows that this job has already exported. Nothing was exported. "+
		"To continue without them, run `%s`. Otherwise empty the table's destinations, unless they are upserted, and move its position back", sink.To, loss, t.moveTo(currentPosition))
}

// firstPosition starts a table at its start_from. Without one, its destinations must not have rows that
// it would add again.
func (t *tableRun) firstPosition(ctx context.Context) error {
	p := t.request.Plan
	start, _ := cursor{}.at(ctx, &positioner{newRun: t.newRun}, p.Incremental.Start) // it cannot fail
	t.record.Position, t.joins = &plan.TablePosition{Cursor: start.Cursor, Low: start.High, High: start.High}, true
	var ahead, behind tableEnd
	for _, s := range p.RowSinks() {
		if s.Upserts() || p.Incremental.Start != "" {
			continue
		}
		manifests, err := t.exporter.manifestsAt(ctx, s)
		if err != nil {
			return err
		}
		end := tableEnd{to: s.To}
		for _, m := range manifests {
			if m.Rows > 0 && m.Run > end.run {
				end.value, end.run = history.CursorValue(m, start.Cursor, "VALUE"), m.Run
			}
		}
		if end.run > ahead.run {
			ahead = end
		}
		if behind.to == "" || end.run < behind.run {
			behind = end
		}
	}
	if ahead.run == "" {
		return nil
	}
	gap := ""
	if behind.run != ahead.run {
		gap = ", which may leave " + behind.to + " without the earlier rows"
	}
	return outcome.Failf(outcome.Usage, "", "it has no position, but %s has earlier exports, such as run %s. To continue after their last cursor value%s, run `%s`. "+
		"To export everything, which duplicates the rows that are there, run `%s`", ahead.to, ahead.run, gap, t.moveTo(ahead.value), t.moveTo(plan.StartBeginning))
}

// tableEnd is the last export with rows that one of a table's sinks shows.
type tableEnd struct {
	to, value string
	run       runstate.Token
}

// advance is cursor.advance for one table, if it has a cursor.
func (t *tableRun) advance(ctx context.Context) error {
	at := t.record.Position
	if at == nil {
		return nil
	}
	same, err := t.checkReturn(ctx)
	if err != nil {
		return err
	}
	n := &positioner{newRun: t.newRun}
	position := history.Position{Cursor: at.Cursor, High: at.High, Accepted: at.Accepted}
	if !t.joins {
		position.Table = at
	}
	n.begun.Position, n.history.Losses = &runstate.Position{Cursor: at.Cursor}, at.Losses
	found, err := cursor{}.advance(ctx, n, &position)
	if err != nil {
		return err
	}
	n.begun.Position.High, at.Losses, at.Accepted = position.High, n.history.Losses, n.history.Accepted
	if t.repositioned = n.repositioned; found || t.joins || n.repositioned {
		at.Low, at.High, at.Run, at.Read = n.begun.Position.Low, position.High, t.request.Run, 0
	}
	if t.record.Missing != "" && (same || found) { // an empty table may yet be filled below its position
		t.exporter.Log.Warn("the table is back in the source, and continues after its position", "cursor", at.Cursor, "position", n.begun.Position.Low)
		t.record.Missing, t.repositioned = "", true
	}
	if t.idle = !found && !t.joins; t.idle {
		t.warnAboutSource()
	}
	return nil
}

// moveTo formats the command that moves the table's position.
func (t *tableRun) moveTo(value string) string { return t.exporter.moveTable(t.table.Ref, value) }

func (exporter *Exporter) moveTable(table, value string) string {
	if table == "" {
		return exporter.amend("--move-to", value)
	}
	return exporter.amend("--for-table "+shell.Quote(table)+" --move-to", value)
}
