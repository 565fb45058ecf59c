package repair

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"path"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// AbandonDamaged quarantines a run whose journal is unreadable or outdated, or whose destination is
// gone. Published files are listed, not deleted, and block the key while they exist. A run that has
// a mark is recovered from it instead.
func (operator *Operator) AbandonDamaged(ctx context.Context, run runstate.Token, why string) (outcome.Result, *runstore.Aside) {
	r, err := operator.Store.Find(run)
	if err != nil {
		return outcome.FailedResult(err), nil
	}
	if why == "" {
		return outcome.FailedResult(outcome.Failf(outcome.Usage, nil, "--reason is required").Because(cause.Arguments)), nil
	}
	lock, err := runstate.TakeLock(operator.Store.FS, r.Dir)
	if errors.Is(err, vfs.ErrLocked) {
		return outcome.FailedResult(operator.Store.HeldBy(r, operator.Retry.Now())), nil
	}
	if err != nil {
		return outcome.FailedResult(outcome.Fail(outcome.Unavailable, nil, err).Because(cause.State)), nil
	}
	res, aside, err := operator.quarantine(ctx, r, lock, why)
	if err != nil {
		res.Failed(err)
	}
	return res, aside
}

func (operator *Operator) quarantine(ctx context.Context, r runstore.Entry, lock *runstate.Lock, why string) (res outcome.Result, aside *runstore.Aside, err error) {
	defer func() {
		if lock != nil {
			err = errors.Join(err, lock.Release())
		}
	}()
	res = outcome.Result{Run: r.Run, Job: r.Job}
	r.View, r.Err = runstate.Read(operator.Store.FS, r.Dir) // reread under the lock
	if err := operator.checkQuarantine(r); err != nil {
		return res, nil, err
	}
	aside = &runstore.Aside{Run: r.Run, Why: why}
	begun := r.Begun()
	if begun != nil {
		aside.Begun = &runstore.AsideKey{Key: begun.Key, Again: begun.Again, PlanDigest: begun.PlanDigest, Fingerprint: begun.Fingerprint, Sinks: begun.Sinks}
	}
	mark, visible, err := operator.inspectRun(ctx, r, begun)
	if sinks.Deleted(err) {
		aside.Unseen = err.Error()
	} else if err != nil {
		return res, nil, outcome.Fail(outcome.Incomplete, nil, err).Because(cause.State)
	}
	if mark != nil {
		err := lock.Release()
		lock = nil
		if err != nil {
			return res, nil, err
		}
		return operator.adoptOwn(ctx, r, mark), nil, nil
	}
	if r.Err == nil && aside.Unseen == "" && r.View.State.Decision == runstate.Commit {
		return res, nil, outcome.Failf(outcome.Usage, operator.Command("resume %s", r.Run), "run %s is committing and its journal is intact, so it cannot be abandoned; resume it", r.Run).
			Because(cause.WrongRunState)
	}
	if r.Err == nil && aside.Unseen == "" && len(visible) == 0 {
		return res, nil, outcome.Failf(outcome.Usage, operator.Command("abandon %s", r.Run),
			"the journal of run %s is intact; resume the run, or abandon it without --damaged", r.Run).Because(cause.WrongRunState)
	}
	aside.Visible = visible
	if aside.Unseen == "" && len(visible) == 0 {
		operator.sweepQuarantined(ctx, r, begun)
	}
	if err := runstate.DropReserve(operator.Store.FS, r.Dir); err != nil { // the disk may be full
		return res, nil, outcome.Fail(outcome.Incomplete, nil, err).Because(cause.State)
	}
	text, err := json.MarshalIndent(aside, "", "  ")
	if err != nil {
		return res, nil, err
	}
	if err := vfs.WriteNew(operator.Store.FS, path.Join(r.Dir, runstore.AsideFile), append(text, '\n')); err != nil && !errors.Is(err, fs.ErrExist) {
		return res, nil, outcome.Fail(outcome.Incomplete, nil, err).Because(cause.State)
	}
	if err := operator.Store.MoveAside(r); err != nil {
		return res, nil, outcome.Fail(outcome.Incomplete, nil, err).Because(cause.State)
	}
	return res, aside, nil
}

// sweepQuarantined deletes the staged data of a quarantined run that published nothing.
func (operator *Operator) sweepQuarantined(ctx context.Context, r runstore.Entry, begun *runstate.Begun) {
	sinks, _, err := operator.Sinks.OpenAll(ctx, r, begun)
	for _, s := range sinks {
		if err == nil {
			err = s.Sweep(ctx, r.Run, nil)
		}
		err = errors.Join(err, s.Close())
	}
	if err != nil { // leftovers are invisible to readers
		message.Warnf("not_deleted", "could not delete the staged files of the quarantined run").
			Log(operator.Log, "run", r.Run, "error", err)
	}
}

// checkQuarantine rejects runs that have ended or were written by a newer version.
func (operator *Operator) checkQuarantine(r runstore.Entry) error {
	if newer, ok := errors.AsType[*runstate.NewerError](r.Err); ok {
		return outcome.Fail(outcome.NeedsIntervention, nil, newer).Because(cause.Damaged)
	}
	if r.Err != nil {
		return nil
	}
	if s := r.View.State; s.Ended != nil {
		return outcome.Failf(outcome.Usage, nil, "run %s has already ended (%s)", r.Run, s.Ended.Outcome).
			Because(cause.WrongRunState)
	}
	return nil
}

// adoptOwn recreates a damaged journal from the run's mark and finishes the run.
func (operator *Operator) adoptOwn(ctx context.Context, r runstore.Entry, mark *publish.Mark) outcome.Result {
	if err := runstate.SetJournalAside(operator.Store.FS, r.Dir); err != nil {
		res := outcome.Result{Run: r.Run, Job: r.Job}
		res.Failed(outcome.Fail(outcome.Unavailable, nil, err).Because(cause.State))
		return res
	}
	return operator.Runner.ContinueExport(ctx, operator.Runner.Adopt(ctx, mark), run.ResumeOptions{})
}

// inspectRun returns a run's mark if it has one, and otherwise its published files.
func (operator *Operator) inspectRun(ctx context.Context, r runstore.Entry, begun *runstate.Begun) (*publish.Mark, []runstore.AsideNames, error) {
	opened, ids, err := operator.Sinks.OpenAll(ctx, r, begun)
	defer func() { _ = sinks.CloseAll(opened) }() // nothing was staged
	if err != nil {
		return nil, nil, err
	}
	if begun != nil && begun.MarkKey() != "" {
		mark, err := publish.KeyOf(begun, features.Sinks(opened)).MarkAt(ctx, begun.Slot)
		if err == nil && mark == nil && r.Err != nil && operator.Store.SharedState() {
			mark, err = publish.Fence(ctx, begun, publish.RowSinks(features.Sinks(opened), ids))
		}
		if err != nil || mark != nil && mark.Run == r.Run {
			return mark, nil, err
		}
	}
	visible, err := sinks.VisibleIn(ctx, r.Run, opened, ids)
	return nil, visible, err
}
