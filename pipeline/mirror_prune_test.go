package pipeline_test

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/command/gc"
	"github.com/clinkctl/clinkctl/pipeline/command/verify"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate/objects/objectstest"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

// tryPrune lets two hours pass, and runs gc --prune --yes --keep-journals 0.
func (w *mirrorWorld) tryPrune() (found []gc.Leftover, err error) {
	must(w.t, w.clock.Sleep(w.context(), 2*time.Hour))
	w.command(func(e *pipeline.Engine, p plan.Plan) {
		found, err = gc.GC(w.context(), e.Scanner(), history.Scope{Job: p.Name, Plan: &p}, gc.GCOptions{Remove: true, Prune: true}, &history.Activity{})
	})
	return found, err
}

// prune is a tryPrune that must succeed, report what it has freed, and leave nothing for verify to find.
func (w *mirrorWorld) prune() {
	w.t.Helper()
	_, unreported := tally(w.mirror.RecordSizes(), "")
	found, err := w.tryPrune()
	must(w.t, err)
	for _, l := range found {
		if l.Kind == "records" {
			unreported -= int(l.Bytes)
		}
	}
	if _, left := tally(w.mirror.RecordSizes(), ""); left != unreported {
		w.t.Errorf("%d bytes of records are left, but gc's report leaves %d", left, unreported)
	}

	w.command(func(e *pipeline.Engine, p plan.Plan) {
		v, err := verify.Verify(w.context(), e.Scanner(), history.Scope{Job: p.Name, Plan: &p}, verify.VerifyOptions{}, &history.Activity{})
		if err != nil || len(v.Problems) > 0 {
			w.t.Errorf("verify: %+v, %v", v.Problems, err)
		}
	})
}

func TestPrunedMirrorStaysAtASteadySize(t *testing.T) {
	t.Parallel()
	single := newShop(t, byLog)
	single.onlyTable("orders")

	single.tradeAndSync(42) // enough for a run index
	many := newShopWithBase(t)
	many.runUntilSecondBase()

	for _, w := range []*mirrorWorld{single, many} {
		w.prune()
		records, files := w.mirror.RecordSizes(), w.fileSizes(state)

		w.tradeAndSync(2)
		w.prune()
		if now := w.mirror.RecordSizes(); len(now) != len(records) {
			t.Errorf("the records have changed from %v to %v", records, now)
		}
		if now := w.fileSizes(state); len(now) != len(files) {
			t.Errorf("the state has changed from %v to %v", files, now)
		}

		inMirror, _ := tally(records, "/base-")
		inState, _ := tally(files, "/bases/")
		if inMirror > 1 || inState > 1 {
			t.Errorf("%d bases remain at the destination, and %d in the state", inMirror, inState)
		}
	}
}

func TestPrunedMirrorStillNoticesLosses(t *testing.T) {
	t.Parallel()
	w := newShop(t, byLog)
	addQuietTables(w, 2, 0)
	w.tradeAndSync(3)
	w.prune()

	must(t, w.mirror.Edit("quiet0", func(table *memtable.Table) { table.Rows = nil }))
	must(t, w.mirror.Drop("orders"))
	w.sync("emptied")

	// The first run stays for quiet1, while the run that has repaired its other tables goes.
	w.source.Insert("quiet0", row{"id": "2", "version": "2"})
	w.tradeAndSync(2)
	w.prune()
	w.loseState()
	w.tradeAndSync(1)
	if w.copies() > 0 {
		t.Errorf("a table was copied again:\n%s", w.log)
	}
}

func TestPrunedMirrorKeepsTheOwnerOfAnEmptyTable(t *testing.T) {
	t.Parallel()
	w := newShop(t, byLog)
	w.source.Create("unused", "id int32 key")
	w.tradeAndSync(3)
	w.prune()
	if manifests, _ := tally(w.mirror.RecordSizes(), "unused _manifest"); manifests != 1 {
		t.Errorf("the table has %d manifests, want 1", manifests)
	}
}

func TestPruneSurvivesAKillAtEveryOperation(t *testing.T) {
	t.Parallel()
	w := newShop(t, byLog)
	w.tradeAndSync(3)

	for _, f := range w.forksDuring(w.prune) {
		f.fork().tradeAndSync(1)
		f.prune()
		if got, want := f.mirror.RecordSizes(), w.mirror.RecordSizes(); !maps.Equal(got, want) {
			t.Fatalf("the records are %v, want %v", got, want)
		}
	}
}

// forksDuring returns the worlds that a kill before each modifying operation of a command leaves.
func (w *mirrorWorld) forksDuring(command func()) (killed []*mirrorWorld) {
	var previous vfs.Op
	w.mem.OnOp(func(op vfs.Op) vfs.Fault {
		if !op.Modifies() && !modifiesDatabase(op) {
			return vfs.Fault{}
		}

		if !leavesSameState(previous) {
			killed = append(killed, w.fork())
		}
		previous = op
		return vfs.Fault{}
	})
	command()
	w.mem.OnOp(nil)
	return killed
}

// TestOldJournalNeverRepeatsAPrunedRun restores the state and spools from each moment of a run.
func TestOldJournalNeverRepeatsAPrunedRun(t *testing.T) {
	t.Parallel()
	w := newShop(t, byLog)
	addQuietTables(w, 1, 0) // the records of the run's predecessor stay
	w.sync()
	backups := w.forksDuring(func() { w.tradeAndSync(1) })
	w.tradeAndSync(2)
	w.prune()

	first, step := sampleOperations(3)
	for i := first - 1; i < len(backups); i += step {
		old := backups[i]
		old.source, old.mirror, old.clock = w.source.Clone(), w.mirror.Clone(), w.clock.fork()
		old.sync()
		old.tradeAndSync(1)
	}
}

// TestStalledProcessNeverRepeatsAPrunedRun stops a process at a request. Meanwhile, another host commits
// later runs and prunes. That host has a copy of the stalled run, or has taken its slot with another.
func TestStalledProcessNeverRepeatsAPrunedRun(t *testing.T) {
	t.Parallel()
	const atMark, atCommit = "swap .clinkctl/key-", "mirror commit"
	for _, c := range []struct {
		request   string
		hasCopy   bool
		laterRuns int
		fault     vfs.Fault
	}{
		{request: atMark, laterRuns: 1},
		{request: atMark, laterRuns: 3},
		{request: atMark, laterRuns: 3, fault: vfs.Fail(errLostReply)},
		{request: atMark, laterRuns: 1, hasCopy: true},
		{request: atCommit, laterRuns: 2, hasCopy: true, fault: vfs.Fail(errLostRequest)},
	} {
		t.Run(c.request, func(t *testing.T) {
			w := newShop(t, byLog)
			w.sync()
			trade(w)
			other, stalled := w.fork(), false

			w.mem.OnOp(func(op vfs.Op) vfs.Fault {
				if stalled || !strings.Contains(op.Path, c.request) {
					return vfs.Fault{}
				}
				stalled = true
				if c.hasCopy {
					other = w.fork()
				}
				must(t, other.clock.Sleep(t.Context(), time.Minute))
				other.sync()
				other.tradeAndSync(c.laterRuns)
				other.prune()

				for range c.laterRuns {
					trade(w)
				}
				w.mirror.Assume(other.mirror)
				must(t, w.clock.Sleep(t.Context(), 3*time.Hour))
				return c.fault
			})
			w.try()
			if !stalled {
				t.Fatal("the run has not made the request")
			}

			w.checkEqual()
			w.sync()
			w.tradeAndSync(1)
			w.prune()
		})
	}
}

func TestPruneRemovesBasesFromSharedState(t *testing.T) {
	t.Parallel()
	w := newShop(t, byLog)
	w.bucket = objectstest.New()
	addQuietTables(w, tablesForBase, 0)
	w.runUntilSecondBase()

	w.prune()
	if bases, err := w.bucket.List(t.Context(), "job/bases"); err != nil || len(bases) != 1 {
		t.Errorf("the state has the bases %v, want one: %v", bases, err)
	}
	w.tradeAndSync(1)
}
