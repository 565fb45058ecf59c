package pipeline_test

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// begin begins a run of the key k, which stops before anything is read. It gives what has stopped it, too.
func begin(t *testing.T, w *world) (runstate.Token, chan struct{}) {
	t.Helper()
	e, _ := w.process()
	stop := make(chan struct{})
	close(stop)
	e.Stop = stop
	first := e.Run(t.Context(), w.plan(), "k", 0)
	if first[0].Code != outcome.Incomplete {
		t.Fatal(show(first))
	}
	return first[0].Run, stop
}

// A process that waits for a run's lock and is asked to stop answers at once that the run is held.
func TestAStopEndsTheWaitForALock(t *testing.T) {
	w := newWorld(t, 1, 24)
	id, stop := begin(t, w)
	other, p := w.process()
	lock, err := runstate.TakeLock(p, state+"/job/"+string(id))
	must(t, err)
	defer func() { must(t, lock.Release()) }()

	other.Wait, other.Stop = time.Hour, stop
	before := w.clock.Now()
	for _, r := range [][]outcome.Result{other.Run(t.Context(), w.plan(), "k", 0), other.Resume(t.Context(), nil, run.ResumeOptions{})} {
		if outcome.WorstOf(r) != outcome.Locked {
			t.Error(show(r))
		}
	}
	if waited := w.clock.Now().Sub(before); waited > time.Minute {
		t.Errorf("it waited %v", waited)
	}
}

// beforeLock is a file system in which something happens before a run is locked.
type beforeLock struct {
	vfs.FS
	dir  string
	once func()
}

func (f beforeLock) Lock(name string) (vfs.Locked, error) {
	if strings.HasPrefix(name, f.dir) {
		f.once()
	}
	return f.FS.Lock(name)
}

// A run that another process ends after its journal was read, and before it is locked, is one that was committed before.
func TestARunEndsBeforeItIsLocked(t *testing.T) {
	w := newWorld(t, 1, 24)
	run, _ := begin(t, w)
	other, p := w.process()
	dir := state + "/job/" + string(run)
	journal := dir + "/journal"
	open, err := vfs.ReadFile(p, journal)
	must(t, err)
	holder, _ := w.process()
	if r := holder.Run(t.Context(), w.plan(), "k", 0); r[0].Code != outcome.Done || r[0].Already {
		t.Fatal(show(r))
	}
	must(t, p.Rename(journal, journal+"-ended"))
	must(t, write(p, journal, string(open))) // as it was while the holder was at work
	other.FS = beforeLock{p, dir, sync.OnceFunc(func() {
		must(t, errors.Join(p.Remove(journal), p.Rename(journal+"-ended", journal)))
	})}
	if r := other.Run(t.Context(), w.plan(), "k", 0); r[0].Code != outcome.Done || !r[0].Already {
		t.Error(show(r))
	}
}
