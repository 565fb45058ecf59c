package life_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// destination is a place that receives rows, seen without clinkctl.
type destination interface {
	settings(dated bool) string // of the sink in a job file
	visible() map[int]int       // copies of each row
	deletes() bool              // clinkctl can replace its rows
	move()                      // gives it another address
	backUp() (restore func())
	lose(n int) bool // drops or rolls back a table, and reports whether it did
	inbox
}

// inbox is a destination whose finished exports a consumer takes away.
type inbox interface {
	consume()
	consumed() map[int]int
	tookFrom(text string) bool // reports whether text names an export that was taken
}

// directory is a local directory, or the one that holds a bucket.
type directory struct {
	*life
	root  string // the directory, beside the consumer's
	moves int
}

func newDirectory(l *life, name string) destination {
	d := &directory{life: l, root: l.path("%s", name)}
	l.must(os.MkdirAll(d.root+"/taken", 0o700))
	return d
}

func (d *directory) out() string { return d.root + "/out" }

func (d *directory) settings(dated bool) string { return fileSettings(d.out(), dated) }

func fileSettings(to string, dated bool) string {
	if dated {
		to += "/dt={key}"
	}
	return fmt.Sprintf("to: '%s/', format: csv", to)
}

func (d *directory) deletes() bool { return true }

func (d *directory) lose(int) bool { return false }

func (d *directory) move() {
	moved := d.root + "m"
	d.must(os.Rename(d.root, moved))
	d.root = moved
}

// find lists the visible files below a directory whose names end in suffix.
func (d *directory) find(dir, suffix string) (names []string) {
	err := filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() && strings.HasPrefix(e.Name(), ".") {
			return fs.SkipDir
		}
		if err == nil && strings.HasSuffix(name, suffix) {
			names = append(names, name)
		}
		return err
	})
	if !errors.Is(err, fs.ErrNotExist) {
		d.must(err)
	}
	return names
}

func (d *directory) count(dir string) map[int]int {
	counts := map[int]int{}
	for _, name := range d.find(dir, ".csv") {
		text, err := os.ReadFile(name)
		d.must(err)
		d.countRows(counts, strings.Fields(string(text)))
	}
	return counts
}

func (d *directory) visible() map[int]int { return d.count(d.out()) }

func (d *directory) consumed() map[int]int { return d.count(d.root + "/taken") }

// consume takes every manifest and the files that it lists.
func (d *directory) consume() {
	for _, name := range d.find(d.out(), ".json") {
		var m publish.Manifest
		text, err := os.ReadFile(name)
		d.must(errors.Join(err, json.Unmarshal(text, &m)))
		d.moves++
		batch := fmt.Sprintf("%s/taken/%d-%s/", d.root, d.moves, m.Export)
		d.must(os.Mkdir(batch, 0o700))
		for _, a := range append(m.Artifacts, publish.ManifestArtifact{Name: runstate.ManifestName(m.Run)}) {
			if err := os.Rename(filepath.Join(filepath.Dir(name), a.Name), batch+a.Name); !errors.Is(err, fs.ErrNotExist) {
				d.must(err)
			}
		}
	}
}

func (d *directory) tookFrom(text string) bool {
	taken := strings.Join(d.find(d.root+"/taken", ".json"), " ")
	return slices.ContainsFunc(strings.Fields(text), func(word string) bool {
		_, err := runstate.ParseToken(word)
		return err == nil && strings.Contains(taken, word)
	})
}

// backUp includes the consumer's files, since a restored destination delivers its later rows again.
func (d *directory) backUp() func() {
	backup := d.path("backup-%s", filepath.Base(d.root))
	d.replace(backup, d.root)
	return func() { d.replace(d.root, backup) }
}

// replace makes to a copy of from, with its links, times and extended attributes.
func (l *life) replace(to, from string) {
	l.must(os.RemoveAll(to))
	if text, err := exec.Command("cp", "-a", from, to).CombinedOutput(); err != nil {
		l.t.Fatalf("cp: %v: %s", err, text)
	}
}
