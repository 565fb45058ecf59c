package runstore

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/clinkctl/clinkctl/internal/concurrent"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// Locked is a run whose lock this process holds and whose journal is open.
type Locked struct {
	Dir     string
	Lock    *runstate.Lock
	Journal *runstate.Journal
	Plan    plan.Plan

	isRemote bool // the state is in an object store
}

// Release closes the journal and releases the lock.
func (l *Locked) Release() (err error) {
	if l.Journal != nil {
		err = l.Journal.Close()
	}
	return errors.Join(err, l.Lock.Release())
}

// State returns the journal's state.
func (l *Locked) State() *runstate.State { return l.Journal.State() }

// ID returns the run's ID.
func (l *Locked) ID() runstate.Token { return l.State().Begun.Run }

// Export returns the ID to show to users.
func (l *Locked) Export() runstate.Token { return l.State().Begun.Export() }

// CheckOwner fails if the run was taken over or its directory was replaced.
func (l *Locked) CheckOwner() error {
	return concurrent.DoIf(l.isRemote, l.Lock.StillHere, l.Journal.StillHere)
}

// openLocked opens the journal of a locked run. On a full disk it releases the reserved space.
func (store *Store) openLocked(dir string, lock *runstate.Lock) (*Locked, error) {
	journal, err := runstate.Open(store.FS, dir, store.options())
	if errors.Is(err, syscall.ENOSPC) {
		if err := runstate.DropReserve(store.FS, dir); err != nil {
			return nil, err
		}
		journal, err = runstate.Open(store.FS, dir, store.Spent())
	}
	if err != nil {
		return nil, lockedIfFenced(err)
	}
	return store.withPlan(dir, lock, journal)
}

// lockedIfFenced makes the error of opening a journal match vfs.ErrLocked if another process is
// writing that journal. In an object store, the lease alone does not exclude other writers.
func lockedIfFenced(err error) error {
	if errors.Is(err, vfs.ErrFenced) {
		return fmt.Errorf("%w: %w", vfs.ErrLocked, err)
	}
	return err
}

// withPlan completes a locked run. After an error it closes the journal.
func (store *Store) withPlan(dir string, lock *runstate.Lock, journal *runstate.Journal) (*Locked, error) {
	p, err := outcome.PlanOf(journal.State())
	if err != nil {
		return nil, errors.Join(err, journal.Close())
	}
	return &Locked{Dir: dir, Lock: lock, Journal: journal, Plan: p, isRemote: store.SharedState()}, nil
}

// LockAdopted locks a commit record's run, recreating its journal from the record if the state lacks it.
// That journal gets the plans of b.
func (store *Store) LockAdopted(ctx context.Context, mark *publish.Mark, b *runstate.Begun) (l *Locked, err error) {
	store.listing.stop()
	job, err := store.LockJob(ctx, b.Job)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, job.Release()) }()
	if err := runstate.SaveBase(store.FS, path.Join(store.Dir, b.Job), b.Base); err != nil {
		return nil, err
	}
	dir := path.Join(store.Dir, b.Job, string(b.Run))
	stamp := store.index(b.Job).Stamp()
	if _, err := vfs.MkdirAll(store.FS, dir); err != nil {
		return nil, err
	}
	lock, err := runstate.TakeLock(store.FS, dir)
	if err != nil {
		return nil, err
	}
	if err := store.register(b, stamp); err != nil {
		return nil, errors.Join(err, lock.Release())
	}
	l, err = store.openLocked(dir, lock)
	if errors.Is(err, runstate.ErrNoRun) {
		l, err = store.ImportMark(dir, lock, mark, b)
	}
	if err != nil {
		return nil, errors.Join(err, lock.Release())
	}
	return l, nil
}

// ImportMark creates the journal of a locked directory from the run's commit record, but with the plans
// of b, since the commit record's are redacted. The state must have the base of b.
func (store *Store) ImportMark(dir string, lock *runstate.Lock, mark *publish.Mark, b *runstate.Begun) (*Locked, error) {
	lines, err := runstate.ReplacePlans([]byte(mark.Journal), b)
	if err != nil {
		return nil, err
	}

	journal, err := runstate.Import(store.FS, dir, lines, store.options())
	if err != nil {
		return nil, lockedIfFenced(err)
	}
	return store.withPlan(dir, lock, journal)
}

func (store *Store) options() runstate.Options {
	return runstate.Options{Now: store.Retry.Now, Appended: store.Appended}
}

// Spent returns the options for a journal whose reserved space was released.
func (store *Store) Spent() runstate.Options {
	o := store.options()
	o.Spent = true
	return o
}

// Appended reports a journal record to the observers.
func (store *Store) Appended(s *runstate.State, r runstate.Record) {
	store.Progress.Follow(s, r)
	if store.OnRecord != nil {
		store.OnRecord(s, r)
	}
}

// ErrInUse is the error of RemoveJournal for a locked run.
var ErrInUse = errors.New("another process has locked the run")

// pruner is state in an object store, where a removed journal leaves the names that fence its writers.
type pruner interface {
	Prune(ctx context.Context, dir string) error
	Pruned(dir string) (bool, error)
	Delete(ctx context.Context, name string) error
}

// removeFile deletes a file of the state, wherever that is stored.
func removeFile(ctx context.Context, fsys vfs.FS, name string) error {
	if objects, ok := fsys.(pruner); ok {
		return objects.Delete(ctx, name)
	}
	return fsys.Remove(name)
}

// pruned reports whether a run has ended and its journal was removed from an object store.
func (store *Store) pruned(job string, run runstate.Token) (bool, error) {
	if objects, ok := store.FS.(pruner); ok {
		return objects.Pruned(path.Join(store.Dir, job, string(run)))
	}
	return false, nil
}

// RemoveJournal deletes an ended run's directory from local state, or prunes it in an object store.
func (store *Store) RemoveJournal(ctx context.Context, r Entry) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}
	store.Ended.Delete(r.Dir)
	store.Ended.Delete(summaryKey(r.Dir))
	if objects, ok := store.FS.(pruner); ok {
		return objects.Prune(ctx, r.Dir)
	}
	job, err := store.LockJob(ctx, r.Job)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, job.Release()) }()
	run, err := runstate.TakeLock(store.FS, r.Dir)
	if errors.Is(err, vfs.ErrLocked) {
		return ErrInUse
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, run.Release()) }()
	names, err := store.FS.List(r.Dir)
	// In reverse order the journal goes last, so an interrupted removal is found again.
	for _, name := range slices.Backward(append([]string{""}, names...)) {
		if err == nil {
			err = store.FS.Remove(path.Join(r.Dir, name))
		}
	}
	if err != nil {
		return err
	}
	if err := store.FS.SyncDir(path.Dir(r.Dir)); err != nil {
		return err
	}
	index := store.index(r.Job)
	return errors.Join(index.Forget(r.Run, ExportName(r.Begun().Key, r.Begun().Fingerprint)), index.Trim())
}

// Take locks a run and opens its journal, waiting up to Wait.
func (store *Store) Take(ctx context.Context, r Entry) (*Locked, error) {
	defer stall.Wait(ctx, "lock a run in", store.Home)()
	start := store.Retry.Now()
	for {
		l, err := store.Lock(r)
		switch {
		case errors.Is(err, vfs.ErrLocked):
			if !store.WaitFor(ctx, start, store.Wait, process.LockPoll) {
				return nil, store.HeldBy(r, start)
			}
		case err != nil:
			r.Err = err
			return nil, store.Unreadable(r)
		default:
			return l, nil
		}
	}
}

// jobLockWait bounds the wait for the job lock, which is only held briefly.
const jobLockWait = 30 * time.Second

// LockJob takes the lock that serializes the choice of a job's next run.
func (store *Store) LockJob(ctx context.Context, job string) (*runstate.Lock, error) {
	dir := path.Join(store.Dir, job)
	if _, err := vfs.MkdirAll(store.FS, dir); err != nil {
		return nil, outcome.StateFailure(fmt.Errorf("create the state directory %s: %w; make it writable, or choose another with --state", store.Home, err))
	}
	start := store.Retry.Now()
	for {
		l, err := runstate.TakeLock(store.FS, dir)
		if err == nil {
			return l, nil
		}
		if !errors.Is(err, vfs.ErrLocked) {
			return nil, outcome.StateFailure(err)
		}
		if !store.WaitFor(ctx, start, jobLockWait, 20*time.Millisecond) {
			return nil, outcome.Failf(outcome.Locked, nil, "another process is starting job %s; try again in a moment", job).
				Because(cause.JobLocked)
		}
	}
}

// Lock takes a run's lock and opens its journal; vfs.ErrLocked if another process holds it.
func (store *Store) Lock(r Entry) (*Locked, error) {
	store.listing.stop()
	lock, err := runstate.TakeLock(store.FS, r.Dir)
	if err != nil {
		return nil, err
	}
	l, err := store.openLocked(r.Dir, lock)
	if err != nil {
		return nil, errors.Join(err, lock.Release())
	}
	return l, nil
}

// Unreadable returns the failure for an unusable journal.
func (store *Store) Unreadable(r Entry) error {
	if newer, ok := errors.AsType[*runstate.NewerError](r.Err); ok {
		return outcome.Fail(outcome.NeedsIntervention, nil, newer).Because(cause.Damaged)
	}
	if base := runstate.LostBase(r.Err); base != "" {
		dir := strings.TrimSuffix(store.Home, "/") + "/" + r.Job
		return outcome.Failf(outcome.NeedsIntervention, nil, "the journal of run %s needs %s/%s/%s, which is missing or damaged. "+
			"Restore that from a backup, or move %[2]s out of the state; the job then continues from the commit records at its destination",
			r.Run, dir, runstate.BasesDir, base).Because(cause.Damaged)
	}
	if _, ok := errors.AsType[*runstate.DamageError](r.Err); ok {
		return outcome.Fail(outcome.NeedsIntervention, store.Command("abandon --damaged %s --reason '...'", r.Run), r.Err).Because(cause.Damaged)
	}
	return outcome.Fail(outcome.Incomplete, store.Command("resume %s", r.Run), fmt.Errorf("read the journal of run %s: %w", r.Run, r.Err)).
		Because(cause.State)
}

// HeldBy returns the failure for a run that another process owns. The wait began at start.
func (store *Store) HeldBy(r Entry, start time.Time) error {
	who := ""
	if r.View != nil && len(r.View.State.Attempts) > 0 {
		a := r.View.State.Attempts[len(r.View.State.Attempts)-1]
		who = fmt.Sprintf(" (process %d on %s)", a.Process, a.Host)
	}
	if store.Wait > 0 && store.Retry.Now().Sub(start) >= store.Wait {
		return outcome.Failf(outcome.Locked, nil, "run %s of job %s is still locked by another process%s after %v", r.Run, r.Job, who, store.Wait).
			Because(cause.JobLocked)
	}
	return outcome.Failf(outcome.Locked, nil, "run %s of job %s is locked by another process%s; use --wait to wait for it", r.Run, r.Job, who).
		Because(cause.JobLocked)
}
