package pipeline_test

import (
	"errors"
	"path"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/retention"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/objects/objectstest"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

func isUnit(r runstate.Record) bool { return r.Prepared != nil }

func TestTuningIsNotPartOfAnExport(t *testing.T) {
	for _, key := range keys {
		w := newWorld(t, 1, sweepRows)
		p := w.plan()
		w.interrupt(t, p, key, isUnit)
		for _, tune := range []func(){
			func() { p.Subtasks = 3 },
			func() { p.Checkpoint.Rows = 2 },
			func() { p.Source.SplitBytes = 10 },
			func() { p.Sinks[0].Marker = "_SUCCESS" },
			func() { p.Sinks[1].MaxFileBytes = 1 << 20 },
		} {
			tune()
			w.run(t, p, key, outcome.Done)
			w.checkWhole(t, sourceRows(sweepRows))
		}
	}
}

func TestKeylessRetryFinishesOnlyTheInterruptedRun(t *testing.T) {
	for _, at := range []func(runstate.Record) bool{isUnit, isDecision} {
		w := newWorld(t, 1, sweepRows)
		w.interrupt(t, w.plan(), "", at)

		joined := w.fork()
		must(t, write(joined.mem.Outside(), "/src/3.csv", header+"99,new\n"))
		if r := joined.run(t, w.plan(), "", outcome.NeedsIntervention); len(r) != 1 || !strings.Contains(show(r), "/src/3.csv") {
			t.Error(show(r))
		}
		joined.checkWhole(t, sourceRows(sweepRows))

		grown := w.fork()
		for _, name := range []string{"/src/1.csv", "/src/2.csv"} {
			data, err := vfs.ReadFile(grown.mem.Outside(), name)
			must(t, err)
			grown.replace(t, name, append(data, "99,new\n"...))
		}
		// A run that has not decided starts over with the grown files.
		if w.view(t).State.Decision == runstate.Commit {
			grown.run(t, w.plan(), "", outcome.NeedsIntervention)
			grown.checkWhole(t, sourceRows(sweepRows))
		} else if r := grown.run(t, w.plan(), "", outcome.Done); r[len(r)-1].Rows != sweepRows+2 {
			t.Error(show(r))
		}

		// With another destination, a decided run is finished, and must then not be repeated.
		if w.view(t).State.Decision == runstate.Commit {
			w.run(t, w.toSinks("abc"), "", outcome.Usage)
			w.checkWhole(t, sourceRows(sweepRows))
			continue
		}
		w.run(t, w.toSinks("abc"), "", outcome.Done)
		for _, dir := range []string{outA, outB, "/out/c"} {
			must(t, w.whole(dir, sourceRows(sweepRows)))
		}
	}
}

func TestEmptiedSinkDoesNotDuplicateAtAnother(t *testing.T) {
	w := newWorld(t, 1, 4)
	w.run(t, w.plan(), "", outcome.Done)
	removeAll(t, w.mem.Outside(), outB)
	for range 2 {
		if r := w.run(t, w.plan(), "", outcome.Done); !strings.Contains(show(r), "--overwrite") {
			t.Error(show(r))
		}
		must(t, w.whole(outA, sourceRows(4)))
	}

	p := w.plan()
	p.Overwrite = true
	w.run(t, p, "", outcome.Done)
	must(t, w.whole(outA, sourceRows(4)))
	must(t, w.whole(outB, sourceRows(4)))
}

func TestFailOnSourceChange(t *testing.T) {
	w := newWorld(t, 1, 4000)
	p := w.plan()
	p.FailOnSourceChange, p.Checkpoint.Bytes = true, 1<<20
	w.run(t, p, "k", outcome.Done)
	original := header + strings.Join(sourceRows(2000), "")
	for text, want := range map[string]outcome.Code{
		original:               outcome.Done,
		original + "99,late\n": outcome.NeedsIntervention,
		strings.Replace(original, "name-1000", "NAME-1000", 1): outcome.NeedsIntervention,
	} {
		w.replace(t, "/src/1.csv", []byte(text))
		w.run(t, p, "k", want)
		w.expect(t, w.other().Run(t.Context(), p, "k", 0), want)
	}
}

func TestForgetKeepsTheLastGoodExport(t *testing.T) {
	for name, later := range map[string]func(*testing.T, *world, plan.Plan){
		"empty file": func(t *testing.T, w *world, p plan.Plan) {
			p.OnEmpty = plan.EmptyWrite
			w.replace(t, "/src/1.csv", []byte(header))
			w.run(t, p, "later", outcome.Done)
		},
		"all rows rejected": func(t *testing.T, w *world, p plan.Plan) {
			p.MaxRejects, p.Sinks = 1, append(p.Sinks, plan.Sink{To: outBad, Format: plan.RejectsFormat, Ext: plan.RejectsExt, Rejects: true})
			w.replace(t, "/src/1.csv", []byte(header+"1,2,3\n"))
			w.run(t, p, "later", outcome.Done)
		},
		"manifest at one sink": func(t *testing.T, w *world, p plan.Plan) {
			r := w.other().Run(t.Context(), p, "later", 0)
			must(t, w.mem.Outside().Remove(path.Join(outB, runstate.ManifestName(r[0].Run))))
		},
		"backfill": func(t *testing.T, w *world, p plan.Plan) { w.run(t, p, "2026-01-01", outcome.Done) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, 4)
			p := w.plan()
			p.Source.Path = "/src/1.csv"
			for _, key := range []string{"2026-12-23", "2026-12-24"} {
				w.run(t, p, key, outcome.Done)
				must(t, w.clock.Sleep(t.Context(), time.Hour))
			}
			later(t, w, p)
			e, _ := w.process()
			exports, err := retention.Forget(t.Context(), e.Scanner(), p.Name, &p, retention.Retention{Last: 1}, true)
			if err != nil || len(exports) != 3 || exports[1].Forgotten || !exports[2].Forgotten {
				t.Fatalf("%+v, %v", exports, err)
			}
		})
	}
}

func TestForgetCountsEachVariableValueSeparately(t *testing.T) {
	w := newWorld(t, 1, 4)
	for i, region := range []string{"a", "b", "b"} {
		w.run(t, w.toSinks(region), strconv.Itoa(i), outcome.Done)
		must(t, w.clock.Sleep(t.Context(), time.Hour))
	}
	p := w.toSinks("a")
	p.Sinks[0].To = "/out/{region}"
	e, _ := w.process()
	_, err := retention.Forget(t.Context(), e.Scanner(), p.Name, &p, retention.Retention{Last: 1}, true)
	must(t, errors.Join(err, w.whole(outA, sourceRows(4)), w.whole(outB, sourceRows(4))))
}

// Shared state has no job lock, so only the reservation keeps two keyless starts apart.
func TestConcurrentKeylessRunsWithDifferentTuning(t *testing.T) {
	for k := 1; k <= 20; k++ {
		w, store := newWorld(t, 1, 4), objectstest.New()
		tuned := w.plan()
		tuned.Subtasks++
		stalled := &stopping{Memory: store, at: k, onStop: func() { w.elsewhere(store).Run(t.Context(), tuned, "", 0) }}
		w.elsewhere(stalled).Run(t.Context(), w.plan(), "", 0)
		w.checkRows(t, sourceRows(4))
	}
}
