package pipeline_test

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

const badPage = "<html>502</html>\n"

// filesIn returns the sorted contents of the visible CSV files in a directory.
func (w *world) filesIn(t *testing.T, dir string) (contents []string) {
	t.Helper()
	names, _ := w.mem.Outside().List(dir)
	for _, name := range names {
		if strings.HasSuffix(name, ".csv") {
			f, err := w.mem.Outside().Open(dir + "/" + name)
			must(t, err)
			text, err := io.ReadAll(f)
			must(t, err)
			must(t, f.Close())
			contents = append(contents, string(text))
		}
	}
	slices.Sort(contents)
	return contents
}

func (w *world) checkFiles(t *testing.T, dir string, want ...string) {
	t.Helper()
	slices.Sort(want)
	if got := w.filesIn(t, dir); !slices.Equal(got, want) {
		t.Fatalf("%s has %q, want %q\n%s", dir, got, want, w.tree())
	}
}

func kindsOf(results []outcome.Result) (kinds []health.Kind) {
	for _, f := range results[len(results)-1].Findings {
		kinds = append(kinds, f.Kind)
	}
	return kinds
}

// eachMoveCrash is eachCrash with both kinds of crash. A simulated power loss may keep only one half of a
// rename between two directories, unlike a journaling file system, so only a process's death keepsNames.
func (w *world) eachMoveCrash(t *testing.T, p plan.Plan, key string, recovered func(k int, at *world, keepsNames bool)) {
	t.Helper()
	for k, at := range w.atEveryOperation(func(e *pipeline.Engine) { w.expect(t, e.Run(t.Context(), p, key, 0), outcome.Done) }) {
		dead := at.fork()
		dead.mem.ProcessDeath(false)
		recovered(k, dead, true)

		at.mem.PowerLoss()
		recovered(k, at, false)
	}
}

func TestInboxSurvivesCrashes(t *testing.T) {
	w, p := small(t, *seed)
	p = incremental(p, plan.Incremental{})
	p.Source.ArchiveTo, p.Source.FailedTo = "/done", "/failed"
	delivered := w.filesIn(t, "/src")
	w.arrive(t, smallRows)
	w.run(t, p, "", outcome.Done)

	// One name is delivered again with other rows, and one file is bad.
	rows := sourceRows(smallRows + 3)
	delivered = append(delivered, header+rows[smallRows], header+rows[smallRows+1], header+rows[smallRows+2])
	must(t, write(w.mem.Outside(), fmt.Sprintf("/src/0-%d.csv", smallRows), header+rows[smallRows+1]))
	must(t, write(w.mem.Outside(), "/src/bad.csv", badPage))
	w.arrive(t, smallRows+2)

	w.eachMoveCrash(t, p, "", func(k int, at *world, keepsNames bool) {
		if k%2 == 0 {
			at.expect(t, at.other().Run(t.Context(), p, "", 0), outcome.Done)
			at.checkRows(t, rows)
		}
		kinds := kindsOf(at.run(t, p, "", outcome.Done))
		at.checkRows(t, rows)
		at.checkFiles(t, "/src")
		if !keepsNames {
			return
		}

		if !slices.Equal(kinds, []health.Kind{health.FailedFile}) {
			t.Fatalf("at %d: findings %v\n%s", k, kinds, at.tree())
		}
		at.checkFiles(t, "/done", delivered...)
		at.checkFiles(t, "/failed", badPage)
	})
}

func TestKeyedArchiveSurvivesCrashes(t *testing.T) {
	w, p := small(t, *seed)
	p.Source.ArchiveTo = "/done"
	delivered := w.filesIn(t, "/src")

	w.eachMoveCrash(t, p, "2027-01-01", func(k int, at *world, keepsNames bool) {
		retried := at.fork()
		retried.run(t, p, "2027-01-01", outcome.Done)
		retried.checkWhole(t, sourceRows(smallRows))
		if !keepsNames {
			return
		}
		retried.checkFiles(t, "/done", delivered...)

		// The next key finds the files that the first has not moved.
		rows := at.arrive(t, smallRows)
		if k%2 == 0 {
			at.run(t, p, "2027-01-02", outcome.Done)
		} else {
			at.expect(t, at.other().Run(t.Context(), p, "2027-01-02", 0), outcome.Done)
		}
		at.checkRows(t, rows)
		at.checkFiles(t, "/src")
		at.checkFiles(t, "/done", append(slices.Clone(delivered), header+rows[smallRows])...)
	})
}

// Wherever a sender appends to a file, its row is exported once, or the job reports that it is not.
func TestInboxNoticesLateWrites(t *testing.T) {
	rows := sourceRows(smallRows + 2)
	sweep(t, func(t *testing.T, k int) (met bool) {
		w, p := small(t, *seed)
		p = incremental(p, plan.Incremental{})
		p.Source.ArchiveTo = "/done"
		w.run(t, p, "", outcome.Done)
		w.arrive(t, smallRows)

		sender, err := w.mem.Outside().OpenAppend(fmt.Sprintf("/src/0-%d.csv", smallRows))
		must(t, err)
		operations := 0
		w.mem.OnOp(func(op vfs.Op) vfs.Fault {
			if operations++; operations == k {
				met = true
				_, err = io.WriteString(sender, rows[smallRows+1])
			}
			return vfs.Fault{}
		})
		e, _ := w.process()
		e.Run(t.Context(), p, "", 0)
		w.mem.OnOp(nil)
		must(t, err)

		e, _ = w.process()
		results := e.Run(t.Context(), p, "", 0)
		isReported := outcome.WorstOf(results) == outcome.NeedsIntervention || slices.Contains(kindsOf(results), health.ChangedSource)
		if met && !isReported {
			w.checkRows(t, rows)
		} else {
			w.checkRows(t, rows[:smallRows+1])
		}
		return met
	})
}
