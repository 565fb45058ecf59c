package pipeline_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source/logtest"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

const rowsPerStep = 4

var largeValue = strings.Repeat("x", logtest.LargeValue)

// addLargeTable makes the job copy in steps, and adds the table "big", whose rows have the IDs from 1.
func (w *mirrorWorld) addLargeTable(rows int) {
	w.job["commit"] = "checkpoint"
	w.job["step_bytes"] = rowsPerStep * logtest.PageBytes
	w.source.Transaction(func() {
		w.source.Create("big", "id int32 key", "n int32", "body string")
		for id := 1; id <= rows; id++ {
			w.source.Insert("big", row{"id": fmt.Sprint(id), "n": "0", "body": fmt.Sprint(id, largeValue)})
		}
	})
}

// newLargeShop returns a world whose job has copied two small tables, and needs four steps for a new one.
func newLargeShop(t *testing.T) *mirrorWorld {
	t.Parallel()
	w := newShop(t, byLog)
	w.sync()
	w.addLargeTable(4 * rowsPerStep)
	return w
}

// trySteps runs the job, and calls after with the number of each step that it has committed, from 1. It
// checks that the tables which a step records as complete equal the source at its position.
func (w *mirrorWorld) trySteps(after func(step int), resync ...string) (results []outcome.Result, steps int) {
	w.t.Helper()
	w.command(func(e *pipeline.Engine, p plan.Plan) {
		p.Incremental.Changes.Resync = resync
		e.OnRecord = func(s *runstate.State, r runstate.Record) {
			if r.Ended == nil || r.Ended.Outcome != runstate.Done {
				return
			}
			steps++
			if steps > 200 {
				panic("the command does not end")
			}
			w.checkCompleteTables(s.Begun)
			after(steps)
		}
		results = e.Run(w.context(), p, "", 0)
	})
	return results, steps
}

func (w *mirrorWorld) checkCompleteTables(commit *runstate.Begun) {
	var position int
	_, _ = fmt.Sscan(commit.Position.High, &position)

	unfinished := plan.HistoryOf(commit).Unfinished
	for name, table := range w.source.TablesAt(position) {
		isUnfinished := slices.ContainsFunc(unfinished, func(c plan.TableCopy) bool { return c.Table == name })
		if got, want := w.mirrored(name), sortedRows(table.Rows); !isUnfinished && !w.stale[name] && !slices.Equal(got, want) {
			w.t.Errorf("%s counts as complete at %d, but has\n%q, want\n%q", name, position, got, want)
		}
	}
}

// syncInSteps is trySteps for a run that must succeed. It returns the number of steps.
func (w *mirrorWorld) syncInSteps(after func(step int), resync ...string) int {
	w.t.Helper()
	results, steps := w.trySteps(after, resync...)
	if r := w.expect(results, outcome.Done); len(r.Findings) > 0 {
		w.t.Errorf("the run has the findings %v", r.Findings)
	}
	return steps
}

func atStep(wanted int, act func()) func(int) {
	return func(step int) {
		if step == wanted {
			act()
		}
	}
}

func undisturbed(int) {}

func (w *mirrorWorld) expectLog(phrase string) {
	w.t.Helper()
	if !strings.Contains(w.log, phrase) {
		w.t.Errorf("the run does not say %q:\n%s", phrase, w.log)
	}
}

func TestStepsKeepOtherTablesCurrent(t *testing.T) {
	w := newLargeShop(t)
	steps := w.syncInSteps(func(step int) {
		if got := len(w.mirrored("big")); got != step*rowsPerStep {
			t.Errorf("step %d has left %d rows", step, got)
		}
		if behind := w.source.Position() - w.source.Acknowledged(); behind > 1 {
			t.Errorf("the slot is %d transactions behind at step %d", behind, step)
		}
		trade(w)
	})

	if steps != 4 {
		t.Errorf("the copy took %d steps, want 4", steps)
	}
	w.sync()
}

func TestStepsContinueWithoutTheStateOrTheOption(t *testing.T) {
	w := newLargeShop(t)
	var killed *mirrorWorld
	w.syncInSteps(atStep(2, func() { killed = w.fork() }))

	killed.loseState()
	delete(killed.job, "commit")
	if r := killed.sync(); r.Rows != 2*rowsPerStep || r.Tables[0].Rows != r.Rows {
		t.Errorf("the rest of the copy has %d rows, by table %v", r.Rows, r.Tables)
	}
}

func TestStepsReadOmittedValuesAgain(t *testing.T) {
	w := newLargeShop(t)
	w.syncInSteps(atStep(1, func() {
		w.source.Update("big", row{"id": "15"}, row{"n": "1"})
		w.source.Update("big", row{"id": "16"}, row{"id": "99"})
		w.source.Update("big", row{"id": "1"}, row{"id": "16"})
	}))

	w.checkEqual()
	if w.copies() > 0 {
		t.Errorf("the copy has started over:\n%s", w.log)
	}
}

func TestStepsRestartAfterARewrite(t *testing.T) {
	w := newLargeShop(t)
	w.syncInSteps(atStep(1, func() {
		w.source.Delete("big", row{"id": "1"})
		w.source.Alter("big", logtest.Compact())
	}))
	w.checkEqual()
}

func addFlag(w *mirrorWorld) {
	w.source.Alter("big", logtest.AddColumn("flag int32 not null"), logtest.Fill("flag", func(row) string { return "1" }))
}

func TestRepeatedCopyKeepsItsRowsAndSweeps(t *testing.T) {
	for _, tables := range []string{"one", "many"} {
		t.Run(tables, func(t *testing.T) {
			t.Parallel()
			w := newShop(t, byLog)
			w.addLargeTable(40) // more keys than one step sweeps
			if tables == "one" {
				w.onlyTable("big")
			}
			w.sync()

			w.source.Delete("big", row{"id": "1"})
			w.source.Delete("big", row{"id": "9"})
			addFlag(w)
			w.syncInSteps(func(step int) {
				if got := len(w.mirrored("big")); got < 38 {
					t.Errorf("step %d has left only %d rows", step, got)
				}
			})
			w.checkEqual()

			w.editMirror("big", func(table *memtable.Table) { table.Rows[0]["id"] = "1000" })
			w.syncInSteps(undisturbed, "*")
			w.checkEqual()
			if !w.sync().UpToDate {
				t.Errorf("the next run is not idle:\n%s", w.log)
			}
		})
	}
}

func TestStepsStartOverIfTheMirrorIsDamaged(t *testing.T) {
	for name, damage := range map[string]func(*mirrorWorld){
		"emptied":     func(w *mirrorWorld) { w.editMirror("big", func(table *memtable.Table) { table.Rows = nil }) },
		"dropped":     func(w *mirrorWorld) { must(w.t, w.mirror.Drop("big")) },
		"lost column": func(w *mirrorWorld) { w.editMirror("big", dropColumn("n")) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newLargeShop(t)
			if steps := w.syncInSteps(atStep(2, func() { damage(w) })); steps < 6 || w.copies() != 1 {
				t.Errorf("%d steps and %d copies:\n%s", steps, w.copies(), w.log)
			}
			w.checkEqual()
		})
	}
}

func TestIndivisibleTablesAreCopiedWhole(t *testing.T) {
	for reason, alter := range map[string][]logtest.Alteration{
		"it has no key":          {logtest.SetKey()},
		"column n is now string": {logtest.Retype("n string")},
		"has earlier rows":       {logtest.SetKey("body")},
	} {
		t.Run(reason, func(t *testing.T) {
			w := newLargeShop(t)
			w.sync()
			w.source.Alter("big", alter...)

			if steps := w.syncInSteps(undisturbed); steps != 1 {
				t.Errorf("the copy took %d steps", steps)
			}
			w.expectLog("copying a table in one step")
			w.expectLog(reason)
			w.checkEqual()
		})
	}
}

func TestFirstCopyStartsOverInSteps(t *testing.T) {
	for name, alter := range map[string]logtest.Alteration{"type": logtest.Retype("n string"), "key": logtest.SetKey("body")} {
		t.Run(name, func(t *testing.T) {
			w := newLargeShop(t)
			steps := w.syncInSteps(atStep(2, func() {
				w.source.Alter("big", alter)
				w.source.Delete("big", row{"id": "1"})
			}))

			if steps < 2+4 {
				t.Errorf("the two copies took %d steps:\n%s", steps, w.log)
			}
			w.checkEqual()
		})
	}
}

func TestFailedSlicePausesTheCopy(t *testing.T) {
	w := newLargeShop(t)
	results, _ := w.trySteps(atStep(2, func() {
		w.source.SetFault("big", logtest.FailsScan)
		w.source.Delete("big", row{"id": "1"})
		trade(w)
	}))

	r := w.expect(results, outcome.NeedsIntervention, "is damaged", "copy is paused", "50% complete")
	if len(r.Findings) != 1 || r.Findings[0].Kind != health.UnfinishedCopy {
		t.Errorf("the findings are %v", r.Findings)
	}

	w.source.SetFault("big", logtest.NoFault)
	if r := w.sync(); r.Rows != 2*rowsPerStep {
		t.Errorf("the rest of the copy has %d rows", r.Rows)
	}
}

func TestStepsEndAlthoughTablesKeepDiverging(t *testing.T) {
	w := newLargeShop(t)
	for _, name := range []string{"a", "b"} {
		w.source.Create(name, "n int32")
		w.source.Insert(name, slices.Repeat([]row{{"n": "0"}}, 2*rowsPerStep)...)
	}
	w.syncInSteps(func(step int) {
		w.source.Update("a", nil, row{"n": fmt.Sprint(step)})
		w.source.Update("b", nil, row{"n": fmt.Sprint(step)})
	})

	results, _ := w.trySteps(func(int) { w.source.Alter("big", logtest.Fill("n", func(row) string { return "7" })) }, "big")
	w.expect(results, outcome.Done, "0% complete")
	w.sync()
}

func TestBacklogIsCaughtUpBeforeAnAtomicCopy(t *testing.T) {
	t.Parallel()
	w := newShop(t, byLog)
	w.sync()
	w.job["step_bytes"] = 1
	for range 3 {
		trade(w)
	}
	w.source.Create("notes", "id int32 key")
	w.editMirror("items", func(table *memtable.Table) { table.Rows[0]["name"] = "edited" })

	// The source stays busy, which must not put the copies off for ever.
	var killed *mirrorWorld
	steps := w.syncInSteps(func(step int) {
		if step == 1 {
			killed = w.fork()
		}
		trade(w)
		trade(w)
	}, "items")
	if steps != 5 {
		t.Errorf("the command took %d steps, want 5", steps)
	}
	w.sync()

	killed.sync() // without --resync
}

// TestStepsAreExactBesideAnApplication relies on the checks of trySteps.
func TestStepsAreExactBesideAnApplication(t *testing.T) {
	t.Parallel()
	rounds := uint64(8)
	if *long {
		rounds = 300
	}

	for round := range rounds {
		t.Run(fmt.Sprint("seed ", *seed, "+", round), func(t *testing.T) {
			w := newLargeShop(t)
			random := rand.New(rand.NewPCG(*seed, round))
			write := func(step int) {
				for i := random.IntN(4); i > 0 && step < 10; i-- {
					writeAtRandom(w, random)
				}
			}

			w.syncInSteps(write)
			w.loseState()
			w.syncInSteps(write, "big")
			w.sync()
		})
	}
}

func writeAtRandom(w *mirrorWorld, random *rand.Rand) {
	id := fmt.Sprint(random.IntN(20))
	other := fmt.Sprint(random.IntN(20))
	isFree := !slices.ContainsFunc(w.source.Tables()["big"].Rows, func(r row) bool { return r["id"] == other })

	switch kind := random.IntN(40); {
	case kind == 0:
		w.source.Truncate("big")
	case kind < 4:
		w.source.Alter("big", logtest.Compact())
	case kind < 7: // enough to end the window before its snapshot
		for range 40 {
			trade(w)
		}
	case kind < 13:
		w.source.Delete("big", row{"id": id})
	case kind < 23 && isFree:
		w.source.Insert("big", row{"id": other, "body": id + largeValue})
	case kind < 33 && isFree:
		w.source.Update("big", row{"id": id}, row{"id": other})
	default:
		w.source.Update("big", row{"id": id}, row{"n": other})
	}
}
