package pipeline_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/retention"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/objects/objectstest"
)

func (w *world) chained() plan.Plan {
	p := w.plan()
	p.CommitCheckpoints = true
	return p
}

// checkRows is checkWhole after a loss of state, which leaves staged files behind.
func (w *world) checkRows(t *testing.T, rows []string) {
	t.Helper()
	if err := errors.Join(w.whole(outA, rows), w.whole(outB, rows)); err != nil {
		t.Fatalf("%v\n%s", err, w.tree())
	}
}

// eachCrash runs p and calls recovered with the machine as a power loss at each operation leaves it.
func (w *world) eachCrash(t *testing.T, p plan.Plan, key string, recovered func(k int, at *world)) {
	t.Helper()
	for k, at := range w.atEveryOperation(func(e *pipeline.Engine) { w.expect(t, e.Run(t.Context(), p, key, 0), outcome.Done) }) {
		at.mem.PowerLoss()
		recovered(k, at)
	}
}

func TestCheckpointCommitSurvivesCrashes(t *testing.T) {
	for _, key := range keys {
		w := newWorld(t, *seed, sweepRows)
		p := w.chained()
		w.eachCrash(t, p, key, func(k int, at *world) {
			p.Subtasks = 1 + k%3
			if key != "" {
				lost := at.fork()
				lost.expect(t, lost.other().Run(t.Context(), p, key, 0), outcome.Done)
				lost.resume(t, outcome.Done) // the old state comes back
				lost.checkRows(t, sourceRows(sweepRows))
			}
			if k%2 == 0 {
				published := len(at.published(t)) > 0
				at.resumeWith(t, run.ResumeOptions{Subtasks: p.Subtasks}, outcome.Done)
				if published {
					at.checkWhole(t, sourceRows(sweepRows))
				}
			}
			if r := at.run(t, p, key, outcome.Done); len(r) != 1 || r[0].Rows != sweepRows || len(at.openRuns(t)) > 0 {
				t.Fatalf("at %d: %s", k, show(r))
			}
			at.checkWhole(t, sourceRows(sweepRows))
		})
	}
}

func TestCheckpointCommitEveryFormat(t *testing.T) {
	for name, s := range shapes(t) {
		t.Run(name, func(t *testing.T) {
			w := shapedWorld(t, s)
			w.loseStaged(t, w.interrupt(t, w.chained(), "k", isDecision), 2)
			w.resumeWith(t, rebuild, outcome.Done)
			w.checkWhole(t, nil)
		})
	}
}

func TestCheckpointCommitWithTwoProcesses(t *testing.T) {
	for nth := 1; nth <= 5; nth++ {
		for _, shared := range []bool{false, true} {
			w, store := newWorld(t, 1, sweepRows), objectstest.New()
			second := w.other()
			if shared {
				second = w.elsewhere(store)
			}
			stopAt(second, isDecision)
			stallAt(w.elsewhere(store), nth, func() { second.Run(t.Context(), w.chained(), "k", 0) }).Run(t.Context(), w.chained(), "k", 0)
			w.neverTwice(t)
			w.expect(t, w.elsewhere(store).Run(t.Context(), w.chained(), "k", 0), outcome.Done)
			w.expect(t, w.other().Resume(t.Context(), nil, run.ResumeOptions{}), outcome.Done)
			w.checkWhole(t, sourceRows(sweepRows))
		}
	}
}

func TestCheckpointIntervalEndsUnits(t *testing.T) {
	w := newWorld(t, 1, sweepRows)
	p := w.chained()
	p.Subtasks, p.Checkpoint = 1, plan.Checkpoint{Interval: plan.Duration(time.Millisecond)}
	w.run(t, p, "k", outcome.Done)
	w.checkWhole(t, sourceRows(sweepRows))
	if len(w.published(t)) != 2 { // one block per source file
		t.Error(w.tree())
	}
}

func TestBadRowAfterPublication(t *testing.T) {
	rows := sourceRows(sweepRows)
	good := header + strings.Join(rows[sweepRows/2:], "")
	for _, key := range keys {
		w := newWorld(t, 1, sweepRows)
		p := w.chained()
		p.Subtasks, p.Columns = 1, idName
		p.Sinks = []plan.Sink{{To: outA, Format: "csv", Ext: "csv", Marker: "_SUCCESS"}, {To: outB, Format: "csv", Ext: "csv"}}
		w.replace(t, "/src/2.csv", []byte(strings.Replace(good, rows[22], "x,bad\n"+rows[22], 1)))
		export := w.run(t, p, key, outcome.NeedsIntervention)[0].Run
		w.resume(t, outcome.NeedsIntervention)
		if len(w.published(t)) == 0 || slices.Contains(w.names(t, outA), "_SUCCESS") {
			t.Fatal(w.tree())
		}

		corrected := w.fork()
		corrected.replace(t, "/src/2.csv", []byte(strings.Replace(good, "name-12", "NAME-12", 1)))
		corrected.run(t, p, key, outcome.NeedsIntervention) // a published row differs
		corrected.replace(t, "/src/2.csv", []byte(good))
		resumed := corrected.fork()
		resumed.resume(t, outcome.Done)
		resumed.checkWhole(t, rows)
		corrected.eachCrash(t, p, key, func(_ int, at *world) {
			if r := at.run(t, p, key, outcome.Done); r[0].Run != export || !slices.Contains(at.names(t, outA), "_SUCCESS") {
				t.Fatal(show(r))
			}
			at.checkWhole(t, rows)
		})

		rejecting, withRejects := w.fork(), p
		withRejects.MaxRejects = 1
		withRejects.Sinks = append(slices.Clone(p.Sinks), plan.Sink{To: outBad, Format: plan.RejectsFormat, Ext: plan.RejectsExt, Rejects: true})
		if r := rejecting.run(t, withRejects, key, outcome.Done); r[0].Rejected != 1 {
			t.Error(show(r))
		}
		rejecting.checkWhole(t, rows)

		e, _ := w.process()
		if r := e.Abandon(t.Context(), export, "test"); r.Outcome != runstate.Partial || r.Code != outcome.Done {
			t.Fatalf("%+v", r)
		}
		if published, _ := w.run(t, p, key, outcome.NeedsIntervention)[0].PublishedRows(); published != int64(len(w.visibleRows(t, outA))) {
			t.Errorf("reported %d published rows", published)
		}
		if key != "" {
			w.replace(t, "/src/2.csv", []byte(good))
			w.expect(t, w.other().Run(t.Context(), p, key, 0), outcome.NeedsIntervention)
			p.Overwrite, p.CommitCheckpoints = true, false
			w.run(t, p, key, outcome.Done)
			w.checkWhole(t, rows)
		}
	}
}

func TestForgetTreatsAChainAsOneExport(t *testing.T) {
	w := newWorld(t, 1, sweepRows)
	p := w.chained()
	for _, key := range []string{"old", "new"} {
		w.run(t, p, key, outcome.Done)
		must(t, w.clock.Sleep(t.Context(), time.Hour))
	}
	e, _ := w.process()
	exports, err := retention.Forget(t.Context(), e.Scanner(), p.Name, &p, retention.Retention{Last: 1}, true)
	if err != nil || len(exports) != 2 || exports[1].Rows != sweepRows {
		t.Fatalf("%+v, %v", exports, err)
	}
	w.expect(t, w.other().Run(t.Context(), p, "old", 0), outcome.Done)
	w.checkWhole(t, sourceRows(sweepRows))
}

func TestReplanReadsACompressedFileThatGrew(t *testing.T) {
	w, rows := newWorld(t, 1, 2), sourceRows(6)
	gzip := func(rows ...string) string { return compressed(t, format.Gzip, header+strings.Join(rows, "")) }
	must(t, write(w.mem.Outside(), "/src/1.csv.gz", gzip(rows[0])))
	must(t, write(w.mem.Outside(), "/src/2.csv.gz", gzip(rows[2:]...)))
	p := w.chained()
	p.Source.Path = "/src/*.gz"
	p.Subtasks = 1
	p.Checkpoint = plan.Checkpoint{Rows: 2}
	w.interrupt(t, p, "k", func(r runstate.Record) bool { return r.Ended != nil })
	w.replace(t, "/src/1.csv.gz", []byte(gzip(rows[:2]...)))
	w.run(t, p, "k", outcome.Done)
	w.checkWhole(t, rows)
}
