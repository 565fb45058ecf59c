package run

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/recovery"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	whySpoolLost = "an interrupted run has lost its staged rows"
	whyRefused   = "a destination has refused to commit the run's rows"
)

// recoverer takes the steps that package recovery chooses for a decided run. This file collects the
// facts of a failure. recover_steps.go has the steps, and take_back.go those for an unwanted run.
type recoverer struct {
	run     *Active
	settler *publish.Settler
	facts   recovery.Facts

	// What the failed publication has shown.
	err       error         // as publishing has returned it
	failure   error         // what to report if nothing can be done
	hasLosses bool          // an artifact is neither staged nor published
	lost      publish.Table // a table that has lost its spool
	rejecting publish.Table // a table that has rejected the run
	rejection error         // that table's error, with the row's location once the run is suspended
	refusal   error         // a server's reason to refuse the commit

	// What the fence has found.
	standing  features.Standing // at the rejecting table
	unapplied []runstate.Handle // the artifacts that will never be applied
}

// recoverFrom handles the error of publishing a decided run. It returns nil if the run has been
// finished after all.
func recoverFrom(ctx context.Context, ar *Active, settler *publish.Settler, err error) error {
	r := &recoverer{run: ar, settler: settler, err: err, failure: err}
	r.noteJob()
	r.noteProblems()

	// Artifacts also look lost if another process is taking the run back.
	if r.hasLosses {
		if err := continueTakingBack(ctx, ar, settler); err != nil {
			return err
		}
	}
	return r.loop(ctx)
}

// loop takes the steps that the facts call for, until one is final.
func (r *recoverer) loop(ctx context.Context) error {
	ar := r.run
	for {
		var err error
		switch recovery.Next(r.facts) {
		case recovery.FenceTable:
			r.facts.Evidence, err = r.fenceTable(ctx)
		case recovery.FenceMirrors:
			r.facts.Evidence, err = r.fenceMirrors(ctx)
		case recovery.SuspendTables:
			r.facts.Evidence, err = r.suspendTables(ctx)
		case recovery.FenceAll:
			r.facts.Evidence, err = r.fenceAll(ctx)
		case recovery.Keep:
			return &KeptError{r.whyKept()}
		case recovery.AskOperator:
			return ErrOnlyCopy
		case recovery.RetractUnwanted:
			return r.retractUnwanted(ctx)
		case recovery.Finish:
			return r.finish(ctx)
		case recovery.AwaitOwner:
			return outcome.Failf(outcome.Locked, nil, "another process is applying run %s; run the command again later", ar.ID()).
				Because(cause.JobLocked)
		case recovery.RetractLost:
			r.warnRetraction()
			return r.settler.Retract(ctx, r.lost)
		case recovery.RetractMirrors:
			return r.retractMirrors(ctx)
		case recovery.RetractRejected:
			return r.retractRejected(ctx)
		case recovery.DeclareLost:
			return r.declareLost(ctx)
		case recovery.StaySuspended:
			return ar.adviseSkipping(r.err, r.suspendedFailure())
		case recovery.Report:
			return ar.adviseSkipping(r.err, r.failure)
		}

		if err != nil {
			return err
		}
	}
}

// noteJob fills in the facts that follow from the run's plan.
func (r *recoverer) noteJob() {
	p := r.run.Plan
	r.facts.Converges = r.converges()
	r.facts.OnlyMirrors = p.CapturesChanges() && history.HasOnlyMirrors(p)
	r.facts.Resyncs = p.CapturesChanges() && len(p.Incremental.Changes.Resync) > 0
}

// converges reports whether reading again from the previous position gives every destination the right
// rows, however many of this run's it already has.
func (r *recoverer) converges() bool {
	at := r.run.State().Begun.Position
	if at == nil || at.Cursor == "" || at.Cursor == runstate.LogCursor {
		return false
	}

	for i, s := range r.run.Plan.Sinks {
		if s.Rejects || s.Tables != "" {
			continue
		}

		converges := s.Upserts() || s.ReplacesAll()
		if !converges || r.run.appliesChangelog(i) { // a change of a key cannot be applied twice
			return false
		}
	}
	return true
}

// noteProblems fills in the facts that follow from the error.
func (r *recoverer) noteProblems() {
	if unfinished, ok := errors.AsType[*publish.Unfinished](r.err); ok {
		r.noteLosses(unfinished.Problems)
		r.noteRejection(unfinished.Problems)
		if !r.facts.Rejected {
			r.noteRefusals(unfinished.Problems)
		}
	}

	needsOperator := outcome.CodeOf(r.run.classify(r.failure)) == outcome.NeedsIntervention
	r.facts.StuckAgain = r.run.wasSuspended && r.run.State().Ended == nil && needsOperator
}

func (r *recoverer) noteLosses(problems []publish.Problem) {
	lostAt := map[int]bool{}
	for _, p := range problems {
		if p.Fate == publish.Lost {
			lostAt[p.Handle.Sink] = true
		}
	}

	for _, table := range r.settler.Tables() {
		if lostAt[table.Sink] {
			r.lost = table
			r.facts.LostUpserts = true
			break
		}
	}

	// A table of files cannot be fenced, and a dropped table may yet be put back.
	cannotFence := func(h runstate.Handle) bool {
		table := r.run.Sinks[h.Sink]
		return table.JointMirror == nil || table.IsDropped()
	}
	r.hasLosses = len(lostAt) > 0
	r.facts.LostChanges = r.hasLosses && !slices.ContainsFunc(r.run.State().Outstanding(), cannotFence)
}

// noteRejection finds a table whose server has rejected the run. A table that was only held back by
// another table's rejection does not count.
func (r *recoverer) noteRejection(problems []publish.Problem) {
	rejections := slices.DeleteFunc(slices.Clone(problems), func(p publish.Problem) bool {
		return !errors.Is(p.Err, stage.ErrRejected) || errors.Is(p.Err, publish.ErrHeldBack)
	})

	for _, table := range r.settler.Tables() {
		i := slices.IndexFunc(rejections, func(p publish.Problem) bool { return p.Handle.Sink == table.Sink })
		if i >= 0 {
			r.rejecting = table
			r.rejection = rejections[i].Err
			r.facts.Rejected = true
			r.facts.OtherRows = errors.Is(r.rejection, features.ErrOtherRows)
			return
		}
	}
}

// noteRefusals finds the servers that have accepted every statement of the run's transaction, and
// then refused to commit it. Unless the run is taken back, it stays pending, since its operator can
// either lift the limit or have its tables copied again.
func (r *recoverer) noteRefusals(problems []publish.Problem) {
	refusals := slices.DeleteFunc(slices.Clone(problems), func(p publish.Problem) bool {
		return !errors.Is(p.Err, stage.ErrRejected) || !errors.Is(p.Err, stage.ErrUnpublishable)
	})
	if len(refusals) == 0 {
		return
	}

	ar := r.run
	r.refusal = refusals[0].Err
	r.facts.RefusedByAll = len(refusals) == len(slices.Collect(ar.State().Kept()))
	r.failure = outcome.Failf(outcome.NeedsIntervention, ar.runner.Command("resume %s", ar.Export()),
		"%v\nThis run cannot be taken back or divided. Resume it once the server allows it, or skip its remaining rows with `%s`, "+
			"after which their tables need a new copy", r.refusal, ar.skipCommand()).Because(whyRefused)
	r.err = r.failure
}
