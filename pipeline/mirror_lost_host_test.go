package pipeline_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/source/logtest"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

const (
	readsAgain   = "returns to its previous position"
	needsNewCopy = "its tables need a new copy"
)

func isMirrorCommit(op vfs.Op) bool {
	return strings.HasPrefix(op.Path, modifyingCalls+"mirror commit")
}

// killedAtCommit returns the world as a kill leaves it before the nth COMMIT of a command, from 1.
func (w *mirrorWorld) killedAtCommit(nth int, resync ...string) *mirrorWorld {
	w.t.Helper()
	var killed []*mirrorWorld
	w.mem.OnOp(func(op vfs.Op) vfs.Fault {
		if isMirrorCommit(op) {
			killed = append(killed, w.fork())
		}
		return vfs.Fault{}
	})
	w.expect(w.try(resync...), outcome.Done)
	return killed[nth-1]
}

// lostAtCommit is killedAtCommit for a host that vanishes.
func (w *mirrorWorld) lostAtCommit(nth int, resync ...string) *mirrorWorld {
	w.t.Helper()
	lost := w.killedAtCommit(nth, resync...)
	lost.loseHost()
	return lost
}

// otherHost returns a world with the same databases, but without the state and the spools.
func (w *mirrorWorld) otherHost() *mirrorWorld {
	other := w.fork()
	other.source = w.source
	other.mirror = w.mirror
	other.loseHost()
	return other
}

func (w *mirrorWorld) syncWithoutScan(phrases ...string) {
	w.t.Helper()
	w.sync(phrases...)
	if w.scans > 0 {
		w.t.Fatalf("the run has scanned %d tables:\n%s", w.scans, w.log)
	}
}

func TestMirrorThatLosesItsHostReadsAgain(t *testing.T) {
	t.Parallel()
	eachLayout(t, byLog, "in succession", func(w *mirrorWorld) {
		w = w.lostAtCommit(1).lostAtCommit(1)
		w.sync(readsAgain)

		for range 5 {
			trade(w)
			w = w.lostAtCommit(1)
			w.checkNothingIsLost()
		}
		w.syncWithoutScan(readsAgain)
		w.expectUpToDate()
		w.prune()
	})

	eachLayout(t, byLog, "after gc", func(w *mirrorWorld) {
		w.tradeAndSync(3)
		trade(w)
		w = w.lostAtCommit(1).lostAtCommit(1)
		_, err := w.tryPrune()
		must(w.t, err)
		w.syncWithoutScan(readsAgain)
	})

	eachLayout(t, byLog, "emptied meanwhile", func(w *mirrorWorld) {
		nextWindow(w)
		w = w.lostAtCommit(1)
		w.editMirror("orders", truncate)
		w.sync(readsAgain, "it was emptied or recreated")
	})

	eachLayout(t, byLog, "no commit follows", func(w *mirrorWorld) {
		nextWindow(w)
		w = w.lostAtCommit(1)
		w.mirror.SetFault("orders", memtable.RejectsRows)
		w.run(outcome.BadData, readsAgain)
		w.checkNothingIsLost()
		w.prune()

		w.mirror.SetFault("orders", memtable.NoFault)
		w.loseHost()
		w.syncWithoutScan()
	})
}

func TestLostHostCostsOneStepOfACopy(t *testing.T) {
	t.Parallel()
	eachLayout(t, byLog, "slices", func(w *mirrorWorld) {
		w.job["commit"] = "checkpoint"
		w.job["step_bytes"] = 2 * logtest.PageBytes
		for id := 10; id < 20; id++ {
			w.source.Insert("orders", row{"id": fmt.Sprint(id), "code": "c", "version": "1"})
		}

		for _, resync := range [][]string{nil, {"orders"}} {
			w = w.killedAtCommit(4, resync...)
			withSpools := w.fork()
			withSpools.sync()

			w.loseHost()
			w.sync(readsAgain)
			if w.scans != withSpools.scans+1 || w.copies() > 0 {
				w.t.Fatalf("%d slices were read, want one more than %d:\n%s", w.scans, withSpools.scans, w.log)
			}
		}
	})
}

func TestLostResyncIsRepeated(t *testing.T) {
	t.Parallel()
	for _, pattern := range []string{"orders", "*"} {
		eachLayout(t, byLog, pattern, func(w *mirrorWorld) {
			nextWindow(w)
			w.editMirror("orders", func(table *memtable.Table) {
				table.Rows = append(table.Rows, row{"id": "77", "code": "stale", "version": "1"})
			})
			if pattern == "*" {
				w.source.Purge()
			}
			w = w.killedAtCommit(1, pattern)

			withState := w.fork()
			withState.spool = w.t.TempDir()
			withState.sync(needsNewCopy)

			w.loseHost()
			w.fork().sync(needsNewCopy)

			// The request also outlasts the loss of the run that repeats it.
			w = w.lostAtCommit(1)
			w.sync(readsAgain, "has lost staged changes")
			w.expectUpToDate()
			w.prune()
		})
	}
}

// Two sinks have a transaction each, as two databases do.
func TestLostHostWithTwoMirrors(t *testing.T) {
	t.Parallel()
	w := newShop(t, byLog)
	w.onlyTable("orders")
	w.alsoTo = maps.Clone(w.to)
	w.alsoTo["table"] = "second_orders"
	checkSecond := func() {
		w.t.Helper()
		w.expectRows("second_orders", w.mirrored("orders")...)
		w.expectUpToDate()
		trade(w)
	}

	w = w.lostAtCommit(1)
	w.sync(readsAgain)
	checkSecond()

	w = w.lostAtCommit(1).lostAtCommit(1)
	w.syncWithoutScan(readsAgain)
	checkSecond()

	w = w.lostAtCommit(2)
	w.sync(needsNewCopy)
	checkSecond()
	w.prune()
}

func TestOldHostNeverAppliesARetractedRun(t *testing.T) {
	t.Parallel()
	eachLayout(t, byLog, "with its journal and spools", func(w *mirrorWorld) {
		nextWindow(w)
		w = w.killedAtCommit(1)
		trade(w)
		w.otherHost().syncWithoutScan(readsAgain)

		w.syncWithoutScan()
		if left := w.spooled(); left != nil {
			w.t.Errorf("spool files are left: %v", left)
		}
		w.prune()
	})

	eachLayout(t, byLog, "with a process that replays its transaction", func(w *mirrorWorld) {
		nextWindow(w)
		stalled := false
		w.mem.OnOp(func(op vfs.Op) vfs.Fault {
			if stalled || !isMirrorCommit(op) {
				return vfs.Fault{}
			}
			stalled = true

			trade(w)
			other := w.fork()
			other.loseHost()
			other.syncWithoutScan(readsAgain)
			w.mirror.Assume(other.mirror)
			return vfs.Fail(errLostRequest)
		})
		w.syncWithoutScan()
		w.tradeAndSync(1)
	})
}

// The first host is only slow, and commits just before the second one's fence arrives.
func TestFenceYieldsToAnOpenTransaction(t *testing.T) {
	t.Parallel()
	eachLayout(t, byLog, "committed", func(w *mirrorWorld) {
		nextWindow(w)
		var other *mirrorWorld
		var committed *memtable.Database
		w.mem.OnOp(func(op vfs.Op) vfs.Fault {
			if isMirrorCommit(op) {
				other = w.fork()
			} else if other != nil && committed == nil {
				committed = w.mirror.Clone()
			}
			return vfs.Fault{}
		})
		w.sync()

		other.loseHost()
		other.mem.OnOp(func(op vfs.Op) vfs.Fault {
			if committed != nil && strings.Contains(op.Path, "swap "+features.ReceiptPrefix) {
				other.mirror.Assume(committed)
				committed = nil
			}
			return vfs.Fault{}
		})
		other.syncWithoutScan()
		if committed != nil || strings.Contains(other.log, "has lost") {
			w.t.Fatalf("the run was not fenced, or counts as lost:\n%s", other.log)
		}
	})
}

func TestRetractionSurvivesAKillAtEveryOperation(t *testing.T) {
	t.Parallel()
	for name, resync := range map[string][]string{"window": nil, "resync": {"orders"}} {
		parallel(t, func(t *testing.T) {
			w := newShop(t, byLog)
			nextWindow(w)
			w = w.lostAtCommit(1, resync...)

			for _, killed := range thinned(w.forksDuring(func() { w.sync() })) {
				n := night{load: byLog}
				n.recoverOnAnotherHost(killed.fork(), w)
				n.recover(killed)
			}
		}, name)
	}
}

func TestStepsDeleteTheSpoolsOfRunsWithoutAJournal(t *testing.T) {
	t.Parallel()
	eachLayout(t, byLog, "staging survives", func(w *mirrorWorld) {
		w.job["commit"] = "checkpoint"
		nextWindow(w)
		const foreign = "20000101t000000z00000000.0123456789abcdef.1.rows"
		must(w.t, os.WriteFile(filepath.Join(w.spool, foreign), nil, 0o600))

		for range 3 {
			w = w.killedAfter(func(r runstate.Record) bool { return r.Prepared != nil })
			w.loseState()
			must(w.t, w.clock.Sleep(w.context(), time.Minute))
		}
		w.sync()
		if left := w.spooled(); !slices.Equal(left, []string{foreign}) {
			w.t.Errorf("the spool has %v, want only another table's file", left)
		}
	})
}
