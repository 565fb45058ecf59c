package pipeline

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// lockPoll is the interval between attempts to take a lock.
const lockPoll = 100 * time.Millisecond

// follow returns the result for a key that another run committed, provided that the plans match.
func (e *Engine) follow(ctx context.Context, mark *publish.Mark, digest string, spec plan.Plan) Result {
	if !samePlan(spec, digest, mark.State().Begun) {
		r := Result{Job: spec.Name, Key: mark.Key}
		r.failed(e.markMismatch(ctx, mark, spec))
		return r
	}
	return e.settle(ctx, mark)
}

// settle makes sure that a mark's run has ended, by adopting it if its manifests are incomplete.
func (e *Engine) settle(ctx context.Context, mark *publish.Mark) Result {
	return e.settleAt(ctx, mark, location{begun: mark.State().Begun})
}

// settleAt is settle for a mark that may have been moved or copied with its destination.
func (e *Engine) settleAt(ctx context.Context, mark *publish.Mark, at location) Result {
	r, b := Result{Already: true}, at.begun
	r.fill(mark.State())
	var outcome runstate.Outcome
	var err error
	forgotten := false
	if here := e.entry(b.Job, b.Run); errors.Is(here.Err, runstate.ErrNoRun) {
		if outcome, forgotten, err = e.outputOf(ctx, b); err == nil && outcome == runstate.Done && mark.State().Final() {
			err = e.putMarkers(ctx, b)
		}
	} else if !here.open() {
		outcome = here.View.State.Ended.Outcome
	}
	switch {
	case err != nil:
		r.failed(fail(Incomplete, e.command("resume %s", mark.Run), err))
	case outcome == runstate.Done:
		r.Outcome, r.Pending = outcome, 0
		e.Log.Debug("key already committed", "run", mark.Run)
	case outcome == runstate.Partial:
		r.Outcome, r.Pending = outcome, 0
		r.failed(failf(NeedsIntervention, "", partialElsewhere, r.Run, redoHint(b)))
	case forgotten:
		r.Outcome, r.Pending = runstate.Done, 0
		r.Warnings = append(r.Warnings, e.warnGone(ctx, b)...)
	case at.original != "":
		r.failed(at.unfinished())
	default:
		return e.adopt(ctx, mark)
	}
	return r
}

// markMismatch returns the failure for a key that was committed with a different plan.
func (e *Engine) markMismatch(ctx context.Context, mark *publish.Mark, spec plan.Plan) error {
	b := mark.State().Begun
	has := "is committing this key"
	if outcome, err := e.manifestOutcome(ctx, b); err == nil && outcome == runstate.Done {
		has = committedKey
	}
	return planMismatch(spec, b, has, exportedWays)
}

const partialElsewhere = "run %s is partial, and its manifests list the missing rows; %s"

// adopt recreates a run's journal from its mark and finishes the run.
func (e *Engine) adopt(ctx context.Context, mark *publish.Mark) Result {
	var r Result
	r.fill(mark.State())
	l, err := e.waitToAdopt(ctx, mark)
	if err != nil {
		r.failed(e.notAdopted(mark, err))
		return r
	}
	e.Log.Warn("finishing the interrupted run that committed this key", "run", mark.Run)
	return e.finishRun(ctx, e.attach(l), ResumeOptions{})
}

// waitToAdopt waits up to e.Wait for the run's lock.
func (e *Engine) waitToAdopt(ctx context.Context, mark *publish.Mark) (*lockedRun, error) {
	start := e.Patience.Now()
	for {
		l, err := e.lockAdopted(ctx, mark)
		if !errors.Is(err, vfs.ErrLocked) || !e.waitFor(ctx, start, e.Wait, lockPoll) {
			return l, err
		}
	}
}

// notAdopted assigns an exit code to a failed adoption.
func (e *Engine) notAdopted(mark *publish.Mark, err error) error {
	if errors.Is(err, vfs.ErrLocked) {
		return failf(Locked, "", "run %s is committing this key and is locked by another process; use --wait to wait for it", mark.Run)
	}
	if f, ok := errors.AsType[*Failure](err); ok {
		return f
	}
	if _, damaged := errors.AsType[*runstate.DamageError](err); damaged { // the local copy, which can be recreated
		return e.unreadable(Entry{Run: mark.Run, Job: mark.State().Begun.Job, Err: err})
	}
	return fail(Incomplete, e.command("resume %s", mark.Run), fmt.Errorf("recover run %s from its commit record: %w", mark.Run, err))
}

func (e *Engine) lockAdopted(ctx context.Context, mark *publish.Mark) (l *lockedRun, err error) {
	b := mark.State().Begun
	job, err := e.lockJob(ctx, b.Job)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, job.Release()) }()
	dir := path.Join(e.State, b.Job, string(b.Run))
	stamp := e.index(b.Job).Stamp()
	if _, err := vfs.MkdirAll(e.FS, dir); err != nil {
		return nil, err
	}
	lock, err := runstate.TakeLock(e.FS, dir)
	if err != nil {
		return nil, err
	}
	if err := e.register(b.Job, b.Run, stamp); err != nil {
		return nil, errors.Join(err, lock.Release())
	}
	l, err = e.open(dir, lock)
	if errors.Is(err, runstate.ErrNoRun) {
		l, err = e.importMark(dir, lock, mark)
	}
	if err != nil {
		return nil, errors.Join(err, lock.Release())
	}
	return l, nil
}

func (e *Engine) importMark(dir string, lock *runstate.Lock, mark *publish.Mark) (*lockedRun, error) {
	journal, err := runstate.Import(e.FS, dir, []byte(mark.Journal), e.options())
	if err != nil {
		return nil, err
	}
	return withPlan(dir, lock, journal)
}

// takeMark replaces an outdated journal with the one in the run's mark, keeping a backup.
func (ar *activeRun) takeMark(mark *publish.Mark) error {
	ar.engine.Log.Warn("the journal is out of date; restoring it from the commit record", "run", ar.run())
	if err := ar.journal.Close(); err != nil {
		return err
	}
	if err := runstate.KeepOld(ar.engine.FS, ar.dir); err != nil {
		return err
	}
	n, err := ar.engine.importMark(ar.dir, ar.lock, mark)
	if err != nil {
		return err
	}
	ar.journal, ar.plan = n.journal, n.plan
	return nil
}
