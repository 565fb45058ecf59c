package pipeline_test

import (
	"context"
	"path"
	"strings"
	"sync"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// stopAt requests a graceful shutdown at the first journal record that matches.
func stopAt(e *pipeline.Engine, match func(runstate.Record) bool) {
	stop := make(chan struct{})
	request := sync.OnceFunc(func() { close(stop) })
	e.Stop = stop
	e.OnRecord = func(_ *runstate.State, r runstate.Record) {
		if match(r) {
			request()
		}
	}
}

func isDecision(r runstate.Record) bool { return r.Decided != nil }

// interrupt runs p until a record matches and returns the incomplete run's ID.
func (w *world) interrupt(t *testing.T, p plan.Plan, key string, match func(runstate.Record) bool) runstate.Token {
	t.Helper()
	e, _ := w.process()
	stopAt(e, match)
	results := e.Run(t.Context(), p, key, 0)
	w.expect(t, results, outcome.Incomplete)
	return results[len(results)-1].Run
}

// loseStaged deletes every nth staged file of a run.
func (w *world) loseStaged(t *testing.T, run runstate.Token, nth int) {
	t.Helper()
	for _, to := range []string{outA, outB, outBad} {
		dir := path.Join(to, stage.Hidden, string(run))
		names, _ := w.mem.Outside().List(dir) // not every plan uses every destination
		for i := 0; i < len(names); i += nth {
			must(t, w.mem.Outside().Remove(path.Join(dir, names[i])))
			must(t, w.mem.Outside().SyncDir(dir))
		}
	}
}

func (w *world) resumeWith(t *testing.T, opts run.ResumeOptions, want outcome.Code) []outcome.Result {
	t.Helper()
	e, _ := w.process()
	e.Workers = 3
	results := e.Resume(t.Context(), nil, opts)
	w.expect(t, results, want)
	return results
}

func shapedWorld(t *testing.T, s *shape) *world {
	t.Helper()
	w := newWorld(t, 1, 2)
	w.shape = s
	removeAll(t, w.mem.Outside(), "/src")
	must(t, mkdirAll(w.mem.Outside(), "/src"))
	for file, text := range s.files {
		must(t, write(w.mem.Outside(), "/src/"+file, text))
	}
	return w
}

var rebuild = run.ResumeOptions{Rebuild: true}

func TestRebuildEveryFormat(t *testing.T) {
	for name, s := range shapes(t) {
		t.Run(name, func(t *testing.T) {
			w := shapedWorld(t, s)
			w.loseStaged(t, w.interrupt(t, w.plan(), "k", isDecision), 2)
			if r := w.resumeWith(t, run.ResumeOptions{}, outcome.NeedsIntervention); !strings.Contains(r[0].Next.String(), "--rebuild") {
				t.Errorf("next command is %q", r[0].Next)
			}
			w.resumeWith(t, rebuild, outcome.Done)
			w.checkWhole(t, nil)
		})
	}
}

// A unit cut short by a shutdown has row groups that were sized for a longer one.
func TestRebuildUnitEndedByShutdown(t *testing.T) {
	w := newWorld(t, 1, 2)
	must(t, write(w.mem.Outside(), "/src/typed.csv", typedRows(150_000)))
	p := w.divided("parquet")
	p.Subtasks, p.Checkpoint.Bytes = 1, 1<<30
	p.Sinks = []plan.Sink{{To: outA, Format: "parquet", Ext: "parquet", Options: map[string]any{"row_group_bytes": 1 << 20}}}
	e, _ := w.process()
	stop := make(chan struct{})
	request := sync.OnceFunc(func() { close(stop) })
	e.Stop = stop
	w.mem.OnOp(func(vfs.Op) vfs.Fault {
		if e.Progress.Snapshot().Bytes > 2<<20 {
			request()
		}
		return vfs.Fault{}
	})
	w.expect(t, e.Run(t.Context(), p, "k", 0), outcome.Incomplete)
	w.mem.OnOp(nil)
	w.loseStaged(t, w.interrupt(t, p, "k", isDecision), 1)
	if r := w.resumeWith(t, rebuild, outcome.Done); r[0].Handles != 2 || len(w.published(t)) != 2 {
		t.Fatal(show(r))
	}
}

func TestRebuildSurvivesCrashes(t *testing.T) {
	w, p := small(t, *seed)
	w.loseStaged(t, w.interrupt(t, p, "k", isDecision), 2)
	for _, at := range w.atEveryOperation(func(e *pipeline.Engine) { e.Resume(t.Context(), nil, rebuild) }) {
		at.mem.PowerLoss()
		at.resumeWith(t, rebuild, outcome.Done)
		at.checkWhole(t, sourceRows(smallRows))
	}
}

func TestRebuiltCopyIsFoundWithoutState(t *testing.T) {
	w, p := small(t, *seed)
	p.Sinks = p.Sinks[:1]
	w.loseStaged(t, w.interrupt(t, p, "k", isDecision), 100)
	e, _ := w.process()
	stopAt(e, func(r runstate.Record) bool { return r.Restaged != nil })
	w.expect(t, e.Resume(t.Context(), nil, rebuild), outcome.Incomplete)
	w.expect(t, w.other().Run(t.Context(), p, "k", 0), outcome.Done)
	must(t, w.whole(outA, sourceRows(smallRows)))
}

// provingSink claims that a missing file was never published, as S3 does for a damaged upload.
type provingSink struct {
	stage.Directory
}

func (s provingSink) Inspect(ctx context.Context, h runstate.Handle) (stage.Evidence, error) {
	e, err := s.Directory.Inspect(ctx, h)
	e.NeverPublished = e.State == stage.Gone
	return e, err
}

func TestRebuildIsAutomaticWithProof(t *testing.T) {
	w, p := small(t, *seed)
	w.wrap = func(s stage.Sink) stage.Sink { return provingSink{s.(stage.Directory)} }
	w.loseStaged(t, w.interrupt(t, p, "", isDecision), 1)
	w.resumeWith(t, run.ResumeOptions{CommitOnly: true}, outcome.NeedsIntervention)
	w.resumeWith(t, run.ResumeOptions{}, outcome.Done)
	w.checkWhole(t, sourceRows(smallRows))
}

func TestRebuildRequiresTheJournaledDigest(t *testing.T) {
	w := newWorld(t, 1, 4000)
	p := w.copied()
	p.Sinks, p.Checkpoint.Bytes = p.Sinks[:1], 1<<20
	run := w.interrupt(t, p, "k", isDecision)
	w.loseStaged(t, run, 2)
	// The edit is outside the fingerprinted blocks and keeps the size.
	w.replace(t, "/src/1.csv", []byte(header+strings.Replace(strings.Join(sourceRows(2000), ""), "name-1000", "NAME-1000", 1)))
	if r := w.resumeWith(t, rebuild, outcome.NeedsIntervention); !strings.Contains(r[0].Error, "digest") {
		t.Fatal(show(r))
	}
	e, _ := w.process()
	if r := e.ResolveAll(t.Context(), run, "", runstate.AsLost, "test"); r.Outcome != runstate.Partial || len(w.published(t)) != 1 {
		t.Fatalf("%+v\n%s", r, w.tree())
	}
}

func TestResolveAllKeepsIntactFiles(t *testing.T) {
	for as, want := range map[runstate.Verdict]runstate.Outcome{runstate.AsLost: runstate.Partial, runstate.AsPublished: runstate.Done} {
		w := newWorld(t, 1, sweepRows)
		run := w.interrupt(t, w.plan(), "k", isDecision)
		w.loseStaged(t, run, 100)
		e, _ := w.process()
		r := e.ResolveAll(t.Context(), run, "", as, "test")
		if r.Code != outcome.Done || r.Outcome != want || len(w.published(t)) != r.Handles/2-1 {
			t.Errorf("as %s: %+v", as, r)
		}
	}
}

func TestScatteredPartitionsAreRebuilt(t *testing.T) {
	for _, maxFileBytes := range []int64{0, 4 << 10} {
		w := newWorld(t, 1, 2)
		must(t, write(w.mem.Outside(), "/src/typed.csv", typedRows(150_000)))
		p := w.divided("ndjson")
		p.Sinks[0].MaxFolders, p.Sinks[0].MaxFileBytes = 5, maxFileBytes
		// The rebuild has more workers than the run and must still produce the same files.
		w.loseStaged(t, w.interrupt(t, p, "k", isDecision), 3)
		w.resumeWith(t, rebuild, outcome.Done)
		rows := 0
		ids := map[string]bool{}
		reopened := false
		for name, data := range w.published(t) {
			reopened = reopened || strings.HasSuffix(name, "-2.ndjson")
			for line := range strings.Lines(string(data)) {
				rows++
				ids[line[:strings.IndexByte(line, ',')]] = true
			}
		}
		if rows != 150_000 || len(ids) != rows || reopened != (maxFileBytes > 0) {
			t.Errorf("%d rows, %d distinct, reopened: %t", rows, len(ids), reopened)
		}
	}
}
