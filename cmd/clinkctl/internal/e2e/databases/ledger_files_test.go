package databases

import (
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// ledgerFiles is a directory for each key, with one for each table in it.
type ledgerFiles struct {
	*database
	root string   // of the latest key
	seen []string // after its kill
}

func (f *ledgerFiles) flags(key string) []string {
	f.root, f.seen = f.Path("out/"+key), nil
	return []string{"--to", f.Path("out/{key}/{table}") + "/", "--format", "ndjson", "--checkpoint-rows", "200"}
}

// visible lists the files that a reader sees, except for success markers.
func (f *ledgerFiles) visible() (names []string) {
	err := filepath.WalkDir(f.root, func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && e.Name() == ".clinkctl":
			return fs.SkipDir
		case !e.IsDir() && e.Name() != "_SUCCESS":
			names = append(names, name)
		}
		return nil
	})
	if !errors.Is(err, fs.ErrNotExist) {
		check(f.T, err)
	}
	return names
}

func (f *ledgerFiles) rootManifest() string { return f.glob(f.root + "/_manifest-*.json") }

func (f *ledgerFiles) interrupted() {
	f.seen = f.visible()
	if f.rootManifest() == "" {
		return
	}
	if got := f.committed(); !got.balanced() {
		f.T.Fatalf("seed %d: the root manifest of a killed run has %+v", *seed, got)
	}
}

// committed reads the files of the only root manifest. No other may be or have been visible.
func (f *ledgerFiles) committed() totals {
	var m publish.Manifest
	check(f.T, json.Unmarshal([]byte(f.rootManifest()), &m))
	got, listed := totals{}, []string{filepath.Join(f.root, runstate.ManifestName(m.Run))}
	for _, table := range m.Tables {
		dir, text := filepath.Join(f.root, table.To), ""
		listed = append(listed, filepath.Join(dir, runstate.ManifestName(m.Run)))
		for _, a := range table.Artifacts {
			listed, text = append(listed, filepath.Join(dir, a.Final())), text+f.glob(filepath.Join(dir, a.Final()))+"\n"
		}
		got[table.To] = f.total(text)
		equal(f.T, got[table.To].rows, table.Rows)
	}
	visible := f.visible()
	slices.Sort(visible)
	slices.Sort(listed)
	if !slices.Equal(visible, listed) || slices.ContainsFunc(f.seen, func(name string) bool { return !slices.Contains(listed, name) }) {
		f.T.Fatalf("seed %d: the manifest lists %q\nvisible: %q\nvisible after the kill: %q", *seed, listed, visible, f.seen)
	}
	return got
}

func (f *ledgerFiles) total(text string) (sum total) {
	ids := map[int64]bool{}
	for line := range strings.FieldsSeq(text) {
		var row struct{ ID, Amount int64 }
		check(f.T, json.Unmarshal([]byte(line), &row))
		ids[row.ID] = true
		sum = total{sum.rows + 1, int64(len(ids)), sum.amount + row.Amount}
	}
	return sum
}
