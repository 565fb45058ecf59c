// Package runstore lists, locks and creates the journals in a state directory. It opens no sink.
package runstore

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// Store is a state directory.
type Store struct {
	*process.Env
	FS       vfs.FS
	Dir      string                                 // absolute
	Home     string                                 // the location as shown in messages
	OnRecord func(*runstate.State, runstate.Record) // optional; called after each journal record
	Ended    *sync.Map                              // cache of ended runs: directory to Entry
	// SchemaRole groups committed runs. The working set keeps the latest of each group.
	SchemaRole func(*runstate.State) string

	listing sharedListing
}

// OpenLink returns another incomplete link of b's export, or nil.
func (store *Store) OpenLink(b *runstate.Begun) (*Entry, error) {
	runs, err := store.WorkingSet(b.Job)
	for _, r := range runs {
		if o := r.Begun(); o != nil && r.Open() && o.Run != b.Run && o.Export() == b.Export() {
			return &r, nil
		}
	}
	return nil, err
}

// SharedState reports whether runs are owned by lease, so that a former owner may still be running.
func (store *Store) SharedState() bool {
	_, ok := store.FS.(runstate.Claimer)
	return ok
}

// LastRecord returns the time of a readable run's last journal record.
func (r Entry) LastRecord() time.Time { return r.View.Records[len(r.View.Records)-1].At }

// Begun returns the run's first record, or nil if that is unreadable.
func (r Entry) Begun() *runstate.Begun {
	if r.View == nil {
		return nil
	}
	return r.View.State.Begun
}

// SpoolDir is the default spool directory, within a local state directory.
const SpoolDir = ".spool"

// Named resolves run IDs and job names to runs. Without names it returns all runs.
func (store *Store) Named(names []string) ([]Entry, error) {
	return store.named(names, store.Runs)
}

// Resumable is Named, but may omit the ended runs that are not named. Unless a name is a run's ID, its
// cost does not depend on the jobs' history.
func (store *Store) Resumable(names []string) ([]Entry, error) {
	isRunID := func(name string) bool {
		_, err := runstate.ParseToken(name)
		return err == nil
	}
	if slices.ContainsFunc(names, isRunID) {
		return store.Named(names)
	}

	return store.named(names, func(job string) ([]Entry, error) {
		if len(names) > 0 && !slices.Contains(names, job) {
			return nil, nil
		}
		return store.WorkingSet(job)
	})
}

// named resolves names among the runs that read returns for each job.
func (store *Store) named(names []string, read func(job string) ([]Entry, error)) ([]Entry, error) {
	jobs, err := store.Jobs()
	if err != nil {
		return nil, outcome.Fail(outcome.Unavailable, nil, err).Because(cause.State)
	}
	var all, picked []Entry
	for _, job := range jobs {
		runs, err := read(job)
		if err != nil {
			return nil, outcome.Fail(outcome.Unavailable, nil, err).Because(cause.State)
		}
		all = append(all, runs...)
	}
	if len(names) == 0 {
		return all, nil
	}
	for _, name := range names {
		if i := CurrentRun(all, runstate.Token(name)); i >= 0 {
			picked = append(picked, all[i])
			continue
		}
		n := len(picked)
		for _, r := range all {
			if string(r.Run) == name || r.Job == name && r.Open() {
				picked = append(picked, r)
			}
		}
		if n == len(picked) && !slices.Contains(jobs, name) {
			return nil, outcome.Failf(outcome.Usage, store.Command("status"), "no job or run named %q in %s", name, store.Home).
				Because(cause.UnknownRun)
		}
	}
	return picked, nil
}

// Find returns the run with the given ID.
func (store *Store) Find(run runstate.Token) (Entry, error) {
	if _, err := runstate.ParseToken(string(run)); err != nil {
		return Entry{}, outcome.Fail(outcome.Usage, store.Command("status"), err).Because(cause.Arguments)
	}
	runs, err := store.Named([]string{string(run)})
	if err != nil {
		return Entry{}, err
	}
	return runs[0], nil
}

// LogRecovered logs the number of incomplete runs and of their pending handles, even if it is zero.
func (store *Store) LogRecovered(entries []Entry) {
	runs, handles := 0, 0
	for _, r := range entries {
		if !r.Open() {
			continue
		}
		runs++
		if r.View != nil {
			handles += len(r.View.State.Outstanding())
		}
	}

	recovered := message.Notef("recovered", "recovered")
	if runs == 0 {
		recovered = message.Notef("nothing_recovered", "recovered")
	}
	recovered.Log(store.Log, "runs", runs, "handles", handles)
}

// The state directory:
//
//	<state>/<job>/lock               held while a run is chosen
//	<state>/<job>/<run>/             lock, journal, reserve, progress.json; see also stopped.go
//	<state>/<job>/aside-<run>/       a run quarantined by abandon --damaged, with aside.json
//	<state>/<job>/bases/             plans that journals refer to; see runstate.Base
//	<state>/<job>/index/             of a job with many runs; see package runindex
//	<state>/<job>/cache/             records that forget and gc have read; see cache.go
const asidePrefix = "aside-"

// Entry is a run in the state directory.
type Entry struct {
	Run  runstate.Token
	Job  string
	Dir  string
	View *runstate.View // the readable part of the journal, or nil
	Err  error          // why the journal is unusable
}

// Open reports whether the run is incomplete or unreadable.
func (r Entry) Open() bool { return r.Err != nil || r.View.State.Ended == nil }

// Committed reports whether the run's journal is readable and has the decision to commit.
func (r Entry) Committed() bool { return r.Err == nil && r.View.State.Decision == runstate.Commit }

// List returns a directory's entries, or none if it does not exist.
func (store *Store) List(dir string) ([]string, error) {
	names, err := store.FS.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return names, err
}

// Jobs lists the jobs in the state directory.
func (store *Store) Jobs() ([]string, error) {
	names, err := store.List(store.Dir)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(names, func(name string) bool {
		info, err := store.FS.Stat(path.Join(store.Dir, name))
		return err != nil || !info.Dir || name == SpoolDir || name == interruptedDir || name == loadersDir
	}), nil
}

// Runs lists a job's runs, oldest first. It ignores directories without a journal. It reads every
// journal, so anything that happens on each run uses WorkingSet instead.
func (store *Store) Runs(job string) ([]Entry, error) {
	dir := path.Join(store.Dir, job)
	names, err := store.List(dir)
	if err != nil {
		return nil, err
	}
	return store.entries(job, names), nil
}

// entries reads the runs among sorted names of a job's directory, oldest first.
func (store *Store) entries(job string, names []string) []Entry {
	return store.readEach(job, names, store.Entry)
}

func (store *Store) readEach(job string, names []string, read func(string, runstate.Token) Entry) []Entry {
	runs := make([]Entry, len(names))
	var reading errgroup.Group
	reading.SetLimit(publish.Width(store.FS))
	for i, name := range names {
		if _, aside := slices.BinarySearch(names, asidePrefix+name); aside && store.SharedState() {
			continue // quarantine does not move objects
		}
		reading.Go(func() error {
			if token, err := runstate.ParseToken(name); err == nil {
				runs[i] = read(job, token)
			}
			return nil
		})
	}
	_ = reading.Wait() // errors are stored in the entries
	runs = slices.DeleteFunc(runs, func(r Entry) bool { return r.Run == "" || errors.Is(r.Err, runstate.ErrNoRun) })
	slices.SortStableFunc(runs, Entry.compare)
	return runs
}

// Entry reads a run's journal. Ended runs are cached.
func (store *Store) Entry(job string, run runstate.Token) Entry {
	r := Entry{Run: run, Job: job, Dir: path.Join(store.Dir, job, string(run))}
	if ended, ok := store.Ended.Load(r.Dir); ok {
		return ended.(Entry)
	}
	r.View, r.Err = runstate.Read(store.FS, r.Dir)
	if !r.Open() {
		if previous, ok := store.Ended.Load(path.Join(store.Dir, job, string(r.Begun().Follows))); ok {
			streams.ShareMemory(r.Begun(), previous.(Entry).Begun())
		}
		store.Ended.Store(r.Dir, r)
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

// Export returns the ID of the export that the run belongs to.
func (r Entry) Export() runstate.Token {
	if b := r.Begun(); b != nil {
		return b.Export()
	}
	return r.Run
}

// CurrentRun returns the index of the run that stands for an export: its first incomplete link, or
// else its last. It returns -1 if there is none.
func CurrentRun(runs []Entry, export runstate.Token) int {
	current := -1
	for i, r := range runs {
		if r.Export() == export {
			current = i
			if r.Open() {
				break
			}
		}
	}
	return current
}

// WithCommit returns runs, which are oldest first, with a commit that a destination has recorded, if
// that is not nil and is later than all of them.
func (store *Store) WithCommit(runs []Entry, commit *runstate.State) []Entry {
	if commit == nil || slices.ContainsFunc(runs, func(r Entry) bool { return r.Run >= commit.Begun.Run && r.Committed() }) {
		return runs
	}
	ended := *commit
	ended.Decision, ended.Ended = runstate.Commit, &runstate.Ended{Outcome: runstate.Done}
	return append(slices.Clip(runs), Entry{Run: commit.Begun.Run, Job: commit.Begun.Job, View: &runstate.View{State: &ended}})
}
