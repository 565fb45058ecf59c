package position

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// A destination can lack rows that a position has passed, because it was emptied or because a run was
// declared lost. The source may no longer have them, so the job records a loss and leaves the choice
// between reading again and accepting it to the operator. A change capture job copies the table instead.

// memberRows is what the destinations of one of many tables still have of the rows behind a position.
type memberRows struct {
	history.RowCheck
	lost *history.Loss // a destination that was dropped or rolled back, which stops the table; or nil
}

// checkMember checks whether the destinations of one of many tables still have the rows that its
// position has passed.
func (j *Job) checkMember(ctx context.Context, t *request.Table, at *plan.TablePosition) (memberRows, error) {
	if at.LastRows == "" {
		return memberRows{}, nil
	}

	ledger, err := j.Ledger.OpenMember(ctx, t.Plan.RowSinks())
	defer ledger.Release()
	if err != nil {
		return memberRows{}, err
	}

	losses, err := ledger.MemberLosses(ctx, at.Sinks, at.LastRows, nil)
	if err != nil {
		return memberRows{}, err
	}
	if loss, refused := blockingLoss(losses); refused {
		return memberRows{lost: &loss}, nil
	}

	check, err := ledger.CheckRows(ctx, at.LastRows)
	return memberRows{RowCheck: check}, err
}

// checkOnlyTable records a loss in a step if the destination of a job's only table has been emptied.
func (j *Job) checkOnlyTable(ctx context.Context, step *Step) error {
	if j.Plan.ManyTables() || j.Plan.CapturesChanges() || j.Exceptions.Copies[""] {
		return nil
	}

	check, err := j.Ledger.CheckRows(ctx, step.To.LastRows)
	if err != nil {
		return err
	}
	for _, t := range step.Tables.All {
		t.Populated = check.Populated
	}

	losses, added := addEmptied(step.History.Losses, check)
	step.History.Losses = losses
	step.Changed = step.Changed || added
	j.Cursors[""] = request.CursorFindings{Losses: losses, Held: j.Cursors[""].Held}
	return nil
}

// addEmptied adds a loss if a check has found an emptied table. added is false if there is no such
// table, or if the loss was already recorded.
func addEmptied(losses []cursorcheck.Loss, check history.RowCheck) (_ []cursorcheck.Loss, added bool) {
	if len(check.Emptied) == 0 {
		return losses, false
	}
	return cursorcheck.Add(losses, cursorcheck.Loss{Kind: cursorcheck.Emptied, To: check.Emptied[0].Sink.To})
}

// acceptEmptied makes a position stop relying on earlier rows if its table is empty, so that the next run
// does not report the accepted loss again.
func (j *Job) acceptEmptied(ctx context.Context, at *history.Position) error {
	check, err := j.Ledger.CheckRows(ctx, at.LastRows)
	if len(check.Emptied) > 0 {
		at.LastRows = ""
	}
	return err
}

// addLostRun records a loss in the position of a commit whose staged rows were declared lost. The
// loss is the range of the cursor or bookmark that the commit read, for each affected table. It
// reports whether it has added any. Positions of files and logs are left unchanged.
func (j *Job) addLostRun(ctx context.Context, at *history.Position, commit *runstate.State) (added bool) {
	if at.Cursor == "" || at.Cursor == runstate.LogCursor {
		return false
	}

	if at.Cursor != runstate.TableCursors {
		read := commit.Begun.Position
		at.Losses, added = cursorcheck.Add(at.Losses, cursorcheck.Loss{Kind: cursorcheck.DeclaredLost, After: read.Low, Through: read.High})
		return added
	}

	lost := j.Ledger.LostTables(ctx, commit.Begun)
	for _, record := range at.Tables {
		if read := record.Position; read != nil && lost[record.Table] {
			read.Losses, _ = cursorcheck.Add(read.Losses, cursorcheck.Loss{Kind: cursorcheck.DeclaredLost, After: read.Low, Through: read.High})
			added = true
		}
	}
	return added
}
