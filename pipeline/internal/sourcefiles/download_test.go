package sourcefiles

import (
	"context"
	"io"
	"strings"
	"syscall"
	"testing"

	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

const delivery = "id\n1\n2\n"

// handle records whether a download has allowed its file to be closed.
type handle struct{ closed bool }

func (h *handle) Download(_ context.Context, _ string, save func(io.ReaderAt) error) error {
	err := save(strings.NewReader(delivery))
	h.closed = err == nil
	return err
}

func TestCopyIsDurableBeforeTheFileIsClosed(t *testing.T) {
	o := stage.Object{Path: "sftp://u@host/~/out/a.csv", Size: int64(len(delivery))}
	for _, fault := range []vfs.Fault{vfs.Die(), vfs.Fail(syscall.ENOSPC)} {
		for at, reached := 1, true; reached; at++ {
			for seed := range uint64(30) {
				mem, ops := vfs.NewMem(seed), 0
				mem.OnOp(func(vfs.Op) vfs.Fault {
					if ops++; ops == at {
						return fault
					}
					return vfs.Fault{}
				})
				var h handle
				copies := Copies{FS: mem.Process(), Dir: "/copies", Scheme: "sftp"}
				err := copies.Add(t.Context(), &h, o)
				if reached = ops >= at; !reached && err != nil {
					t.Fatal(err)
				}
				mem.OnOp(nil)
				mem.PowerLoss()
				copies.FS = mem
				if err := copies.Recover(); err != nil {
					t.Fatal(err)
				}
				got, err := vfs.ReadFile(mem, copies.Path(o.Path))
				if (h.closed || err == nil) && string(got) != delivery {
					t.Fatalf("fault at %d, seed %d, closed %t: the copy is %q, %v", at, seed, h.closed, got, err)
				}
			}
		}
	}
}
