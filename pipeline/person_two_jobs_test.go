package pipeline_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// TestPersonWithTwoJobs runs two incremental jobs that differ only in their filter, and share a directory.
// Files arrive and are renamed, runs are stopped, the state is lost, and the directory moves. Every row must
// arrive once.
func TestPersonWithTwoJobs(t *testing.T) {
	t.Parallel()
	for i := range uint64(12) {
		w, random := newDesk(t, *seed+i), rand.New(rand.NewPCG(*seed, i))
		even := commandLine{name: pick(random, "job", ""), from: "/src/*.csv", to: outA, where: "id % 2 = 0", incremental: true}
		odd := even
		odd.where = "id % 2 = 1"

		even.run(w, outcome.Done)
		odd.run(w, outcome.Usage, "a position of its own")
		w.command(func(e *pipeline.Engine, p plan.Plan) {
			p.Amendment = &plan.Amendment{MoveTo: plan.StartBeginning}
			w.expect(e.Run(w.context(), p, "", 0), outcome.Done)
		})

		rows := 2 * personRows
		arrive := func() string {
			name := fmt.Sprintf("/src/new-%d.csv", rows)
			must(t, write(w.mem.Outside(), name, fmt.Sprintf("%s%d,a\n%d,b\n", header, rows, rows+1)))
			rows += 2
			return name
		}

		for step := range 8 {
			job := pick(random, even, odd)
			switch random.IntN(5) {
			case 0:
				arrive()
				job.stoppedAt(w, aCheckpoint, random.IntN(2) == 0)
			case 1:
				job.run(w, outcome.Done)
				removeAll(t, w.mem.Outside(), state)
			case 2:
				even.run(w, outcome.Done)
				odd.run(w, outcome.Done)
				moved := fmt.Sprint("/out/moved-", step)
				must(t, w.mem.Outside().Rename(even.to, moved))
				even.to, odd.to = moved, moved
			case 3:
				name := arrive()
				even.run(w, outcome.Done)
				odd.run(w, outcome.Done)
				must(t, w.mem.Outside().Rename(name, strings.Replace(name, "new", "done", 1)))
			default:
				job.run(w, outcome.Done)
			}
		}

		even.run(w, outcome.Done)
		odd.run(w, outcome.Done)
		checkEachRowOnce(w, even.to, rows)
	}
}

// checkEachRowOnce fails unless a destination has the given number of rows, each with another ID.
func checkEachRowOnce(w *mirrorWorld, to string, want int) {
	w.t.Helper()
	lines := w.published(to)
	ids := map[string]bool{}
	for _, line := range lines {
		id, _ := rowOf(line)
		ids[id] = true
	}

	if len(lines) != want || len(ids) != want {
		w.t.Fatalf("with -seed %d, %s has %d rows with %d IDs, want %d:\n%s", *seed, to, len(lines), len(ids), want, w.log)
	}
}

// TestLaterExportAtEveryOperation kills a run at each of its writes, lets another job export the same file,
// and then resumes. Whichever commits, the rows arrive once.
func TestLaterExportAtEveryOperation(t *testing.T) {
	t.Parallel()
	for _, to := range []string{outA, "north"} {
		w := newDesk(t, *seed)
		first := commandLine{name: "job", from: "/src/1.csv", to: to}
		later := commandLine{name: "tickets", key: "k", from: "/src/1.csv", to: to}

		var killed []*mirrorWorld
		w.mem.OnOp(func(op vfs.Op) vfs.Fault {
			if op.Modifies() || modifiesDatabase(op) {
				killed = append(killed, w.fork())
			}
			return vfs.Fault{}
		})
		first.run(w, outcome.Done)
		w.mem.OnOp(nil)

		for i, w := range killed {
			if i%stride != 0 {
				continue
			}
			must(t, w.clock.Sleep(t.Context(), time.Minute))
			later.enter(w).try()
			w.resume()

			checkEachRowOnce(w, to, personRows)
			if open := w.incomplete(); open != nil {
				t.Fatalf("after write %d, the runs %v are incomplete:\n%s", i, open, w.log)
			}
		}
	}
}
