package harness

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/stagetest"
)

// HDFS is a workspace that exports to an HDFS directory, by either protocol.
type HDFS struct {
	*Workspace
	Tree Tree
	To   string // the destination directory
}

// Tree lists an HDFS namespace by path, independently of the backend under test.
type Tree interface {
	Files() map[string][]byte
	Dirs() []string
	OpenFiles() []string
}

// JobAt returns the text of a job file that exports to the given NameNode.
func (w *HDFS) JobAt(scheme, host string) string {
	var text strings.Builder
	fmt.Fprintf(&text, "source: {path: %q}\n%s\nsinks:\n  - to: %s://%s%s\n    %s:\n", w.Path("orders.csv"), strings.Join(w.JobLines, "\n"), scheme, host, w.To, scheme)
	for name, value := range w.Options {
		fmt.Fprintf(&text, "      %s: %s\n", name, value)
	}
	return text.String()
}

// Names lists the files that readers see in the destination.
func (w *HDFS) Names() []string {
	var names []string
	for at := range w.Tree.Files() {
		if name, ok := strings.CutPrefix(at, w.To+"/"); ok && !strings.HasPrefix(name, stage.Hidden) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Staged lists the staged files and temporary directories.
func (w *HDFS) Staged() []string {
	var staged []string
	hidden := path.Join(w.To, stage.Hidden) + "/"
	for at := range w.Tree.Files() {
		name, ok := strings.CutPrefix(at, hidden)
		if ok && !stagetest.IsLastingNote(name) {
			staged = append(staged, name)
		}
	}
	for _, at := range w.Tree.Dirs() {
		if name, ok := strings.CutPrefix(at, hidden); ok && (strings.HasPrefix(name, "tmp-") || strings.HasPrefix(name, "probe-")) {
			staged = append(staged, name+"/")
		}
	}
	slices.Sort(staged)
	return staged
}

// Leftovers lists everything in the hidden directory except the destination ID and the marks.
func (w *HDFS) Leftovers() []string {
	left := w.Staged()
	for _, at := range w.Tree.Dirs() {
		if name, ok := strings.CutPrefix(at, path.Join(w.To, stage.Hidden)+"/"); ok && !slices.Contains(left, name+"/") {
			left = append(left, name+"/")
		}
	}
	return left
}

// AssertExactlyOnce is AssertPublished, and also forbids leftovers and warnings.
func (w *HDFS) AssertExactlyOnce() {
	w.T.Helper()
	w.AssertPublished()
	if left := w.Leftovers(); len(left) > 0 {
		w.T.Errorf("%v are left", left)
	}
	for _, dir := range w.RunDirs() {
		if s := w.StateOf(dir); s.Ended != nil && len(s.Ended.Warnings) > 0 {
			w.T.Errorf("the run ended with %v", s.Ended.Warnings)
		}
	}
}

// AssertPublished checks that every row is published once and that the journals agree.
func (w *HDFS) AssertPublished() {
	w.T.Helper()
	var got []string
	files := w.Tree.Files()
	for _, name := range w.Names() {
		if _, err := runstate.ParseName(name); err != nil {
			continue
		}
		text, ok := strings.CutPrefix(string(files[path.Join(w.To, name)]), Header)
		if !ok {
			w.T.Fatalf("%s does not begin with the header: %.40q", name, text)
		}
		got = append(got, slices.Collect(strings.Lines(text))...)
	}
	slices.Sort(got)
	if !slices.Equal(got, slices.Sorted(slices.Values(w.Rows))) {
		w.T.Errorf("%d rows are published, and not the source's %d", len(got), len(w.Rows))
	}
	if open := w.Tree.OpenFiles(); len(open) > 0 {
		w.T.Errorf("%v are open", open)
	}
	for _, dir := range w.RunDirs() {
		s := w.StateOf(dir)
		if s.Ended == nil || s.Ended.Outcome != runstate.Done || len(s.Outstanding()) > 0 {
			w.T.Errorf("the journal says decided %v, %d outstanding, ended %+v", s.Decision, len(s.Outstanding()), s.Ended)
		}
		if name := runstate.ManifestName(s.Begun.Run); !slices.Contains(w.Names(), name) {
			w.T.Errorf("there is no %s among %v", name, w.Names())
		}
	}
}

// AssertFiles checks the numbers of visible and staged files.
func (w *HDFS) AssertFiles(objects, staged int) {
	w.T.Helper()
	if got := w.Names(); len(got) != objects {
		w.T.Errorf("readers see %v, and not %d files", got, objects)
	}
	if got := w.Staged(); len(got) != staged {
		w.T.Errorf("%v are staged, and not %d", got, staged)
	}
}

// AssertOnlyTempDirs allows only temporary directories and reported leftovers to remain.
func (w *HDFS) AssertOnlyTempDirs(probe bool) {
	w.T.Helper()
	warned := map[string]bool{}
	for _, dir := range w.RunDirs() {
		s := w.StateOf(dir)
		warned[string(s.Begun.Run)+"/"] = s.Ended != nil && len(s.Ended.Warnings) > 0
	}
	for _, name := range w.Leftovers() {
		if !strings.HasPrefix(name, "tmp-") && !warned[name] && !(probe && strings.HasPrefix(name, "probe-")) {
			w.T.Errorf("%s is left", name)
		}
	}
}
