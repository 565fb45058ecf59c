package position

import (
	"cmp"
	"context"
	"math/big"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// The evidence for missed rows disappears as the source and the position move on. So the run that finds
// some commits that, even without new rows, and each commit copies it until an operator moves the position.

// committedRange is the range low < cursor <= high of a commit. Its snapshot had read records after from.
type committedRange struct {
	run       runstate.Token
	low, high string
	from      string
	read      int64
}

// rangeOf returns the range of a commit of one table, which may be nil.
func rangeOf(commit *runstate.State) *committedRange {
	if commit == nil {
		return nil
	}
	b := commit.Begun
	r := &committedRange{run: b.Run, low: b.Position.Low, high: b.Position.High, from: b.Position.Low}
	r.read = commit.Rows() + commit.Rejected() + commit.Filtered()
	if earlier := plan.HistoryOf(b).CursorRange(); earlier.SharedRecords > 0 {
		r.from = earlier.SharedLow
		r.read += earlier.SharedRecords
	}
	return r
}

// window returns the end of the rows after the position, and looks for rows that it has missed.
func (c *cursor) window(ctx context.Context, windowed source.Windowed) (high string, err error) {
	defer stall.Wait(ctx, "find the new rows of source", c.Plan.Source.Path)()
	checker, checks := windowed.(cursorcheck.Checker)
	var behind *cursorcheck.Regression
	if checks {
		checker.LogWaits(c.Log)
		behind, err = checker.CheckPosition(ctx, c.lastRange())
		if err != nil {
			return "", err
		}
	}
	high, err = windowed.Window(ctx, c.Record.Position.High)
	if err != nil {
		return "", err
	}
	if err := c.checkReuse(ctx, windowed); err != nil {
		return "", err
	}
	if checks {
		if err := c.checkLowest(ctx, checker, behind, high); err != nil {
			return "", err
		}
	}
	if behind != nil {
		c.noteRegression(*behind)
	}
	if last := c.last; last != nil && last.low != last.high {
		rows, err := windowed.Count(ctx, last.from, last.high)
		if err != nil {
			return "", err
		}
		if late := rows - last.read; late > 0 {
			c.addLoss(cursorcheck.Loss{Kind: cursorcheck.LateRows, Rows: late, After: last.from, Through: last.high})
		}
	}
	if checks {
		c.held = checker.Held()
	}
	switch {
	case c.held == nil:
	case c.held.Overdue && c.held.Rows > 0:
	case c.held.Overdue:
		advice.Warn(c.Log, advice.Textf("the position cannot advance further: %s; end that transaction, or increase %s if such transactions are normal", c.held.Reason, advice.Flags("--lag")))
	default:
		c.Log.Info("rows are held back for a later run: "+c.held.Reason, "held_back_rows", c.held.Rows)
	}
	return high, nil
}

func (c *cursor) addLoss(loss cursorcheck.Loss) {
	losses, added := cursorcheck.Add(c.Record.Position.Losses, loss)
	c.Record.Position.Losses = losses
	c.changed = c.changed || added
}

func (c *cursor) lastRange() cursorcheck.Position {
	at := c.Record.Position
	last := cursorcheck.Position{Low: at.High, High: at.High, Accepted: at.Accepted}
	if c.last != nil {
		last.Low, last.Age = c.last.low, c.Retry.Now().Sub(c.last.run.Began())
	}
	return last
}

// noRows is the Highest of a position whose source was found empty.
const noRows = "none"

// noteRegression handles a source that is behind the position. Deleting the newest rows loses nothing, so
// unless their values are known to be assigned again, it only records the highest one for checkReuse.
func (c *cursor) noteRegression(behind cursorcheck.Regression) {
	at := c.Record.Position
	highest := cmp.Or(behind.Highest, noRows)
	hasRowsAgain := at.Highest == noRows && highest != noRows
	hadIDs := isInteger(at.High) && c.lastRange().Low != at.High
	switch {
	case highest == noRows && !hadIDs:
	case c.chosen:
		c.Log.Warn("the starting position is above the source's highest cursor value or its clock, so new rows up to it will not be exported", "highest", behind.Highest, "position", at.High)
		at.Accepted = behind.Highest
	case behind.Kind == cursorcheck.AheadOfClock:
		c.addLoss(cursorcheck.Loss{Kind: behind.Kind, After: c.lastRange().Low, Through: at.High, Highest: highest})
	case behind.Reused || hasRowsAgain:
		c.addLoss(cursorcheck.Loss{Kind: behind.Kind, Through: at.High, Highest: highest})
	case highest != at.Highest:
		if at.Highest == "" && hadIDs && isBelow(highest, c.lastRange().Low) { // a table that was loaded anew looks the same
			c.Log.Warn("the rows of several runs are gone from the source; if its cursor was restarted, the rows that it has now are not exported, so run `"+
				c.MoveCommand(c.Name, plan.StartBeginning)+"`, which duplicates the rows that are not upserted", "highest", highest, "position", at.High)
		} else {
			c.Log.Info("the source's newest rows are gone; a later run reports a loss if their cursor values are used again", "highest", highest, "position", at.High)
		}
		at.Highest = highest
		c.changed = true
	}
}

// checkLowest records the source's lowest value with a position that advances to high. Deleting rows cannot
// lower it, so a source that is behind the position and has a lower one has been filled again.
func (c *cursor) checkLowest(ctx context.Context, checker cursorcheck.Checker, behind *cursorcheck.Regression, high string) error {
	at := c.Record.Position
	advances := high != at.High
	if behind == nil && !advances {
		return nil
	}
	lowest, err := checker.Lowest(ctx)
	if err != nil {
		return err
	}
	if behind != nil && isBelow(lowest, at.Lowest) {
		behind.Reused = true
	}
	if advances {
		at.Lowest = lowest
	}
	return nil
}

// checkReuse records a loss if rows have taken the values of deleted ones. A counter may have restarted
// below those, so its loss has no lower bound.
func (c *cursor) checkReuse(ctx context.Context, windowed source.Windowed) error {
	at := c.Record.Position
	if at.Highest == "" || at.Highest == noRows {
		return nil
	}
	rows, err := windowed.Count(ctx, at.Highest, cmp.Or(at.Accepted, at.High))
	if rows == 0 {
		return err
	}
	loss := cursorcheck.Loss{Kind: cursorcheck.Regressed, Through: at.High, Highest: at.Highest}
	if !isInteger(at.High) {
		loss.After = at.Highest
	}
	c.addLoss(loss)
	return nil
}

// isBelow reports whether two values are integers, and the first is the lower.
func isBelow(a, b string) bool {
	x, _ := new(big.Int).SetString(a, 10)
	y, _ := new(big.Int).SetString(b, 10)
	return x != nil && y != nil && x.Cmp(y) < 0
}

func isInteger(value string) bool {
	_, ok := new(big.Int).SetString(value, 10)
	return ok
}
