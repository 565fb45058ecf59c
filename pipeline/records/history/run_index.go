package history

import (
	"maps"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// This file indexes a survey's runs by their sites, which are directories, tables or topics. A run
// may have thousands of sinks, so work that is done for each site must not loop over all of them.

// memo caches the results of a function that makes no request. It is safe for concurrent use.
type memo[K comparable, V any] struct{ results sync.Map }

// get returns the result for a key. Only the first call for that key runs compute, and concurrent
// calls wait for it.
func (m *memo[K, V]) get(key K, compute func() V) V {
	result, known := m.results.Load(key)
	if !known {
		result, _ = m.results.LoadOrStore(key, sync.OnceValue(compute))
	}
	return result.(func() V)()
}

// sinksByName returns the indexes of a run's sinks by the ID and by the address of their directories.
// Of the single files in one directory, it has only the first.
func (v *Survey) sinksByName(b *runstate.Begun) map[string][]int {
	return v.sinkIndexes.get(b, func() map[string][]int {
		byName, seen := map[string][]int{}, map[[2]string]bool{}
		for i, id := range b.Sinks {
			folderID, address := stage.FolderOf(id.Identity), directoryOf(id)
			names := [2]string{folderID, address}
			if seen[names] {
				continue
			}
			seen[names] = true

			atID, atAddress := byName[folderID], byName[address]
			byName[folderID] = append(atID, i)
			byName[address] = append(atAddress, i)
		}
		return byName
	})
}

// entriesForSite returns the values that byName has under the site's address or ID, sorted and
// without duplicates.
func entriesForSite[T int | runstate.Token](s *Site, byName map[string][]T) []T {
	found := slices.Clone(byName[s.At.To])
	if s.Exists() {
		found = append(found, byName[s.Data.Identity()]...)
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// indexJournals fills Journaled with the runs whose journals show a commit that was not undone.
func (v *Survey) indexJournals() {
	v.Journaled = map[runstate.Token]runstore.Entry{}
	for _, r := range slices.Concat(v.Journals, v.Claimed) {
		if r.Committed() && !r.View.State.Undone() {
			v.Journaled[r.Run] = r
		}
	}
}

// indexCommits rebuilds Commits from the commit records and journals in the survey's range, and then
// the maps that are derived from Commits. A journal takes precedence over a commit record.
func (v *Survey) indexCommits() {
	v.Commits = maps.Clone(v.Marks)
	for run, r := range v.Journaled {
		v.Commits[run] = r.View.State
	}
	maps.DeleteFunc(v.Commits, func(_ runstate.Token, s *runstate.State) bool { return s.Begun.Export() < v.Since })

	v.moves = map[runstate.Token]map[string]bool{}
	v.sequences = map[string][]*runstate.Begun{}
	v.runsByName = map[string][]runstate.Token{}
	for run, state := range v.Commits {
		if key := state.Begun.MarkKey(); key != "" {
			v.sequences[key] = append(v.sequences[key], state.Begun)
		}
		v.moves[run] = movedBy(state.Begun)
		for name := range v.sinksByName(state.Begun) {
			v.runsByName[name] = append(v.runsByName[name], run)
		}
	}
}

// Runs returns the runs that have committed to the site according to Commits or to a root's manifest,
// oldest first.
func (s *Site) Runs() []runstate.Token {
	runs := slices.DeleteFunc(entriesForSite(s, s.survey.runsByName), func(run runstate.Token) bool {
		i, _ := s.IndexIn(s.survey.Commits[run].Begun)
		return i < 0
	})
	for run, m := range s.memberOf {
		if m.listed != nil || s.survey.Commits[run] != nil {
			runs = append(runs, run)
		}
	}

	slices.Sort(runs)
	return slices.Compact(runs)
}

// fewTables is the number of tables up to which a run's manifests and views are derived at each use
// instead of being cached, to save memory.
const fewTables = 8

// Expected returns the manifest that a run should have at the site, or nil if the run is not among Runs.
func (s *Site) Expected(run runstate.Token) *publish.Manifest {
	state := s.survey.Commits[run]
	if state == nil {
		return s.memberOf[run].listed
	}
	i, _ := s.IndexIn(state.Begun)
	if i < 0 {
		return nil
	}
	return s.survey.expectedAt(state, i)
}

// expectedAt returns the manifest that a run should have at its sink i.
func (v *Survey) expectedAt(state *runstate.State, i int) *publish.Manifest {
	if len(state.Begun.Streams) <= fewTables {
		return publish.ExpectedManifests(state)(i)
	}
	manifestAt := v.expected.get(state, func() func(int) *publish.Manifest {
		return publish.ExpectedManifests(state)
	})
	return manifestAt(i)
}

// Commit returns a run's commit and the site's index among the commit's sinks, or nil and -1. For a
// run of many tables, the commit is the view of the first table at the site, if the site has a
// table.
func (s *Site) Commit(run runstate.Token) (*runstate.State, int) {
	state := s.survey.Commits[run]
	if state == nil {
		return nil, -1
	}
	b := state.Begun
	i, _ := s.IndexIn(b)
	if i < 0 {
		return nil, -1
	}
	if len(b.Streams) == 0 || b.Sinks[i].Rejects {
		return state, i
	}

	// Find the first table's sink with the site's ID. Stream numbers the tables from 1, and is 0 for
	// the run's own sinks.
	folder := stage.FolderOf(b.Sinks[i].Identity)
	j := slices.IndexFunc(b.Sinks[i:], func(id runstate.SinkID) bool {
		return id.Stream > 0 && stage.FolderOf(id.Identity) == folder
	})
	if j < 0 {
		return state, i
	}

	// A view has one sink for each root, so the root's index is the index within the view.
	return s.survey.viewsOf(state)[b.Sinks[i+j].Stream-1], b.RootOf(i)
}

// viewsOf returns a view of each of a run's tables, as if the run had exported that table alone.
func (v *Survey) viewsOf(state *runstate.State) []*runstate.State {
	if len(state.Begun.Streams) <= fewTables {
		return state.ByStream()
	}
	return v.views.get(state, state.ByStream)
}
