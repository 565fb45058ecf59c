// Package pipeline is the coordinator. It finds or starts the run for an export, has package task
// stage its rows, and has package publish commit them. Start reading at twoPhaseCommit.
package pipeline

import (
	"cmp"
	"context"
	"errors"
	"syscall"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// ResumeOptions controls how an existing run is finished.
type ResumeOptions struct {
	Subtasks   int    // 0 uses the plan's
	MaxRejects *int64 // nil keeps the current limit
	CommitOnly bool   // finish only decided runs and never read the source
	Abandon    bool   // abort an undecided run
	Why        string
	Rebuild    bool // also rebuild lost files that may have been published and consumed

	resolve   *verdict   // an operator's verdict to record first
	requested *plan.Plan // of the run command, which can add a rejects sink to a chain
	replanned bool       // this command has already re-planned the chain
}

// planOf returns a run's journaled plan with the overrides of its last attempt.
func planOf(s *runstate.State) (plan.Plan, error) {
	p, err := plan.Decode(s.Begun.Plan)
	if n := len(s.Attempts); n > 0 && s.Attempts[n-1].MaxRejects != nil {
		p.MaxRejects = *s.Attempts[n-1].MaxRejects
	}
	return p, err
}

// twoPhaseCommit completes a run from its journaled state. Every step is idempotent, so a
// new run and a resumed one follow the same path.
func (ar *activeRun) twoPhaseCommit(ctx context.Context, opts ResumeOptions) error {
	if ar.state().Ended != nil {
		ar.dropReserve()
		return nil
	}
	if err := ar.openSinks(ctx); err != nil {
		return err
	}
	defer waitOnSinks(ctx, "check the run's staged data at", ar.plan)()
	settler := ar.settler()
	if opts.Abandon {
		return ar.abandon(ctx, settler, opts.Why)
	}
	if !opts.replanned && !opts.CommitOnly && ar.input == nil && ar.state().Begun.Continues() && ar.state().Decision == runstate.Undecided {
		if replaced, err := ar.replan(ctx, settler, *cmp.Or(opts.requested, &ar.plan)); replaced || err != nil {
			return ar.abortIfPermanent(ctx, settler, err)
		}
	}

	// Prepare: stage and journal every source range that is not staged yet.
	if ar.state().Decision == runstate.Undecided {
		if err := ar.stageAll(ctx, settler, opts); err != nil {
			return ar.abortIfPermanent(ctx, settler, err)
		}
	}
	ar.ending = true

	// Decide: create the mark and journal the decision. This is the commit point.
	if ar.state().Decision == runstate.Undecided {
		defer waitOnSinks(ctx, "record the commit at", ar.plan)()
		if err := ar.claimTables(ctx, settler); err != nil || ar.state().Ended != nil {
			return err
		}
		if err := settler.Decide(ctx); err != nil {
			return ar.abortIfPermanent(ctx, settler, err)
		}
	}
	if opts.resolve != nil {
		if err := ar.resolve(ctx, settler, *opts.resolve); err != nil {
			return err
		}
	}

	// Commit: publish the files, then the manifests, and clean up.
	defer waitOnSinks(ctx, "finish the run at", ar.plan)()
	if err := ar.publishAll(ctx, settler, opts); err != nil {
		return err
	}
	ar.dropReserve()
	return nil
}

// abandon aborts the run. If earlier links are published, it first closes their chain.
func (ar *activeRun) abandon(ctx context.Context, settler *publish.Settler, reason string) error {
	if b := ar.state().Begun; b.Continues() && ar.state().Decision == runstate.Undecided {
		if err := publish.KeyOf(b, features.Sinks(ar.sinks)).Close(ctx, b.Export()); err != nil {
			return err
		}
	}
	return ar.abort(ctx, settler, reason)
}

// abort decides to abort the run and deletes its staged data.
func (ar *activeRun) abort(ctx context.Context, settler *publish.Settler, reason string) error {
	ar.ending = true
	defer waitOnSinks(ctx, "delete the run's staged data at", ar.plan)()
	if err := settler.Abort(ctx, reason); err != nil {
		return err
	}
	ar.dropReserve()
	return nil
}

// drive runs the commit protocol, recovers from the failures that allow another pass, and assigns
// an exit code to the rest. run and resume both use it.
func (ar *activeRun) drive(ctx context.Context, opts ResumeOptions) error {
	ar.engine.Progress.begin(ar.state())
	trackExport(ctx, *cmp.Or(opts.requested, &ar.plan), string(ar.export()))
	if ar.engine.OnRun != nil {
		ar.engine.OnRun(ar.dir)
	}
	err := ar.twoPhaseCommit(ctx, opts)
	if err != nil {
		if fenced := ar.lock.StillHere(); errors.Is(fenced, vfs.ErrFenced) { // the takeover explains the error
			return ar.classify(errors.Join(fenced, err))
		}
	}
	if own, ok := errors.AsType[*publish.OwnMark](err); ok {
		if err := ar.takeMark(own.Mark); err != nil {
			return ar.classify(err)
		}
		err = ar.twoPhaseCommit(ctx, opts)
	}
	if opts.Abandon && errors.Is(err, publish.ErrDecided) && (ar.state().Decision == runstate.Undecided || !ar.state().Final()) {
		ar.engine.Log.Warn("the run already has a commit record, so it is being finished instead of abandoned", "run", ar.run())
		err = ar.twoPhaseCommit(ctx, ResumeOptions{})
	}
	if err != nil && ar.ending && errors.Is(err, syscall.ENOSPC) && ar.journal.Failed() != nil {
		err = ar.retryOnReserve(ctx, opts, err)
	}
	if errors.Is(err, runstate.ErrReplaced) && ar.state().Decision == runstate.Undecided {
		return ar.withdraw(ctx, err)
	}
	if err != nil {
		return ar.classify(err)
	}
	return nil
}

// withdraw deletes the staged data of an undecided run whose state directory has disappeared, since
// no other process could finish it.
func (ar *activeRun) withdraw(ctx context.Context, err error) error {
	for i, sink := range ar.sinks {
		if sweeper := sink.Sweeper; sweeper != nil {
			if err := sweeper.Sweep(ctx, ar.run(), nil); err != nil {
				ar.engine.Log.Warn("could not delete leftover staged files", "destination", ar.state().Begun.Sinks[i].To, "error", err)
			}
		}
	}
	if ar.state().Begun.Continues() {
		return failf(Incomplete, "", "%w; earlier checkpoints are published, and only a run with the same --key can continue from them", err)
	}
	return failf(Unavailable, "", "%w; no data was written, so run the export again", err)
}

// retryOnReserve continues on the journal's reserved space after the disk filled up. If the run
// then aborts, the first error is the reason.
func (ar *activeRun) retryOnReserve(ctx context.Context, opts ResumeOptions, first error) error {
	ar.engine.Log.Warn("the state directory's disk is full; using the journal's reserved space", "run", ar.run())
	if err := ar.reopen(); err != nil {
		return err
	}
	err := ar.twoPhaseCommit(ctx, opts)
	if err == nil && ar.state().Decision == runstate.Abort && !opts.Abandon {
		return first
	}
	return err
}

// dropReserve releases an ended run's reserved space. A failure does not affect the outcome.
func (ar *activeRun) dropReserve() {
	if err := runstate.DropReserve(ar.engine.FS, ar.dir); err != nil {
		ar.engine.Log.Warn("could not release the journal's reserved space", "run", ar.run(), "error", err)
	}
}

// abortIfPermanent aborts the run if err means that it can never commit, and returns err.
func (ar *activeRun) abortIfPermanent(ctx context.Context, settler *publish.Settler, err error) error {
	_, data := errors.AsType[*format.DataError](err)
	if _, records := ar.plan.Records(); records && (data || errors.Is(err, stage.ErrBusy) || errors.Is(err, stage.ErrUnpublishable)) {
		// A table rejects our rows if a run with the same key has just committed them.
		err = cmp.Or(settler.Winner(ctx), err)
	}
	_, foreign := errors.AsType[*publish.ForeignMark](err)
	reason := runstate.WhyYielded
	if !foreign {
		reason = withoutValues(err)
	}
	lostSlot := foreign || errors.Is(err, publish.ErrSlotLost)
	if ar.state().Begun.Continues() {
		if lostSlot { // the export goes on from the winner's position
			return ar.abort(ctx, settler, reason)
		}
		return err // a partly published export waits for a correction
	}
	if !data && !lostSlot && !misconfigured(err) && !errors.Is(err, errPartialRead) && !errors.Is(err, stage.ErrBusy) {
		return err
	}
	return errors.Join(err, ar.abort(ctx, settler, reason))
}

// misconfigured reports whether the run can commit only with different destinations.
func misconfigured(err error) bool {
	_, taken := errors.AsType[*publish.KeyTakenError](err)
	return taken || errors.Is(err, stage.ErrUnpublishable)
}

// optionsFor returns the options with which a plan's own command continues an existing run.
func optionsFor(p plan.Plan) ResumeOptions {
	opts := ResumeOptions{Subtasks: p.Subtasks, requested: &p}
	if p.Rejects() {
		opts.MaxRejects = &p.MaxRejects
	}
	return opts
}
