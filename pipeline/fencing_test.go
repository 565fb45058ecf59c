package pipeline_test

import (
	"bytes"
	"context"
	"path"
	"strings"
	"sync"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/objects/objectstest"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// stallingSink calls stall before it writes a mark, claim or tombstone.
type stallingSink struct {
	stage.Directory
	stall func()
}

func (s stallingSink) PutNote(ctx context.Context, name string, data []byte) error {
	if strings.Contains(name, "/key-") {
		s.stall()
	}
	return s.Directory.PutNote(ctx, name, data)
}

// stallAt makes e run meanwhile before its nth write of a slot.
func stallAt(e *pipeline.Engine, nth int, meanwhile func()) *pipeline.Engine {
	c := e.Catalog.(catalog)
	c.wrap = func(s stage.Sink) stage.Sink {
		return stallingSink{s.(stage.Directory), func() {
			nth--
			if nth == 0 {
				meanwhile()
			}
		}}
	}
	e.Catalog = c
	return e
}

func TestStalledOwnerKeepsSuccessorsFiles(t *testing.T) {
	w, store := newWorld(t, 1, sweepRows), objectstest.New()
	first := w.elsewhere(store)
	stopAt(first, func(r runstate.Record) bool { return r.Attempt != nil })
	w.expect(t, first.Run(t.Context(), w.plan(), "k", 0), outcome.Incomplete)
	stalled := w.elsewhere(store)
	stalled.OnRecord = func(_ *runstate.State, r runstate.Record) {
		if r.Attempt != nil {
			next := w.elsewhere(store)
			stopAt(next, isDecision)
			w.expect(t, next.Run(t.Context(), w.plan(), "k", 0), outcome.Incomplete)
		}
	}
	w.expect(t, stalled.Run(t.Context(), w.plan(), "k", 0), outcome.Locked)
	w.expect(t, w.elsewhere(store).Run(t.Context(), w.plan(), "k", 0), outcome.Done)
	w.checkWhole(t, sourceRows(sweepRows))
}

func TestStalledOwnerCannotCommitAfterAbandon(t *testing.T) {
	for nth := 1; nth <= 3; nth++ { // two claims and the mark
		w, store := newWorld(t, 1, sweepRows), objectstest.New()
		stalled := stallAt(w.elsewhere(store), nth, func() {
			next := w.elsewhere(store)
			runs, err := next.Store().Runs("job")
			must(t, err)
			if r := next.Abandon(t.Context(), runs[0].Run, "test"); r.Outcome != runstate.Aborted {
				t.Fatalf("%+v", r)
			}
		})
		w.expect(t, stalled.Run(t.Context(), w.plan(), "k", 0), outcome.Locked)
		for _, e := range []*pipeline.Engine{w.elsewhere(store), w.elsewhere(store), w.other()} {
			w.expect(t, e.Run(t.Context(), w.plan(), "k", 0), outcome.Done)
		}
		w.checkWhole(t, sourceRows(sweepRows))
	}
}

// toSinks returns the plan with one sink per letter.
func (w *world) toSinks(letters string) plan.Plan {
	p := w.copied()
	p.Sinks = nil
	for _, l := range letters {
		p.Sinks = append(p.Sinks, plan.Sink{To: "/out/" + string(l), Format: "lines", Ext: "csv"})
	}
	return p
}

// Two runs with overlapping sinks and separate state use one key. The second runs at each step of
// the first one's commit, or after it.
func TestKeyHoldsAtEverySink(t *testing.T) {
	sets := []string{"b", "ab", "bc", "abc"}
	for seed := range uint64(3) { // varies the order of the identities
		for _, first := range sets {
			for _, second := range sets {
				for nth := 1; nth <= len(first)+2; nth++ {
					w := newWorld(t, seed, 4)
					var b outcome.Code
					compete := sync.OnceFunc(func() { b = outcome.WorstOf(w.other().Run(t.Context(), w.toSinks(second), "k", 0)) })
					e, _ := w.process()
					a := outcome.WorstOf(stallAt(e, nth, compete).Run(t.Context(), w.toSinks(first), "k", 0))
					compete()
					loser := outcome.Usage
					if first == second {
						loser = outcome.Done
					}
					if err := w.whole(outB, sourceRows(4)); err != nil || min(a, b) != outcome.Done || max(a, b) != loser {
						t.Fatalf("seed %d, %s against %s at step %d: exits %d and %d, %v", seed, first, second, nth, a, b, err)
					}
				}
			}
		}
	}
}

// The first release wrote no claims.
func TestKeyWithoutClaimsHoldsAtEverySink(t *testing.T) {
	for _, sinks := range []string{"a", "b", "abc"} {
		w := newWorld(t, 1, 4)
		w.run(t, w.toSinks("ab"), "k", outcome.Done)
		for _, to := range []string{outA, outB} {
			names, err := w.mem.Outside().List(path.Join(to, stage.Hidden))
			must(t, err)
			for _, name := range stage.Marks(names) {
				if data, _ := vfs.ReadFile(w.mem.Outside(), path.Join(to, name)); bytes.Contains(data, []byte(`"claim"`)) {
					must(t, w.mem.Outside().Remove(path.Join(to, name)))
				}
			}
		}
		w.expect(t, w.other().Run(t.Context(), w.toSinks(sinks), "k", 0), outcome.Usage)
		w.expect(t, w.other().Run(t.Context(), w.toSinks("ab"), "k", 0), outcome.Done)
		w.checkWhole(t, sourceRows(4))
	}
}

func TestAbandonReleasesClaims(t *testing.T) {
	for _, sink := range []string{"a", "b"} {
		w := newWorld(t, 1, 4)
		e, _ := w.process()
		r := stallAt(e, 3, func() { w.mem.ProcessDeath(false) }).Run(t.Context(), w.toSinks("ab"), "k", 0)
		e, _ = w.process()
		w.expect(t, []outcome.Result{e.Abandon(t.Context(), r[0].Run, "test")}, outcome.Done)
		w.run(t, w.toSinks(sink), "k", outcome.Done)
		must(t, w.whole("/out/"+sink, sourceRows(4)))
	}
}

func TestLostIDKeepsKeysCommitted(t *testing.T) {
	w := newWorld(t, 1, 4)
	w.run(t, w.plan(), "k", outcome.Done)
	for _, to := range []string{outA, outB} {
		must(t, w.mem.Outside().Remove(path.Join(to, stage.IDNote)))
	}
	w.expect(t, w.other().Run(t.Context(), w.plan(), "k", 0), outcome.Done)
	w.checkWhole(t, sourceRows(4))
}
