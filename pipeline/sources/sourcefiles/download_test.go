package sourcefiles

import (
	"context"
	"errors"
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
					ops++
					if ops == at {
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

// stalled sends all of a file, and fails instead of reporting its end.
type stalled string

func (s stalled) Download(_ context.Context, _ string, save func(io.ReaderAt) error) error {
	return save(s)
}

func (s stalled) ReadAt(p []byte, at int64) (int, error) {
	if n := copy(p, s[at:]); n < len(p) {
		return n, syscall.ECONNRESET
	}
	return len(p), nil
}

func TestDownloadOfFullSizeIsNotIncomplete(t *testing.T) {
	for content, recovered := range map[string]bool{
		delivery:                     true,
		"\x1f\x8b\x08\x08 gzip\x00":  true,
		"\x28\xb5\x2f\xfd zstd\x00":  true,
		"PK\x03\x04\x14\x00 zip\x00": true,
		"\xff\xfei\x00d\x00\n\x00":   true,
		"id\n1\n2\x00":               false,
	} {
		o := stage.Object{Path: "sftp://u@host/a", Size: int64(len(content))}
		copies := Copies{FS: vfs.NewMem(0), Dir: "/copies", Scheme: "sftp"}
		if err := copies.Add(t.Context(), stalled(content), o); !errors.Is(err, syscall.ECONNRESET) {
			t.Fatalf("%q: got %v", content, err)
		}
		if err := copies.Recover(); err != nil {
			t.Fatal(err)
		}
		got, _ := vfs.ReadFile(copies.FS, copies.Path(o.Path))
		warnings, err := copies.Leftovers([]string{o.Path})
		asksToMove := len(warnings) == 1 && strings.Contains(warnings[0].Remedy, "move the file to "+copies.Path(o.Path))
		if err != nil || (string(got) == content && warnings == nil) != recovered || asksToMove == recovered {
			t.Errorf("%q: got %q, %v, %v", content, got, warnings, err)
		}
	}
}
