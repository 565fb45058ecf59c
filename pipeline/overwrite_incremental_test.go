package pipeline_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// grown returns a job that has made an export without a key, and then an incremental one.
func grown(t *testing.T) (*world, plan.Plan) {
	t.Helper()
	w, p := small(t, *seed)
	w.run(t, p, "", outcome.Done)
	p = incremental(p, plan.Incremental{})
	w.arrive(t, smallRows)
	w.run(t, p, "", outcome.Done)
	return w, p
}

func TestIncrementalOverwriteSurvivesCrashes(t *testing.T) {
	w, p := grown(t)
	w.arrive(t, smallRows+1)
	w.eachCrash(t, overwriting(p), "", func(k int, at *world) {
		for _, dir := range []string{outA, outB} {
			if n := len(at.visibleRows(t, dir)); n <= smallRows {
				t.Fatalf("at %d only %d rows are visible in %s", k, n, dir)
			}
		}
		rows := at.arrive(t, smallRows+2)

		// Whichever command comes next, with or without the state, each row ends up there once.
		next := p
		if k%2 == 0 {
			next = overwriting(p)
		}
		lost := at.fork()
		lost.expect(t, lost.other().Run(t.Context(), next, "", 0), outcome.Done)
		lost.checkRows(t, rows)
		lost.run(t, p, "", outcome.Done) // the old state comes back
		lost.checkRows(t, rows)

		at.run(t, next, "", outcome.Done)
		at.checkWhole(t, rows)
		if r := at.run(t, p, "", outcome.Done); len(r) != 1 || !r[0].UpToDate {
			t.Fatalf("at %d: %s", k, show(r))
		}
	})
}

func TestIncrementalOverwriteOfAnInterruptedRun(t *testing.T) {
	for _, checkpoints := range []bool{false, true} {
		w, p := grown(t)
		w.arrive(t, smallRows+1)
		rows := w.arrive(t, smallRows+2)
		first := p
		first.CommitCheckpoints = checkpoints
		w.eachCrash(t, first, "", func(k int, at *world) {
			e, _ := at.process()
			if k%2 == 0 {
				e = at.other()
			}
			at.expect(t, e.Run(t.Context(), overwriting(p), "", 0), outcome.Done)
			at.checkRows(t, rows)
			at.run(t, first, "", outcome.Done) // must not bring the old files back
			at.checkRows(t, rows)
		})
	}
}

func TestIncrementalOverwriteReplacesAConcurrentRun(t *testing.T) {
	w, p := grown(t)
	e, _ := w.process()
	var rows []string
	w.expect(t, stallAt(e, 1, func() {
		rows = w.arrive(t, smallRows+1)
		w.expect(t, w.other().Run(t.Context(), p, "", 0), outcome.Done)
	}).Run(t.Context(), overwriting(p), "", 0), outcome.Done)
	w.checkWhole(t, rows)
}

// No crash of an overwrite that has too few rows lets a later command commit it.
func TestRefusedIncrementalOverwriteChangesNothing(t *testing.T) {
	w, p := grown(t)
	rows := sourceRows(smallRows + 1)
	w.replace(t, "/src/2.csv", []byte(header+strings.Join(rows[smallRows/2:smallRows-1], "")))

	refuse := func(e *pipeline.Engine) { w.expect(t, e.Run(t.Context(), overwriting(p), "", 0), outcome.Usage) }
	for _, at := range w.atEveryOperation(refuse) {
		at.mem.PowerLoss()
		e, _ := at.process()
		e.Resume(t.Context(), nil, run.ResumeOptions{})
		at.checkWhole(t, rows)
		if open := at.openRuns(t); len(open) > 0 {
			t.Fatalf("runs are left open: %v", open)
		}
	}
}
