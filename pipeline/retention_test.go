package pipeline_test

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/retention"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// olderRuns is a world in which a job has exported under some keys, an hour apart: into a folder of their own that appears at once, and
// into one that they share.
func olderRuns(t *testing.T, keys ...string) (*world, plan.Plan) {
	w, p := nightly(t, *seed)
	for _, key := range keys {
		p.Sinks[0].To = "/out/" + key
		w.run(t, p, key, outcome.Done)
		must(t, w.clock.Sleep(t.Context(), time.Hour))
	}
	return w, p
}

func (w *world) forget(t *testing.T, p plan.Plan, keep retention.Retention) ([]retention.Export, error) {
	e, _ := w.process()
	return retention.Forget(t.Context(), e.Scanner(), "job", eachKey(p), keep, true)
}

// eachKey is the plan as its file has it, with a folder for each key.
func eachKey(p plan.Plan) *plan.Plan {
	p.Sinks = slices.Clone(p.Sinks)
	p.Sinks[0].To = "/out/{key}"
	return &p
}

// checkNoHalf fails if a manifest lists what is not there: whoever reads it would take a part for all.
func (w *world) checkNoHalf(t *testing.T) {
	t.Helper()
	fsys := w.mem.Outside()
	for _, at := range [][2]string{{"/out/x", "/out/x"}, {"/out/y", "/out/y"}, {"/out/z", "/out/z"}, {"/out/manifests", outB}} {
		for _, name := range w.names(t, at[0]) {
			if _, err := runstate.ParseManifestName(name); err != nil {
				continue
			}
			text, err := vfs.ReadFile(fsys, path.Join(at[0], name))
			must(t, err)
			m, err := publish.ReadManifest(text)
			must(t, err)
			for _, a := range m.Artifacts {
				if _, err := fsys.Stat(path.Join(at[1], a.Name)); err != nil {
					t.Fatalf("%s lists %v\n%s", path.Join(at[0], name), err, w.tree())
				}
			}
		}
	}
}

// checkForgotten fails unless only the last key's set is there, whole.
func (w *world) checkForgotten(t *testing.T) {
	t.Helper()
	w.checkNoHalf(t)
	if a, b, c := w.names(t, "/out/x"), w.names(t, "/out/y"), w.names(t, "/out/z"); a != nil || b != nil || len(c) < 3 {
		t.Fatalf("%q, %q, %q\n%s", a, b, c, w.tree())
	}
	if rows := w.visibleRows(t, outB); len(rows) != smallRows || rows[sourceRows(1)[0]] != 1 {
		t.Fatalf("%v\n%s", rows, w.tree())
	}
	if _, err := w.mem.Outside().Stat(outB + "/done"); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{"/out/.clinkctl/set-x", "/out/.clinkctl/set-y", path.Join(outB, stage.Hidden), path.Join("/out/manifests", stage.Hidden)} {
		for _, name := range w.names(t, dir) {
			if strings.HasPrefix(name, "forget-") || strings.HasPrefix(name, "gone-") {
				t.Fatalf("%s is left in %s", name, dir)
			}
		}
	}
}

// TestForgetAtEveryOperation ends a call at every operation: at no time does a manifest list what is gone, and the next call finishes.
func TestForgetAtEveryOperation(t *testing.T) {
	for _, c := range crashes {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w, p := olderRuns(t, "x", "y", "z")
			keep := retention.Retention{Last: 1}
			all := w.atEveryOperation(func(e *pipeline.Engine) {
				sets, err := retention.Forget(t.Context(), e.Scanner(), "job", eachKey(p), keep, true)
				if err != nil || len(sets) != 3 || sets[0].Kept == "" || !sets[1].Forgotten || !sets[2].Forgotten {
					t.Fatal(sets, err)
				}
			})
			w.checkForgotten(t)
			for _, w := range all {
				w.checkNoHalf(t)
				c.apply(w)
				w.checkNoHalf(t)
				if _, err := w.forget(t, p, keep); err != nil {
					t.Fatalf("%v\n%s", err, w.tree())
				}
				w.checkForgotten(t)
			}
			t.Logf("%d operations", len(all))
		})
	}
}

// TestForgetKeeps: what a rule keeps stays, counted back from the last run; so does what is open, or may be.
func TestForgetKeeps(t *testing.T) {
	w, p := olderRuns(t, "x", "y", "z")
	must(t, w.clock.Sleep(t.Context(), 1000*time.Hour)) // the job has stopped: nothing goes by that
	for _, test := range []struct {
		keep retention.Retention
		gone int
	}{{retention.Retention{Last: 3}, 0}, {retention.Retention{Within: 150 * time.Minute}, 0}, {retention.Retention{Within: 90 * time.Minute}, 1},
		{retention.Retention{Within: time.Minute}, 2}, {retention.Retention{Last: 2, Within: time.Minute}, 1}} {
		sets, err := w.fork().forget(t, p, test.keep)
		must(t, err)
		gone := len(slices.DeleteFunc(slices.Clone(sets), func(s retention.Export) bool { return !s.Forgotten }))
		if gone != test.gone || len(sets) != 3 || sets[0].Key != "z" || sets[0].Forgotten {
			t.Errorf("%+v: %d of %d are gone: %+v", test.keep, gone, len(sets), sets)
		}
	}
	p.Sinks[0].To = "/out/v"
	var open *world // in which all is published, and the end is not journaled
	for _, at := range w.atEveryOperation(func(e *pipeline.Engine) { e.Run(t.Context(), p, "v", 0) }) {
		if len(at.openRuns(t)) == 1 {
			open = at
		}
	}
	must(t, open.clock.Sleep(t.Context(), time.Hour))
	open.mem.ProcessDeath(false)
	sets, err := open.forget(t, p, retention.Retention{Last: 1})
	must(t, err)
	if sets[0].Key != "v" || sets[0].Kept != "the run is incomplete" || sets[1].Key != "z" {
		t.Errorf("%+v", sets)
	}
}

// TestForgottenKey: a key whose files were taken away is done for every state, at every moment of that.
func TestForgottenKey(t *testing.T) {
	w, p := olderRuns(t, "x", "y")
	p.Sinks[0].To = "/out/x"
	all := w.atEveryOperation(func(e *pipeline.Engine) {
		_, err := retention.Forget(t.Context(), e.Scanner(), "job", eachKey(p), retention.Retention{Last: 1}, true)
		must(t, err)
	})
	for i, w := range append(all, w) {
		r := w.other().Run(t.Context(), p, "x", 0)
		if w.expect(t, r, outcome.Done); !r[0].Already || i == len(all) && len(r[0].Warnings) != 1 {
			t.Fatalf("%d: %s", i, show(r))
		}
		if rows := fmt.Sprint(w.visibleRows(t, outB)); strings.Contains(rows, ":3") {
			t.Fatalf("exported again: %s", rows)
		}
	}
}

// TestForgetUnderOtherRules: a call is cut off at any operation, and the next one keeps more. A set is there whole, or not at all.
func TestForgetUnderOtherRules(t *testing.T) {
	w, p := olderRuns(t, "x", "y", "z")
	kept := 0
	for k, w := range w.atEveryOperation(func(e *pipeline.Engine) {
		_, err := retention.Forget(t.Context(), e.Scanner(), "job", eachKey(p), retention.Retention{Last: 1}, true)
		must(t, err)
	}) {
		w.mem.ProcessDeath(false)
		sets, err := w.forget(t, p, retention.Retention{Last: 3})
		must(t, err)
		w.checkNoHalf(t)
		whole := 0
		for _, s := range sets {
			if s.Kept != "" {
				whole++
			}
		}
		kept += whole
		if rows := w.visibleRows(t, outB); len(rows) != smallRows || rows[sourceRows(1)[0]] != whole {
			t.Fatalf("operation %d: %d sets are kept: %v\n%s", k+1, whole, rows, w.tree())
		}
	}
	if kept == 0 {
		t.Error("nothing was kept")
	}
}

// TestForgetManifestsApart: the folders of all keys have their manifests in one other folder. What is forgotten goes from its own folder,
// also where a call was cut off at any operation, and where the state is lost and only the plan tells of the last folder.
func TestForgetManifestsApart(t *testing.T) {
	w, p := small(t, *seed)
	p.Sinks = p.Sinks[:1]
	p.Sinks[0].ManifestTo = &plan.Location{To: "/out/manifests"}
	for _, key := range []string{"x", "y", "z"} {
		p.Sinks[0].To = "/out/" + key
		w.run(t, p, key, outcome.Done)
		must(t, w.clock.Sleep(t.Context(), time.Hour))
	}
	must(t, w.clock.Sleep(t.Context(), 1000*time.Hour))
	lost := w.fork()
	all := w.atEveryOperation(func(e *pipeline.Engine) {
		sets, err := retention.Forget(t.Context(), e.Scanner(), "job", eachKey(p), retention.Retention{Last: 1}, true)
		if err != nil || len(sets) != 3 || !slices.Equal(sets[1].To, []string{"/out/y"}) || sets[1].Artifacts != sets[0].Artifacts {
			t.Fatalf("%+v, %v", sets, err)
		}
	})
	for k, w := range append(all, w) {
		w.mem.ProcessDeath(false)
		_, err := w.forget(t, p, retention.Retention{Last: 1})
		must(t, err)
		left := func(key string) []string {
			return slices.DeleteFunc(w.names(t, "/out/"+key), func(name string) bool { return name == stage.Hidden })
		}
		if len(left("x"))+len(left("y")) > 0 || len(left("z")) == 0 || len(left("manifests")) != 1 {
			t.Fatalf("operation %d:\n%s", k+1, w.tree())
		}
	}
	e := lost.other()
	sets, err := retention.Forget(t.Context(), e.Scanner(), "job", &p, retention.Retention{Key: "x"}, true)
	if err != nil || len(sets) != 1 || sets[0].Key != "z" || len(lost.names(t, "/out/manifests")) != 4 {
		t.Fatalf("%+v, %v\n%s", sets, err, lost.tree())
	}
}

// TestForgetNamesake: two jobs have one name and one folder. Neither counts the other's sets, nor takes them away, with its state and without.
func TestForgetNamesake(t *testing.T) {
	w, p := small(t, *seed)
	p.Sinks = p.Sinks[:1]
	for i, key := range []string{"x", "y", "z", "v"} {
		p.Origin = []string{"ours", "theirs"}[i%2]
		e := []*pipeline.Engine{w.engine(w.mem.Process()), w.other()}[i%2]
		if r := e.Run(t.Context(), p, key, 0); outcome.WorstOf(r) != outcome.Done {
			t.Fatal(show(r))
		}
		must(t, w.clock.Sleep(t.Context(), 1000*time.Hour))
	}
	p.Origin = "ours"
	for name, at := range map[string]struct {
		state string
		plan  *plan.Plan
	}{"its state": {"", nil}, "its file": {"/state3", &p}} {
		w := w.fork()
		e, _ := w.process()
		if at.state != "" {
			e.State = at.state
		}
		sets, err := retention.Forget(t.Context(), e.Scanner(), "job", at.plan, retention.Retention{Last: 1}, true)
		must(t, err)
		var gone []string
		for _, s := range sets {
			if s.Forgotten {
				gone = append(gone, s.Key)
			}
		}
		if len(sets) != 4 || !slices.Equal(gone, []string{"x"}) {
			t.Errorf("known by %s: %q are gone: %+v", name, gone, sets)
		}
	}
}

// TestForgetThatKeeps: what a call of forget had begun to take away, and the next one keeps, is there, and is not called gone: who exported it
// once more would have it twice.
func TestForgetThatKeeps(t *testing.T) {
	w, p := olderRuns(t, "x", "y", "z")
	p.Sinks[0].To = "/out/x"
	kept := 0
	for k, w := range w.atEveryOperation(func(e *pipeline.Engine) {
		_, err := retention.Forget(t.Context(), e.Scanner(), "job", eachKey(p), retention.Retention{Last: 1}, true)
		must(t, err)
	}) {
		w.mem.ProcessDeath(false)
		sets, err := w.forget(t, p, retention.Retention{Last: 3})
		must(t, err)
		if !slices.ContainsFunc(sets, func(s retention.Export) bool { return s.Key == "x" && s.Kept != "" }) {
			continue
		}
		kept++
		e, _ := w.process()
		if r := e.Run(t.Context(), p, "x", 0); len(r[len(r)-1].Warnings) > 0 {
			t.Fatalf("operation %d: all of it is there: %s", k+1, show(r))
		}
	}
	if kept == 0 {
		t.Fatal("it was never kept")
	}
}

// TestForgetNeighbour: two jobs have one name and one state, and one exports into a folder beside the folders that the other has for its keys. By
// its file each has its own; by the name alone nothing is taken away.
func TestForgetNeighbour(t *testing.T) {
	w, ours := small(t, *seed)
	ours.Sinks = ours.Sinks[:1]
	theirs := ours
	for i, key := range []string{"x", "y", "1", "2"} {
		p, to := ours, "/out/"+key
		if i > 1 {
			p, to = theirs, "/out/staging"
		}
		p.Sinks = slices.Clone(p.Sinks)
		p.Sinks[0].To = to
		w.run(t, p, key, outcome.Done)
		must(t, w.clock.Sleep(t.Context(), time.Hour))
	}
	sets, err := w.forget(t, ours, retention.Retention{Last: 1})
	must(t, err)
	if len(sets) != 2 || sets[0].Key != "y" || sets[0].Forgotten || !sets[1].Forgotten {
		t.Errorf("%+v", sets)
	}
	e, _ := w.process()
	if sets, err = retention.Forget(t.Context(), e.Scanner(), "job", nil, retention.Retention{Last: 1}, true); err == nil || !strings.Contains(err.Error(), "different destinations") {
		t.Errorf("%+v, %v", sets, err)
	}
}
