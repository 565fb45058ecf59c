package pipeline_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

// newLongShop returns a world whose spool has many batches.
func newLongShop(t *testing.T, l load) *mirrorWorld {
	w := newShop(t, l)
	w.to["memtable"] = settings{"batch_rows": 20}
	for id := 3; id <= 198; id++ {
		w.source.Insert("items", row{"id": fmt.Sprint(id), "name": strings.Repeat("x", 2000), "version": "1"})
	}
	return w
}

// watchOverall runs the job, and returns its progress at each request to the mirror and in the end. If
// steps is not 0, it stops the command after that many runs.
func watchOverall(w *mirrorWorld, steps int) (seen []pipeline.Overall) {
	w.command(func(e *pipeline.Engine, p pipeline.Plan) {
		var mu sync.Mutex
		sample := func() {
			mu.Lock()
			defer mu.Unlock()
			if o := e.Progress.Snapshot().Overall; o != nil {
				seen = append(seen, *o)
			}
		}

		c := e.Catalog.(tableCatalog)
		c.backend = w.mirror.Backend(memtable.Client{Random: w.random, Now: w.clock.Now, Intercept: func(_ memtable.Call, send func() error) error {
			sample()
			return send()
		}})
		e.Catalog = c

		stop := make(chan struct{})
		e.Stop = stop
		e.OnLeft = func(pipeline.Result) {
			steps--
			if steps == 0 {
				close(stop)
			}
		}

		e.Run(w.t.Context(), p, "", 0)
		sample()
	})

	isRising := slices.IsSortedFunc(seen, func(a, b pipeline.Overall) int { return int(a.Percent - b.Percent) })
	if len(seen) == 0 || !isRising {
		w.t.Fatalf("the progress was %v\n%s", slices.Compact(seen), w.log)
	}
	return slices.Compact(seen)
}

func TestProgressOfALoad(t *testing.T) {
	for _, l := range []load{byLog, byCursor, byReplace} {
		t.Run(l.name, func(t *testing.T) {
			seen := watchOverall(newLongShop(t, l), 0)

			isHalfLoaded := func(o pipeline.Overall) bool {
				return o.Phase == pipeline.PhaseLoading && o.Percent > 65 && o.Percent < 85
			}
			end := pipeline.Overall{Phase: pipeline.PhaseDone, Percent: 100, Read: 1, Loaded: 1, RowsRead: 200, RowsLoaded: 200}
			if !slices.ContainsFunc(seen, isHalfLoaded) || seen[len(seen)-1] != end {
				t.Errorf("the progress was %v", seen)
			}
		})
	}
}

func TestProgressOfACopyInSteps(t *testing.T) {
	w := newLongShop(t, byLog)
	w.job["commit"] = "checkpoint"
	w.job["step_bytes"] = "32KiB"

	first := watchOverall(w, 3)
	stopped := first[len(first)-1]
	if stopped.Phase != pipeline.PhaseCatchingUp || stopped.Percent < 20 || stopped.Percent > 80 {
		t.Errorf("the first command's progress was %v", first)
	}

	// The small table is complete, so it no longer counts.
	second := watchOverall(w, 0)
	end := second[len(second)-1]
	if second[0].Percent < stopped.Percent-1 || end.Percent != 100 || stopped.RowsLoaded+end.RowsLoaded != 200 {
		t.Errorf("after %v, the second command's progress was %v", stopped, second)
	}
	w.checkEqual()
}
