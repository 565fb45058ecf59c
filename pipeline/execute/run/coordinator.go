package run

import (
	"cmp"
	"context"
	"errors"
	"syscall"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/pipeline/sources/keyranges"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// Runner executes runs. It holds what all the runs of a command share.
type Runner struct {
	*history.Scanner
	Executor Executor
	OnRun    func(dir string)     // optional; called when work on a run starts
	OnLeft   func(outcome.Result) // optional; called when that work ends, before the lock is released

	// Only a cluster's coordinator sets the following fields.
	Workflow *runstate.Workflow                         // recorded in the journal of each run
	OnBind   func(id runstate.Token, line []byte) error // records which run carries out the request
}

// ResumeOptions controls how an existing run is finished.
type ResumeOptions struct {
	Subtasks   int    // 0 uses the plan's number of subtasks
	MaxRejects *int64 // nil keeps the current limit
	CommitOnly bool   // finish only decided runs and never read the source
	Abandon    bool   // abort an undecided run; the abandon command also takes back a decision
	Why        string // the reason to record for Abandon
	Rebuild    bool   // also rebuild lost files that may have been published and consumed
	ByID       bool   // the user has named this run, and so wants the only copy of its rows published

	// Unasked means that the command exports something else, so a bad row aborts even a run in key ranges.
	Unasked bool

	Resolve   *Verdict   // an operator's verdict to record first
	requested *plan.Plan // the plan of the run command, which can add a rejects sink to a chain
	named     bool       // set by Runner.Resume: the command is about this run, not another export
	replanned bool       // this command has already re-planned the chain
}

// twoPhaseCommit completes a run from its journaled state. Every step is idempotent, so a
// new run and a resumed one follow the same path.
func (ar *Active) twoPhaseCommit(ctx context.Context, opts ResumeOptions) error {
	if ar.State().Ended != nil {
		ar.dropReserve()
		return nil
	}

	if err := ar.openSinks(ctx); err != nil {
		return err
	}
	defer process.WaitOnSinks(ctx, "check the run's staged data at", ar.Plan)()
	ar.protectMirrors()
	allowParallelLoads(ar)
	settler := ar.settler()

	// A destination may have been deleted, restored or emptied while the run was interrupted.
	if err := abortIfDeleted(ctx, ar, settler); err != nil {
		return err
	}
	if err := ar.checkRestored(ctx, settler); err != nil {
		return err
	}
	if err := ar.checkEmptied(ctx, settler, &opts); err != nil {
		return err
	}

	if opts.Abandon {
		return ar.abandon(ctx, settler, opts.Why)
	}

	// A partly published export may need a new plan for its remainder, as after a correction of the
	// source.
	mayReplan := !opts.replanned && !opts.CommitOnly && ar.input == nil
	if mayReplan && ar.State().Begun.Continues() && ar.State().Decision == runstate.Undecided {
		replaced, err := ar.replan(ctx, settler, *cmp.Or(opts.requested, &ar.Plan))
		if replaced || err != nil {
			return ar.abortIfPermanent(ctx, settler, err)
		}
	}

	// A later export may have reached the destinations while the run was interrupted, or reach them while
	// it stages the rest.
	stagesMore := ar.State().Tiled() != nil
	if err := discardIfStale(ctx, ar, settler, opts); err != nil {
		return err
	}

	// Prepare: stage and journal every source range that is not staged yet, and check the rows.
	if ar.State().Decision == runstate.Undecided {
		sweepStaleSpools(ctx, ar)
		err := ar.stageChecked(ctx, settler, opts)
		err = ar.explainConflict(ctx, settler, err)
		if why := whyRestart(ctx, ar, opts, err); why != nil {
			return cmp.Or(ar.abort(ctx, settler, outcome.WithoutValues(why)), why)
		}
		if !opts.Unasked && ar.awaitsCorrection(err) {
			_ = ar.runner.Store.NoteBadRow(ar.State().Begun) // without it, a corrected job only leaves the run
			return err
		}
		if err != nil {
			return ar.abortIfPermanent(ctx, settler, err)
		}
	}
	if stagesMore {
		if err := discardIfStale(ctx, ar, settler, opts); err != nil {
			return err
		}
	}
	ar.stagingOver = true

	// Decide: create the mark (the commit record at the destination) and journal the decision. This
	// is the commit point.
	if ar.State().Decision == runstate.Undecided {
		defer process.WaitOnSinks(ctx, "record the commit at", ar.Plan)()
		if ar.runner.Stopped() { // the command may have been stopped for being wrong
			return publish.ErrStopped
		}
		if err := ar.noteGaps(ctx); err != nil {
			return err
		}
		if err := ar.claimTables(ctx, settler); err != nil || ar.State().Ended != nil {
			return err
		}
		if err := ar.decide(ctx, settler); err != nil {
			return err
		}
	}

	ar.deleteAggregates(ctx)

	// Record the operator's verdict on the files that cannot be finished. That may end the run.
	if opts.Resolve != nil {
		if err := ar.prepareTables(ctx, settler, opts); err != nil {
			return err
		}
		if err := ar.resolve(ctx, settler, *opts.Resolve); err != nil {
			return err
		}
		opts.Resolve = nil
		if ar.State().Ended != nil {
			ar.dropReserve()
			return nil
		}
	}

	// Commit: publish the files, then the manifests, and clean up.
	defer process.WaitOnSinks(ctx, "finish the run at", ar.Plan)()
	settler.Repeat = opts.Rebuild
	err := ar.prepareTables(ctx, settler, opts)
	if err == nil {
		err = ar.publishAll(ctx, settler, opts)
	}
	if err != nil {
		err = recoverFrom(ctx, ar, settler, err)
	}
	if err != nil {
		return err
	}

	ar.dropReserve()
	return nil
}

// abandon aborts the run at the operator's request. If earlier checkpoints of its export are
// published, it first closes their chain at the destination, so that no process continues it. The
// abandon command also takes back a decision, if it can.
func (ar *Active) abandon(ctx context.Context, settler *publish.Settler, reason string) error {
	if b := ar.State().Begun; b.Continues() && ar.State().Decision == runstate.Undecided {
		if err := publish.KeyOf(b, features.Sinks(ar.Sinks)).Close(ctx, b.Export()); err != nil {
			return err
		}
	}

	err := ar.abort(ctx, settler, reason)
	if !ar.abandoning || !errors.Is(err, publish.ErrDecided) {
		return err
	}
	if failed := publish.FindDecision(ctx, settler); failed != nil || ar.State().Decision != runstate.Commit {
		return cmp.Or(failed, err)
	}
	return takeBack(ctx, ar, settler, false)
}

// abort decides to abort the run and deletes its staged data.
func (ar *Active) abort(ctx context.Context, settler *publish.Settler, reason string) error {
	ar.stagingOver = true
	defer process.WaitOnSinks(ctx, "delete the run's staged data at", ar.Plan)()
	ar.deleteAggregates(ctx)
	if err := settler.Abort(ctx, reason); err != nil {
		return err
	}
	ar.dropReserve()
	return nil
}

// drive runs the commit protocol, recovers from the failures that allow another pass, and assigns
// an exit code to the rest. run and resume both use it.
func (ar *Active) drive(ctx context.Context, opts ResumeOptions) error {
	ar.runner.Progress.Begin(ar.State())
	process.TrackExport(ctx, *cmp.Or(opts.requested, &ar.Plan), string(ar.Export()))
	if ar.runner.OnRun != nil {
		ar.runner.OnRun(ar.Dir)
	}

	ar.unwanted = opts.Abandon
	ar.abandoning = opts.Abandon && opts.named
	wasUndecided := ar.State().Decision == runstate.Undecided
	err := ar.twoPhaseCommit(ctx, opts)
	if err != nil {
		// If another process has taken the run over, that explains the error.
		if fenced := ar.Lock.StillHere(); errors.Is(fenced, vfs.ErrFenced) {
			return ar.classify(errors.Join(fenced, err))
		}
	}

	// The journal does not match the run's commit record, or counts files as published that a
	// destination has lost, for example after a restore. Continue with the journal that the commit
	// record holds.
	if own, ok := errors.AsType[*publish.OwnMark](err); ok {
		if err := ar.takeMark(own.Mark); err != nil {
			return ar.classify(err)
		}
		err = ar.twoPhaseCommit(ctx, opts)
	}

	endedUnpublished := errors.Is(err, publish.ErrRetracted) || errors.Is(err, publish.ErrUndone) || errors.Is(err, ErrDeleted)
	if opts.Abandon && endedUnpublished {
		ar.dropReserve()
		return nil
	}

	tooLateToAbandon := opts.Abandon && errors.Is(err, publish.ErrDecided)
	if tooLateToAbandon && (wasUndecided || !ar.State().Final()) {
		warning := "the run already has a commit record, so it is being finished instead of abandoned"
		if ar.State().Begun.Chain != nil {
			warning = "this checkpoint already has a commit record, so it is being finished; only later ones can be abandoned"
		}
		if kept, ok := errors.AsType[*KeptError](err); ok {
			warning += "; it cannot be taken back, because " + kept.Why
		}
		message.Warnf("recovering", "%s", warning).Log(ar.runner.Log, "run", ar.ID())
		err = ar.twoPhaseCommit(ctx, ResumeOptions{})
	}

	journalDiskFull := errors.Is(err, syscall.ENOSPC) && ar.Journal.Failed() != nil
	if journalDiskFull && ar.stagingOver {
		err = ar.retryOnReserve(ctx, opts, err)
	}
	if errors.Is(err, runstate.ErrReplaced) && ar.State().Decision == runstate.Undecided {
		return ar.withdraw(ctx, err)
	}

	// For bad data, add advice on how to fix the job's columns.
	if bad, ok := errors.AsType[*format.DataError](err); ok {
		resolver := schema.Resolver{Scanner: ar.runner.Scanner}
		resolver.AdviseText(ctx, ar.Plan, bad)
		resolver.AdviseField(ctx, ar.Plan, bad)
		schema.AddTypeFlag(ar.Plan, bad)
	}

	if err != nil {
		return ar.classify(releaseReplaces(ctx, ar, err))
	}
	return nil
}

// withdraw deletes the staged data of an undecided run whose state directory has disappeared, since
// no other process could finish it.
func (ar *Active) withdraw(ctx context.Context, err error) error {
	for i, sink := range ar.Sinks {
		if err := sink.Sweep(ctx, ar.ID(), nil); err != nil {
			message.Warnf("not_deleted", "could not delete leftover staged files").
				Log(ar.runner.Log, "destination", ar.State().Begun.Sinks[i].To, "error", err)
		}
	}

	if ar.State().Begun.Continues() {
		return outcome.Failf(outcome.Incomplete, nil, "%w; earlier checkpoints are published, and only a run with the same --key can continue from them", err).
			Because(whyStateReplaced)
	}
	return outcome.Failf(outcome.Unavailable, nil, "%w; no data was written, so run the export again", err).
		Because(whyStateReplaced)
}

// retryOnReserve repeats the protocol on the journal's reserved space after the disk has filled up.
// first is the error of the previous pass. It is returned as the reason if the run ends up aborted
// without the operator having asked for that.
func (ar *Active) retryOnReserve(ctx context.Context, opts ResumeOptions, first error) error {
	message.Warnf("disk_space", "the state directory's disk is full; using the journal's reserved space").
		Log(ar.runner.Log, "run", ar.ID())
	if err := ar.reopen(); err != nil {
		return err
	}

	err := ar.twoPhaseCommit(ctx, opts)
	if err == nil && ar.State().Decision == runstate.Abort && !opts.Abandon {
		return first
	}
	return err
}

// dropReserve releases an ended run's reserved space. A failure does not affect the outcome.
func (ar *Active) dropReserve() {
	if err := runstate.DropReserve(ar.runner.Store.FS, ar.Dir); err != nil {
		message.Warnf("not_deleted", "could not release the journal's reserved space").
			Log(ar.runner.Log, "run", ar.ID(), "error", err)
	}
}

// abortIfPermanent aborts the run if err means that it can never commit, and returns err.
//
// A run that continues a partly published export is aborted only if it has lost its slot, the place
// for its commit record. That is not a failure of the export, so only an error of the abort itself
// is returned then.
func (ar *Active) abortIfPermanent(ctx context.Context, settler *publish.Settler, err error) error {
	bad, data := errors.AsType[*format.DataError](err)
	refused := data || errors.Is(err, stage.ErrBusy) || errors.Is(err, stage.ErrUnpublishable)
	if _, records := ar.Plan.Records(); records && refused {
		// A table rejects our rows if a run with the same key has just committed them.
		err = cmp.Or(settler.Winner(ctx), err)
	}

	// Choose the reason to journal. A foreign mark means that another run has committed the key.
	_, foreign := errors.AsType[*publish.ForeignMark](err)
	reason := runstate.WhyYielded
	if !foreign {
		reason = outcome.WithoutValues(err)
	}
	if data && ar.Plan.Resolved.Sampled && schema.MayFitOtherTypes(ar.Plan, bad) {
		reason += " for the types of a sample, which the next run infers again from all rows"
	}

	lostSlot := foreign || errors.Is(err, publish.ErrSlotLost)
	if ar.State().Begun.Continues() {
		if lostSlot { // the export goes on from the winner's position
			return ar.abort(ctx, settler, reason)
		}
		return err // a partly published export waits for a correction
	}

	permanent := data || lostSlot || outcome.Misconfigured(err) ||
		errors.Is(err, outcome.ErrPartialRead) || errors.Is(err, keyranges.ErrRedefined) || errors.Is(err, stage.ErrBusy)
	if !permanent {
		return err
	}
	return errors.Join(err, ar.abort(ctx, settler, reason))
}

// OptionsFor returns the options with which a plan's own command continues an existing run.
func OptionsFor(p plan.Plan) ResumeOptions {
	opts := ResumeOptions{Subtasks: p.Subtasks, requested: &p}
	if p.Rejects() {
		opts.MaxRejects = &p.MaxRejects
	}
	return opts
}
