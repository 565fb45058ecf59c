package pipeline_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/source/logtest"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

// generations are tables of which each refers to the one before by its column "up".
var generations = []string{"users", "orders", "items", "notes"}

// newGenerations returns a world whose job copies in steps, and has not run yet. Its tables have the given
// numbers of rows. Each row refers to the parent with its own ID.
func newGenerations(t *testing.T, rows ...int) *mirrorWorld {
	t.Parallel()
	w := newMirrorWorld(t, byLog)
	w.job["commit"] = "checkpoint"
	w.job["step_bytes"] = rowsPerStep * logtest.PageBytes

	for level, n := range rows {
		name := generations[level]
		w.source.Create(name, "id int32 key", "up int32", "other int32")
		if level > 0 {
			w.addCascade(name, "up", generations[level-1])
		}
		for id := 1; id <= n; id++ {
			w.source.Insert(name, row{"id": fmt.Sprint(id), "up": fmt.Sprint(id)})
		}
	}
	return w
}

func (w *mirrorWorld) addCascade(child, column, parent string) {
	w.source.Alter(child, logtest.AddForeignKey(logtest.ForeignKey{Column: column, Parent: parent, Referenced: "id"}))
}

// outdate changes a value of a mirror's row.
func (w *mirrorWorld) outdate(table, id, column, value string) {
	must(w.t, w.mirror.Edit(table, func(t *memtable.Table) {
		for _, r := range t.Rows {
			if r["id"] == id {
				r[column] = value
			}
		}
	}))
}

func (w *mirrorWorld) expectSlices() {
	w.t.Helper()
	w.expectCopies()
	if strings.Contains(w.log, "in one step") {
		w.t.Errorf("a table was copied whole:\n%s", w.log)
	}
}

func TestCascadeStepsCopyAncestorsFirst(t *testing.T) {
	w := newGenerations(t, 12, 11, 10)
	w.syncInSteps(func(step int) { w.source.Delete("users", row{"id": fmt.Sprint(step * 5 % 12)}) })
	w.expectSlices()
	w.sync()
}

func TestCascadeStepsThroughAMissingRow(t *testing.T) {
	w := newGenerations(t, 0, 12, 0)
	w.source.Insert("users", row{"id": "12"})
	w.source.Insert("items", row{"id": "1", "up": "12"})

	w.syncInSteps(atStep(2, func() { w.source.Delete("users", row{"id": "12"}) }))
	w.expectCopies("items")
	w.checkEqual()
}

// The items diverge while the orders are copied, and need more than half of a step.
func TestCascadeStepsCopyADivergedAncestorFirst(t *testing.T) {
	w := newGenerations(t, 0, 8, 3, 16)
	w.syncInSteps(func(int) {
		w.source.Insert("users", row{"id": "1"})
		w.source.Insert("orders", row{"id": "99", "up": "1"})
		w.source.Delete("users", row{"id": "1"})
	})
	w.expectCopies("items")
	w.sync()
}

// Step 2 is the sweep, and step 3 the first slice.
func TestCascadeStepsOverAnOutdatedParent(t *testing.T) {
	for name, c := range map[string]struct {
		beforeSweep func(*mirrorWorld)
		parent      string // that of order 12 after the sweep
	}{
		"unchanged": {func(*mirrorWorld) {}, "12"},
		"the source takes the outdated value": {func(w *mirrorWorld) {
			w.source.Update("users", row{"id": "1"}, row{"id": "20"})
			w.source.Update("users", row{"id": "12"}, row{"id": "1"})
		}, "1"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newGenerations(t, 12, 12)
			w.sync()
			w.outdate("orders", "12", "up", "1")

			w.syncInSteps(func(step int) {
				switch step {
				case 1:
					c.beforeSweep(w)
				case 2:
					if rows := w.mirrored("orders"); len(rows) < 10 {
						t.Errorf("the sweep has left %q", rows)
					}
				case 3:
					w.source.Delete("users", row{"id": c.parent})
				}
			}, "orders")
			w.expectSlices()
			w.checkEqual()
		})
	}
}

func TestCascadeStepsWithAKeyAddedAfterTheSweep(t *testing.T) {
	w := newGenerations(t, 2, 12)
	w.source.Update("orders", row{"id": "12"}, row{"other": "1"})
	w.sync()
	w.outdate("orders", "12", "other", "2")

	w.syncInSteps(atStep(3, func() {
		w.addCascade("orders", "other", "users")
		w.source.Delete("users", row{"id": "1"})
	}), "orders")
	w.expectCopies("orders")
	w.checkEqual()
}

func TestCascadeStepsCopySomeTablesWhole(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*mirrorWorld)
		reason  string
	}{
		"self-reference": {func(w *mirrorWorld) { w.addCascade("items", "other", "items") }, "lead back to itself"},
		"cycle":          {func(w *mirrorWorld) { w.addCascade("users", "other", "items") }, "lead back to itself"},
		"primary key":    {func(w *mirrorWorld) { w.addCascade("items", "id", "users") }, "can change its primary key"},
		"excluded link": {func(w *mirrorWorld) {
			w.from["exclude_tables"] = []any{"orders"}
			w.stale["orders"] = true
		}, "cannot repeat"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newGenerations(t, 1, 1, 12)
			c.prepare(w)
			w.sync(c.reason)
		})
	}
}

// Each step checks the tables that it records as complete; see trySteps.
func TestCascadeStepsAtRandom(t *testing.T) {
	rounds := 40
	if testing.Short() {
		rounds = 6
	}

	for round := range rounds {
		t.Run(fmt.Sprintf("seed %d round %d", *seed, round), func(t *testing.T) {
			random := rand.New(rand.NewPCG(uint64(*seed), uint64(round)))
			size := func() int { return []int{2, 10, 14}[random.IntN(3)] }
			w := newGenerations(t, size(), size(), size())
			w.source.Alter("items", logtest.AddForeignKey(logtest.ForeignKey{Column: "other", Parent: "users", Referenced: "id", SetsNull: true}))

			write := func(step int) {
				for i := 0; i < 4 && step < 15; i++ {
					changeGenerations(w, random)
				}
			}
			w.syncInSteps(write)
			w.sync()

			table := generations[1+random.IntN(2)]
			for id := range 16 {
				w.outdate(table, fmt.Sprint(id), []string{"up", "other"}[random.IntN(2)], fmt.Sprint(random.IntN(16)))
			}
			w.syncInSteps(write, table)
			w.sync()
		})
	}
}

// changeGenerations makes a random change among few keys.
func changeGenerations(w *mirrorWorld, random *rand.Rand) {
	id := func() string { return fmt.Sprint(random.IntN(16)) }
	table, key := generations[random.IntN(3)], id()
	isFree := true
	for _, r := range w.source.Tables()[table].Rows {
		isFree = isFree && r["id"] != key
	}

	switch updates := random.IntN(2) == 0; {
	case isFree && updates:
		w.source.Update(table, row{"id": id()}, row{"id": key})
	case isFree:
		w.source.Insert(table, row{"id": key, "up": id(), "other": id()})
	case updates:
		w.source.Update(table, row{"id": key}, row{"up": id(), "other": id()})
	default:
		w.source.Delete(table, row{"id": key})
	}
}
