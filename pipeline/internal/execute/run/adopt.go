package run

import (
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/process"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// Follow returns the result for a key that another run committed, provided that the plans match.
func (runner *Runner) Follow(ctx context.Context, mark *publish.Mark, digest string, spec plan.Plan) outcome.Result {
	if !SamePlan(spec, digest, mark.State().Begun) {
		return outcome.FailedExport(spec.Name, mark.Key, runner.MarkMismatch(ctx, mark.State().Begun, spec))
	}
	return runner.settle(ctx, mark)
}

// settle makes sure that a mark's run has ended, by adopting it if its manifests are incomplete.
func (runner *Runner) settle(ctx context.Context, mark *publish.Mark) outcome.Result {
	return runner.SettleAt(ctx, mark, Location{Begun: mark.State().Begun})
}

// SettleAt is settle for a mark that may have been moved or copied with its destination.
func (runner *Runner) SettleAt(ctx context.Context, mark *publish.Mark, at Location) outcome.Result {
	b := at.Begun
	r := outcome.Result{Already: true}
	r.Fill(mark.State())
	var recorded runstate.Outcome
	var err error
	forgotten := false
	here := runner.Store.Entry(b.Job, b.Run)
	noJournal := errors.Is(here.Err, runstate.ErrNoRun)
	staleJournal := !noJournal && !here.Open() && (at.Interrupted || here.View.State.Undone())
	switch {
	case noJournal || staleJournal:
		recorded, forgotten, err = runner.Ending(ctx, b)
		if err == nil && recorded == runstate.Done {
			err = runner.Sinks.PutMarkers(ctx, b, mark.State())
		}
	case here.Open():
	case here.View.State.Ended.Outcome == runstate.Partial: // the journal knows which rows are missing
		r = outcome.Result{Already: true}
		r.Fill(here.View.State)
		r.Failed(outcome.Partial(here.View.State))
		return r
	default:
		recorded = here.View.State.Ended.Outcome
	}
	switch {
	case err != nil:
		r.Failed(outcome.Fail(outcome.Incomplete, runner.Command("resume %s", mark.Run), err))
	case recorded == runstate.Done:
		r.Outcome, r.Pending = recorded, 0
		runner.Log.Debug("key already committed", "run", mark.Run)
	case recorded == runstate.Partial:
		r.Outcome, r.Pending = recorded, 0
		r.Failed(outcome.Failf(outcome.NeedsIntervention, "", outcome.PartialElsewhere, r.Run, outcome.RedoHint(b)).Because(cause.Partial))
	case forgotten:
		r.Outcome, r.Pending = runstate.Done, 0
		r.Warnings = append(r.Warnings, runner.WarnGone(ctx, b)...)
	case at.Original != "":
		r.Failed(at.Unfinished())
	default:
		return runner.Adopt(ctx, mark)
	}
	return r
}

// Adopt recreates a run's journal from its mark and finishes the run, even if it has ended before.
func (runner *Runner) Adopt(ctx context.Context, mark *publish.Mark) outcome.Result {
	var r outcome.Result
	r.Fill(mark.State())
	notOpenBefore := !runner.Store.Entry(mark.State().Begun.Job, mark.Run).Open()
	l, err := runner.waitToAdopt(ctx, mark)
	if err != nil {
		r.Failed(runner.notAdopted(mark, err))
		return r
	}
	runner.Log.Warn("finishing a committed run that was interrupted, or that another process is still publishing", "run", mark.Run)
	ar := runner.Attach(l)
	// at a destination that has since been restored
	if ar.State().Ended != nil && notOpenBefore {
		runner.Store.Ended.Delete(ar.Dir)
		if err := ar.takeMark(mark); err != nil {
			r.Failed(runner.notAdopted(mark, errors.Join(err, ar.Close())))
			return r
		}
	}
	return runner.finishRun(ctx, ar, ResumeOptions{})
}

// waitToAdopt waits up to Wait for the run's lock.
func (runner *Runner) waitToAdopt(ctx context.Context, mark *publish.Mark) (*runstore.Locked, error) {
	start := runner.Retry.Now()
	for {
		l, err := runner.Store.LockAdopted(ctx, mark)
		if !errors.Is(err, vfs.ErrLocked) || !runner.WaitFor(ctx, start, runner.Wait, process.LockPoll) {
			return l, err
		}
	}
}

// notAdopted assigns an exit code to a failed adoption.
func (runner *Runner) notAdopted(mark *publish.Mark, err error) error {
	if errors.Is(err, vfs.ErrLocked) {
		return outcome.Failf(outcome.Locked, "", "run %s is committing this key and is locked by another process; use --wait to wait for it", mark.Run)
	}
	if f, ok := errors.AsType[*outcome.Failure](err); ok {
		return f
	}
	if _, damaged := errors.AsType[*runstate.DamageError](err); damaged { // the local copy, which can be recreated
		return runner.Store.Unreadable(runstore.Entry{Run: mark.Run, Job: mark.State().Begun.Job, Err: err})
	}
	return outcome.Fail(outcome.Incomplete, runner.Command("resume %s", mark.Run),
		fmt.Errorf("recover run %s from its commit record: %w", mark.Run, err))
}

// takeMark replaces an outdated journal with the one in the run's mark, keeping a backup.
func (ar *Active) takeMark(mark *publish.Mark) error {
	ar.runner.Log.Warn("the journal is out of date; restoring it from the commit record", "run", ar.ID())
	if err := ar.Journal.Close(); err != nil {
		return err
	}
	if err := runstate.KeepOld(ar.runner.Store.FS, ar.Dir); err != nil {
		return err
	}
	n, err := ar.runner.Store.ImportMark(ar.Dir, ar.Lock, mark)
	if err != nil {
		return err
	}
	ar.Journal, ar.Plan = n.Journal, n.Plan
	return nil
}

// A directory that is moved or copied keeps its ID and its commit records, and those still name
// the old address. A job must not write there.

// Location is a committed run as seen from the job's destinations.
type Location struct {
	Begun *runstate.Begun // with the job's addresses
	// If the job's destination is a copy, original is the other directory with its ID.
	Original string
	Copy     plan.Sink
	// Interrupted is set if a destination shows the commit but not its end, whatever the state says.
	Interrupted bool
}

// Unfinished is the failure for a run that would have to be finished in the original.
func (at Location) Unfinished() error {
	return outcome.Failf(outcome.NeedsIntervention, "", "run %s is unfinished or has no manifest in %s, which is a copy of %s. Finish it in the original and copy that again, or delete the copy's %s directory to give it its own ID",
		at.Begun.Export(), at.Copy.To, at.Original, stage.Hidden)
}
