package mysql

import (
	"context"
	"time"
)

// sourceClock is the server's time just before a window's end was chosen.
type sourceClock struct {
	now   time.Time
	delay time.Duration // how far a replica says that it is behind; 0 on a primary
}

// readClock returns the server's time. It fails on a replica that checkReplica does not accept.
func (l *changeLog) readClock(ctx context.Context) (sourceClock, error) {
	clock, err := l.control.Unprepared(ctx, "SELECT UTC_TIMESTAMP(6)")
	if err != nil {
		return sourceClock{}, err
	}
	now, err := time.Parse(time.DateTime, clock.Value())
	if err != nil {
		return sourceClock{}, err
	}

	delay, err := l.checkReplica(ctx)
	return sourceClock{now: now, delay: delay}, err
}

// completeUntil returns changes.Window.CompleteUntil. lastCommit is the time at which the window's last
// transaction committed at its origin, or zero if it has none.
//
// A replica reports no delay for transactions that it has not received, so only the last one that it has
// applied proves anything. The delay still counts, since that transaction may be the replica's own.
func (c sourceClock) completeUntil(lastCommit time.Time, reachedEnd bool) time.Time {
	if reachedEnd && c.delay == 0 {
		return c.now
	}

	if latest := c.now.Add(-c.delay); latest.Before(lastCommit) {
		return latest
	}
	return lastCommit
}
