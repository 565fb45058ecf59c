package pipeline_test

import (
	"bytes"
	"path"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// TestCommittedKey: a key that is committed is done, whatever has become of the source, here and under another state.
func TestCommittedKey(t *testing.T) {
	changes := map[string]func(t *testing.T, w *world){
		"same source":    func(*testing.T, *world) {},
		"changed source": func(t *testing.T, w *world) { w.replace(t, "/src/1.csv", []byte(header+"7,seven\n")) },
		"missing source": func(t *testing.T, w *world) { removeAll(t, w.mem.Outside(), "/src") },
	}
	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			w, p := small(t, *seed)
			w.run(t, p, "k", outcome.Done)
			change(t, w)
			r := w.run(t, p, "k", outcome.Done)
			if !r[0].Already || (len(r[0].Warnings) > 0) != (name != "same source") {
				t.Fatal(show(r))
			}
			w.expect(t, w.other().Run(t.Context(), p, "k", 0), outcome.Done)
			w.checkWhole(t, sourceRows(smallRows))
		})
	}
}

// TestChangedSourceOfAKey: an undecided run starts over, and a decided one is finished.
func TestChangedSourceOfAKey(t *testing.T) {
	w, p := small(t, *seed)
	for _, at := range worlds(t, w, p, "k") {
		s := at.view(t).State
		at.replace(t, "/src/1.csv", []byte(header+"7,seven and more than before\n"))
		decided := s.Decision == runstate.Commit || at.marked(t)
		at.run(t, p, "k", outcome.Done)
		if decided {
			at.checkWhole(t, sourceRows(smallRows))
		} else if rows := at.visibleRows(t, outA); rows["7,seven and more than before\n"] != 1 || len(rows) != 1+smallRows/2 {
			t.Fatal(rows)
		}
	}
}

// marked tells whether a key's mark is at a destination.
func (w *world) marked(t *testing.T) bool {
	t.Helper()
	for _, dir := range []string{outA, outB} {
		names, err := w.mem.Outside().List(dir + "/.clinkctl")
		must(t, err)
		for _, name := range names {
			data, _ := vfs.ReadFile(w.mem.Outside(), dir+"/.clinkctl/"+name) // fails for directories
			if strings.HasPrefix(name, "key-") && bytes.Contains(data, []byte(`"journal"`)) {
				return true
			}
		}
	}
	return false
}

// TestOtherPlan: one key, two plans: 64, naming the difference, and the mark is untouched. So it is for another state
// directory, before and after the first run has ended. A run that is undecided makes way for the new plan.
func TestOtherPlan(t *testing.T) {
	w, p := small(t, *seed)
	other := p
	other.Source.Path = "/src/1.csv"
	for _, at := range worlds(t, w, p, "k") {
		marked := at.marked(t)
		if !marked {
			at.run(t, other, "k", outcome.Done)
			at.checkWhole(t, sourceRows(smallRows)[:smallRows/2])
			continue
		}

		r := at.run(t, other, "k", outcome.Usage)
		if !strings.Contains(r[len(r)-1].Error, "source.path: /src/1.csv now") {
			t.Fatal(show(r))
		}
		at.expect(t, at.other().Run(t.Context(), other, "k", 0), outcome.Usage)
		at.resume(t, outcome.Done)
		at.checkWhole(t, sourceRows(smallRows))
	}
}

// TestLoserWithAnotherPlan: the own run of a key that another plan's run has decided meanwhile is aborted, and it is 64.
func TestLoserWithAnotherPlan(t *testing.T) {
	w, p := small(t, *seed)
	at := stateOf(t, worlds(t, w, p, "k"), allPrepared)
	other := p
	other.Source.Path = "/src/?.csv"
	b := at.other()
	at.expect(t, b.Run(t.Context(), other, "k", 0), outcome.Done)
	at.resume(t, outcome.Usage)
	if open := at.openRuns(t); len(open) > 0 {
		t.Fatal("the loser is still open")
	}
	at.checkWhole(t, sourceRows(smallRows))
}

// TestAgain exports a committed key once more.
func TestAgain(t *testing.T) {
	for _, key := range keys {
		w, p := small(t, *seed)
		w.run(t, p, key, outcome.Done)
		e, _ := w.process()
		for range 2 {
			w.expect(t, e.Run(t.Context(), p, key, 1), outcome.Done)
			w.eachRow(t, 2)
		}
		w.expect(t, e.Run(t.Context(), p, key, 2), outcome.Done)
		w.eachRow(t, 3)
	}
}

// TestManifestGone: a run without a key counts as committed while its manifests are there; one with a key counts for ever.
func TestManifestGone(t *testing.T) {
	for _, key := range keys {
		w, p := small(t, *seed)
		r := w.run(t, p, key, outcome.Done)
		for _, to := range []string{outA, outB} {
			must(t, w.mem.Outside().Remove(path.Join(to, runstate.ManifestName(r[0].Run))))
		}
		w.run(t, p, key, outcome.Done)
		w.eachRow(t, 1)
	}
}

// TestBadMark: a mark that cannot be read, or is of a newer version, stops everything that needs it, and stays.
func TestBadMark(t *testing.T) {
	w, p := small(t, *seed)
	at := stateOf(t, worlds(t, w, p, "k"), decided)
	names, err := at.mem.Outside().List(outB + "/.clinkctl")
	must(t, err)
	dir := outB
	if !strings.Contains(strings.Join(names, " "), "key-") {
		dir = outA
		names, err = at.mem.Outside().List(outA + "/.clinkctl")
		must(t, err)
	}
	var mark string
	for _, name := range names {
		if strings.HasPrefix(name, "key-") {
			mark = path.Join(dir, ".clinkctl", name)
		}
	}
	good, err := vfs.ReadFile(at.mem.Outside(), mark)
	must(t, err)
	for name, bad := range map[string]string{
		"cut":              string(good[:len(good)/2]),
		"newer":            strings.Replace(string(good), `"clinkctl_mark":1`, `"clinkctl_mark":2`, 1),
		"of another key":   strings.Replace(string(good), `"key":"k"`, `"key":"l"`, 1),
		"flipped":          strings.Replace(string(good), `prepared`, `prepareD`, 1),
		"another plan":     strings.Replace(string(good), `"plan_digest":"xxh128:`, `"plan_digest":"xxh128:0`, 1),
		"without manifest": string(good[:strings.Index(string(good), `,"manifests"`)]) + "}\n",
		"empty":            "",
	} {
		t.Run(name, func(t *testing.T) {
			w := at.fork()
			w.replace(t, mark, []byte(bad))
			r := w.expect(t, w.other().Run(t.Context(), p, "k", 0), outcome.NeedsIntervention)
			if !strings.Contains(r[0].Error, "commit record") {
				t.Fatal(show(r))
			}
			text, err := vfs.ReadFile(w.mem.Outside(), mark)
			must(t, err)
			if string(text) != bad {
				t.Fatal("the mark was changed")
			}
			w.resume(t, outcome.Done) // it is decided here
			w.checkWhole(t, sourceRows(smallRows))
		})
	}
}
