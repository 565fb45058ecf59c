package tablechange

import (
	"time"

	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// Postponing a table discards its logged changes, so it costs a copy. A command may wait for a lock
// instead, and commits nothing meanwhile. The whole wait happens within that command, so its limit
// holds without any stored state, and however often the job is scheduled.

// largeTableWait is the default of postpone_after for a table whose copy takes several steps.
const largeTableWait = time.Hour

// LockLimit returns how long a command may wait for a locked table of the given size in bytes before
// it postpones the table.
func LockLimit(p plan.Plan, bytes int64) time.Duration {
	if !p.CapturesChanges() || !p.PostponeTables {
		return 0
	}

	switch settings := p.Incremental.Changes; {
	case settings.PostponeAfter != nil:
		return time.Duration(*settings.PostponeAfter)
	case settings.CopyInSteps && bytes > settings.StepBytes:
		return largeTableWait
	}
	return 0
}

// LockWait has the facts that decide whether a command waits for a locked table.
type LockWait struct {
	SavesCopy bool          // the log can bring the table up to date, unless it is postponed
	LogAtRisk bool          // the source may soon discard the log, which would cost a copy of every table
	Waited    time.Duration // for any table, since the command's last commit
	Limit     time.Duration // from LockLimit
}

func (w LockWait) continues() bool { return w.SavesCopy && !w.LogAtRisk && w.Waited < w.Limit }

// Pause returns the time until the next attempt. It grows, because each attempt reads the log again.
func (w LockWait) Pause() time.Duration {
	return min(max(w.Waited/2, time.Second), time.Minute, w.Limit-w.Waited)
}
