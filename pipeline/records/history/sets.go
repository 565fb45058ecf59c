package history

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// In a job of many tables, each destination is a root, which holds the commit records, and the sites
// of the tables below it are its members. A survey finds the roots like any destination. It then
// follows each run's commit record, journal or manifest from there to the members.

// Set is what a run of many tables has written under one root.
type Set struct {
	Run  runstate.Token
	Root *Site
	// Members omits the root, which may hold single files itself. It is empty if forget has deleted the run.
	Members []*Site

	begun  *runstate.Begun   // nil if only the root's manifest is known
	index  int               // the root's index in begun.Sinks, or -1
	listed *publish.Manifest // the root's manifest, if begun is nil
}

// membership is a site's place in a set.
type membership struct {
	set    *Set
	index  int               // the site's index among the run's sinks, or -1 if those are unknown
	listed *publish.Manifest // if index is -1, the site's manifest as derived from the root's
}

// rootOfRun identifies a set.
type rootOfRun struct {
	run  runstate.Token
	root int // the root's index among the run's sinks, as in Set.index
}

// OfTables reports whether a manifest describes rows of a run of many tables.
func OfTables(m *publish.Manifest) bool { return m.Table != "" || len(m.Tables) > 0 }

// TablesOf returns the tables that a manifest covers.
func TablesOf(m *publish.Manifest) []publish.ManifestTable {
	if m.Table == "" {
		return m.Tables
	}
	return []publish.ManifestTable{{
		Table:     m.Table,
		To:        ".",
		Rows:      m.Rows,
		Bytes:     m.Bytes,
		Position:  m.Position,
		Artifacts: m.Artifacts,
		Lost:      m.Lost,
	}}
}

// Root returns the root under which a run has written to the site. It returns nil if the site is not
// a member of that run, or if the root is outside the survey.
func (s *Site) Root(run runstate.Token) *Site {
	set := s.memberOf[run].set
	if state := s.survey.Commits[run]; set == nil && state != nil {
		// The sinks of the members follow the run's own sinks.
		if i, _ := s.IndexIn(state.Begun); i >= len(state.Begun.OwnSinks()) {
			set = s.survey.sets[rootOfRun{run, state.Begun.RootOf(i)}]
		}
	}

	if set == nil {
		return nil
	}
	return set.Root
}

// IsRoot reports whether the site is the root of the job or of any run of many tables.
func (s *Site) IsRoot() bool {
	listsTables := func(m StoredManifest) bool { return m.Damage == nil && len(m.Manifest.Tables) > 0 }
	commitsTables := func(slot storedSlot) bool { return slot.Commit != nil && len(slot.Commit.Begun.Streams) > 0 }
	return s.Tables != "" ||
		slices.ContainsFunc(s.Stored, listsTables) ||
		slices.ContainsFunc(s.slots, commitsTables) ||
		len(s.Sets) > 0
}

// addSets adds the members of the runs that have one of the survey's sites as a root.
func (v *Survey) addSets(ctx context.Context) {
	oneTable := v.Plan != nil && !v.Plan.ManyTables()
	oneFile := v.Destination != nil && v.Destination.File
	if oneTable || oneFile {
		return
	}

	// Collect the runs of many tables that may be in the scope. Uncommitted runs count only in a
	// survey for leftovers.
	runs, overwritten := map[runstate.Token]*runstate.Begun{}, map[runstate.Token]bool{}
	for _, r := range v.Journals {
		if b := r.Begun(); b != nil && v.leftovers {
			runs[r.Run] = b
		}
	}
	for run, state := range v.Commits {
		runs[run] = state.Begun
		for _, old := range state.Begun.Supersedes {
			overwritten[old.Run] = true
		}
	}
	maps.DeleteFunc(runs, func(_ runstate.Token, b *runstate.Begun) bool {
		return len(b.Streams) == 0 || !v.mayConcern(b.Run, b.Job, b.Origin, b.Key)
	})

	var sets []*Set
	for _, root := range v.Sites {
		if root.Err != nil || root.Rejects {
			continue
		}
		for _, set := range v.setsAt(ctx, root, runs) {
			root.Sets = append(root.Sets, set)
			v.sets[rootOfRun{set.Run, set.index}] = set

			// A deleted run normally has nothing left at its members. An overwrite, however, leaves
			// the files of a table that has disappeared.
			if v.leftovers || overwritten[set.Run] || !root.forgotten(ctx, set.Run) {
				sets = append(sets, set)
			}
		}
	}
	v.addMembers(ctx, sets)
}

// setsAt returns the sets that have a site as their root, oldest first and without their members.
// runs has the runs of many tables whose journal or commit record is known. An error is stored in
// root.Err.
func (v *Survey) setsAt(ctx context.Context, root *Site, runs map[runstate.Token]*runstate.Begun) []*Set {
	sets := map[runstate.Token]*Set{}
	for run, b := range runs {
		if i, _ := root.IndexIn(b); i >= 0 && b.Sinks[i].Stream == 0 && !b.Sinks[i].Rejects {
			sets[run] = &Set{Run: run, Root: root, begun: b, index: i}
		}
	}

	// Add the runs that are known only from a manifest.
	for _, stored := range root.Stored {
		m := stored.Manifest
		if stored.Damage != nil || len(m.Tables) == 0 {
			continue
		}
		known := runs[m.Run] != nil || root.memberOf[m.Run].set != nil
		if known || !v.mayConcern(m.Run, m.Job, m.Origin, m.Key) {
			continue
		}

		// A member with several single files also has a manifest that lists tables. The site is a
		// root only if no manifest above it includes those tables.
		held, err := root.Holds(ctx, m)
		root.Err = cmp.Or(root.Err, err)
		if held && v.enclosingManifest(ctx, root, m) == nil {
			sets[m.Run] = &Set{Run: m.Run, Root: root, index: -1, listed: m}
		}
	}

	return slices.SortedFunc(maps.Values(sets), func(a, b *Set) int { return cmp.Compare(a.Run, b.Run) })
}

// mayConcern reports whether a run may be in the scope, judging by its key, job name and source
// (origin). It is less exact than Selects, but works before v.Owner is set up.
func (v *Survey) mayConcern(run runstate.Token, job, origin, key string) bool {
	if v.Key != "" && key != v.Key {
		return false
	}
	return v.Job == "" || job == v.Job || origin == v.job.Origin || v.claims(job, run)
}

// forgotten reports whether the deletion of a run from the site has ended.
func (s *Site) forgotten(ctx context.Context, run runstate.Token) bool {
	return s.Manifests[run] == nil && !s.Forgetting[run] && s.Deleted(ctx, run)
}

// SetOf returns the set of a run that has the site as its root, or nil.
func (s *Site) SetOf(run runstate.Token) *Set {
	compareRun := func(set *Set, run runstate.Token) int { return cmp.Compare(set.Run, run) }
	if i, found := slices.BinarySearchFunc(s.Sets, run, compareRun); found {
		return s.Sets[i]
	}
	return nil
}
