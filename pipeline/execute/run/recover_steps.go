package run

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/recovery"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// fenceTable suspends the run at the table that has lost its spool.
func (r *recoverer) fenceTable(ctx context.Context) (*recovery.Evidence, error) {
	// The spool may only be on another host, whose process is still applying it.
	holder, err := watchClaim(ctx, "", r.run.Sinks, r.lost.Sink)
	if err != nil {
		return nil, err
	}
	if holder != nil && !holder.Dead {
		return &recovery.Evidence{Elsewhere: true}, nil
	}

	// A suspended run cannot advance, so its progress is final even if that process was merely slow.
	if err := r.lost.Suspend(ctx, r.lost.Handles); err != nil {
		return nil, err
	}
	standing, err := r.lost.Standing(ctx, r.run.ID())
	if err != nil {
		return nil, err
	}
	if standing.Complete {
		return &recovery.Evidence{Elsewhere: true}, nil
	}

	retractable, err := r.settler.Retractable(ctx)
	return &recovery.Evidence{Fenced: standing.Suspended, Retractable: retractable}, err
}

// fenceMirrors stops the run at its mirrors, and finds out which of them lack its changes.
func (r *recoverer) fenceMirrors(ctx context.Context) (_ *recovery.Evidence, err error) {
	r.unapplied, err = publish.FenceMirrors(ctx, r.settler)
	if err != nil {
		return nil, err
	}
	if len(r.unapplied) == 0 { // the process that has the spools was still alive, and has committed
		return &recovery.Evidence{Elsewhere: true}, nil
	}

	retractable, err := publish.CanRetractUnapplied(ctx, r.settler, r.unapplied)
	return &recovery.Evidence{Fenced: true, Retractable: retractable}, err
}

// suspendTables suspends the run, which frees its tables for other jobs. After the rejection of a
// row, it also finds out how far the run has come, and where the row is in the source.
func (r *recoverer) suspendTables(ctx context.Context) (_ *recovery.Evidence, err error) {
	if err := r.settler.Suspend(ctx); err != nil {
		return nil, errors.Join(r.err, err)
	}
	e := &recovery.Evidence{}
	if !r.facts.Rejected || r.facts.OtherRows {
		return e, nil
	}

	r.standing, err = r.rejecting.Standing(ctx, r.run.ID())
	if err != nil {
		return nil, errors.Join(r.err, err)
	}
	e.Fenced = r.standing.Suspended
	if !e.Fenced {
		return e, nil
	}
	e.Retractable, err = r.settler.Retractable(ctx)
	if err != nil {
		return nil, errors.Join(r.err, err)
	}

	r.rejection, e.SourceIntact = r.run.locate(ctx, r.rejecting, r.rejection)
	e.SourceIntact = e.SourceIntact || r.run.Fresh
	e.Untouched = e.Retractable && e.SourceIntact && r.wroteNothing(ctx)
	return e, nil
}

// wroteNothing reports whether the export has certainly changed no table. Only a server with
// transactions undoes a rejected batch.
func (r *recoverer) wroteNothing(ctx context.Context) bool {
	if r.run.State().Begun.Continues() {
		return false
	}

	for _, t := range r.settler.Tables() {
		standing, err := t.Standing(ctx, r.run.ID())
		if err != nil || standing.Rows+standing.Missing > 0 || !standing.Atomic {
			return false
		}
	}
	return true
}

// finish publishes what is left of the run.
func (r *recoverer) finish(ctx context.Context) error {
	err := r.settler.Finish(ctx)
	return r.run.adviseSkipping(err, err)
}

// whyUnapplied says why the run's rows cannot be applied.
func (r *recoverer) whyUnapplied() string {
	if r.facts.LostUpserts || r.facts.LostChanges {
		return whySpoolLost
	}
	return whyRefused
}

func (r *recoverer) warnRetraction() {
	message.Warnf("retracted", "%s, so the job returns to its previous position and reads them again", r.whyUnapplied()).
		Log(r.run.runner.Log, "run", r.run.ID())
}

// retractMirrors takes back a run that no mirror has applied, and returns publish.ErrRetracted. The job
// then goes on with its present settings. If those have led to a refusal, it fails instead, as if
// the refusal had preceded the decision.
func (r *recoverer) retractMirrors(ctx context.Context) error {
	r.warnRetraction()
	err := publish.RetractUnapplied(ctx, r.settler)
	if r.whyUnapplied() == whyRefused && r.run.Fresh && errors.Is(err, publish.ErrRetracted) {
		return outcome.Fail(outcome.Usage, nil, r.refusal).Because(whyRefused)
	}
	return err
}

// declareLost ends a mirror's run without its unapplied changes, so that the next run copies those tables.
func (r *recoverer) declareLost(ctx context.Context) error {
	why := r.whyUnapplied()
	message.Warnf("needs_copy", "%s, and the run cannot be taken back, so its tables need a new copy", why).
		Log(r.run.runner.Log, "run", r.run.ID())
	for _, h := range r.unapplied {
		if err := r.settler.Resolve(ctx, h.ID(), runstate.AsLost, why); err != nil {
			return err
		}
	}
	return r.finish(ctx)
}

// retractRejected takes back a rejected run that has written nothing, and returns the rejection.
func (r *recoverer) retractRejected(ctx context.Context) error {
	if err := r.settler.Retract(ctx, r.rejecting); !errors.Is(err, publish.ErrRetracted) {
		return errors.Join(r.rejection, err)
	}
	if errors.Is(r.rejection, stage.ErrSuperseded) {
		return outcome.Failf(outcome.NeedsIntervention, nil, "%w\nNothing was written. Run the job again only if its rows should replace the newer ones", r.rejection).
			Because(cause.Overtaken)
	}

	code := outcome.Usage
	if _, data := errors.AsType[*format.DataError](r.rejection); data {
		code = outcome.BadData
	}
	return outcome.Failf(code, nil, "%w\nThis run wrote nothing. Correct the source or the table, and run the same command again", r.rejection).
		Because(cause.Rejected)
}

// suspendedFailure tells the operator how far a suspended run has come, and how to go on. The verb
func (r *recoverer) suspendedFailure() error {
	ar := r.run
	resume := ar.runner.Command("resume %s", ar.Export())
	if r.facts.OtherRows {
		return outcome.Fail(outcome.NeedsIntervention, nil, cause.Tag(advice.Errorf("%w, and run `%s --rebuild`", r.rejection, resume), ErrSuspended)).Because(cause.Rejected)
	}
	if !r.facts.Rejected {
		failure, _ := errors.AsType[*outcome.Failure](ar.classify(r.failure))
		return outcome.Fail(failure.Code, failure.Next, cause.Tag(failure.Err, ErrSuspended)).Because(outcome.ReasonOf(failure))
	}

	fix := "Correct the source or the table, and run the same command again"
	if !r.facts.Evidence.Retractable {
		fix = "Correct the table, and run the same command again"
	}
	done := outcome.Count(ar.earlierRows()+r.standing.Rows, "row", "rows")
	if r.standing.Missing > 0 {
		done += " and the deletion of " + outcome.Count(r.standing.Missing, "missing key", "missing keys")
	}
	state, rest := "Leave those rows in place; other jobs can write to the table", "the rest"
	if ar.Plan.ManyTables() {
		state = "Other upserted tables may have changed too, and nothing else has been written"
		rest = "the rest of every upserted table and write everything else"
	}
	return outcome.Fail(outcome.NeedsIntervention, resume, cause.Tag(advice.Errorf("%w\nThe export stopped after %s at %s. %s. %s. To skip %s, run `%s`",
		r.rejection, done, ar.Plan.Sinks[r.rejecting.Sink].To, state, fix, rest, ar.skipCommand()), ErrSuspended)).Because(cause.Rejected)
}
