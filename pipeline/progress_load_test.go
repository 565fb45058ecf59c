package pipeline_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

// newWorldOfRows returns a world whose tables share 40 rows.
func newWorldOfRows(t *testing.T, l load, tables ...string) *mirrorWorld {
	w := newMirrorWorld(t, l)
	for _, table := range tables {
		w.source.Create(table, "id int32 key", "version int64 not null")
		for id := range 40 / len(tables) {
			w.source.Insert(table, row{"id": fmt.Sprint(id), "version": fmt.Sprint(id + 1)})
		}
	}
	return w
}

// watchOverall runs the job, and returns its progress at each write to the mirror and in the end. If
// steps is not 0, it stops the command after that many runs.
func watchOverall(w *mirrorWorld, steps int) (seen []outcome.Overall) {
	w.command(func(e *pipeline.Engine, p plan.Plan) {
		var mu sync.Mutex
		sample := func() {
			mu.Lock()
			defer mu.Unlock()
			if o := e.Progress.Snapshot().Overall; o != nil {
				seen = append(seen, *o)
			}
		}

		c := e.Catalog.(tableCatalog)
		c.backend = w.mirror.Backend(memtable.Client{Random: w.random, Now: w.clock.Now, Intercept: func(call memtable.Call, send func() error) error {
			if call.Name == "upsert" {
				sample()
			}
			return send()
		}})
		e.Catalog = c

		stop := make(chan struct{})
		e.Stop = stop
		e.OnLeft = func(outcome.Result) {
			steps--
			if steps == 0 {
				close(stop)
			}
		}

		for _, r := range e.Run(w.context(), p, "", 0) {
			w.t.Log(r.Code, r.Error)
		}
		sample()
	})

	isRising := slices.IsSortedFunc(seen, func(a, b outcome.Overall) int { return int(a.Percent - b.Percent) })
	if len(seen) == 0 || !isRising {
		w.t.Fatalf("the progress was %v\n%s", slices.Compact(seen), w.log)
	}
	return slices.Compact(seen)
}

func TestProgressOfALoad(t *testing.T) {
	for _, l := range []load{byLog, byCursor, byReplace, byUpsert} {
		t.Run(l.name, func(t *testing.T) {
			seen := watchOverall(newWorldOfRows(t, l, "a", "b", "c", "d"), 0)

			isHalfLoaded := func(o outcome.Overall) bool {
				return o.Phase == outcome.PhaseLoading && o.Percent > 60 && o.Percent < 90
			}
			end := outcome.Overall{Phase: outcome.PhaseDone, Percent: 100, Read: 1, Loaded: 1, RowsRead: 40, RowsLoaded: 40}
			if !slices.ContainsFunc(seen, isHalfLoaded) || seen[len(seen)-1] != end {
				t.Errorf("the progress was %v", seen)
			}
		})
	}
}

func TestProgressOfACopyInSteps(t *testing.T) {
	w := newWorldOfRows(t, byLog, "a", "b")
	w.job["commit"] = "checkpoint"
	w.job["step_bytes"] = "5KiB"

	first := watchOverall(w, 3)
	stopped := first[len(first)-1]
	if stopped.Phase != outcome.PhaseCatchingUp || stopped.Percent < 20 || stopped.Percent > 80 {
		t.Errorf("the first command's progress was %v", first)
	}

	second := watchOverall(w, 0)
	end := second[len(second)-1]
	if second[0].Percent < stopped.Percent || end.Percent != 100 || stopped.RowsLoaded+end.RowsLoaded != 40 {
		t.Errorf("after %v, the second command's progress was %v", stopped, second)
	}
	w.checkEqual()
}
