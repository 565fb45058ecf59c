package pipeline_test

import (
	"iter"
	"os"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/source/logtest"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

// night is a run that the sweeps interrupt.
type night struct {
	name    string
	load    load
	prepare func(w *mirrorWorld) // starts from newShop
	failing string               // a table whose rows the mirror rejects, or ""
	inSteps bool                 // the run copies the table of addLargeTable
}

// code returns the exit code of the run.
func (n night) code() outcome.Code {
	if n.failing != "" {
		return outcome.NeedsIntervention
	}
	return outcome.Done
}

func nextWindow(w *mirrorWorld) {
	w.sync()
	trade(w)
	w.source.Transaction(func() {
		w.source.Update("orders", row{"id": "2"}, row{"id": "3"})
		w.source.Delete("items", row{"id": "1"})
	})
}

// retypeColumn leaves values that only the old type holds in the mirror, and only the new one in the source.
func retypeColumn(w *mirrorWorld) {
	w.sync()
	trade(w)
	w.source.Alter("orders", logtest.Retype("code int64 not null"), logtest.Fill("code", func(r row) string { return r["id"] + "00" }))
}

// changeKey gives two rows the same value of the old key.
func changeKey(w *mirrorWorld) {
	w.sync()
	trade(w)
	w.source.Alter("orders", logtest.SetKey("code"), logtest.DropColumn("total"))
	w.source.Insert("orders", row{"id": "1", "code": "c", "version": "99"})
}

var nights = []night{
	{name: "first copy", load: byLog, prepare: func(*mirrorWorld) {}},
	{name: "window", load: byLog, prepare: nextWindow},
	{name: "steps of one table", load: byLog, prepare: func(w *mirrorWorld) {
		w.onlyTable("orders")
		w.job["step_bytes"] = 1
		nextWindow(w)
	}},
	{name: "cascade", load: byLog, prepare: func(w *mirrorWorld) {
		w.source.Alter("items", logtest.AddForeignKey(logtest.ForeignKey{Column: "version", Parent: "orders", Referenced: "id"}))
		w.sync()
		w.source.Delete("orders", row{"id": "1"})
		w.source.Update("orders", row{"id": "2"}, row{"id": "1"})
	}},
	{name: "gap in the log", load: byLog, prepare: loseLog},
	{name: "retyped column", load: byLog, prepare: retypeColumn},
	{name: "changed key", load: byLog, prepare: changeKey},
	{name: "dropped column", load: byLog, prepare: func(w *mirrorWorld) {
		nextWindow(w)
		w.source.Alter("orders", logtest.DropColumn("code"))
		w.source.Insert("orders", row{"id": "4", "version": "99"})
	}},
	{name: "routine migration", load: byLog, prepare: func(w *mirrorWorld) {
		w.sync()
		migrateRoutinely(w)
	}},
	{name: "new table that fails", load: byLog, failing: "notes", prepare: func(w *mirrorWorld) {
		nextWindow(w)
		w.source.Create("notes", "id int32 key")
		w.source.Insert("notes", row{"id": "1"})
		w.mirror.SetFault("notes", memtable.RejectsRows)
		w.stale["notes"] = true
	}},
	{name: "postponed table", load: byLog, failing: "orders", prepare: func(w *mirrorWorld) {
		w.job["on_table_error"] = "postpone"
		nextWindow(w)
		w.mirror.SetFault("orders", memtable.RejectsRows)
		w.stale["orders"] = true
	}},
	{name: "copy in steps", load: byLog, inSteps: true, prepare: func(w *mirrorWorld) {
		w.sync()
		w.addLargeTable(3 * rowsPerStep)
		var killed *mirrorWorld
		w.syncInSteps(atStep(1, func() { killed = w.fork() }))

		*w = *killed
		trade(w)
		w.source.Update("big", row{"id": "12"}, row{"id": "0"})
	}},
	{name: "repeated copy in steps", load: byLog, inSteps: true, prepare: func(w *mirrorWorld) {
		w.addLargeTable(rowsPerStep + 1)
		w.onlyTable("big")
		w.sync()
		w.source.Delete("big", row{"id": "1"})
		addFlag(w)
	}},
	{name: "replace with a changed key", load: byReplace, prepare: changeKey},
	{name: "cursor", load: byCursor, prepare: func(w *mirrorWorld) {
		w.sync()
		trade(w)
	}},
}

// eachNight runs a test in parallel for each night, in a world that is about to run it.
func eachNight(t *testing.T, test func(*mirrorWorld, night)) {
	for _, n := range nights {
		t.Run(n.name, func(t *testing.T) {
			t.Parallel()
			w := newShop(t, n.load)
			n.prepare(w)
			test(w, n)
		})
	}
}

// recover runs the job as a scheduler would after a failure. It must end as if there had been none.
func (n night) recover(w *mirrorWorld) {
	w.t.Helper()
	n.checkConsistent(w)
	n.finish(w, w.try())
}

// recoverWithoutSpools is recover after the spool files have been deleted. If they had the only copy of
// a replace's decided rows, the job stops, and the operator does what it says.
func (n night) recoverWithoutSpools(w *mirrorWorld) {
	w.t.Helper()
	must(w.t, os.RemoveAll(w.spool))
	must(w.t, os.Mkdir(w.spool, 0o700))
	results := w.try()
	stopped := results[len(results)-1]
	if n.load.name == byReplace.name && strings.Contains(stopped.Next.String(), "--all --as lost") {
		w.expect(results, outcome.NeedsIntervention, "the spool file is missing")
		n.checkConsistent(w)
		w.declareLost(stopped)
		results = w.try()
	}
	n.finish(w, results)
}

// recoverOnAnotherHost is recover without the state and the spools. It may scan the source's tables only
// as often as the undisturbed command has.
func (n night) recoverOnAnotherHost(w *mirrorWorld, undisturbed *mirrorWorld) {
	w.t.Helper()
	w.loseHost()
	n.recover(w)
	if w.scans > undisturbed.scans || w.copies() > undisturbed.copies() {
		w.t.Fatalf("%d scans and %d repeated copies, want at most %d and %d:\n%s",
			w.scans, w.copies(), undisturbed.scans, undisturbed.copies(), w.log)
	}
}

// finish checks the results of the run that has followed a failure.
func (n night) finish(w *mirrorWorld, results []outcome.Result) {
	w.t.Helper()
	w.expect(results, n.code())
	w.checkEqual()
	if left := w.spooled(); left != nil {
		w.t.Fatalf("spool files are left: %v\n%s", left, w.log)
	}
}

func (n night) checkConsistent(w *mirrorWorld) {
	w.t.Helper()
	w.checkFreshness()
	if n.inSteps { // only the other tables are consistent meanwhile
		w.stale["big"] = true
		defer delete(w.stale, "big")
	}
	if n.load.name != byCursor.name { // whose tables commit one by one
		w.checkNothingIsLost()
	}
}

// sampleOperations returns the first operation to try, from 1, and the distance to the next. With -long, that is
// all of them. Otherwise -seed selects the sample, which -short thins out.
func sampleOperations(distance int) (first, step int) {
	if *long {
		return 1, 1
	}
	if testing.Short() {
		distance *= 5
	}
	return 1 + int(*seed)%distance, distance
}

// thinned returns the indexes and items of a sweep: all of them, or with -short a sample.
func thinned[T any](items []T) iter.Seq2[int, T] {
	return func(yield func(int, T) bool) {
		first, step := sampleOperations(1)
		for i := first - 1; i < len(items); i += step {
			if !yield(i, items[i]) {
				return
			}
		}
	}
}

// leavesSameState reports whether a kill after an operation is the same as one before it.
func leavesSameState(op vfs.Op) bool {
	return op.Name == vfs.OpSync || op.Name == vfs.OpSyncDir || op.Name == vfs.OpWriteBack
}

// checkAt runs a check, and names the operation if it fails.
func checkAt(t *testing.T, what string, op vfs.Op, check func()) {
	t.Helper()
	defer func() {
		if t.Failed() {
			t.Logf("%s at %s %s", what, op.Name, op.Path)
		}
	}()
	check()
}

// TestMirrorSurvivesAKillAtEveryOperation kills a run before each operation that modifies a file or a
// database. That is also right after the one before, whose reply it thus never acts on. A sample of the
// kills also deletes the spools, or those and the state, or is a power loss. With -short, only a sample
// of the operations on files gets a kill.
func TestMirrorSurvivesAKillAtEveryOperation(t *testing.T) {
	t.Parallel()
	eachNight(t, func(w *mirrorWorld, n night) {
		var ops []vfs.Op
		var killed []*mirrorWorld
		w.mem.OnOp(func(op vfs.Op) vfs.Fault {
			if op.Modifies() || modifiesDatabase(op) {
				ops = append(ops, op)
				killed = append(killed, w.fork())
			}
			return vfs.Fault{}
		})
		w.run(n.code())
		w.mem.OnOp(nil)
		w.checkEqual()
		first, step := sampleOperations(4)
		for i, f := range killed {
			isSampled := (i+first)%step == 0
			if isSampled || modifiesDatabase(ops[i]) && !testing.Short() {
				checkAt(w.t, "a kill that deletes the spools", ops[i], func() { n.recoverWithoutSpools(f.fork()) })
				if n.load.name == byLog.name {
					checkAt(w.t, "a lost host", ops[i], func() { n.recoverOnAnotherHost(f.fork(), w) })
				}
			}
			if isSampled {
				checkAt(w.t, "a power loss", ops[i], func() { n.recover(f.fork().afterPowerLoss(*seed + uint64(i))) })
			}

			isRepeated := i > 0 && leavesSameState(ops[i-1])
			isLeftOut := testing.Short() && !isSampled && !modifiesDatabase(ops[i])
			if !isRepeated && !isLeftOut {
				checkAt(w.t, "a kill", ops[i], func() { n.recover(f) })
			}
		}
		w.t.Logf("%d operations", len(ops))
	})
}

func (w *mirrorWorld) afterPowerLoss(seed uint64) *mirrorWorld {
	w.mem.Reseed(seed)
	w.mem.PowerLoss()
	return w
}

// loss is a message that one kind of operation can lose.
type loss struct {
	name     string
	concerns func(vfs.Op) bool
	fault    vfs.Fault
	distance int // see sampleOperations
}

var losses = []loss{
	{"a lost request", modifiesDatabase, vfs.Fail(errLostRequest), 1},
	{"a lost reply", modifiesDatabase, vfs.Fail(errLostReply), 1},
	{"a lost request", readsDatabase, vfs.Fail(errLostRequest), 7}, // a lost reply would have the same effect
	{"a lost request", vfs.Op.Modifies, vfs.Fail(errLostRequest), 7},
	{"a lost reply", vfs.Op.Modifies, vfs.FailAfter(errLostReply), 7},
}

// TestMirrorSurvivesALostMessageAtEveryOperation loses one request or reply of a run, which goes on as well
// as it can.
func TestMirrorSurvivesALostMessageAtEveryOperation(t *testing.T) {
	t.Parallel()
	eachNight(t, func(w *mirrorWorld, n night) {
		runs := 0
		for _, l := range losses {
			for k, step := sampleOperations(l.distance); n.lose(w.fork(), l, k); k += step {
				runs++
			}
		}
		if runs == 0 {
			w.t.Fatal("no run has met a fault")
		}
		w.t.Logf("%d runs", runs)
	})
}

// lose gives a fault to the kth operation of its kind, and reports whether the run has come that far.
func (n night) lose(w *mirrorWorld, l loss, k int) bool {
	var seen []vfs.Op
	w.mem.OnOp(func(op vfs.Op) vfs.Fault {
		if !l.concerns(op) {
			return vfs.Fault{}
		}
		seen = append(seen, op)
		if len(seen) != k {
			return vfs.Fault{}
		}
		return l.fault
	})
	results := w.try()
	w.mem.OnOp(nil)
	if len(seen) < k {
		return false
	}
	checkAt(w.t, l.name, seen[k-1], func() {
		if outcome.WorstOf(results) == outcome.Done {
			w.checkEqual()
		}
		n.recover(w)
	})
	return true
}
