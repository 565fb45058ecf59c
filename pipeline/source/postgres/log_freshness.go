package postgres

import "time"

// completeUntil returns changes.Window.CompleteUntil for a window that has been read up to a position.
// reachedEnd means that this is the snapshot or marker at which the window was meant to end.
func (b *batch) completeUntil(to position, reachedEnd bool) time.Time {
	switch {
	case !reachedEnd: // a commit takes its time before its place in the log, so what had committed by then precedes it
		return time.UnixMicro(min(to.Witness.Micros, to.Time.UnixMicro()))
	case b.beforeSnapshot.IsZero():
		return to.Time
	default: // the marker is later than the snapshot
		return b.beforeSnapshot
	}
}
