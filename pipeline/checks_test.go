package pipeline_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// exactChecks hold only if each of the first n of sourceRows is counted exactly once.
func exactChecks(n int) plan.Checks {
	return plan.Checks{Conditions: []string{
		fmt.Sprintf("count(*) = %d AND sum(id) = %d", n, n*(n-1)/2),
		"max(name) LIKE '%9' AND count(*) FILTER (WHERE id < 3) = 3",
	}}
}

// greatestName is the value of max(name) in exactChecks. JSON has it in base64.
var greatestName = []string{"name-9", "bmFtZS05"}

func (w *world) checkedPlan(checks plan.Checks) plan.Plan {
	p := w.plan()
	p.Checks = checks
	return p
}

// checkNoAggregates fails if a file other than those of the rows has the value of an aggregate.
func (w *world) checkNoAggregates(t *testing.T, dir string) {
	t.Helper()
	names, _ := w.mem.Outside().List(dir) // a file has none
	for _, name := range names {
		data, _ := vfs.ReadFile(w.mem.Outside(), dir+"/"+name) // a directory has none
		hasValue := slices.ContainsFunc(greatestName, func(value string) bool { return strings.Contains(string(data), value) })
		if strings.HasPrefix(name, "aggregates-") || hasValue && !strings.Contains(name, ".csv") {
			t.Errorf("%s/%s has an aggregate", dir, name)
		}
		w.checkNoAggregates(t, dir+"/"+name)
	}
}

// recoverChecked resumes whatever a crash has left, repeats the command, and returns its results.
func recoverChecked(t *testing.T, w *world, checks plan.Checks, key string, subtasks int) []outcome.Result {
	e, _ := w.process()
	resumed := e.Resume(t.Context(), nil, run.ResumeOptions{Subtasks: subtasks})
	return append(resumed, e.Run(t.Context(), w.checkedPlan(checks), key, 0)...)
}

func TestChecksPassAfterACrashAtEveryOperation(t *testing.T) {
	checks := exactChecks(sweepRows)
	for _, key := range keys {
		for _, c := range crashes {
			t.Run(fmt.Sprintf("key=%s/%s", key, c.name), func(t *testing.T) {
				t.Parallel()
				w := newWorld(t, *seed, sweepRows)
				all := w.atEveryOperation(func(e *pipeline.Engine) { e.Run(t.Context(), w.checkedPlan(checks), key, 0) })
				w.checkWhole(t, sourceRows(sweepRows))

				for k, w := range all {
					c.apply(w)
					if r := recoverChecked(t, w, checks, key, 1+k%3); outcome.WorstOf(r) != outcome.Done {
						t.Fatalf("at operation %d: %s", k+1, show(r))
					}
					w.checkWhole(t, sourceRows(sweepRows))
					for _, dir := range []string{state, outA, outB} {
						w.checkNoAggregates(t, dir)
					}
				}
			})
		}
	}
}

func TestChecksFailAfterACrashAtEveryOperation(t *testing.T) {
	// These would hold if the last row were left out.
	checks := plan.Checks{Conditions: []string{fmt.Sprintf("max(id) < %d", sweepRows-1), "max(name) <> ''"}}
	for _, c := range crashes {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, *seed, sweepRows)
			all := w.atEveryOperation(func(e *pipeline.Engine) { e.Run(t.Context(), w.checkedPlan(checks), "k", 0) })

			for k, w := range all {
				c.apply(w)
				r := recoverChecked(t, w, checks, "k", 1+k%3)
				if r[len(r)-1].Code != outcome.BadData {
					t.Fatalf("at operation %d: %s", k+1, show(r))
				}
				for _, dir := range []string{outA, outB} {
					if names, _ := w.visible(dir); slices.ContainsFunc(names, func(name string) bool { return name[0] != '.' }) {
						t.Fatalf("at operation %d: %s has %v", k+1, dir, names)
					}
				}
				w.checkNoAggregates(t, state)

				// The key is still unused.
				recoverWorld(t, w, "k", 1)
			}
		})
	}
}

// interruptChecked stops a run with checks after its first checkpoint, and returns the run's directory.
func interruptChecked(t *testing.T, w *world, checks plan.Checks) (dir string) {
	e, _ := w.process()
	e.OnRun = func(d string) { dir = d }
	stopAt(e, isPrepared)
	if r := e.Run(t.Context(), w.checkedPlan(checks), "k", 0); outcome.WorstOf(r) == outcome.Done {
		t.Fatal("the run was not interrupted")
	}
	return dir
}

func TestCheckpointsWithoutAggregatesAreStagedAgain(t *testing.T) {
	w := newWorld(t, *seed, sweepRows)
	dir := interruptChecked(t, w, exactChecks(sweepRows))

	names, err := w.mem.Outside().List(dir)
	must(t, err)
	lost := slices.IndexFunc(names, func(name string) bool { return strings.HasPrefix(name, "aggregates-") })
	must(t, w.mem.Outside().Remove(dir+"/"+names[lost]))

	e, _ := w.process()
	if r := e.Resume(t.Context(), nil, run.ResumeOptions{}); outcome.WorstOf(r) != outcome.Done {
		t.Fatal(show(r))
	}
	w.checkWhole(t, sourceRows(sweepRows))
}

func TestEditedChecksApplyToAnInterruptedRun(t *testing.T) {
	withTotal := func(total string) plan.Checks {
		return plan.Checks{Conditions: []string{"sum(id) = {total}"}, Vars: map[string]string{"total": total}}
	}
	right, wrong := withTotal("276"), withTotal("1")

	for name, c := range map[string]struct {
		before, now plan.Checks
		want        outcome.Code
	}{
		"corrected": {wrong, right, outcome.Done},
		"skipped":   {wrong, plan.Checks{Skipped: true}, outcome.Done},
		"stricter":  {right, wrong, outcome.BadData},
		"added":     {plan.Checks{}, wrong, outcome.BadData},
	} {
		w := newWorld(t, *seed, sweepRows)
		interruptChecked(t, w, c.before)
		e, _ := w.process()
		if r := e.Run(t.Context(), w.checkedPlan(c.now), "k", 0); outcome.WorstOf(r) != c.want {
			t.Errorf("%s: %s", name, show(r))
		}
		w.checkNoAggregates(t, state)
	}
}

func TestClusterEvaluatesChecks(t *testing.T) {
	for rows, want := range map[int]outcome.Code{clusterRows: outcome.Done, clusterRows - 1: outcome.BadData} {
		c := newCluster(t, newWorld(t, 1, clusterRows), "k", func(p *plan.Plan) { p.Checks = exactChecks(rows) })
		c.drainAt(isPrepared)
		c.finish(want)

		if c.tasks.Load() == 0 {
			t.Error("no task ran")
		}
		if i := slices.IndexFunc(c.store.Names(), func(name string) bool { return strings.Contains(name, "aggregates-") }); i >= 0 {
			t.Errorf("the state still has %s", c.store.Names()[i])
		}
	}
}
