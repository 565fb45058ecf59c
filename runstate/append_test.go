package runstate_test

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/objects"
	"github.com/clinkctl/clinkctl/runstate/objects/objectstest"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// wideRun returns the records of a run with n subtasks, each of which has a split and a unit.
func wideRun(n int) (start, units, finishes []runstate.Record) {
	first := begun()
	first.Begun.Splits = nil
	for i := range n {
		first.Begun.Splits = append(first.Begun.Splits, runstate.Split{Part: "/a", To: 10})
		units = append(units, unit(1, i, 1, cover(i, 0, 10, true)))
		finishes = append(finishes, finished(0, i, 1), finished(1, i, 1))
	}
	return []runstate.Record{first, attempt(1, n)}, units, finishes
}

// Every release refuses a journal that has a whole line after a torn one.
func TestPowerLossTearsOnlyTheLastLineOfABatch(t *testing.T) {
	start, units, finishes := wideRun(60)
	m := machine(t)
	j := tell(t, m, start)
	var syncing []*vfs.Mem
	m.OnOp(func(op vfs.Op) vfs.Fault {
		if op.Name == vfs.OpSync {
			syncing = append(syncing, m.Clone())
		}
		return vfs.Fault{}
	})
	ok(t, j.AppendAll(slices.Concat(units, []runstate.Record{decided(runstate.Commit)}, finishes)))
	m.OnOp(nil)
	if pages := len(read(t, m, dir+"/journal"))/4096 + 1; len(syncing) > pages+2 {
		t.Errorf("%d syncs for %d pages", len(syncing), pages)
	}
	for i, before := range syncing {
		for seed := range uint64(16) {
			lost := before.Clone()
			lost.Reseed(seed)
			lost.PowerLoss()
			if _, err := runstate.Read(lost.Process(), dir); err != nil {
				t.Fatalf("sync %d, seed %d: %v", i, seed, err)
			}
		}
	}
}

func TestBatchesRefuseWhatSingleRecordsWould(t *testing.T) {
	for name, c := range map[string]struct{ before, batch []runstate.Record }{
		"a file finished twice":   {commit, []runstate.Record{finished(0, 0, 1), finished(0, 0, 1)}},
		"a range covered twice":   {reading, []runstate.Record{unit(1, 0, 1, cover(0, 0, 100, true)), unit(1, 1, 1, cover(0, 40, 100, true))}},
		"a checkpoint used twice": {reading, []runstate.Record{unit(1, 0, 1, cover(0, 0, 100, true)), unit(1, 0, 1, cover(1, 10, 50, true))}},
		"a unit after an abort":   {reading, []runstate.Record{decided(runstate.Abort), unit(1, 0, 1, cover(0, 0, 100, true))}},
	} {
		m := machine(t)
		if err := tell(t, m, c.before).AppendAll(c.batch); err == nil {
			t.Errorf("%s is accepted", name)
		}
		if lines := strings.Count(string(read(t, m, dir+"/journal")), "\n"); lines != len(c.before)+1 {
			t.Errorf("%s: the journal has %d lines, want %d", name, lines, len(c.before)+1)
		}
	}
}

// slowStore counts the objects that it creates, each of which takes 30 ms.
type slowStore struct {
	runstate.Objects
	created int
}

func (s *slowStore) Create(ctx context.Context, name string, data []byte) error {
	time.Sleep(30 * time.Millisecond)
	s.created++
	return s.Objects.Create(ctx, name, data)
}

func TestOneRequestCarriesAllWaitingRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, units, finishes := wideRun(200)
		store := &slowStore{Objects: objectstest.New()}
		fsys := objects.New(store, objects.Env{Random: rand.Reader, Now: time.Now})
		const dir = "/job/run"
		j, err := runstate.Begin(fsys, dir, *start[0].Begun, options)
		ok(t, err)
		ok(t, j.Append(start[1]))
		for _, records := range [][]runstate.Record{units, {decided(runstate.Commit)}, finishes} {
			store.created = 0
			var appending sync.WaitGroup
			for _, r := range records {
				appending.Go(func() {
					if err := j.Append(r); err != nil {
						t.Error(err)
					}
				})
			}
			appending.Wait()
			if store.created > 2 { // the first record does not wait
				t.Errorf("%d requests for %d records", store.created, len(records))
			}
		}
		view, err := runstate.Read(fsys, dir)
		ok(t, err)
		if got := len(view.State.Finished); got != len(finishes) {
			t.Errorf("%d of %d files are finished", got, len(finishes))
		}
	})
}
