package run

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/base/savedrequest"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// LastOf returns the latest completed export of b's key, including --again copies.
func (runner *Runner) LastOf(b *runstate.Begun) *runstate.Begun {
	// Only a hint depends on the result, so an error is ignored.
	runs, _ := runner.Store.WorkingSet(b.Job, runstore.ExportName(b.Key, b.Fingerprint))
	for _, r := range runs {
		other := r.Begun()
		isLaterCopy := other != nil && other.Key == b.Key && other.Again > b.Again
		if isLaterCopy && !r.Open() && r.View.State.Ended.Outcome == runstate.Done {
			b = other
		}
	}
	return b
}

// DeletedOutput is the code of the warning of WarnGone.
const DeletedOutput message.Code = "deleted_output"

// WarnGone returns the warning for a run b whose output clinkctl has deleted, as forget does. It
// returns nil if the key has been exported again since, and that output has not been deleted.
func (runner *Runner) WarnGone(ctx context.Context, b *runstate.Begun) []message.Message {
	last := runner.LastOf(b)
	if last != b && !runner.Forgotten(ctx, last) {
		return nil
	}

	gone := message.Warnf(DeletedOutput, "this key was already exported, but clinkctl has since deleted or replaced that output").
		WithFix("use --overwrite to export it again")
	return []message.Message{gone}
}

// Resume locks a run from the state and finishes it.
func (runner *Runner) Resume(ctx context.Context, r runstore.Entry, opts ResumeOptions) outcome.Result {
	l, err := runner.Store.Take(ctx, r)
	if err != nil {
		out := outcome.Result{Run: r.Run, Job: r.Job}
		if r.View != nil {
			out.Fill(r.View.State)
		}
		out.Failed(err)
		return out
	}

	opts.named = true
	out := runner.Finish(ctx, runner.Attach(l), opts)
	if r.Open() && UnfinishedLoad(out) {
		out.Warn(message.Warnf("partial_export", "this run was one range of a larger load, and reached %s", out.State().Begun.Position.Describe()).
			WithFix("run the job again to export the rest"))
	}
	return out
}

// FinishCommand returns the command that finishes the export of an interrupted run. That is resume, unless
// resume could not read the remaining rows and the run has recorded the job's own command.
func (runner *Runner) FinishCommand(s *runstate.State) shell.Words {
	resume := runner.Command("resume %s", s.Begun.Export())
	p, _ := plan.Decode(s.Begun.Plan) // resume reports an unreadable plan
	needsSource := s.Decision == runstate.Undecided && s.Tiled() != nil
	if !needsSource || p.Rerun == nil {
		return resume
	}

	if p.Source.ByRanges && savedrequest.HasURL(runner.Env, p) {
		return resume
	}
	return slices.Concat(p.Rerun, runner.Flags)
}

// finishRun drives a run, releases it and returns its result. If another run committed the key, the
// result is that run's.
func (runner *Runner) finishRun(ctx context.Context, ar *Active, opts ResumeOptions) outcome.Result {
	var r outcome.Result
	if !ar.Fresh && !opts.Abandon {
		runner.Store.ForgetLeft(ctx, ar.State().Begun)
		runner.Store.ForgetInterrupt(ctx, ar.State().Begun)
	}
	stopWatching := watchInterrupt(ctx, ar)
	err := ar.drive(ctx, opts)
	stopWatching()
	if opts.Abandon && ar.State().Ended != nil {
		runner.Store.ForgetInterrupt(ctx, ar.State().Begun)
	}
	if ar.State().Ended != nil {
		runner.Store.ForgetDestinations(ctx, ar.Plan, ar.State().Begun)
	}

	r.Fill(ar.State())
	r.Changes = ar.changes(ctx)
	r.Warn(warnReinserted(r.Changes)...)
	ar.reportRemoved(ctx, &r)
	if r.Outcome == runstate.Done && ar.deleted != nil {
		r.Findings = append(r.Findings, lostInMembers(ar.State().Begun, ar.deleted))
	}

	if runner.OnLeft != nil {
		left := r
		if err != nil && r.Outcome == "" {
			left.Failed(err)
		}
		runner.OnLeft(left)
	}

	r.Warn(ar.review(ctx)...)
	digest := ar.State().Begun.PlanDigest
	if closed := ar.Close(); closed != nil && err == nil {
		err = outcome.Fail(outcome.Incomplete, runner.Command("resume %s", r.Run), closed).Because(cause.State)
	}

	// The run has yielded to another one that committed first.
	if foreign, ok := errors.AsType[*publish.ForeignMark](err); ok && r.Outcome == runstate.Aborted {
		if ar.State().Begun.Follows != "" { // later commits in a sequence may have different plans
			return runner.settle(ctx, foreign.Mark)
		}
		return runner.Follow(ctx, foreign.Mark, digest, ar.Plan)
	}
	if err != nil {
		r.Failed(err)
		return r
	}

	// The protocol has ended without an error, but the run may not have exported everything.
	// Continues means that earlier checkpoints of its export are published.
	switch {
	case r.Outcome == runstate.Partial:
		r.Failed(outcome.Partial(ar.State()))
		if advice := runner.rewindAdvice(ar.State().Begun, ar.State().Lost(), ar.lacksEarlierRows); advice != "" {
			r.Warn(message.Warnf("partial_export", "%s", advice))
		}
	case r.Outcome == runstate.Aborted && opts.Abandon && ar.State().Begun.Continues():
		r.Outcome = runstate.Partial
	case r.Outcome == runstate.Aborted && ar.next == nil && ar.State().Begun.Continues():
		r.Failed(publish.ErrSlotLost) // the destination shows what became of the chain
	case r.Outcome == runstate.Aborted && !opts.Abandon && ar.next == nil:
		r.Failed(outcome.Failf(outcome.Unavailable, nil, "run %s was aborted: %s", r.Run, ar.State().Why).Because(cause.Aborted))
	}
	return r
}
