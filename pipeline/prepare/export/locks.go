package export

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/prepare/capture"
)

// pauseForLocks pauses between two attempts if the command is waiting for a locked table. It holds no
// lock on a table meanwhile. failure is that of the last attempt.
func (c *command) pauseForLocks(ctx context.Context, failure error) error {
	waiting := &c.exceptions.Waiting
	tracker, readsLog := c.tracker.(*capture.Tracker)
	if !readsLog || waiting.Pause == 0 {
		return nil
	}

	tracker.DiscardWindow()
	if tracker.IsLogAtRisk(ctx, c.Retry.Now()) {
		waiting.LogAtRisk = true // which makes the next attempt the last
		return nil
	}

	defer stall.Wait(ctx, "use a table that is locked by", "another transaction")()
	end := c.Retry.Now().Add(waiting.Pause)
	for ctx.Err() == nil && !c.Stopped() {
		left := end.Sub(c.Retry.Now())
		if left <= 0 {
			return nil
		}
		_ = c.Retry.Sleep(ctx, min(left, process.LockPoll)) // the loop checks the context
	}

	// Monitoring ignores outcome.Locked, but must see a job whose timeout ends every wait.
	return outcome.Failf(outcome.Unavailable, nil, "stopped while waiting for a lock: %w\nIf that recurs, allow the command more time or lower %s",
		failure, advice.Key("postpone_after")).Because(cause.StillLocked)
}
