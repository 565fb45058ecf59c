package pipeline_test

import (
	"syscall"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/retention"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// TestForgetOnFullDisk deletes exports while nothing can be created, and is interrupted at every deletion.
func TestForgetOnFullDisk(t *testing.T) {
	w, p := olderRuns(t, "x", "y", "z")
	for stop, done := 1, false; !done; stop++ {
		w := w.fork()
		seen := 0
		retrying := false
		w.mem.OnOp(func(op vfs.Op) vfs.Fault {
			switch op.Name {
			case vfs.OpCreate, vfs.OpWrite, vfs.OpAllocate, vfs.OpMkdir:
				return vfs.Fail(syscall.ENOSPC)
			case vfs.OpLink, vfs.OpRemove:
				seen++
			}
			if seen >= stop && !retrying {
				return vfs.Fail(syscall.EIO)
			}
			return vfs.Fault{}
		})
		_, err := w.forget(t, p, retention.Retention{Last: 1})
		if done = seen < stop; done && err != nil {
			t.Fatalf("%v\n%s", err, w.tree())
		}
		w.checkNoHalf(t)
		retrying = true
		if _, err := w.forget(t, p, retention.Retention{Last: 1}); err != nil {
			t.Fatalf("after operation %d: %v\n%s", stop, err, w.tree())
		}
		w.checkForgotten(t)
		w.mem.OnOp(nil)
		p.Sinks[0].To = "/out/x"
		if r := w.other().Run(t.Context(), p, "x", 0); outcome.WorstOf(r) != outcome.Done || !r[0].Already {
			t.Fatalf("after operation %d, the key is not committed: %s", stop, show(r))
		}
	}
}
