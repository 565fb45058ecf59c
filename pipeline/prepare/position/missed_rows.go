package position

import (
	"cmp"
	"context"
	"math/big"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// A cursor misses rows that appear with values which its position has already passed. The evidence
// disappears as the source and the position move on. So a run that finds missed rows commits a
// loss, even without new rows, and each later commit copies the loss until an operator moves the
// position.

// committedRange is the range low < cursor <= high that a commit has exported.
type committedRange struct {
	run       runstate.Token
	low, high string

	// read is how many records the commit's snapshot had in from < cursor <= high. from equals low,
	// unless earlier commits of the same load shared the snapshot.
	from string
	read int64
}

// rangeOf returns the range of a single-table job's commit, or nil if commit is nil.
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

// window restricts the source to the rows after the position, and returns the cursor value at which
// they end. It also records losses for the rows that the position has missed, and reports the rows
// that must wait for a later run.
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

	// Look for signs that the source assigns cursor values a second time.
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

	// If the last range has more rows now than its commit read, the extra rows arrived too late.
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
		c.recent = checker.Recent()
	}

	// A hold with rows becomes a finding or a notice in the result.
	if c.held != nil && c.held.Overdue && c.held.Rows == 0 {
		message.Warnf("held_rows", "the position cannot advance further: %s; end that transaction, or increase %s if such transactions are normal",
			c.held.Reason, advice.Flags("--lag")).
			Log(c.Log)
	}

	return high, nil
}

// addLoss records a loss in the table's position. A new loss forces a commit.
func (c *cursor) addLoss(loss cursorcheck.Loss) {
	losses, added := cursorcheck.Add(c.Record.Position.Losses, loss)
	c.Record.Position.Losses = losses
	c.changed = c.changed || added
}

// lastRange returns the last committed range, in the form that the source checks. Without such a
// commit, it returns an empty range at the position.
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

// noteRegression handles a source whose highest cursor value, or whose clock, is behind the
// position. That is a loss only if new rows get values that the position has passed. Deleting the
// newest rows loses nothing, so in doubt it only records the highest remaining value, which
// checkReuse watches in later runs.
func (c *cursor) noteRegression(behind cursorcheck.Regression) {
	at := c.Record.Position
	highest := cmp.Or(behind.Highest, noRows)
	hasRowsAgain := at.Highest == noRows && highest != noRows
	hadIDs := isInteger(at.High) && c.lastRange().Low != at.High // the last commit has read integer IDs

	switch {
	case highest == noRows && !hadIDs:
	// An empty source matters only if its IDs could restart.
	case c.chosen:
		message.Warnf("doubtful_position", "the starting position is above the source's highest cursor value or its clock, so new rows up to it will not be exported").
			Log(c.Log, "highest", behind.Highest, "position", at.High)
		at.Accepted = behind.Highest
	case behind.Kind == cursorcheck.AheadOfClock:
		c.addLoss(cursorcheck.Loss{Kind: behind.Kind, After: c.lastRange().Low, Through: at.High, Highest: highest})
	case behind.Reused || hasRowsAgain:
		c.addLoss(cursorcheck.Loss{Kind: behind.Kind, Through: at.High, Highest: highest})
	case highest != at.Highest:
		c.Log.Info("the source's newest rows are gone; a later run reports a loss if their cursor values are used again",
			"highest", highest, "position", at.High)
		at.Highest = highest
		c.changed = true
	}
}

// checkLowest detects a table that was emptied and filled again. Deleting rows cannot lower the
// lowest cursor value, so it sets behind.Reused if that value has dropped. behind is nil unless the
// source is behind the position. If the position advances to high, checkLowest records the lowest
// value for later runs.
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

// checkReuse records a loss if new rows have taken the cursor values of deleted rows. Such rows lie
// between the highest remaining value, which noteRegression recorded in an earlier run, and the
// position.
func (c *cursor) checkReuse(ctx context.Context, windowed source.Windowed) error {
	at := c.Record.Position
	if at.Highest == "" || at.Highest == noRows {
		return nil
	}

	rows, err := windowed.Count(ctx, at.Highest, cmp.Or(at.Accepted, at.High))
	if rows == 0 {
		return err
	}

	// An integer counter may have restarted at any lower value, so its loss has no lower bound.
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
