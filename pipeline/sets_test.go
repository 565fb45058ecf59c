package pipeline_test

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/stagetest"
)

const (
	outSet    = "/out/set"
	hiddenSet = "/out/.clinkctl/set-set" // what is hidden of it
)

// nightly is a small world and a job with a folder that appears at once, with a marker, and a plain folder whose manifest goes
// elsewhere.
func nightly(t *testing.T, seed uint64) (*world, plan.Plan) {
	w, p := small(t, seed)
	p.Sinks[0] = plan.Sink{To: outSet, Format: "lines", Ext: "csv", Layout: plan.LayoutDir, Marker: "_SUCCESS"}
	p.Sinks[1].Marker = "done"
	p.Sinks[1].ManifestTo = &plan.Location{To: "/out/manifests"}
	return w, p
}

// names lists what a reader sees in a folder; nil if it is not there.
func (w *world) names(t *testing.T, dir string) []string {
	t.Helper()
	fsys := w.mem.Outside()
	if _, err := fsys.Stat(dir); err != nil {
		return nil
	}
	names, err := fsys.List(dir)
	must(t, err)
	return names
}

// checkSet fails unless the folder is there with everything in it, or not there at all.
func (w *world) checkSet(t *testing.T, there bool) {
	t.Helper()
	names := w.names(t, outSet)
	if names == nil && !there {
		return
	}
	if err := w.whole(outSet, sourceRows(smallRows)); err != nil {
		t.Fatalf("the set: %v\n%s", err, w.tree())
	}
	for _, name := range names {
		if name == stage.Hidden {
			t.Fatalf("%s is in the set", name)
		}
	}
	if _, err := w.mem.Outside().Stat(outSet + "/_SUCCESS"); err != nil {
		t.Fatal(err)
	}
}

// checkNight fails unless a nightly job is done, once, and nothing is left of it but what it should leave.
func (w *world) checkNight(t *testing.T) {
	t.Helper()
	w.checkSet(t, true)
	if rows := w.visibleRows(t, outB); len(rows) != smallRows {
		t.Fatalf("%d rows in %s\n%s", len(rows), outB, w.tree())
	}
	if _, err := w.mem.Outside().Stat(outB + "/done"); err != nil {
		t.Fatal(err)
	}
	if names := strings.Join(w.names(t, "/out/manifests"), " "); strings.Count(names, "_manifest-") != 1 {
		t.Fatalf("manifests elsewhere: %s\n%s", names, w.tree())
	}
	for _, dir := range []string{hiddenSet, path.Join(outB, stage.Hidden), path.Join("/out/manifests", stage.Hidden)} {
		for _, name := range w.names(t, dir) {
			if !stagetest.IsLastingNote(name) && !strings.HasPrefix(name, "probe-") && !strings.HasPrefix(name, "tmp-") && !w.warned(t) {
				t.Fatalf("%s is left in %s\n%s", name, dir, w.tree())
			}
		}
	}
}

// TestSetAtEveryOperation ends a run at every operation. A reader sees all of the folder or nothing of it, before and after resume,
// which gives the whole folder once; so does another state directory that asks for the key, if this one is lost.
func TestSetAtEveryOperation(t *testing.T) {
	for _, key := range keys {
		for _, c := range crashes {
			t.Run(fmt.Sprintf("key=%s/%s", key, c.name), func(t *testing.T) {
				t.Parallel()
				w, p := nightly(t, *seed)
				all := w.atEveryOperation(func(e *pipeline.Engine) { e.Run(t.Context(), p, key, 0) })
				w.checkNight(t)
				for k := 0; k < len(all); k++ {
					w := all[k]
					w.checkSet(t, false)
					c.apply(w)
					w.checkSet(t, false)
					lost := w.fork()
					again := w.atEveryOperation(func(e *pipeline.Engine) {
						w.expect(t, e.Resume(t.Context(), nil, run.ResumeOptions{}), outcome.Done)
					})
					w.run(t, p, key, outcome.Done)
					w.checkNight(t)
					if len(again) > 0 { // and once more, somewhere in the resume
						w := again[k*7%len(again)]
						c.apply(w)
						w.checkSet(t, false)
						w.resume(t, outcome.Done)
						w.run(t, p, key, outcome.Done)
						w.checkNight(t)
					}
					if key != "" {
						if _, err := lost.mem.Outside().Stat(state); err == nil {
							removeAll(t, lost.mem.Outside(), state)
						}
						lost.expect(t, lost.other().Run(t.Context(), p, key, 0), outcome.Done)
						lost.checkSet(t, true)
					}
					if t.Failed() {
						t.Fatalf("at operation %d", k+1)
					}
				}
				t.Logf("%d operations", len(all))
			})
		}
	}
}

// TestSetFinishedByTwo: the owner and an adopter let one set appear at once, from every record at which its key is decided.
func TestSetFinishedByTwo(t *testing.T) {
	w, p := nightly(t, *seed)
	w.clock.still = true
	for _, at := range worlds(t, w, p, "k") {
		for range 10 {
			w := at.fork()
			a, _ := w.process()
			b := w.other()
			x, y := both(func() []outcome.Result { return a.Resume(t.Context(), nil, run.ResumeOptions{}) },
				func() []outcome.Result { return b.Run(t.Context(), p, "k", 0) })
			w.expect(t, append(x, y...), outcome.Done)
			w.checkNight(t)
		}
	}
}

// TestSetTaken: onto a folder that is there nothing is begun. One that comes later is 4, and whoever moves it away can go on.
func TestSetTaken(t *testing.T) {
	for _, key := range keys {
		w, p := nightly(t, *seed)
		must(t, mkdirAll(w.mem.Outside(), outSet))
		if r := w.run(t, p, key, outcome.Usage); !strings.Contains(r[0].Error, outSet+" already exists") {
			t.Fatal(show(r))
		}
		if names := w.names(t, "/out/"+stage.Hidden); names != nil {
			t.Fatalf("a refused run has left %q", names)
		}
		must(t, w.mem.Outside().Remove(outSet))
		var at []*world
		for _, w := range worlds(t, w.fork(), p, key) {
			if w.names(t, outSet) == nil {
				at = append(at, w)
			}
		}
		for _, w := range at {
			must(t, mkdirAll(w.mem.Outside(), outSet))
			must(t, write(w.mem.Outside(), outSet+"/theirs", "theirs"))
			if r := w.resume(t, outcome.NeedsIntervention); !strings.Contains(r[0].Error, "move the existing directory away") {
				t.Fatal(show(r))
			}
			if names := w.names(t, outSet); len(names) != 1 {
				t.Fatalf("%q", names)
			}
			removeAll(t, w.mem.Outside(), outSet)
			w.resume(t, outcome.Done)
			w.checkNight(t)
		}
	}
}

// TestSetAgain: a committed set is no other run's folder, for run and for plan; of a changed source it is.
func TestSetAgain(t *testing.T) {
	for _, key := range keys {
		w, p := nightly(t, *seed)
		w.run(t, p, key, outcome.Done)
		w.run(t, p, key, outcome.Done)
		w.checkNight(t)
		if key != "" {
			w.expect(t, w.other().Run(t.Context(), p, key, 0), outcome.Done)
		}
		e, _ := w.process()
		w.expect(t, e.Run(t.Context(), p, key, 1), outcome.Usage)
		w.replace(t, "/src/1.csv", []byte(header+"7,seven\n"))
		want := outcome.Done // the key is done
		if key == "" {
			want = outcome.Usage
		}
		w.run(t, p, key, want)
		w.checkNight(t)
	}
}

// TestSetAbandoned leaves nothing.
func TestSetAbandoned(t *testing.T) {
	w, p := nightly(t, *seed)
	at := stateOf(t, worlds(t, w, p, ""), allPrepared)
	e, _ := at.process()
	at.expect(t, []outcome.Result{e.Abandon(t.Context(), at.openRuns(t)[0].Run, "")}, outcome.Done)
	if names := at.names(t, outSet); names != nil {
		t.Fatalf("%q", names)
	}
	if names := at.names(t, hiddenSet); len(names) != 1 {
		t.Fatalf("%q is left", names)
	}
}

// TestMarkerOfTheDead: who finishes a key for a run that died between manifest and marker makes the marker.
func TestMarkerOfTheDead(t *testing.T) {
	w, p := small(t, *seed)
	p.Sinks[0].Marker = "_SUCCESS"
	for _, w := range w.atEveryOperation(func(e *pipeline.Engine) { e.Run(t.Context(), p, "k", 0) }) {
		w.mem.ProcessDeath(false)
		if _, err := w.mem.Outside().Stat(state); err == nil {
			removeAll(t, w.mem.Outside(), state)
		}
		w.expect(t, w.other().Run(t.Context(), p, "k", 0), outcome.Done)
		if data, err := vfs.ReadFile(w.mem.Outside(), outA+"/_SUCCESS"); err != nil || len(data) > 0 {
			t.Fatalf("%q, %v\n%s", data, err, w.tree())
		}
	}
}

// TestSetsBeside: two sets in one folder are two places, and a key of one has nothing to do with the same key of another.
func TestSetsBeside(t *testing.T) {
	w, p := nightly(t, *seed)
	p.Sinks[1] = plan.Sink{To: "/out/more", Format: "lines", Ext: "csv", Layout: plan.LayoutDir}
	w.run(t, p, "k", outcome.Done)
	p.Sinks = p.Sinks[:1]
	p.Sinks[0].To = "/out/other"
	w.expect(t, w.other().Run(t.Context(), p, "k", 0), outcome.Done)
	for _, dir := range []string{outSet, "/out/more", "/out/other"} {
		if err := w.whole(dir, sourceRows(smallRows)); err != nil {
			t.Errorf("%s: %v", dir, err)
		}
	}
}
