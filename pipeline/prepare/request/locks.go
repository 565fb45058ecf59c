package request

import (
	"errors"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/stage"
)

// Waiting is a command's wait for locked tables since its last commit. All tables share it, so that a
// series of locks cannot prolong it.
type Waiting struct {
	Since     time.Time     // zero if the command has not waited
	Pause     time.Duration // before the next attempt; 0 if the last one has met no lock to wait for
	LogAtRisk bool          // see tablechange.LockWait
	Disabled  bool          // the command commits nothing, so leaving a table out costs no copy
}

// isLockFailure reports whether a table has failed because of another transaction, at either end. Its
// exit code may not show that, because it can be inherited from the worse failure of another table.
func isLockFailure(err error) bool {
	isInUse := errors.Is(err, tableset.ErrLocked) || errors.Is(err, changes.ErrInUse) || errors.Is(err, stage.ErrBusy)
	return isInUse || outcome.CodeOf(err) == outcome.Locked
}

// lockWait collects the facts about waiting for a table. t is nil if it failed before it was listed.
func (ts *Tables) lockWait(t *Table) tablechange.LockWait {
	req := ts.Root
	if t == nil || !req.Plan.CapturesChanges() || req.Exceptions.Waiting.Disabled {
		return tablechange.LockWait{}
	}

	isCopiedAnyway := t.Copied || t.Resynced || req.Exceptions.Copies[t.Name]
	wait := tablechange.LockWait{
		SavesCopy: IsFollowed(ts.Known[t.Name]) && !isCopiedAnyway,
		LogAtRisk: req.Exceptions.Waiting.LogAtRisk,
		Limit:     tablechange.LockLimit(req.Plan, t.Listed.Bytes),
	}
	if since := req.Exceptions.Waiting.Since; !since.IsZero() {
		wait.Waited = req.Retry.Now().Sub(since)
	}
	return wait
}

// extend begins or continues the wait, for a table that has failed with err.
func (w *Waiting) extend(t *Table, wait tablechange.LockWait, err error) {
	if w.Since.IsZero() {
		w.Since = t.Retry.Now()
	}
	w.Pause = wait.Pause()

	message.Warnf("waiting", "waiting for a locked table for up to %s (%s), because postponing it would cost a copy; no table advances meanwhile",
		wait.Limit, advice.Key("postpone_after")).
		Log(t.Log, "error", err)
}

// warnOfCopy explains why the command does not wait, if postponing a table for a lock will cost a copy.
func warnOfCopy(t *Table, f tablechange.Failure) {
	if !f.Locked || !f.Wait.SavesCopy {
		return
	}

	const effect = "postponing a locked table, so it will be copied again"
	if f.Wait.LogAtRisk {
		message.Warnf("locked_table", "%s; the source could discard its log during a longer wait", effect).Log(t.Log)
		return
	}
	message.Warnf("locked_table", "%s; to wait longer for such locks, raise %s from %s", effect, advice.Key("postpone_after"), f.Wait.Limit).
		Log(t.Log)
}
