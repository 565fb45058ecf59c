package export

import (
	"cmp"
	"context"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// The evidence for a loss disappears as the source and the position move on. So the run that finds
// one commits it, even without new rows, and each commit copies it until an operator moves the position.

// cursorFindings is what a request has learned about a cursor, which its result reports.
type cursorFindings struct {
	losses []cursorcheck.Loss
	held   *cursorcheck.Hold
}

func (n *positioner) addLoss(loss cursorcheck.Loss) {
	var added bool
	n.history.Losses, added = cursorcheck.Add(n.history.Losses, loss)
	n.repositioned = n.repositioned || added
}

// checkRegression records a loss if the source has fallen behind the position.
func (n *positioner) checkRegression(ctx context.Context, checker cursorcheck.Checker, position *history.Position) error {
	last := cursorcheck.Position{Low: position.High, High: position.High, Accepted: position.Accepted}
	if r := lastRange(*position); r != nil {
		last.Low, last.Age = r.low, n.exporter.Retry.Now().Sub(r.run.Began())
	}
	behind, err := checker.CheckPosition(ctx, last)
	if err != nil || behind == nil {
		return err
	}
	if n.previous == nil && position.Table == nil { // the user has chosen it
		n.exporter.Log.Warn("the starting position is above the source's highest cursor value or its clock, so new rows up to it will not be exported", "highest", behind.Highest, "position", position.High)
		position.Accepted = behind.Highest
		return nil
	}
	loss := cursorcheck.Loss{Kind: behind.Kind, Through: position.High, Highest: behind.Highest}
	if behind.Kind == cursorcheck.AheadOfClock {
		loss.After = last.Low
	} else if !behind.Reused {
		loss.After = behind.Highest
	}
	n.addLoss(loss)
	return nil
}

// committedRange is the range low < cursor <= high of a commit. Its snapshot had read records after from.
type committedRange struct {
	run             runstate.Token
	low, high, from string
	read            int64
}

// lastRange returns the range that ends at a position, or nil.
func lastRange(p history.Position) *committedRange {
	if t := p.Table; t != nil {
		return &committedRange{t.Run, t.Low, t.High, t.Low, t.Read}
	}
	if p.Last == nil {
		return nil
	}
	b := p.Last.Begun
	from, read := snapshotRead(p.Last)
	return &committedRange{b.Run, b.Position.Low, b.Position.High, from, read}
}

// recount records a loss if a range, which may be nil, has more rows than its commit read.
func (n *positioner) recount(ctx context.Context, windowed source.Windowed, last *committedRange) error {
	if last == nil || last.low == last.high {
		return nil
	}
	rows, err := windowed.Count(ctx, last.from, last.high)
	if late := rows - last.read; err == nil && late > 0 {
		n.addLoss(cursorcheck.Loss{Kind: cursorcheck.LateRows, Rows: late, After: last.from, Through: last.high})
	}
	return err
}

func (n *positioner) logHold(held *cursorcheck.Hold) {
	switch {
	case held == nil:
	case held.Overdue:
		n.exporter.Log.Warn("the position cannot advance further: "+held.Reason+"; end that transaction, or increase --lag if such transactions are normal", "held_back_rows", held.Rows)
	default:
		n.exporter.Log.Info("rows are held back for a later run: "+held.Reason, "held_back_rows", held.Rows)
	}
}

// reportCursor adds a cursor job's known losses and held rows to the request's result.
func (exporter *Exporter) reportCursor(req Request, r *outcome.Result) {
	if req.Plan.Source.Cursor == nil || r.Code != outcome.Done {
		return
	}
	found := req.found.cursor
	if s := r.State(); s != nil {
		if h := plan.HistoryOf(s.Begun); h != nil {
			found.losses = h.Losses
		}
	}
	r.Losses, r.Held = found.losses, found.held
	for _, loss := range found.losses {
		r.Warnings = append(r.Warnings, exporter.lossWarning(loss, found.losses))
	}
}

// lossWarning describes one of a cursor's losses and the ways to clear them all.
func (exporter *Exporter) lossWarning(loss cursorcheck.Loss, all []cursorcheck.Loss) string {
	return fmt.Sprintf("%s. To export the range again, which duplicates the rows that a destination has unless they are upserted, run `%s`. To accept this and continue with the rows written from now on, run `%s`",
		loss, exporter.moveTable(loss.Table, repairFrom(all)), exporter.moveTable(loss.Table, currentPosition))
}

// repairFrom returns a position before all losses, since a move clears them all.
func repairFrom(losses []cursorcheck.Loss) string {
	// The position has only advanced since the first was found, but a source can go back further.
	for _, loss := range losses[1:] {
		if loss.Kind == cursorcheck.Regressed {
			return plan.StartBeginning
		}
	}
	return cmp.Or(losses[0].After, plan.StartBeginning)
}
