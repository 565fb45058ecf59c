package export

import (
	"context"
	"errors"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// This file has the steps of command.loop that come between two attempts. A step that has cleared
// the way returns an ending without a result or an error, and the loop then begins a new run.

var errStoppedLoad = cause.Stopped.Mark(errors.New("the load was stopped between two ranges"))

// retract takes back an earlier run that a table has rejected, so that a new run can replace it.
// If that is impossible, the last failure stands. The new ending lacks mayRetract, so the loop does
// not choose this step again.
func (c *command) retract(ctx context.Context, last ending) ending {
	if retracted := c.retractSuspended(ctx); !retracted {
		return c.endingOf(last.result, last.err)
	}
	return c.endingOf(nil, nil)
}

// retractSuspended retracts the rejected runs that the current request can replace, and reports
// whether there were any.
func (c *command) retractSuspended(ctx context.Context) bool {
	runs, _ := c.Store.WorkingSet(c.spec.Name) // without the list, the rejection is reported
	return c.retractCorrected(ctx, runs, true)
}

// nextPart continues an export that takes several commits, such as the ranges of a first load or
// the steps of a long log.
func (c *command) nextPart(ctx context.Context, last ending) ending {
	c.total = c.withEarlierParts(*last.result)
	c.exceptions.Copies = nil // the committed part has made them, or recorded that they wait
	c.exceptions.Waiting = request.Waiting{}
	c.spec = withoutResync(c.spec)
	c.requested = withoutResync(c.requested)
	c.restarts = 0
	if c.spec.CapturesChanges() || c.spec.Source.Traits().Files { // hundreds of steps must not repeat the same warnings
		c.log.attempt++
	}

	c.guard.ForgetTimeout()
	if c.guard.Err() != nil {
		return c.waitAndRenew(ctx, ending{err: errStoppedLoad})
	}
	if c.Stopped() {
		return c.endingOf(nil, errStoppedLoad)
	}

	c.guard.Reset()
	return c.renew(ctx)
}

// withoutResync returns a plan for the runs after the one that has committed its --resync.
func withoutResync(p plan.Plan) plan.Plan {
	if p.CapturesChanges() {
		p.Incremental = new(*p.Incremental)
		p.Incremental.Changes = new(*p.Incremental.Changes)
		p.Incremental.Changes.Resync = nil
	}
	return p
}

// startOver repeats an attempt that failed because it released its snapshot of the source.
func (c *command) startOver(ctx context.Context, last ending) ending {
	c.log.attempt++
	return c.waitAndRenew(ctx, last)
}

// waitAndRenew pauses after the snapshot was released, so that the source's application can go
// first, and then renews the request. It fails once the guard allows no further attempt.
func (c *command) waitAndRenew(ctx context.Context, last ending) ending {
	err := c.StartOver(ctx, c.guard, last.failure())
	if err == nil {
		return c.renew(ctx)
	}
	if last.result == nil {
		return c.endingOf(nil, err)
	}

	// An aborted run reports why it is not repeated. An unfinished run keeps its own failure.
	if last.isAborted() {
		last.result.Code = outcome.CodeOf(err)
		last.result.Failed(err)
	}
	return c.endingOf(last.result, nil)
}

// redoEmpty exports a committed key again, as --again would. The key's replace had no rows and so
// kept the old ones, which the job now asks to remove.
func (c *command) redoEmpty(ctx context.Context) ending {
	c.req.Again++
	return c.renew(ctx)
}

// widen repeats an attempt with wider types for the columns that values have not fitted.
func (c *command) widen(ctx context.Context, last ending) ending {
	for _, x := range last.exceededLimits() {
		c.Log.Info("a value does not fit its column, so the export starts again", "column", x.Column)
		c.exceeded = append(c.exceeded, x)
	}
	c.log.attempt++
	return c.renew(ctx)
}

// inferAll repeats an attempt with column types from the whole source instead of a sample.
func (c *command) inferAll(ctx context.Context) ending {
	c.Log.Info("a row does not fit the sampled types, so they are inferred again from the whole source")
	c.sampling = schema.InferAll
	c.log.attempt++
	return c.renew(ctx)
}

// readAgain repeats an export after a table has changed its definition, or a file has disappeared.
func (c *command) readAgain(ctx context.Context, last ending) ending {
	reason := last.result.Reason
	if errors.Is(last.failure(), run.ErrFilesGone) {
		reason = last.result.State().Why // it names them
	}
	message.Warnf("starting_over", "starting the export again").Log(c.Log, "reason", reason, "run", last.result.Run)
	c.restarts++
	c.log.attempt++
	return c.renew(ctx)
}

// replan repeats a failed attempt with exceptions for single tables: a table is copied in full, waited
// for, or postponed so that the others can commit. If none of that applies, the failure stands.
func (c *command) replan(ctx context.Context, last ending) ending {
	// The time that the failed run has wasted determines how long a table is postponed.
	var wasted time.Duration
	if last.result != nil {
		wasted = c.Retry.Now().Sub(c.req.Run.Began())
	}

	exceptions, changed := c.tables.Replan(last.failure(), wasted)
	c.explainNewExceptions(exceptions)
	c.exceptions = exceptions
	if !changed {
		last.mayReplan = false
		return last
	}
	if err := c.pauseForLocks(ctx, last.failure()); err != nil {
		return ending{err: err}
	}

	c.log.attempt++
	c.guard.Reset()
	renewed := c.renew(ctx)
	if !last.isSuspended() {
		return renewed
	}

	// A suspended run must be retracted first, or its failure stands. The upserts that it has
	// applied stay, and the next run applies them again.
	if renewed.err != nil {
		return c.endingOf(last.result, last.err)
	}
	return c.retract(ctx, last)
}

// relist repeats an attempt that has found exported files in its source, and archived them.
func (c *command) relist(ctx context.Context) ending {
	c.log.attempt++
	return c.renew(ctx)
}

// leaveOut repeats a failed attempt with fewer files, if one of them may be at fault. Otherwise the failure stands.
func (c *command) leaveOut(ctx context.Context, last ending) ending {
	judge, ok := c.tracker.(position.FileJudge)
	if !ok || c.Stopped() || !judge.LeaveOut(ctx, c.req, last.failure()) {
		last.mayLeaveOut = false
		return last
	}

	c.sampling = schema.TrySample
	c.exceeded = nil // only a bad file may have needed wider columns
	c.log.attempt++
	return c.renew(ctx)
}

// restart makes another attempt after a different run has come first.
func (c *command) restart(ctx context.Context, last ending) ending {
	c.reportPredecessor(last.result)
	c.restarts++
	c.exceptions.Copies = nil // the other run may have made them
	return c.renew(ctx)
}

// giveUp fails a request that needs a restart but has had too many, or cannot read its pipe again.
func (c *command) giveUp(last ending) ending {
	c.reportPredecessor(last.result)
	if last.err != nil {
		return ending{err: last.err}
	}
	return ending{err: outcome.Failf(outcome.Locked, nil,
		"another process committed to the same destination first; run the command again").
		Because(cause.LostRace)}
}

// reportPredecessor adds a run that did not satisfy the request to the command's other results, if
// this command has completed the run and its output is still current. r may be nil.
func (c *command) reportPredecessor(r *outcome.Result) {
	completedNow := r != nil && r.Outcome == runstate.Done && !r.Already
	if completedNow && !r.State().Ended.Superseded {
		c.others = append(c.others, *r)
	}
}

// renew replaces the request by one with a new run ID and a new view of the source. Unlike in the
// first attempt, a source that cannot be opened is always a failure.
func (c *command) renew(ctx context.Context) ending {
	source.Close(c.req.Source)
	c.req.Source = nil
	c.missing = nil
	c.tables = nil

	req, missing, err := c.NewRequest(ctx, c.spec, c.req.Key, c.req.Again)
	if err != nil {
		return c.endingOf(nil, err)
	}

	c.req = req
	return c.endingOf(nil, missing)
}
