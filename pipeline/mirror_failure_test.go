package pipeline_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source/logtest"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

// tableFault makes one table fail at either end.
type tableFault struct {
	name   string
	source logtest.Fault
	mirror memtable.Fault
	code   outcome.Code // of a run that it stops
}

var tableFaults = []tableFault{
	{name: "unreadable", source: logtest.Unreadable, code: outcome.Usage},
	{name: "failing scan", source: logtest.FailsScan, code: outcome.Usage},
	{name: "refused alter", mirror: memtable.RefusesAlter, code: outcome.Usage},
	{name: "rejected row", mirror: memtable.RejectsRows, code: outcome.BadData},
}

// setFault starts a fault. The zero tableFault ends it.
func (w *mirrorWorld) setFault(table string, f tableFault) {
	w.source.SetFault(table, f.source)
	w.mirror.SetFault(table, f.mirror)
}

func TestFailingTableStopsTheJobUntilItIsRepaired(t *testing.T) {
	t.Parallel()
	for _, l := range []load{byLog, byReplace, byCursor} {
		for _, f := range tableFaults {
			parallel(t, func(t *testing.T) {
				w := newShop(t, l)
				w.sync()
				orders := w.mirrored("orders")
				trade(w)
				w.source.Alter("orders", logtest.Retype("total int64")) // so that every load alters and reads it
				w.setFault("orders", f)
				code := f.code
				if l.name == byCursor.name && code == outcome.BadData { // an upsert finds that out after the decision
					code = outcome.NeedsIntervention
				}
				w.run(code, "orders")
				w.expectRows("orders", orders...)
				if l.name != byCursor.name {
					w.checkNothingIsLost()
				}
				w.setFault("orders", tableFault{})
				w.sync()
			}, l.name, f.name)
		}
	}
}

func TestNewTableWaitsWhileTheOthersAdvance(t *testing.T) {
	t.Parallel()
	for _, f := range tableFaults {
		parallel(t, func(t *testing.T) {
			w := newShop(t, byLog)
			w.sync()
			w.source.Create("notes", "id int32 key", "stars int32")
			w.source.Insert("notes", row{"id": "1", "stars": "5"})
			must(t, w.mirror.Create("notes", memtable.Table{Key: []string{"id"}, Columns: w.source.Tables()["notes"].Columns[:1]}))
			w.setFault("notes", f)
			w.stale["notes"] = true
			for range 2 {
				trade(w)
				w.run(outcome.NeedsIntervention, "1 table is postponed: notes")
				w.checkEqual()
			}
			w.setFault("notes", tableFault{})
			delete(w.stale, "notes")
			w.sync()
		}, f.name)
	}
}

func TestFailedFirstRunLeavesNoSlot(t *testing.T) {
	w := newShop(t, byLog)
	w.mirror.SetFault("orders", memtable.RejectsRows)
	w.run(outcome.BadData)
	w.expectRows("items")
	if slots := w.source.Slots(); slots != nil {
		t.Fatalf("the source has the slots %q", slots)
	}
}

func TestPurgedLogWaitsForAResync(t *testing.T) {
	t.Parallel()
	eachLayout(t, byLog, "purged", func(w *mirrorWorld) {
		w.sync()
		trade(w)
		w.source.Purge()
		w.run(outcome.NeedsIntervention, "invalidated", "--resync", "on_log_gap: copy")
		w.expect(w.try("*"), outcome.Done)
		w.checkEqual()
		trade(w)
		w.sync()
	})
}

func TestExcludedTableIsCopiedWhenItReturns(t *testing.T) {
	w := newShop(t, byLog)
	w.sync()
	trade(w)
	w.from["exclude_tables"] = []any{"items"}
	w.run(outcome.Done)
	delete(w.from, "exclude_tables")
	w.sync("missing or excluded")
	w.source.Drop("items")
	w.sync("the source no longer has it")
}

// The source changes only before every other run, since a mirror must also be right after a run without changes.
func TestMirrorThatAnotherUserHasChanged(t *testing.T) {
	t.Parallel()
	type edits = []func(*memtable.Table)
	eachLayout(t, byLog, "columns", func(w *mirrorWorld) {
		w.sync()
		for i, c := range []struct {
			edits  edits
			reason string // for a copy
		}{
			{edits{addColumn("theirs")}, ""},
			{edits{dropColumn("total")}, "column total was dropped or renamed"},
			{edits{dropColumn("total"), addColumn("total")}, "another column has taken the name total"},
			{edits{renameColumn("total", "kept")}, "column total was dropped or renamed"},
			{edits{dropColumn("theirs"), dropColumn("kept")}, ""},
		} {
			w.editMirror("orders", c.edits...)
			if i%2 == 0 {
				trade(w)
			}
			w.run(outcome.Done, c.reason)
			w.checkRows()
			if want := min(len(c.reason), 1); w.copies() != want {
				w.t.Fatalf("step %d has copied %d tables, want %d:\n%s", i, w.copies(), want, w.log)
			}
		}
		w.replaceMirror("orders")
		w.sync("copying a table again")
	})
}

// replaceMirror puts an empty table in the place of one.
func (w *mirrorWorld) replaceMirror(name string) {
	table, _ := w.mirror.Table(name)
	table.Rows = nil
	must(w.t, w.mirror.Drop(name))
	must(w.t, w.mirror.Create(name, table))
}

// The commands that the job prints lead to the right rows.
func TestTableIsLostAfterTheDecision(t *testing.T) {
	t.Parallel()
	faults := map[string]func(*mirrorWorld){
		"dropped":  func(w *mirrorWorld) { must(w.t, w.mirror.Drop("orders")) },
		"replaced": func(w *mirrorWorld) { w.replaceMirror("orders") },
		"dropped with the state": func(w *mirrorWorld) {
			must(w.t, w.mirror.Drop("orders"))
			w.loseState()
		},
	}
	for _, l := range []load{byLog, byCursor, byReplace} {
		for name, inflict := range faults {
			eachLayout(t, l, name, func(w *mirrorWorld) {
				w.sync()
				trade(w)
				w = w.killedAfter(isDecision)
				inflict(w)
				w.followAdvice()
				w.checkEqual()
			})
		}
	}
}

// followAdvice runs the job and does what it says, until it succeeds twice in a row.
func (w *mirrorWorld) followAdvice() {
	w.t.Helper()
	successes := 0
	for range 6 {
		results := w.try()
		last := results[len(results)-1]
		switch {
		case outcome.WorstOf(results) == outcome.Done:
			successes++
			if successes == 2 {
				return
			}
			continue
		case strings.Contains(last.Next.String(), "--as lost"):
			w.declareLost(last)
		case strings.Contains(last.Next.String(), "--move-to beginning"):
			w.moveTo(plan.StartBeginning)
		case strings.Contains(last.Next.String(), "--resync"):
			w.expect(w.try("*"), outcome.Done)
		default:
			w.expect(results, outcome.Done)
		}
		successes = 0
	}
	w.t.Fatalf("the job's advice leads nowhere:\n%s", w.log)
}
