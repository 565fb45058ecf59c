package history

import (
	"sync/atomic"
)

// Activity is the progress of Verify, Doctor or GC. It is safe for concurrent use.
type Activity struct {
	step        atomic.Value
	done, total atomic.Int64
}

// Snapshot returns the current step, and its finished and total bytes if it reads data.
func (a *Activity) Snapshot() (step string, done, total int64) {
	step, _ = a.step.Load().(string)
	return step, a.done.Load(), a.total.Load()
}

// Begin starts a step that will read total bytes, or 0 if it reads no data.
func (a *Activity) Begin(step string, total int64) {
	a.step.Store(step)
	a.done.Store(0)
	a.total.Store(total)
}

// Advance counts bytes that the current step has read.
func (a *Activity) Advance(bytes int64) { a.done.Add(bytes) }
