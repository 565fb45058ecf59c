package pipeline_test

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runindex"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/objects/objectstest"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// jobHistory is a job with many runs, the first of them keyless.
type jobHistory struct {
	*world
	store *objectstest.Memory // nil for local state
	job   plan.Plan
	first runstate.Token
	runs  int
}

func newHistory(t *testing.T, shared bool, runs int) *jobHistory {
	h := &jobHistory{world: newWorld(t, *seed, 2)}
	h.job = h.plan()
	h.job.Sinks, h.job.Subtasks = h.job.Sinks[:1], 1
	if shared {
		h.store = objectstest.New()
	}
	h.first = h.export(t, "").Run
	h.grow(t, runs-1)
	return h
}

func withBothStates(t *testing.T, test func(t *testing.T, shared bool)) {
	t.Run("local", func(t *testing.T) { test(t, false) })
	t.Run("objects", func(t *testing.T) { test(t, true) })
}

func (h jobHistory) clone() *jobHistory {
	h.world = h.fork()
	if h.store != nil {
		h.store = h.store.Clone()
	}
	return &h
}

func (h *jobHistory) start() *pipeline.Engine {
	if h.store != nil {
		return h.elsewhere(h.store)
	}
	return h.engine(h.mem.Process())
}

func (h *jobHistory) export(t *testing.T, key string) outcome.Result {
	t.Helper()
	r := h.start().Run(t.Context(), h.job, key, 0)
	if outcome.WorstOf(r) != outcome.Done {
		t.Fatalf("key %q: %s", key, show(r))
	}
	return r[len(r)-1]
}

func (h *jobHistory) grow(t *testing.T, runs int) {
	t.Helper()
	for range runs {
		h.runs++
		h.export(t, time.Date(2026, 1, h.runs, 0, 0, 0, 0, time.UTC).Format(time.DateOnly))
	}
}

// lateKey precedes the keys of grow, so the next of those finishes its interrupted run.
const lateKey = "2025-12-31"

// skew gives the next run an ID older than all others.
func (h *jobHistory) skew() { h.clock.now = h.clock.now.Add(-24 * time.Hour) }

func incompleteRuns(t *testing.T, read func(string) ([]runstore.Entry, error)) (ids []runstate.Token) {
	t.Helper()
	runs, err := read("job")
	must(t, err)
	for _, r := range runs {
		if r.Err != nil || r.View.State.Ended == nil {
			ids = append(ids, r.Run)
		}
	}
	return ids
}

// check verifies that the index hides neither an incomplete run nor the keyless export.
func (h *jobHistory) check(t *testing.T) {
	t.Helper()
	e := h.start()
	if got, want := incompleteRuns(t, e.Store().RecentRuns), incompleteRuns(t, e.Store().Runs); !slices.Equal(got, want) {
		t.Fatalf("incomplete runs: got %v, want %v", got, want)
	}
	h.grow(t, 1)
	if left := incompleteRuns(t, e.Store().Runs); len(left) > 0 {
		t.Fatalf("the next run did not finish %v", left)
	}
	if r := h.export(t, ""); !r.Already || r.Run != h.first {
		t.Fatalf("run %s repeated the keyless export %s", r.Run, h.first)
	}
}

// historySizes makes the next run build the index, and update it.
var historySizes = []int{runindex.Threshold - 1, runindex.Threshold + 2}

func TestIndexSurvivesCrashes(t *testing.T) {
	for _, size := range historySizes {
		h := newHistory(t, false, size)
		if _, err := h.mem.Outside().Stat(state + "/job/index"); (err == nil) != (size > runindex.Threshold) {
			t.Fatalf("index after %d runs: %v", size, err)
		}
		h.skew()
		for _, w := range h.atEveryOperation(func(e *pipeline.Engine) { e.Run(t.Context(), h.job, lateKey, 0) }) {
			for _, c := range crashes {
				at := *h
				at.world = w.fork()
				c.apply(at.world)
				at.check(t)
			}
		}
		_, err := h.mem.Outside().Stat(state + "/job/index")
		must(t, err)
	}
}

// A process with a slow clock stalls at each request while others advance the index, and then dies
// with an incomplete run. Alternatively it dies at that request.
func TestIndexSurvivesRacesInObjectStore(t *testing.T) {
	for _, size := range historySizes {
		base := newHistory(t, true, size)
		base.skew()
		sweep(t, func(t *testing.T, k int) (met bool) {
			h := base.clone()
			h.store.OnOp(func(op objectstest.Op) objectstest.Fault {
				met = met || op.N == k
				return objectstest.Fault{Reply: op.N == k, Lost: op.N > k}
			})
			h.start().Run(t.Context(), h.job, lateKey, 0)
			h.store.OnOp(nil)
			h.check(t)
			h.export(t, lateKey)

			h = base.clone()
			stalled := &stopping{Memory: h.store, at: k, onStop: func() { h.grow(t, 2) }}
			h.elsewhere(unfinishing{stalled}).Run(t.Context(), h.job, lateKey, 0)
			h.check(t)
			return met
		})
	}
}

// unfinishing is a store that accepts only the first records of a journal.
type unfinishing struct{ runstate.Objects }

func (s unfinishing) Create(ctx context.Context, name string, data []byte) error {
	if strings.HasSuffix(name, "journal-1/000003") {
		return objectstest.ErrFault
	}
	return s.Objects.Create(ctx, name, data)
}

// listedStore counts the names that listings return.
type listedStore struct {
	*objectstest.Memory
	names *atomic.Int64
}

func (s listedStore) List(ctx context.Context, dir string) ([]string, error) {
	return s.ListAfter(ctx, dir, "")
}

func (s listedStore) ListAfter(ctx context.Context, dir, after string) ([]string, error) {
	names, err := s.Memory.List(ctx, dir)
	names = slices.DeleteFunc(names, func(name string) bool { return name <= after })
	s.names.Add(int64(len(names)))
	return names, err
}

// cost counts the state operations of a new run and a health check, plus the objects they list.
func (h *jobHistory) cost(t *testing.T, key string) int64 {
	var n atomic.Int64
	start := h.start
	h.mem.OnOp(func(op vfs.Op) vfs.Fault {
		if strings.HasPrefix(op.Path, state) {
			n.Add(1)
		}
		return vfs.Fault{}
	})
	defer h.mem.OnOp(nil)
	if h.store != nil {
		start = func() *pipeline.Engine { return h.elsewhere(listedStore{h.store, &n}) }
		h.store.OnOp(func(objectstest.Op) objectstest.Fault { n.Add(1); return objectstest.Fault{} })
		defer h.store.OnOp(nil)
	}
	h.expect(t, start().Run(t.Context(), h.job, key, 0), outcome.Done)
	incompleteRuns(t, start().Store().RecentRuns)
	return n.Load()
}

func TestIndexMakesCostIndependentOfHistory(t *testing.T) {
	for _, mode := range []string{"keys", "overwrite", "incremental"} {
		t.Run(mode, func(t *testing.T) {
			withBothStates(t, func(t *testing.T, shared bool) {
				h := newHistory(t, shared, 1)
				var costs []int64
				for i := range 80 {
					key := fmt.Sprint(i)
					switch mode {
					case "overwrite":
						key, h.job.Overwrite = fmt.Sprint(i%20), true
					case "incremental":
						key, h.job = "", incremental(h.job, plan.Incremental{})
						h.arrive(t, 2+i)
					}
					costs = append(costs, h.cost(t, key))
				}
				if early, late := costs[39], costs[79]; late > early+early/10 {
					t.Errorf("cost %d after 40 runs, %d after 80", early, late)
				}
			})
		})
	}
}

// A release without the index, or a restored backup, adds runs without registering them.
func TestIndexFindsUnregisteredRuns(t *testing.T) {
	withBothStates(t, func(t *testing.T, shared bool) {
		h := newHistory(t, shared, runindex.Threshold+2)
		h.clock.now = h.clock.now.Add(time.Minute)
		other, e := h.elsewhere(unfinishing{objectstest.New()}), h.start()
		other.Run(t.Context(), h.job, lateKey, 0)
		run := string(incompleteRuns(t, other.Store().Runs)[0])
		lines, err := vfs.ReadFile(other.FS, path.Join("/job", run, "journal"))
		must(t, err)
		dir := path.Join(e.State, "job", run)
		must(t, e.FS.Mkdir(dir))
		journal, err := runstate.Import(e.FS, dir, lines, runstate.Options{Now: h.clock.Now})
		must(t, err)
		must(t, journal.Close())
		h.check(t)
	})
}

func TestIndexIsRebuiltAfterDamage(t *testing.T) {
	base := newHistory(t, true, runindex.Threshold+2)
	for _, name := range base.store.Names() {
		if strings.Contains(name, "index/versions") || strings.HasSuffix(name, "index/latest") {
			h := base.clone()
			must(t, h.store.Replace(t.Context(), name, []byte("99")))
			h.check(t)
			if runs, err := h.start().Store().RecentRuns("job"); err != nil || len(runs) > 3 {
				t.Errorf("after damage to %s: %d recent runs, %v", name, len(runs), err)
			}
		}
	}
}

func TestIndexKeepsLatestSuccess(t *testing.T) {
	withBothStates(t, func(t *testing.T, shared bool) {
		h := newHistory(t, shared, 2)
		success := h.export(t, "good").Run
		h.job.MinRows = 100
		for range runindex.Threshold + 2 {
			h.start().Run(t.Context(), h.job, "bad", 0)
		}
		runs, err := h.start().Store().RecentRuns("job")
		must(t, err)
		if len(runs) != 3 || runs[0].Run != success || runs[2].View.State.Ended.Outcome != runstate.Aborted {
			t.Fatalf("got %v, want %s and two aborted runs", runs, success)
		}
	})
}

func TestIndexOmitsQuarantinedRuns(t *testing.T) {
	h := newHistory(t, true, runindex.Threshold+2)
	h.elsewhere(unfinishing{h.store}).Run(t.Context(), h.job, "damaged", 0)
	run := incompleteRuns(t, h.start().Store().RecentRuns)[0]
	must(t, h.store.Replace(t.Context(), path.Join("job", string(run), "journal-1/000002"), []byte("bad\nlines\n")))
	if r, aside := h.start().Operator().AbandonDamaged(t.Context(), run, "test"); aside == nil {
		t.Fatal(show([]outcome.Result{r}))
	}
	h.check(t)
	h.export(t, "damaged")
}
