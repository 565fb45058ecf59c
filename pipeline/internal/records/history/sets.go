package history

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// A survey finds the roots of a job with many tables like any destination. It then follows each run's
// commit record, journal or manifest from there to the sites of the tables, the members.

// Set is what a run of many tables has written under one root.
type Set struct {
	Run  runstate.Token
	Root *Site
	// Members omits the root, which may hold single files itself. It is empty if forget has deleted the run.
	Members []*Site

	begun  *runstate.Begun // nil if only the root's manifest is known
	index  int             // of the root among its sinks
	listed *publish.Manifest
}

// membership is a site's place in a set.
type membership struct {
	set    *Set
	index  int               // among the run's sinks, if those are known
	listed *publish.Manifest // otherwise, its manifest according to the root's
}

// rootOfRun identifies a set.
type rootOfRun struct {
	run  runstate.Token
	root int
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

// Root returns the root under which a run has written to the site, or nil if the site is no member
// of that run or the root is outside the survey.
func (s *Site) Root(run runstate.Token) *Site {
	set := s.memberOf[run].set
	if state := s.survey.Commits[run]; set == nil && state != nil {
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
	for _, root := range slices.Clone(v.Sites) {
		if root.Err != nil || root.Rejects {
			continue
		}
		for _, set := range v.setsAt(ctx, root, runs) {
			root.Sets = append(root.Sets, set)
			v.sets[rootOfRun{set.Run, set.index}] = set
			// An overwrite leaves the files of a table that has disappeared.
			if v.leftovers || overwritten[set.Run] || !root.forgotten(ctx, set.Run) {
				v.addMembers(ctx, set)
			}
		}
	}
}

// setsAt returns the sets of a site, oldest first and without their members.
func (v *Survey) setsAt(ctx context.Context, root *Site, runs map[runstate.Token]*runstate.Begun) []*Set {
	sets := map[runstate.Token]*Set{}
	for run, b := range runs {
		if i, _ := root.IndexIn(b); i >= 0 && b.Sinks[i].Stream == 0 && !b.Sinks[i].Rejects {
			sets[run] = &Set{Run: run, Root: root, begun: b, index: i}
		}
	}
	for _, stored := range root.Stored {
		m := stored.Manifest
		if stored.Damage != nil || len(m.Tables) == 0 {
			continue
		}
		known := runs[m.Run] != nil || root.memberOf[m.Run].set != nil
		if known || !v.mayConcern(m.Run, m.Job, m.Origin, m.Key) {
			continue
		}
		held, err := root.Holds(ctx, m)
		root.Err = cmp.Or(root.Err, err)
		if held && v.enclosingManifest(ctx, root, m) == nil {
			sets[m.Run] = &Set{Run: m.Run, Root: root, index: -1, listed: m}
		}
	}
	return slices.SortedFunc(maps.Values(sets), func(a, b *Set) int { return cmp.Compare(a.Run, b.Run) })
}

// mayConcern is a coarse Selects, for use before the job's owner is known.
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
