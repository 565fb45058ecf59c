package pipeline_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// In newLargeShop, the first step has one transaction. Each later one has three loaders, which take one
// row each, and commit before the run's own transaction.

func (w *mirrorWorld) deleteSecondSlice() {
	for id := rowsPerStep + 1; id <= 2*rowsPerStep; id++ {
		w.source.Delete("big", row{"id": fmt.Sprint(id)})
	}
}

func TestSubtasksSetTheTransactionsOfASlice(t *testing.T) {
	for subtasks, want := range map[any]int{nil: 13, 1: 4, 2: 7} {
		for _, alone := range []bool{false, true} {
			t.Run(fmt.Sprint(subtasks, alone), func(t *testing.T) {
				t.Parallel()
				w := newShop(t, byLog)
				if alone {
					w.onlyTable("big")
				} else {
					w.sync()
				}
				w.addLargeTable(4 * rowsPerStep)
				if subtasks != nil {
					w.job["subtasks"] = subtasks
				}

				commits := 0
				w.mem.OnOp(func(op vfs.Op) vfs.Fault {
					if isMirrorCommit(op) {
						commits++
					}
					return vfs.Fault{}
				})
				w.expect(w.try(), outcome.Done)
				if commits != want {
					t.Errorf("four steps took %d transactions, want %d", commits, want)
				}
			})
		}
	}
}

func TestRowsOfLoadersOutliveTheirRun(t *testing.T) {
	w := newLargeShop(t).killedAtCommit(4)
	if got := len(w.mirrored("big")); got != rowsPerStep+2 {
		t.Fatalf("the mirror has %d rows, want those of one step and two loaders", got)
	}
	w.deleteSecondSlice()
	w.fork().sync()

	w.loseHost()
	w.sync(readsAgain)
	if w.copies() > 0 {
		t.Errorf("the copy has started over:\n%s", w.log)
	}
}

// The first host stalls after its decision, and loses only the transaction that holds its receipt.
func TestLoadersCannotCommitAfterAFence(t *testing.T) {
	w := newLargeShop(t)
	stalled := false
	w.mem.OnOp(func(op vfs.Op) vfs.Fault {
		if stalled || !strings.Contains(op.Path, "swap upsert/loaders") {
			return vfs.Fault{}
		}
		stalled = true

		w.deleteSecondSlice()
		other := w.fork()
		other.loseHost()
		other.sync(readsAgain)
		w.mirror.Assume(other.mirror)
		return vfs.Fault{}
	})

	// The other host must not advance the record with loaders of its own.
	w.trySteps(atStep(1, func() { w.job["subtasks"] = 1 }))
	if !stalled {
		t.Fatal("no loader has tried to commit")
	}
	w.sync()
}
