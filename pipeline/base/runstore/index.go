package runstore

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/clockskew"
	"github.com/clinkctl/clinkctl/pipeline/base/runindex"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// keptSequences limits the incremental sequences whose latest commit stays in the working set. The
// others find their slot without a hint.
const keptSequences = 8

func (store *Store) index(job string) runindex.Index {
	return runindex.Index{FS: store.FS, Dir: path.Join(store.Dir, job), Width: publish.Width(store.FS)}
}

// RecentRuns returns the runs that determine a job's health, oldest first, at a cost independent
// of its history. They include every incomplete run, the latest run, the commits of its key if it
// was aborted, and the latest success or else the first run.
func (store *Store) RecentRuns(job string) ([]Entry, error) {
	runs, err := store.WorkingSet(job)
	for _, r := range slices.Backward(runs) {
		if r.Err != nil || store.inFuture(r) {
			continue
		}
		if s := r.View.State; s.Decision == runstate.Abort && s.Begun.Key != "" {
			return store.WorkingSet(job, ExportName(s.Begun.Key, ""))
		}
		break
	}
	return runs, err
}

// ExportName is the name under which a run is indexed.
func ExportName(key, fingerprint string) string {
	if key != "" {
		return "key " + key
	}
	return "source " + fingerprint
}

// WorkingSet returns at least a job's incomplete runs, the latest run in each of the roles, and the
// committed runs of the named exports, oldest first.
func (store *Store) WorkingSet(job string, exports ...string) ([]Entry, error) {
	if store.FS == nil { // see Verify
		return nil, nil
	}
	names, partial, err := store.names(job)
	for _, export := range exports {
		if err == nil && partial {
			names, err = store.index(job).With(names, export)
		}
	}
	if err != nil {
		return nil, err
	}
	return store.entries(job, names), nil
}

// HasManyRuns reports whether a job has outgrown runindex.Threshold, without listing its runs. It
// returns false if the state cannot be read.
func (store *Store) HasManyRuns(job string) bool {
	if store.FS == nil { // see Verify
		return false
	}
	names, partial, _ := store.names(job)
	return partial || len(names) > runindex.Threshold
}

// namesWithAsides returns names in a job's directory, including those of all quarantined runs.
func (store *Store) namesWithAsides(job string) ([]string, error) {
	names, partial, err := store.names(job)
	if err != nil || !partial || store.SharedState() {
		return names, err
	}
	for _, name := range names { // a coarse modification time can hide a rename from the index
		if _, err := store.FS.Stat(path.Join(store.Dir, job, asidePrefix+name)); err == nil {
			names = append(names, asidePrefix+name)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return names, nil
}

// register adds a run to the working set. It must be called after the run's directory is created
// and before its journal is. stamp is the index's Stamp from before both.
func (store *Store) register(b *runstate.Begun, stamp string) error {
	store.listing.stop()
	job, index := b.Job, store.index(b.Job)
	index.Eager = len(b.Streams) > runindex.Threshold
	err := index.Add(b.Run, stamp, func(names []string) ([]string, error) { return store.prune(job, names) })
	if err != nil {
		return fmt.Errorf("update the run index of job %s: %w", job, err)
	}
	return nil
}

// prune indexes the ended runs that the working set no longer needs and returns the other names.
// A run without a journal stays, because its process may be about to write one.
func (store *Store) prune(job string, names []string) ([]string, error) {
	runs := store.entries(job, names)
	names = store.withoutPruned(job, names, runs)
	ended := slices.DeleteFunc(runs, Entry.Open)
	needed := store.NeededRuns(ended)
	exports, dropped := map[runstate.Token]string{}, map[string]bool{}
	for _, r := range ended {
		// A process that died before syncing its last record leaves a run that a power loss reopens.
		if needed[r.Run] || !store.SharedState() && runstate.SyncJournal(store.FS, r.Dir) != nil {
			continue
		}
		dropped[string(r.Run)] = true
		store.Ended.Delete(r.Dir) // or a command of many steps would keep every journal in memory
		if s := r.View.State; s.Ended.Outcome != runstate.Aborted {
			exports[r.Run] = ExportName(s.Begun.Key, s.Begun.Fingerprint)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return dropped[name] }), store.index(job).Record(exports)
}

// withoutPruned drops the names of pruned runs, given the runs that have a journal.
func (store *Store) withoutPruned(job string, names []string, runs []Entry) []string {
	journaled := map[runstate.Token]bool{}
	for _, r := range runs {
		journaled[r.Run] = true
	}
	return slices.DeleteFunc(names, func(name string) bool {
		run, err := runstate.ParseToken(name)
		if err != nil || journaled[run] {
			return false
		}
		pruned, _ := store.pruned(job, run) // in doubt, it stays
		return pruned
	})
}

// NeededRuns selects the ended runs that stay in the working set. A run that is dated in the future
// displaces no other.
func (store *Store) NeededRuns(ended []Entry) map[runstate.Token]bool {
	needed := store.latestRuns(ended)
	maps.Copy(needed, store.latestRuns(slices.DeleteFunc(slices.Clone(ended), store.inFuture)))
	return needed
}

// inFuture reports whether a readable run was started or ended by a clock that was ahead.
func (store *Store) inFuture(r Entry) bool {
	now := store.Retry.Now()
	return clockskew.InFuture(r.Run.Began(), now) || clockskew.InFuture(r.LastRecord(), now)
}

// latestRuns selects the latest of some ended runs in each role and sequence, and the latest success.
func (store *Store) latestRuns(ended []Entry) map[runstate.Token]bool {
	if len(ended) == 0 {
		return nil
	}
	needed := map[runstate.Token]bool{}
	filled := map[string]bool{}
	sequences := map[string]bool{}
	success, successAt := ended[0].Run, time.Time{} // without a success, age counts from the first run
	for _, r := range slices.Backward(ended) {
		s := r.View.State
		for _, role := range store.roles(s) {
			if !filled[role] {
				filled[role], needed[r.Run] = true, true
			}
		}
		if b := s.Begun; b.Position != nil && s.Decision == runstate.Commit && !sequences[b.Sequence] && len(sequences) < keptSequences {
			sequences[b.Sequence], needed[r.Run] = true, true
		}
		if at := r.View.Records[len(r.View.Records)-1].At; (s.Ended.Outcome == runstate.Done && s.Final() || s.Yielded()) && at.After(successAt) {
			success, successAt = r.Run, at
		}
	}
	needed[success] = true
	return needed
}

// roles names the searches for "the latest run that ..." which an ended run can answer.
func (store *Store) roles(s *runstate.State) []string {
	roles := []string{"ended"}
	if s.Decision != runstate.Commit {
		return roles
	}
	if s.Totals().Rows > 0 {
		roles = append(roles, "exported rows") // for the warning about overlapping exports
	}
	return append(roles, store.SchemaRole(s))
}
