package pipeline_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// correct adds a row to the source of small and returns all rows.
func (w *world) correct(t *testing.T) []string {
	t.Helper()
	rows := sourceRows(smallRows + 1)
	w.replace(t, "/src/2.csv", []byte(header+strings.Join(rows[smallRows/2:], "")))
	return rows
}

func overwriting(p plan.Plan) plan.Plan {
	p.Overwrite = true
	return p
}

func TestOverwriteSurvivesCrashes(t *testing.T) {
	w, p := small(t, *seed)
	for _, again := range []int{0, 3} {
		e, _ := w.process()
		w.expect(t, e.Run(t.Context(), p, "k", again), outcome.Done)
	}
	rows := w.correct(t)
	w.eachCrash(t, overwriting(p), "k", func(k int, at *world) {
		if n := len(at.visibleRows(t, outA)); n < smallRows {
			t.Fatalf("at %d only %d rows are visible", k, n)
		}
		lost := at.fork()
		lost.expect(t, lost.other().Run(t.Context(), overwriting(p), "k", 0), outcome.Done)
		lost.resume(t, outcome.Done)
		lost.checkRows(t, rows)

		at.run(t, overwriting(p), "k", outcome.Done)
		if r := at.run(t, p, "k", outcome.Done); !r[0].Already || len(r[0].Warnings) > 0 {
			t.Fatal(show(r))
		}
		at.checkWhole(t, rows)
	})
}

func TestOverwriteOfAnInterruptedExport(t *testing.T) {
	for _, checkpoints := range []bool{false, true} {
		w, p := small(t, *seed)
		first := p
		first.CommitCheckpoints = checkpoints
		w.eachCrash(t, first, "k", func(k int, at *world) {
			rows := at.correct(t)
			e, _ := at.process()
			if k%2 == 0 {
				e = at.other()
			}
			at.expect(t, e.Run(t.Context(), overwriting(p), "k", 0), outcome.Done)
			at.resumeWith(t, rebuild, outcome.Done) // must not bring the old files back
			at.checkRows(t, rows)
		})
	}
}

func TestFailedOverwriteKeepsTheOldExport(t *testing.T) {
	for _, text := range []string{header, header + "1,\"unterminated\n"} {
		w, p := small(t, *seed)
		w.run(t, p, "k", outcome.Done)
		w.replace(t, "/src/1.csv", []byte(header))
		w.replace(t, "/src/2.csv", []byte(text))
		w.run(t, overwriting(p), "k", outcome.BadData)
		w.expect(t, w.other().Run(t.Context(), p, "k", 0), outcome.Done)
		w.checkWhole(t, sourceRows(smallRows))
	}
}

func TestOverwriteSingleFile(t *testing.T) {
	w := newWorld(t, 1, smallRows)
	p := w.onePlan()
	p.Sinks[0].Replace = plan.ReplaceNever
	w.run(t, p, "k", outcome.Done)
	rows := w.correct(t)
	w.run(t, p, "another", outcome.Usage)
	w.eachCrash(t, overwriting(p), "k", func(_ int, at *world) {
		at.run(t, overwriting(p), "k", outcome.Done)
		at.isFile(t, header+strings.Join(rows, ""))
	})
}

func TestOverwriteSwapsADirectory(t *testing.T) {
	w, p := nightly(t, *seed)
	w.run(t, p, "k", outcome.Done)
	rows := w.correct(t)
	w.eachCrash(t, overwriting(p), "k", func(k int, at *world) {
		if at.whole(outSet, rows) != nil && at.whole(outSet, rows[:smallRows]) != nil {
			t.Fatalf("at %d the directory holds neither export:\n%s", k, at.tree())
		}
		e, _ := at.process()
		if k%2 == 0 {
			e = at.other()
		}
		at.expect(t, e.Run(t.Context(), overwriting(p), "k", 0), outcome.Done)
		at.resume(t, outcome.Done)
		must(t, at.whole(outSet, rows))
		at.neverTwice(t)
		if len(at.visibleRows(t, outB)) != len(rows) {
			t.Fatal(at.tree())
		}
	})
}
