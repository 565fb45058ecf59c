package runstore

import (
	"context"
	"errors"
	"path"

	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// Base reads one of the base plans of a job's journals.
func (store *Store) Base(job string, id runstate.BaseID) (*runstate.Base, error) {
	if store.FS == nil { // see Verify
		return nil, &runstate.BaseError{ID: id}
	}
	return runstate.BasesOf(store.FS, path.Join(store.Dir, job)).Load(id)
}

// UnusedBases returns the base plans of a job to which no journal refers, apart from the ignored runs'.
// It returns none while a journal is unreadable.
func (store *Store) UnusedBases(job string, ignored map[runstate.Token]bool) ([]runstate.BaseID, error) {
	names, err := store.List(path.Join(store.Dir, job, runstate.BasesDir))
	if err != nil || len(names) == 0 {
		return nil, err
	}
	runs, err := store.Summaries(job, "")
	if err != nil {
		return nil, err
	}

	used := map[runstate.BaseID]bool{}
	for _, r := range runs {
		if r.Begun() == nil {
			return nil, nil
		}
		if base := r.Begun().Base; base != nil && !ignored[r.Run] {
			used[base.ID] = true
		}
	}

	var unused []runstate.BaseID
	for _, name := range names {
		id := runstate.BaseID(name)
		if creator, _ := id.Origin(); creator != "" && !used[id] && !store.mayGainJournal(creator, runs) {
			unused = append(unused, id)
		}
	}
	return unused, nil
}

// mayGainJournal reports whether a journal may yet appear for a base that the given run created. Shared
// state has no job lock, and there a later process can create the journal from the run's claim. That
// ends once the job has long been committing with a newer base.
func (store *Store) mayGainJournal(creator runstate.Token, runs []Entry) bool {
	if !store.SharedState() {
		return false
	}

	for _, r := range runs {
		if !r.Committed() || r.Begun().Base == nil {
			continue
		}
		newer, _ := r.Begun().Base.ID.Origin()
		if newer > creator && store.Retry.Now().Sub(newer.Began()) >= publish.MinPruneAge {
			return false
		}
	}
	return true
}

// RemoveUnusedBases deletes the base plans of a job to which no journal refers.
func (store *Store) RemoveUnusedBases(ctx context.Context, job string) (err error) {
	// A new run holds this lock from storing its base until it has a journal.
	lock, err := store.LockJob(ctx, job)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Release()) }()

	// A journal whose removal is not durable could return without its base.
	if err := store.FS.SyncDir(path.Join(store.Dir, job)); err != nil {
		return err
	}
	unused, err := store.UnusedBases(job, nil)
	if err != nil {
		return err
	}

	for _, id := range unused {
		if err := removeFile(ctx, store.FS, path.Join(store.Dir, job, runstate.BasesDir, string(id))); err != nil {
			return err
		}
	}
	return nil
}
