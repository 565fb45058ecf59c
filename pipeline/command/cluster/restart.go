package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/sources/remote"
)

const (
	maxRestarts    = 3 // how often an export starts over after a run has lost a connection
	maxOutagePause = 30 * time.Second
)

// runRestarting runs a submission's export, and repeats it while it fails because of an outage and
// leaves nothing pending. If a run had begun, the export starts over at once, up to maxRestarts
// times. Otherwise runRestarting waits for the server, for up to c.OutageLimit. The last of the
// results is the submission's own.
func (c *coordination) runRestarting(ctx context.Context, s Submission) (results []outcome.Result) {
	node := c.node
	stopping, cancel := node.untilStopped(ctx)
	defer cancel()

	var restarts int
	var outageBegan time.Time
	for {
		results = append(results, node.Run(ctx, s.Plan, s.Key, s.Again)...)
		own := results[len(results)-1]
		outage := errors.Is(own.Err(), remote.ErrDisconnected) || cause.Outage(own.Err())
		if own.Code != outcome.Unavailable || !outage || node.Stopped() {
			return results
		}

		// If a run has begun, the servers were reachable, so this is a new outage.
		runBegan := own.Run != ""
		if runBegan {
			restarts++
		}
		if runBegan || outageBegan.IsZero() {
			outageBegan = node.Retry.Now()
		}
		lasted := node.Retry.Now().Sub(outageBegan)
		timedOut := !runBegan && lasted >= c.OutageLimit

		switch {
		case restarts > maxRestarts || timedOut:
			return results
		case runBegan:
			message.Warnf("starting_over", "a connection was lost; starting over with a new snapshot").Log(node.Log, "run", own.Run)
		default:
			message.Warnf("retrying", "a server is unreachable; trying again").
				Log(node.Log, "limit", c.OutageLimit, "error", own.WithoutValues().Error)
			if node.Retry.Sleep(stopping, min(time.Second+lasted/2, maxOutagePause)) != nil {
				return results
			}
		}

		// The next attempt's result replaces this failure.
		results = results[:len(results)-1]
	}
}
