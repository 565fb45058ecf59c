package life_test

import (
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/runstate"
)

// check verifies what holds at any time, even after a kill.
func (l *tablesLife) check() {
	for _, s := range l.stores {
		for _, x := range l.exports {
			roots := s.roots(s.out(), x)
			for _, m := range roots {
				l.checkSet(s, x, m)
			}
			if l.Keyed && len(roots) > 1 && !x.replacing {
				l.t.Fatalf("%s has %d root manifests of key %s", s.root, len(roots), x.key)
			}
			for _, table := range tableNames {
				l.checkCopies(s, x, table)
			}
		}
	}
}

// checkSet verifies that a root manifest stands for complete tables from one snapshot. A cursor's run has
// the last rows of some of its tables.
func (l *tablesLife) checkSet(s *store, x *export, m rootManifest) {
	set, damaged := s.read(m)
	if m.Outcome != runstate.Done {
		return
	}
	if !slices.ContainsFunc(x.snapshots, func(then snapshot) bool {
		for table, got := range set {
			want, ok := then[table]
			if !l.Keyed {
				want = want[max(0, len(want)-len(got)):]
			}
			if !ok || !slices.Equal(got, want) && !slices.Contains(damaged, table) {
				return false
			}
		}
		return !l.Keyed || len(set) == len(then)
	}) {
		l.t.Fatalf("run %s has %v in %s, which is none of the snapshots %v", m.Run, set, s.root, x.snapshots)
	}
}

// checkCopies verifies that a table's directory has only its own rows, and none twice.
func (l *tablesLife) checkCopies(s *store, x *export, table string) {
	dir := "/" + l.directoryOf(x, table)
	if l.Keyed {
		if runs := s.rowsByRun(s.out() + dir); len(runs) > 1 && !x.replacing {
			l.t.Fatalf("%s has files of several runs: %v", s.out()+dir, runs)
		}
		return
	}
	for id, n := range l.copies(s, table) {
		if n > 1+s.repeats[id] || !slices.ContainsFunc(x.snapshots, func(then snapshot) bool { return slices.Contains(then[table], id) }) {
			l.t.Fatalf("%s has row %d %d times", s.out()+dir, id, n)
		}
	}
}

// copies counts the rows of a table that a cursor has delivered.
func (l *tablesLife) copies(s *store, table string) map[int]int {
	counts := s.count(s.out() + "/" + table)
	for id, n := range s.count(s.taken() + "/" + table) {
		counts[id] += n
	}
	return counts
}

// checkCursor verifies a cursor's exit 0: every sink has every row of the source.
func (l *tablesLife) checkCursor() {
	for _, s := range l.stores {
		for table, ids := range l.source.tables {
			copies := l.copies(s, table)
			if i := slices.IndexFunc(ids, func(id int) bool { return copies[id] == 0 }); i >= 0 {
				l.t.Fatalf("%s lacks row %d of %s", s.root, ids[i], table)
			}
		}
	}
}

// checkKey verifies a key's exit 0: every sink has the whole set of the run that the command has named,
// and no other files of those tables. It returns the set.
func (l *tablesLife) checkKey(x *export, run runstate.Token) (set snapshot) {
	for _, s := range l.stores {
		roots := slices.Concat(s.roots(s.out(), x), s.roots(s.taken(), x))
		i := slices.IndexFunc(roots, func(m rootManifest) bool { return m.Run == run })
		if i < 0 || roots[i].Outcome != runstate.Done {
			l.t.Fatalf("%s lacks a complete root manifest of run %s", s.root, run)
		}
		l.checkSet(s, x, roots[i])
		var damaged []string
		if set, damaged = s.read(roots[i]); len(damaged) > 0 {
			l.t.Fatalf("%s lacks files of %v", s.root, damaged)
		}
		for table := range set {
			visible := s.rowsByRun(s.out() + "/" + l.directoryOf(x, table))
			delete(visible, run)
			if len(visible) > 0 {
				l.t.Fatalf("%s has files of %s from the runs %v, besides those of %s", s.root, table, slices.Collect(maps.Keys(visible)), run)
			}
		}
	}
	return set
}

// repeating records a message's warning that sinks will receive a cursor's rows again.
func (l *tablesLife) repeating(stores ...*store) {
	for _, s := range stores {
		for _, table := range tableNames {
			for id, n := range l.copies(s, table) {
				s.repeats[id] = max(s.repeats[id], n)
			}
		}
	}
}
