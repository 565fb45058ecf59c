package pipeline

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// The state directory:
//
//	<state>/<job>/lock               held while a run is chosen
//	<state>/<job>/<run>/             lock, journal, reserve, progress.json
//	<state>/<job>/aside-<run>/       a run quarantined by abandon --damaged, with aside.json
//	<state>/<job>/index/             of a job with many runs; see package runindex
const asidePrefix = "aside-"

// jobLockWait bounds the wait for the job lock, which is only held briefly.
const jobLockWait = 30 * time.Second

// Entry is a run in the state directory.
type Entry struct {
	Run  runstate.Token
	Job  string
	Dir  string
	View *runstate.View // the readable part of the journal, or nil
	Err  error          // why the journal is unusable
}

// open reports whether the run is incomplete or unreadable.
func (r Entry) open() bool { return r.Err != nil || r.View.State.Ended == nil }

// list returns a directory's entries, or none if it does not exist.
func (e *Engine) list(dir string) ([]string, error) {
	names, err := e.FS.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return names, err
}

// Jobs lists the jobs in the state directory.
func (e *Engine) Jobs() ([]string, error) {
	names, err := e.list(e.State)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(names, func(name string) bool {
		info, err := e.FS.Stat(path.Join(e.State, name))
		return err != nil || !info.Dir || name == spoolDir
	}), nil
}

// Runs lists a job's runs, oldest first. It ignores directories without a journal. It reads every
// journal, so anything that happens on each run uses workingSet instead.
func (e *Engine) Runs(job string) ([]Entry, error) {
	dir := path.Join(e.State, job)
	names, err := e.list(dir)
	if err != nil {
		return nil, err
	}
	return e.entries(job, names), nil
}

// entries reads the runs among sorted names of a job's directory, oldest first.
func (e *Engine) entries(job string, names []string) []Entry {
	runs := make([]Entry, len(names))
	var reading errgroup.Group
	reading.SetLimit(publish.Width(e.FS))
	for i, name := range names {
		if _, aside := slices.BinarySearch(names, asidePrefix+name); aside && e.sharedState() {
			continue // quarantine does not move objects
		}
		reading.Go(func() error {
			if token, err := runstate.ParseToken(name); err == nil {
				runs[i] = e.entry(job, token)
			}
			return nil
		})
	}
	_ = reading.Wait() // errors are stored in the entries
	runs = slices.DeleteFunc(runs, func(r Entry) bool { return r.Run == "" || errors.Is(r.Err, runstate.ErrNoRun) })
	slices.SortStableFunc(runs, Entry.compare)
	return runs
}

// entry reads a run's journal. Ended runs are cached.
func (e *Engine) entry(job string, run runstate.Token) Entry {
	r := Entry{Run: run, Job: job, Dir: path.Join(e.State, job, string(run))}
	if ended, ok := e.ended.Load(r.Dir); ok {
		return ended.(Entry)
	}
	r.View, r.Err = runstate.Read(e.FS, r.Dir, runstate.Format)
	if !r.open() {
		e.ended.Store(r.Dir, r)
	}
	return r
}

// compare orders runs by start time, using the journals to break ties within a second.
func (r Entry) compare(o Entry) int {
	if c := r.Run.Began().Compare(o.Run.Began()); c != 0 || r.View == nil || o.View == nil || len(r.View.Records) == 0 || len(o.View.Records) == 0 {
		return c
	}
	return r.View.Records[0].At.Compare(o.View.Records[0].At)
}

// lockJob takes the lock that serializes acquire.
func (e *Engine) lockJob(ctx context.Context, job string) (*runstate.Lock, error) {
	dir := path.Join(e.State, job)
	if _, err := vfs.MkdirAll(e.FS, dir); err != nil {
		return nil, fmt.Errorf("create the state directory %s: %w; make it writable, or choose another with --state", e.Home, err)
	}
	start := e.Patience.Now()
	for {
		l, err := runstate.TakeLock(e.FS, dir)
		if !errors.Is(err, vfs.ErrLocked) {
			return l, err
		}
		if !e.waitFor(ctx, start, jobLockWait, 20*time.Millisecond) {
			return nil, failf(Locked, "", "another process is starting job %s; try again in a moment", job)
		}
	}
}

// waitFor sleeps before another attempt at a lock. It returns false on timeout or shutdown.
func (e *Engine) waitFor(ctx context.Context, start time.Time, most, pause time.Duration) bool {
	if e.stopped() || e.Patience.Now().Sub(start) >= most {
		return false
	}
	defer stall.Wait(ctx, "take a lock from", "another clinkctl process")()
	return e.Patience.Sleep(ctx, pause) == nil
}

// lockRun takes a run's lock and opens its journal; vfs.ErrLocked if another process holds it.
func (e *Engine) lockRun(r Entry) (*lockedRun, error) {
	lock, err := runstate.TakeLock(e.FS, r.Dir)
	if err != nil {
		return nil, err
	}
	l, err := e.open(r.Dir, lock)
	if errors.Is(err, vfs.ErrFenced) { // another process is still writing
		err = vfs.ErrLocked
	}
	if err != nil {
		return nil, errors.Join(err, lock.Release())
	}
	return l, nil
}

// unreadable returns the failure for an unusable journal.
func (e *Engine) unreadable(r Entry) error {
	if newer, ok := errors.AsType[*runstate.NewerError](r.Err); ok {
		return fail(NeedsIntervention, "", newer)
	}
	if _, ok := errors.AsType[*runstate.DamageError](r.Err); ok {
		return fail(NeedsIntervention, e.command("abandon --damaged %s --reason '...'", r.Run), r.Err)
	}
	return fail(Incomplete, e.command("resume %s", r.Run), fmt.Errorf("read the journal of run %s: %w", r.Run, r.Err))
}

// heldBy returns the failure for a run that another process owns. The wait began at start.
func (e *Engine) heldBy(r Entry, start time.Time) error {
	who := ""
	if r.View != nil && len(r.View.State.Attempts) > 0 {
		a := r.View.State.Attempts[len(r.View.State.Attempts)-1]
		who = fmt.Sprintf(" (process %d on %s)", a.Process, a.Host)
	}
	if e.Wait > 0 && e.Patience.Now().Sub(start) >= e.Wait {
		return failf(Locked, "", "run %s of job %s is still locked by another process%s after %v", r.Run, r.Job, who, e.Wait)
	}
	return failf(Locked, "", "run %s of job %s is locked by another process%s; use --wait to wait for it", r.Run, r.Job, who)
}

// export returns the ID of the export that the run belongs to.
func (r Entry) export() runstate.Token {
	if b := r.begun(); b != nil {
		return b.Export()
	}
	return r.Run
}

// currentRun returns the index of the run that stands for an export: its first incomplete link, or
// else its last. It returns -1 if there is none.
func currentRun(runs []Entry, export runstate.Token) int {
	current := -1
	for i, r := range runs {
		if r.export() == export {
			if current = i; r.open() {
				break
			}
		}
	}
	return current
}
