package pipeline_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// newEarlyShop is newLargeShop with batches so small that slices are loaded while they are staged.
func newEarlyShop(t *testing.T) *mirrorWorld {
	w := newLargeShop(t)
	w.to["memtable"] = settings{"batch_rows": 2}
	return w
}

func TestEarlyLoadsAreExactBesideAnApplication(t *testing.T) {
	t.Parallel()
	rounds := uint64(8)
	if *long {
		rounds = 300
	}

	for round := range rounds {
		t.Run(fmt.Sprint("seed ", *seed, "+", round), func(t *testing.T) {
			w := newEarlyShop(t)
			w.job["subtasks"] = 1 + int(round%3)
			random := rand.New(rand.NewPCG(*seed, round))
			write := func(step int) {
				for i := random.IntN(4); i > 0 && step < 10; i-- {
					writeAtRandom(w, random)
				}
			}

			w.syncInSteps(write)
			w.syncInSteps(write, "big")
			w.sync()
		})
	}
}

func TestFailedEarlyLoadIsRepeated(t *testing.T) {
	w := newEarlyShop(t)
	var armed atomic.Bool
	w.mem.OnOp(func(op vfs.Op) vfs.Fault {
		if strings.Contains(op.Path, "mirror upsert") && armed.CompareAndSwap(true, false) {
			return vfs.Fail(errLostReply)
		}
		return vfs.Fault{}
	})

	steps := w.syncInSteps(atStep(1, func() { armed.Store(true) }))
	if armed.Load() || steps != 4 || strings.Contains(w.log, "WARN") {
		t.Errorf("want four steps without a warning, although a request has failed:\n%s", w.log)
	}
	w.checkEqual()
}
