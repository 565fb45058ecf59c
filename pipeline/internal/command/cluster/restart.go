package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/remote"
)

const (
	maxRestarts    = 3 // of runs that have lost a connection
	maxOutagePause = 30 * time.Second
)

// runRestarting calls Run, and repeats that while it fails for an outage and leaves nothing pending.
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
			node.Log.Warn("a connection was lost; starting over with a new snapshot", "run", own.Run)
		default:
			node.Log.Warn("a server is unreachable; trying again", "limit", c.OutageLimit, "error", own.WithoutValues().Error)
			if node.Retry.Sleep(stopping, min(time.Second+lasted/2, maxOutagePause)) != nil {
				return results
			}
		}
		results = results[:len(results)-1]
	}
}
