package capture

import (
	"context"
	"errors"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/stage"
)

// A subscription, which is what the server stores for a job, can make the application's writes
// fail: PostgreSQL rejects updates and deletes on a published table without a replica identity. A
// command repairs the subscription at three points: before anything can stop the command, once the
// position has named the subscription, and at the end, in case a migration was waiting for the
// command.

// Protect repairs a subscription that rejects the application's writes, and warns if it cannot. It
// is the first step of a command, and needs neither the state nor a destination.
func (c *Tracker) Protect(ctx context.Context, env *process.Env, p plan.Plan) {
	src, _, err := env.Catalog.Sources().Find(ctx, p)
	if err != nil { // the run meets the same error, and reports it
		return
	}
	defer source.Close(src)

	if c.useLog(src) {
		c.request = requestFor(env, p)
		c.protectAndWarn(ctx, p)
	}
}

// protect repairs the subscription, and returns the tables that stay unwritable, or nil. It ignores
// other errors, because the run meets them too, and reports them.
func (c *Tracker) protect(ctx context.Context, p plan.Plan) *changes.Unwritable {
	if c.subscription == nil {
		return nil
	}

	defer stall.Wait(ctx, "connect and check the publication of source", p.Source.Path)()
	left, _ := errors.AsType[*changes.Unwritable](c.subscription.Protect(ctx, p, c.request))
	return left
}

// protectAndWarn repairs the subscription, and warns once per command about tables that stay
// unwritable. The warning cannot wait for the end of a run that may take hours.
func (c *Tracker) protectAndWarn(ctx context.Context, p plan.Plan) {
	if left := c.protect(ctx, p); left != nil && !c.warnedUnwritable {
		c.warnedUnwritable = true
		message.Warnf("unwritable_source", "%s", left.Error()).Log(c.request.Logger)
	}
}

// protectOrFail repairs the subscription at the end of a command. If a table stays unwritable, it
// turns the result into a failure, or adds to the failure that the result already has.
func (c *Tracker) protectOrFail(ctx context.Context, p plan.Plan, r *outcome.Result) {
	switch left := c.protect(ctx, p); {
	case left == nil:
	case r.Code == outcome.Done:
		r.Failed(outcome.Fail(outcome.NeedsIntervention, nil, left).Because(cause.Unwritable))
	default:
		r.Failed(outcome.Failf(r.Code, r.Next, "%w\n%w", r.Err(), left).Because(outcome.ReasonOf(r.Err())))
	}
}

// checkWritable returns a failed check if the subscription makes any table unwritable. It is for
// dry runs, in which protect repairs nothing.
func (c *Tracker) checkWritable(ctx context.Context, p plan.Plan) []stage.Check {
	var d stage.Diagnosis
	if left := c.protect(ctx, p); left != nil {
		d.Fail("publication", left.Problem(), "run the job, or have the publication's owner run: "+strings.Join(left.Statements, " "))
	}
	return d.Checks
}
