package run

import (
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// Follow returns the result for a key that another run has committed, and finishes that run if
// necessary. mark is that run's commit record. Follow fails unless the run has the requested plan
// spec, whose digest is given.
func (runner *Runner) Follow(ctx context.Context, mark *publish.Mark, digest string, spec plan.Plan) outcome.Result {
	if !SamePlan(spec, digest, mark.State().Begun) {
		return outcome.FailedExport(spec.Name, mark.Key, runner.MarkMismatch(ctx, mark.State().Begun, spec))
	}
	return runner.settle(ctx, mark)
}

// settle makes sure that the run of a mark (a commit record) has ended, and returns its result. If
// the run's manifests are incomplete, settle adopts and finishes it.
func (runner *Runner) settle(ctx context.Context, mark *publish.Mark) outcome.Result {
	return runner.SettleAt(ctx, mark, Location{Begun: mark.State().Begun})
}

// SettleAt makes sure that the run of a mark has ended, and returns its result. It looks for the
// run's output at the addresses in at, because the mark may have been moved or copied along with its
// destination.
func (runner *Runner) SettleAt(ctx context.Context, mark *publish.Mark, at Location) outcome.Result {
	b := at.Begun
	r := outcome.Result{Already: true}
	r.Fill(mark.State())

	// Find out how the run ended, if it has. The destinations are asked if there is no local
	// journal, or if the end that the journal records no longer counts.
	var recorded runstate.Outcome
	var err error
	forgotten := false // clinkctl has since deleted the run's output
	here := runner.Store.Entry(b.Job, b.Run)
	noJournal := errors.Is(here.Err, runstate.ErrNoRun)
	staleJournal := !noJournal && !here.Open() && (at.Interrupted || here.View.State.Undone())
	switch {
	case noJournal || staleJournal:
		recorded, forgotten, err = runner.Ending(ctx, b)
		if err == nil && recorded == runstate.Done {
			// The run may have died between its manifests and its success markers.
			err = runner.Sinks.PutMarkers(ctx, b, mark.State())
		}
	case here.Open(): // the run is incomplete, so it has no outcome yet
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
		r.Failed(outcome.Fail(outcome.Incomplete, runner.Command("resume %s", mark.Run), err).Because(cause.Records))
	case recorded == runstate.Done:
		r.Outcome, r.Pending = recorded, 0
		r.FillManifests(b)
		runner.Log.Debug("key already committed", "run", mark.Run)
	case recorded == runstate.Partial:
		r.Outcome, r.Pending = recorded, 0
		r.FillManifests(b)
		r.Failed(outcome.Failf(outcome.NeedsIntervention, nil, outcome.PartialElsewhere, r.Run, outcome.RedoHint(b)).Because(cause.Partial))
	case forgotten:
		r.Outcome, r.Pending = runstate.Done, 0
		r.Warn(runner.WarnGone(ctx, b)...)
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

	message.Warnf("recovering", "finishing a committed run that was interrupted, or that another process is still publishing").
		Log(runner.Log, "run", mark.Run)
	ar := runner.Attach(l)

	// If the journal had ended even before the wait for the lock, a destination has been restored
	// since. Go back to the journal in the mark, so that the run is finished again.
	if ar.State().Ended != nil && notOpenBefore {
		runner.Store.Ended.Delete(ar.Dir)
		if err := ar.takeMark(mark); err != nil {
			r.Failed(runner.notAdopted(mark, errors.Join(err, ar.Close())))
			return r
		}
	}

	return runner.finishRun(ctx, ar, ResumeOptions{})
}

// waitToAdopt locks the run of a mark. If another process holds the lock, it retries for up to
// runner.Wait.
func (runner *Runner) waitToAdopt(ctx context.Context, mark *publish.Mark) (*runstore.Locked, error) {
	b, err := runner.Sinks.RestoreBegun(mark.State().Begun)
	if err != nil {
		return nil, err
	}

	start := runner.Retry.Now()
	for {
		l, err := runner.Store.LockAdopted(ctx, mark, b)
		if !errors.Is(err, vfs.ErrLocked) || !runner.WaitFor(ctx, start, runner.Wait, process.LockPoll) {
			return l, err
		}
	}
}

// notAdopted assigns an exit code to a failed adoption.
func (runner *Runner) notAdopted(mark *publish.Mark, err error) error {
	if errors.Is(err, vfs.ErrLocked) {
		return outcome.Failf(outcome.Locked, nil, "run %s is committing this key and is locked by another process; use --wait to wait for it", mark.Run).
			Because(cause.JobLocked)
	}
	if f, ok := errors.AsType[*outcome.Failure](err); ok {
		return f
	}

	// The damage is in the local copy of the journal, which can be recreated.
	if _, damaged := errors.AsType[*runstate.DamageError](err); damaged {
		return runner.Store.Unreadable(runstore.Entry{Run: mark.Run, Job: mark.State().Begun.Job, Err: err})
	}

	return outcome.Fail(outcome.Incomplete, runner.Command("resume %s", mark.Run),
		fmt.Errorf("recover run %s from its commit record: %w", mark.Run, err)).Because(cause.State)
}

// takeMark replaces an outdated journal with the one in the run's mark, keeping a backup.
func (ar *Active) takeMark(mark *publish.Mark) error {
	message.Warnf("recovering", "the journal is out of date; restoring it from the commit record").
		Log(ar.runner.Log, "run", ar.ID())

	if err := ar.Journal.Close(); err != nil {
		return err
	}
	if err := runstate.KeepOld(ar.runner.Store.FS, ar.Dir); err != nil {
		return err
	}

	n, err := ar.runner.Store.ImportMark(ar.Dir, ar.Lock, mark, ar.State().Begun)
	if err != nil {
		return err
	}
	ar.Journal = n.Journal
	ar.Plan = ar.runner.Sinks.Restore(n.Plan)
	return nil
}

// Location is a committed run as seen from the job's destinations. A directory that is moved or
// copied keeps its ID and its commit records, and those records still name the old address. A job
// must not write to that address.
type Location struct {
	Begun *runstate.Begun // the run's first record, with the job's addresses

	// If one of the job's destinations is a copied directory, Copy is that destination and Original
	// is the other directory with the same ID.
	Original string
	Copy     plan.Sink

	// Interrupted is set if a destination shows the commit but not its end, whatever the state says.
	Interrupted bool
}

// Unfinished returns the failure for a run that would have to be finished in the original directory,
// not in the job's copy.
func (at Location) Unfinished() error {
	return outcome.Failf(outcome.NeedsIntervention, nil, "run %s is unfinished or has no manifest in %s, which is a copy of %s. Finish it in the original and copy that again, or delete the copy's %s directory to give it its own ID",
		at.Begun.Export(), at.Copy.To, at.Original, stage.Hidden).Because(cause.CopiedDestination)
}
