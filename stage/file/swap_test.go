package file_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/file"
)

func noErrors(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func setArtifact(run runstate.Token) runstate.Artifact {
	return runstate.Artifact{Run: run, Attempt: 1, Checkpoint: 1, Folder: "a=1", Ext: "csv"}
}

func setFiles(run runstate.Token) []string {
	return []string{runstate.ManifestName(run), setArtifact(run).Name()}
}

// openSet opens the set of runB, or that of runA, which supersedes it.
func openSet(t *testing.T, fsys vfs.FS, run runstate.Token) stage.Sink {
	s, err := file.Backend(fsys, random(1)).Open(t.Context(), stage.Place{To: memTo, Set: true, Run: run}, true)
	noErrors(t, err)
	if run == runA {
		s.(stage.Set).Supersede(runB, setFiles(runB))
	}
	return s
}

// beforeSwap returns a file system on which runB is visible and runA lacks only Appear.
func beforeSwap(t *testing.T) (mem *vfs.Mem, h runstate.Handle) {
	mem = vfs.NewMem(1)
	for _, run := range []runstate.Token{runB, runA} {
		s := openSet(t, mem, run)
		h = stageBytes(t, s, setArtifact(run), []byte(run))
		noErrors(t, s.(stage.Set).Ready(t.Context()), s.Publish(t.Context(), h), s.PutNote(t.Context(), runstate.ManifestName(run), nil))
		if run == runB {
			noErrors(t, s.(stage.Set).Appear(t.Context()))
		}
	}
	return mem, h
}

type noExchange struct{ vfs.FS }

func (noExchange) Exchange(_, _ string) error { return vfs.ErrUnsupported }

func TestSwapSurvivesFaultAtEveryOperation(t *testing.T) {
	start, h := beforeSwap(t)
	for _, atomic := range []bool{true, false} {
		for _, fault := range []vfs.Fault{vfs.Die(), vfs.Fail(syscall.EIO), vfs.FailAfter(syscall.EIO)} {
			for _, crash := range crashes {
				for k := 1; interruptSwap(t, start.Clone(), h, atomic, k, fault, crash.do); k++ {
				}
			}
		}
	}
}

// interruptSwap injects a fault at operation k, crashes and recovers. It reports whether k was reached.
func interruptSwap(t *testing.T, mem *vfs.Mem, h runstate.Handle, atomic bool, k int, fault vfs.Fault, crash func(*vfs.Mem)) bool {
	var fsys vfs.FS = mem
	if !atomic {
		fsys = noExchange{mem}
	}
	shows := func(files []string) bool {
		return slices.Equal(slices.Sorted(maps.Keys(visible(t, mem, memTo))), files)
	}
	s, n := openSet(t, fsys, runA), 0
	mem.OnOp(func(vfs.Op) vfs.Fault {
		n++
		if n == k {
			return fault
		}
		return vfs.Fault{}
	})
	err := s.(stage.Set).Appear(t.Context())
	mem.OnOp(nil)
	crash(mem)
	swapped := shows(setFiles(runA))
	if pending := shows(setFiles(runB)) || !atomic && shows(nil); !swapped && (err == nil || !pending) {
		t.Fatalf("operation %d (%v): readers see %q", k, err, visible(t, mem, memTo))
	}

	s = openSet(t, fsys, runA)
	noErrors(t, s.Publish(t.Context(), h))
	if swapped && k%2 == 0 { // either call must finish the deletion
		noErrors(t, s.Sweep(t.Context(), runA, nil))
	} else {
		noErrors(t, s.(stage.Set).Appear(t.Context()))
	}
	mem.LoseUnsynced()
	left := strings.Join(staged(t, mem, "/data"), " ")
	if !shows(setFiles(runA)) || strings.Contains(left, "gone-") || strings.Contains(left, "whole-") {
		t.Fatalf("operation %d: after recovery readers see %q, and hidden files are %s", k, visible(t, mem, memTo), left)
	}
	return n >= k
}

func TestSwapKeepsFileAddedAtLastMoment(t *testing.T) {
	mem, _ := beforeSwap(t)
	s, outside := openSet(t, mem, runA), mem.Outside()
	mem.OnOp(func(op vfs.Op) vfs.Fault {
		if op.Name == vfs.OpExchange {
			noErrors(t, vfs.WriteNew(outside, memTo+"/theirs", nil))
		}
		return vfs.Fault{}
	})
	kept := "/data/.clinkctl/set-to/gone-" + string(runB) + "/theirs"
	for _, err := range []error{s.(stage.Set).Appear(t.Context()), s.Sweep(t.Context(), runA, nil)} {
		if !errors.Is(err, stage.ErrUnlisted) || !strings.Contains(err.Error(), kept) {
			t.Errorf("got %v, want ErrUnlisted naming %s", err, kept)
		}
	}
	noErrors(t, mem.Remove(kept), s.(stage.Set).Appear(t.Context()))
}
