package life_test

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// store is a sink of many tables, seen without clinkctl. Its consumer moves files from out to taken, and
// keeps their relative paths.
type store struct {
	*directory
	restore func()
	deleted map[string]bool // the relative paths of the directories that the test has deleted
	repeats map[int]int     // the extra copies of each row that a message has announced
}

func newStore(l *life, name string) *store {
	return &store{directory: newDirectory(l, name).(*directory), deleted: map[string]bool{}, repeats: map[int]int{}}
}

func (s *store) taken() string { return s.root + "/taken" }

// rowsByRun returns the sorted IDs that each run has in a directory.
func (s *store) rowsByRun(dirs ...string) map[runstate.Token][]int {
	runs := map[runstate.Token][]int{}
	for _, dir := range dirs {
		for _, name := range s.find(dir, ".csv") {
			run := runstate.Token(strings.Split(filepath.Base(name), "-")[1])
			runs[run] = append(runs[run], s.readRows(name)...)
			slices.Sort(runs[run])
		}
	}
	return runs
}

func (s *store) readRows(name string) (ids []int) {
	text, err := os.ReadFile(name)
	s.must(err)
	counts := s.countRows(map[int]int{}, strings.Fields(string(text)))
	for _, id := range slices.Sorted(maps.Keys(counts)) {
		ids = append(ids, slices.Repeat([]int{id}, counts[id])...)
	}
	return ids
}

// rootManifest is a manifest that lists all tables of a run.
type rootManifest struct {
	publish.Manifest
	dir string // relative to the sink
}

// roots returns an export's root manifests below base, which is out or taken.
func (s *store) roots(base string, x *export) (roots []rootManifest) {
	for _, name := range s.find(base, ".json") {
		m := rootManifest{dir: strings.TrimPrefix(filepath.Dir(name), base)}
		text, err := os.ReadFile(name)
		s.must(errors.Join(err, json.Unmarshal(text, &m.Manifest)))
		if len(m.Tables) > 0 && m.Key == x.key {
			roots = append(roots, m)
		}
	}
	return roots
}

// files returns the relative paths of a table's manifest and artifacts.
func (m rootManifest) files(table publish.ManifestTable) []string {
	names := []string{filepath.Join(m.dir, table.To, runstate.ManifestName(m.Run))}
	for _, a := range table.Artifacts {
		names = append(names, filepath.Join(m.dir, table.To, a.Final()))
	}
	return names
}

// consume takes the sets that have a root manifest, and that manifest first.
func (s *store) consume(x *export) {
	for _, m := range s.roots(s.out(), x) {
		names := []string{filepath.Join(m.dir, runstate.ManifestName(m.Run))}
		for _, table := range m.Tables {
			names = append(names, m.files(table)...)
		}
		for _, name := range names {
			to := filepath.Join(s.taken(), name)
			s.must(os.MkdirAll(filepath.Dir(to), 0o700))
			if err := os.Rename(filepath.Join(s.out(), name), to); !errors.Is(err, fs.ErrNotExist) {
				s.must(err)
			}
		}
	}
}

// deleteDirectory removes a table's directory, and what the consumer has taken from it.
func (s *store) deleteDirectory(dir string) {
	for _, base := range []string{s.out(), s.taken()} {
		s.must(os.RemoveAll(base + "/" + dir))
	}
	s.deleted["/"+dir] = true
}

// locate returns the path of a file that a manifest lists, or "" if the test has deleted it.
func (s *store) locate(m rootManifest, name string) string {
	for _, base := range []string{s.out(), s.taken()} {
		if _, err := os.Stat(filepath.Join(base, name)); err == nil {
			return filepath.Join(base, name)
		}
	}
	lostWithDirectory := m.Outcome == runstate.Partial && strings.Contains(name, "_manifest-")
	if !s.deleted[filepath.Join("/", name, "..")] && !lostWithDirectory {
		s.t.Fatalf("%s has the root manifest of run %s, but not %s", s.root, m.Run, name)
	}
	return ""
}

// read returns the rows that a root manifest lists, and the tables of which the test has deleted files.
func (s *store) read(m rootManifest) (set snapshot, damaged []string) {
	set = snapshot{}
	for _, table := range m.Tables {
		var ids []int
		for i, name := range m.files(table) {
			if path := s.locate(m, name); path == "" {
				damaged = append(damaged, table.Table)
			} else if i > 0 {
				ids = append(ids, s.readRows(path)...)
			}
		}
		slices.Sort(ids)
		set[table.Table] = ids
		if int(table.Rows) != len(ids) && !slices.Contains(damaged, table.Table) {
			s.t.Fatalf("run %s lists %d rows of %s in %s, but has %v", m.Run, table.Rows, table.Table, s.root, ids)
		}
	}
	return set, damaged
}
