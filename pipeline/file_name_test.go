package pipeline_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/internal/names/filename"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

func (w *world) numberedPlan() plan.Plan {
	p := w.onePlan()
	naming := filename.Naming{File: "{part:2}.dat", Series: ".dat", FirstPart: 1, Trigger: "{part:2}.ok"}
	p.Sinks = []plan.Sink{{To: outA, Format: "lines", Ext: "csv", Naming: naming}}
	return p
}

// delivered lists the files that a receiver sees.
func (w *world) delivered() []string {
	names, _ := w.mem.Outside().List(outA) // it may not exist yet
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool { return strings.ContainsAny(name[:1], "._") })
}

// hasParts checks that exactly the parts from 1 to n are there, each with its trigger.
func (w *world) hasParts(t *testing.T, n int) {
	t.Helper()
	var want []string
	for part := 1; part <= n; part++ {
		want = append(want, fmt.Sprintf("%02d.dat", part), fmt.Sprintf("%02d.ok", part))
	}
	if got := w.delivered(); !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q\n%s", got, want, w.tree())
	}
}

// A run dies at every operation. It is then retried at once, or after another state has exported
// another key.
func TestPartsSurviveCrashes(t *testing.T) {
	t.Parallel()
	w := newWorld(t, *seed, smallRows)
	p := w.numberedPlan()
	w.run(t, p, "a", outcome.Done)
	for k, w := range w.atEveryOperation(func(e *pipeline.Engine) { e.Run(t.Context(), p, "b", 0) }) {
		crashes[k%len(crashes)].apply(w)
		if got := w.delivered(); slices.Contains(got, "02.ok") && !slices.Contains(got, "02.dat") {
			t.Fatalf("operation %d: the trigger precedes its file", k+1)
		}
		overtaken, lost := w.fork(), w.fork()
		w.run(t, p, "b", outcome.Done)
		w.hasParts(t, 2)

		lost.expect(t, lost.other().Run(t.Context(), p, "b", 0), outcome.Done)
		lost.hasParts(t, 2)

		overtaken.expect(t, overtaken.other().Run(t.Context(), p, "c", 0), outcome.Done)
		overtaken.run(t, p, "b", outcome.Done)
		overtaken.hasParts(t, 3)
	}
}

func TestConcurrentRunsGetDifferentParts(t *testing.T) {
	t.Parallel()
	for round := range 50 {
		w := newWorld(t, *seed+uint64(round), smallRows)
		p, other := w.numberedPlan(), w.other()
		e, _ := w.process()
		x, y := both(func() []outcome.Result { return e.Run(t.Context(), p, "a", 0) },
			func() []outcome.Result { return other.Run(t.Context(), p, "b", 0) })
		if results := append(x, y...); outcome.WorstOf(results) != outcome.Done && outcome.WorstOf(results) != outcome.Locked {
			t.Fatal(show(results))
		}
		w.run(t, p, "a", outcome.Done)
		w.run(t, p, "b", outcome.Done)
		w.hasParts(t, 2)
	}
}

func TestRebuildOnLaterDayKeepsName(t *testing.T) {
	t.Parallel()
	w := newWorld(t, *seed, smallRows)
	p := w.numberedPlan()
	p.Sinks[0].Naming = filename.Naming{File: "{date}_{part}.dat", FirstPart: 7}
	want, lost := []string{w.clock.Now().Format(time.DateOnly) + "_7.dat"}, 0
	for _, w := range w.atEveryOperation(func(e *pipeline.Engine) { e.Run(t.Context(), p, "a", 0) }) {
		w.mem.ProcessDeath(false)
		dirs, _ := w.mem.Outside().List(outA + "/.clinkctl") // it may not exist yet
		i := slices.IndexFunc(dirs, func(name string) bool { return strings.HasPrefix(name, "20") })
		if i < 0 {
			continue
		}
		removeAll(t, w.mem.Outside(), outA+"/.clinkctl/"+dirs[i])
		lost++
		w.clock.now = w.clock.now.Add(48 * time.Hour)
		e, _ := w.process()
		w.expect(t, e.Resume(t.Context(), nil, run.ResumeOptions{Rebuild: true}), outcome.Done)
		if got := w.delivered(); !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	if lost == 0 {
		t.Fatal("no crash left a staging directory")
	}
}

func TestPartCounterCostIgnoresAge(t *testing.T) {
	t.Parallel()
	w := newWorld(t, *seed, smallRows)
	var costs [40]int
	for i := range costs {
		w.mem.OnOp(func(op vfs.Op) (none vfs.Fault) {
			if strings.Contains(fmt.Sprint(op), "/parts-") {
				costs[i]++
			}
			return none
		})
		w.run(t, w.numberedPlan(), fmt.Sprint("k", i), outcome.Done)
	}
	if costs[4] == 0 || costs[39] != costs[4] {
		t.Errorf("operations on the counter, by run: %v", costs)
	}
}

func TestClusterNamesFilesOnOneWorker(t *testing.T) {
	t.Parallel()
	w := newWorld(t, *seed, clusterRows)
	c := newCluster(t, w, "k", func(p *plan.Plan) {
		from := p.Source.Path
		*p = w.numberedPlan()
		p.Source.SplitBytes = 0 // or tasks would scan the files
		p.Source.Path, p.Sinks[0].To = from, sharedScheme+outA
	})
	c.drainAt(isPrepared)
	c.finish(outcome.Done)
	w.hasParts(t, 1)
	if c.tasks.Load() > 0 {
		t.Errorf("%d tasks ran", c.tasks.Load())
	}
}
