package pipeline_test

import (
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/source/logtest"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

var unreadable, failingScan, rejectedRows = tableFaults[0], tableFaults[1], tableFaults[3]

func eachLoadAndFault(t *testing.T, faults []tableFault, test func(*mirrorWorld, tableFault)) {
	for _, l := range []load{byLog, byCursor, byReplace} {
		for _, f := range faults {
			t.Run(l.name+"/"+f.name, func(t *testing.T) {
				t.Parallel()
				w := newShop(t, l)
				w.job["on_table_error"] = "postpone"
				test(w, f)
			})
		}
	}
}

// runPostponing runs the job, which must commit everything but orders, and returns what it says about that.
func (w *mirrorWorld) runPostponing(phrases ...string) outcome.StaleTable {
	w.t.Helper()
	w.stale["orders"] = true
	r := w.run(outcome.NeedsIntervention, append(phrases, "1 table is postponed: orders")...)
	w.checkEqual()
	delete(w.stale, "orders")
	if len(r.Stale) != 1 || r.Stale[0].Table != "orders" || r.Stale[0].State != "postponed" {
		w.t.Fatalf("the stale tables are %+v", r.Stale)
	}
	return r.Stale[0]
}

func TestPostponedTableReturnsByItself(t *testing.T) {
	eachLoadAndFault(t, tableFaults, func(w *mirrorWorld, f tableFault) {
		w.sync()
		before := strings.Join(w.mirrored("orders"), ";")
		trade(w)
		w.source.Alter("orders", logtest.Retype("total int64")) // so that every load alters and reads it
		w.setFault("orders", f)
		first := w.runPostponing("has been stale since")
		for _, changes := range []func(*mirrorWorld){trade, func(*mirrorWorld) {}} {
			_ = w.clock.Sleep(w.context(), time.Hour)
			changes(w)
			if again := w.runPostponing(); !again.Since.Equal(first.Since) {
				w.t.Fatalf("it was stale since %v, and now is since %v", first.Since, again.Since)
			}
		}
		if after := strings.Join(w.mirrored("orders"), ";"); after != before {
			w.t.Fatalf("the postponed table had %s, and now has %s", before, after)
		}
		if w.job["incremental"] != nil && w.source.Acknowledged() != w.source.Position() {
			w.t.Fatalf("the source keeps its log from %d to %d", w.source.Acknowledged(), w.source.Position())
		}
		w.setFault("orders", tableFault{})
		for range 2 {
			if r := w.sync(); r.Stale != nil {
				w.t.Fatalf("the stale tables are %+v", r.Stale)
			}
		}
	})
}

func TestFirstRunPostponesATable(t *testing.T) {
	eachLoadAndFault(t, []tableFault{unreadable, failingScan, rejectedRows}, func(w *mirrorWorld, f tableFault) {
		w.setFault("orders", f)
		w.runPostponing("has not been exported")
		trade(w)
		w.runPostponing("has not been exported")
		w.setFault("orders", tableFault{})
		w.sync()
	})
}

func TestStopNamesTheOptionThatPostpones(t *testing.T) {
	eachLoadAndFault(t, []tableFault{unreadable, rejectedRows}, func(w *mirrorWorld, f tableFault) {
		delete(w.job, "on_table_error")
		w.sync()
		trade(w)
		w.setFault("orders", f)
		results := w.try()
		if r := results[len(results)-1]; r.Code == outcome.Done || !strings.Contains(r.Error, "on_table_error") {
			w.t.Fatalf("exit code %d: %s", r.Code, r.Error)
		}
		w.job["on_table_error"] = "postpone"
		w.runPostponing()
	})
}

func TestPostponedTableThatIsDroppedIsForgotten(t *testing.T) {
	eachLoadAndFault(t, []tableFault{rejectedRows}, func(w *mirrorWorld, f tableFault) {
		w.setFault("orders", f)
		w.runPostponing()
		w.source.Drop("orders")
		if r := w.sync(); r.Stale != nil || r.Missing != nil {
			w.t.Fatalf("a table that was never exported is stale (%v) or missing (%v)", r.Stale, r.Missing)
		}
	})
}

func TestFailureOfEveryTableStopsTheJob(t *testing.T) {
	eachLoadAndFault(t, []tableFault{unreadable}, func(w *mirrorWorld, f tableFault) {
		w.setFault("orders", f)
		w.source.SetFault("items", logtest.Unreadable)
		w.run(outcome.Usage, "table orders", "table items")
		if slots := w.source.Slots(); len(slots) > 0 {
			w.t.Fatalf("a job that has exported nothing keeps %v", slots)
		}
	})
}

func TestUnavailableServerPostponesNothing(t *testing.T) {
	eachLoadAndFault(t, []tableFault{{name: "outage"}}, func(w *mirrorWorld, _ tableFault) {
		w.sync()
		trade(w)
		w.mem.OnOp(func(op vfs.Op) vfs.Fault {
			if readsDatabase(op) && strings.Contains(op.Path, "mirror") && strings.Contains(op.Path, "orders") {
				return vfs.Fail(errLostRequest)
			}
			return vfs.Fault{}
		})
		if r := w.run(outcome.Unavailable); r.Stale != nil {
			w.t.Fatalf("the stale tables are %+v", r.Stale)
		}
		w.mem.OnOp(nil)
		w.sync()
	})
}

func TestExpensiveFailureBacksOff(t *testing.T) {
	w := newShop(t, byLog)
	w.job["on_table_error"] = "postpone"
	w.setFault("orders", rejectedRows)
	w.mem.OnOp(func(op vfs.Op) vfs.Fault {
		if readsDatabase(op) && strings.Contains(op.Path, "source scan orders") {
			_ = w.clock.Sleep(w.context(), 10*time.Minute)
		}
		return vfs.Fault{}
	})
	w.runPostponing("the next attempt is after")
	w.mem.OnOp(nil)
	w.setFault("orders", tableFault{})
	trade(w)
	w.runPostponing("the next attempt is after")

	atOnce := w.fork()
	atOnce.job["on_table_error"] = "fail"
	atOnce.sync()

	_ = w.clock.Sleep(w.context(), 2*time.Hour)
	w.sync()
}

func TestValueThatOnlyTheLogHasIsClearedByACopy(t *testing.T) {
	for _, single := range []bool{false, true} {
		w := newShop(t, byLog)
		w.stale["items"] = single
		if single {
			w.onlyTable("orders")
		}
		w.sync()
		w.source.Update("orders", row{"id": "1"}, row{"total": "many"})
		r := w.run(outcome.BadData)
		if strings.Contains(w.log, "copying") {
			t.Fatalf("it has copied a table that still has the value:\n%s\n%s", w.log, r.Error)
		}
		w.source.Update("orders", row{"id": "1"}, row{"total": "7"})
		w.sync("copying the table again, because its log has a change that cannot be exported")
	}
}

func TestFurtherAttemptsRepeatNoWarning(t *testing.T) {
	w := newShop(t, byLog)
	w.job["on_table_error"] = "postpone"
	w.sync()
	w.source.Alter("items", logtest.Fill("name", constant("screw")))
	trade(w)
	w.setFault("orders", rejectedRows)
	w.runPostponing()
	if n := strings.Count(w.log, "column name were rewritten"); n != 1 {
		t.Fatalf("it has warned %d times:\n%s", n, w.log)
	}
}
