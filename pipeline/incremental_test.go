package pipeline_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

func incremental(p plan.Plan, settings plan.Incremental) plan.Plan {
	p.Incremental = &settings
	return p
}

// arrive adds a source file with row number n and returns the rows up to it.
func (w *world) arrive(t *testing.T, n int) []string {
	t.Helper()
	rows := sourceRows(n + 1)
	must(t, write(w.mem.Outside(), fmt.Sprintf("/src/0-%d.csv", n), header+rows[n]))
	return rows
}

func TestIncrementalFilesSurviveCrashes(t *testing.T) {
	for _, checkpoints := range []bool{false, true} {
		w, p := small(t, *seed)
		p.CommitCheckpoints = checkpoints
		p = incremental(p, plan.Incremental{})
		w.run(t, p, "", outcome.Done)
		for i := range 3 {
			w.arrive(t, smallRows+i)
		}
		firstName, _, _ := strings.Cut(header, ",")
		must(t, write(w.mem.Outside(), "/src/0-0-header.csv", firstName+"\n")) // its columns stay ignored after a crash
		w.eachCrash(t, p, "", func(k int, at *world) {
			rows := at.arrive(t, smallRows+3)
			if k%2 == 0 {
				at.expect(t, at.other().Run(t.Context(), p, "", 0), outcome.Done)
				at.checkRows(t, rows)
			}
			at.run(t, p, "", outcome.Done)
			at.checkWhole(t, rows)
			if r := at.run(t, p, "", outcome.Done); len(r) != 1 || !r[0].UpToDate {
				t.Fatal(show(r))
			}
		})
	}
}

// The run is resumed after another state has taken its slot, and gc has pruned that.
func TestResumedRunNeverTakesAPrunedSlot(t *testing.T) {
	w, p := small(t, *seed)
	p = incremental(p, plan.Incremental{})
	p.Sinks = p.Sinks[:1]
	w.run(t, p, "", outcome.Done)
	w.arrive(t, smallRows)
	w.eachCrash(t, p, "", func(_ int, at *world) {
		at.expect(t, at.other().Run(t.Context(), p, "", 0), outcome.Done)
		rows := at.arrive(t, smallRows+1)
		at.expect(t, at.other().Run(t.Context(), p, "", 0), outcome.Done)
		names, err := at.mem.Outside().List(outA + "/.clinkctl")
		must(t, err)
		for _, name := range names {
			if strings.HasPrefix(name, "key-") && !strings.HasSuffix(name, "-000002.json") {
				must(t, at.mem.Outside().Remove(outA+"/.clinkctl/"+name))
			}
		}
		e, _ := at.process()
		e.Resume(t.Context(), nil, run.ResumeOptions{})
		must(t, at.whole(outA, rows))
	})
}

func TestConcurrentIncrementalRuns(t *testing.T) {
	w, p := small(t, *seed)
	p = incremental(p, plan.Incremental{})
	e, _ := w.process()
	var rows []string
	w.expect(t, stallAt(e, 3, func() {
		w.expect(t, w.other().Run(t.Context(), p, "", 0), outcome.Done)
		rows = w.arrive(t, smallRows)
	}).Run(t.Context(), p, "", 0), outcome.Done)
	w.checkWhole(t, rows)
}

func TestIncrementalPositionSpansManyRuns(t *testing.T) {
	w, p := small(t, *seed)
	p = incremental(p, plan.Incremental{})
	p.Sinks = p.Sinks[:1]
	var rows []string
	for i := range 103 { // past the next full list
		rows = w.arrive(t, smallRows+i)
		p.Name = fmt.Sprint("renamed-", i/4)
		w.run(t, p, "", outcome.Done)
	}
	must(t, w.whole(outA, rows))
	w.run(t, incremental(w.plan(), plan.Incremental{}), "", outcome.Usage) // a sink was added
}

func TestSwitchingToIncremental(t *testing.T) {
	for _, key := range keys {
		w, p := small(t, *seed)
		w.run(t, p, key, outcome.Done)
		lost := w.fork()
		rows := w.arrive(t, smallRows)
		w.run(t, incremental(p, plan.Incremental{}), "", outcome.Done)
		w.checkWhole(t, rows)

		lost.arrive(t, smallRows)
		lost.expect(t, lost.other().Run(t.Context(), incremental(p, plan.Incremental{}), "", 0), outcome.Done)
		lost.checkWhole(t, rows)
	}
}

func TestIncrementalChangedFile(t *testing.T) {
	w, p := small(t, *seed)
	rows := sourceRows(smallRows + 1)
	w.run(t, incremental(p, plan.Incremental{}), "", outcome.Done)
	w.replace(t, "/src/1.csv", []byte(header+strings.Join(rows[:smallRows/2], ""))) // same content
	w.run(t, incremental(p, plan.Incremental{}), "", outcome.Done)
	w.replace(t, "/src/1.csv", []byte(header+rows[smallRows]))
	w.run(t, incremental(p, plan.Incremental{}), "", outcome.NeedsIntervention)
	w.run(t, incremental(p, plan.Incremental{OnChanged: plan.ChangedSkip}), "", outcome.Done)
	w.run(t, incremental(p, plan.Incremental{OnChanged: plan.ChangedExport, MinAge: plan.Duration(1e6 * time.Hour)}), "", outcome.Done)
	w.checkWhole(t, rows[:smallRows])
	w.run(t, incremental(p, plan.Incremental{OnChanged: plan.ChangedExport}), "", outcome.Done)
	w.run(t, incremental(p, plan.Incremental{}), "", outcome.Done)
	w.checkWhole(t, rows)
}

func TestChangedGlobDoesNotRestartAnIncrementalJob(t *testing.T) {
	for _, start := range []string{"", plan.StartBeginning} {
		w, p := small(t, *seed)
		p = incremental(p, plan.Incremental{Start: start})
		w.run(t, p, "", outcome.Done)
		p.Source.Path, p.Origin = "/src/?.csv", "another"
		w.run(t, p, "", outcome.Done)
		p.Source.Path = "/src/?.c*"
		p.Origin = "a third"
		p.Name = "derived-from-the-path"
		w.run(t, p, "", outcome.Usage)
		w.checkWhole(t, sourceRows(smallRows))
	}
}

func TestAbandonedIncrementLeavesUnreadFilesForTheNextRun(t *testing.T) {
	w := newWorld(t, 1, smallRows)
	p := incremental(w.chained(), plan.Incremental{})
	p.Subtasks, p.Checkpoint = 1, plan.Checkpoint{Rows: smallRows / 2}
	export := w.interrupt(t, p, "", func(r runstate.Record) bool { return r.Ended != nil })
	e, _ := w.process()
	if r := e.Abandon(t.Context(), export, "test"); r.Outcome != runstate.Partial {
		t.Fatalf("%+v", r)
	}
	w.run(t, p, "", outcome.Done)
	w.checkWhole(t, sourceRows(smallRows))
}
