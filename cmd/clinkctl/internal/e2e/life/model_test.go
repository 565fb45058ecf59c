package life_test

import (
	"fmt"
	"maps"
	"os"
	"slices"
)

// file is a source file. In a keyed life, its name is a key of its owner.
type file struct {
	name     string
	owner    *job
	rows     []int
	replaced []int // the rows of its earlier versions
	bad      bool  // its last line cannot be parsed
	archived bool
	// For a key.
	stale     bool            // its export may have an earlier version, or may have been deleted
	exporters map[string]bool // the names and checkouts that have tried it
}

// sink is a destination and the model of its rows.
type sink struct {
	destination
	least, most map[int]int // copies of each row that have been delivered
	orphans     map[int]int // of those, the ones whose commit records may be lost
	restore     func()      // returns to the latest backup
	replacing   bool        // an overwrite has been killed
	behind      bool        // it has gone back without the other
}

func newSink(d destination) *sink {
	return &sink{destination: d, least: map[int]int{}, most: map[int]int{}, orphans: map[int]int{}}
}

// delivered counts the rows that are visible or that the consumer has taken.
func (s *sink) delivered() map[int]int {
	counts := s.visible()
	for id, n := range s.consumed() {
		counts[id] += n
	}
	return counts
}

func (l *life) addFile(owner *job, bad bool) *file {
	f := &file{name: fmt.Sprint("f", len(l.files)), owner: owner, bad: bad, exporters: map[string]bool{}}
	if l.scopes.planned {
		f.name = fmt.Sprint(len(l.files)) // the value of batch
	}
	l.files = append(l.files, f)
	l.rewrite(f)
	return f
}

// rewrite gives a file new rows, each of which may now be delivered once.
func (l *life) rewrite(f *file) {
	f.replaced, f.rows = append(f.replaced, f.rows...), nil
	for range 4 {
		l.nextID++
		f.rows = append(f.rows, l.nextID)
		for _, s := range l.sinks {
			s.most[l.nextID] = 1
		}
	}
	text := l.sourceText(f)
	if f.bad {
		text += "truncated,\""
	}
	l.must(os.WriteFile(l.sourcePath(f), []byte(text), 0o600))
}

func (l *life) sourcePath(f *file) string { return l.checkout + "/" + f.name + ".csv" }

// each calls do for the job's rows among ids, at every sink.
func (l *life) each(j *job, ids []int, do func(s *sink, id int)) {
	for _, s := range l.sinks {
		for _, id := range ids {
			if id%2 == j.region {
				do(s, id)
			}
		}
	}
}

// exported records that a job has reported success for the current version of a file.
func (l *life) exported(j *job, f *file) {
	if f.bad {
		return
	}
	l.each(j, f.rows, func(s *sink, id int) { s.least[id] = 1 })
	for _, s := range l.sinks {
		consumed := s.consumed()
		for _, id := range f.replaced {
			if id%2 == j.region && s.deletes() {
				s.most[id] = consumed[id] + s.orphans[id]
			}
		}
	}
}

// replacing records that a job may delete the rows of files and deliver them again.
func (l *life) replacing(j *job, files ...*file) {
	for _, s := range l.sinks {
		consumed := s.consumed()
		for _, f := range files {
			for _, id := range slices.Concat(f.replaced, f.rows) {
				if id%2 == j.region {
					s.least[id], s.most[id] = 0, max(s.most[id], consumed[id]+s.orphans[id]+1)
				}
			}
		}
	}
}

// repeating records a message's warning that the destinations which still have a job's rows will
// receive them again. A destination that is the only one behind must not.
func (l *life) repeating(j *job) {
	alone := len(l.sinks) == 1 || l.sinks[0].behind != l.sinks[1].behind
	for _, s := range l.sinks {
		if !alone || !s.behind && len(l.sinks) > 1 {
			l.repeatingAt(j, s)
		}
	}
}

func (l *life) repeatingAt(j *job, sinks ...*sink) {
	for _, s := range sinks {
		for id, n := range s.delivered() {
			if id%2 == j.region {
				s.most[id], s.orphans[id] = max(s.most[id], n+1), max(s.orphans[id], n)
			}
		}
	}
}

// wentBack records that a sink has lost rows, and may have regained deleted ones.
func (l *life) wentBack(s *sink) {
	clear(s.least)
	for id, n := range s.delivered() {
		s.most[id] = max(s.most[id], n)
	}
	for _, f := range l.files {
		l.unarchive(f) // the operator brings back what must be loaded again
		for _, id := range f.rows {
			s.most[id] = max(s.most[id], 1)
		}
		f.stale = f.stale || len(f.replaced) > 0
	}
}

func (l *life) archive(f *file) {
	if !f.archived {
		f.archived = true
		l.must(os.Rename(l.sourcePath(f), l.path("%s", f.name)))
	}
}

func (l *life) unarchive(f *file) {
	if f.archived {
		f.archived = false
		l.must(os.Rename(l.path("%s", f.name), l.sourcePath(f)))
	}
}

// check compares every sink with the model.
func (l *life) check() {
	for i, s := range l.sinks {
		got := s.delivered()
		for _, id := range slices.Sorted(maps.Keys(got)) {
			if got[id] > s.most[id] && !l.overlaps(s, id, got[id]) {
				l.t.Fatalf("sink %d has row %d %d times, want at most %d", i, id, got[id], s.most[id])
			}
		}
		for _, id := range slices.Sorted(maps.Keys(s.least)) {
			if got[id] < s.least[id] {
				l.t.Fatalf("sink %d lacks row %d", i, id)
			}
		}
	}
}

// overlaps reports whether an extra copy is explained by an unfinished replacement, which publishes
// the new files before it deletes the old ones.
func (l *life) overlaps(s *sink, id, n int) bool {
	return s.least[id] == 0 && s.replacing && n <= s.most[id]+1
}
