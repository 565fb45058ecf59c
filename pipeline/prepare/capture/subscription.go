package capture

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// acknowledge lets the source discard the part of its log that the run has committed. An error does
// not fail the run: a lost log is noted for reportLostLog, and anything else becomes a warning.
func (c *Tracker) acknowledge(ctx context.Context, r *outcome.Result) {
	if c.subscription == nil {
		return
	}

	err := c.subscription.Acknowledge(ctx, c.window.Position)
	if diverged, ok := errors.AsType[*changes.Diverged](err); ok {
		c.lostLog = diverged.Log
	} else if err != nil {
		r.Warn(message.Warnf("log_retained", "the source keeps the exported part of its log until the next run: %v", err))
	}
}

// undoSetup removes what a failed command has created on the source, such as a replication slot,
// unless a commit relies on it. If anything stays, it warns that the source now retains its log.
func (c *Tracker) undoSetup(ctx context.Context, req *request.Request) {
	s := c.subscription
	if s == nil || s.Created() == "" {
		return
	}

	if !c.kept {
		if err := s.Undo(ctx); err == nil {
			return
		}
	}

	message.Warnf("log_retained", "the source keeps its log for this job from now on; finish the job's first run, or remove what it has created with `%s`",
		req.PositionCommand("--drop-slot")).
		Log(req.Log, "created", s.Created())
}

// Drop lists what the source stores for the job, such as a replication slot, and removes it if
// confirmed is set.
func (c *Tracker) Drop(ctx context.Context, j *position.Job, from position.Start, confirmed bool) ([]string, error) {
	if err := c.open(j, from); err != nil || c.subscription == nil {
		return nil, err
	}

	c.request.DryRun = !confirmed
	dropped, err := c.subscription.Drop(ctx, c.request)
	return dropped, logFailure(err)
}
