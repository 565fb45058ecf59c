package pipeline_test

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/retention"
	"github.com/clinkctl/clinkctl/pipeline/command/verify"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// checkHistory fails unless the job's exports are as given, each as "key state rows destinations".
func checkHistory(t *testing.T, e *pipeline.Engine, p plan.Plan, want ...string) []history.Export {
	t.Helper()
	exports, err := e.Scanner().Exports(t.Context(), history.Scope{Job: p.Name, Plan: &p}, &history.Activity{})
	must(t, err)
	var got []string
	for _, x := range exports {
		got = append(got, fmt.Sprint(x.Key, " ", x.State, " ", x.Rows, " ", len(x.To)))
	}
	if !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
	return exports
}

// consume takes a run's files and manifest from a directory, and leaves its done note or none.
func (w *world) consume(t *testing.T, dir string, run runstate.Token, done bool) {
	t.Helper()
	for _, name := range w.names(t, dir) {
		if strings.Contains(name, string(run)) {
			must(t, w.mem.Outside().Remove(path.Join(dir, name)))
		}
	}
	note := path.Join(dir, stage.DoneNote(run))
	if _, err := w.mem.Outside().Stat(note); err == nil {
		must(t, w.mem.Outside().Remove(note))
	}
	if done {
		must(t, write(w.mem.Outside(), note, ""))
	}
}

func TestHistoryStates(t *testing.T) {
	w, p := small(t, *seed)
	p.Identity = &runstate.JobIdentity{Variables: map[string]string{"region": "eu"}}
	runs := map[string]runstate.Token{}
	for _, key := range []string{"chain", "consumed", "forgotten", "replaced", "restored", "unfinished"} {
		q := p
		q.CommitCheckpoints = key == "chain"
		runs[key] = w.run(t, q, key, outcome.Done)[0].Run
	}
	other := p
	other.Identity = &runstate.JobIdentity{Variables: map[string]string{"region": "us"}}
	w.run(t, other, "foreign", outcome.Done)
	other, other.Overwrite = p, true
	w.run(t, other, "replaced", outcome.Done)
	_, err := retention.Forget(t.Context(), w.other().Scanner(), p.Name, &p, retention.Retention{Key: "forgotten"}, true)
	must(t, err)
	away := outA // the destination without the commit records
	if len(stage.Marks(w.names(t, path.Join(outA, stage.Hidden)))) > len(stage.Marks(w.names(t, path.Join(outB, stage.Hidden)))) {
		away = outB
	}
	for _, dir := range []string{outA, outB} {
		w.consume(t, dir, runs["consumed"], true)
		w.consume(t, dir, runs["restored"], dir != away)
		w.consume(t, dir, runs["unfinished"], false)
	}
	want := func(unfinished string) (rows []string) {
		for _, text := range []string{"chain done", "consumed done", "forgotten deleted", "replaced deleted", "restored lost", "unfinished " + unfinished, "replaced done"} {
			rows = append(rows, fmt.Sprint(text, " ", smallRows, " 2"))
		}
		return rows
	}
	checkHistory(t, w.other(), p, want("incomplete")...)
	e, _ := w.process()
	for _, x := range checkHistory(t, e, p, want("done")...) { // an ended journal stands in for the done note
		if !x.Ended.After(x.Began) || x.Variables["region"] != "eu" {
			t.Errorf("%+v", x)
		}
	}
}

func TestHistoryOfInterruptedChain(t *testing.T) {
	w, p := small(t, *seed)
	p.Sinks, p.CommitCheckpoints = p.Sinks[:1], true
	w.dieAt(t, p, "k", 1, func(vfs.Op) bool { return len(w.journals(state)) == 2 })
	exports := checkHistory(t, w.other(), p, "k incomplete 2 1")
	e, _ := w.process()
	e.Abandon(t.Context(), exports[0].Run, "test")
	checkHistory(t, e, p, "k partial 2 1")
}

// revertible gives a directory the features of a table whose commits can be undone.
type revertible struct {
	undone runstate.Token
	empty  bool
}

func (r *revertible) RolledBack(_ context.Context, run runstate.Token) (bool, error) {
	return run == r.undone, nil
}

func (r *revertible) HasRows(context.Context) (bool, error) { return !r.empty, nil }

func (r *revertible) wrap(sink stage.Sink) stage.Sink {
	s := *features.Of(sink)
	s.Revertible, s.Populated = r, r
	return &s
}

func checkVerify(t *testing.T, e *pipeline.Engine, p plan.Plan, problem, note string) {
	t.Helper()
	v, err := verify.Verify(t.Context(), e.Scanner(), history.Scope{Job: p.Name, Plan: &p}, verify.VerifyOptions{}, &history.Activity{})
	must(t, err)
	if len(v.Problems) != min(len(problem), 1) || !strings.Contains(fmt.Sprint(v.Problems), problem) || !strings.Contains(fmt.Sprint(v.Notes), note) {
		t.Fatalf("want problem %q and note %q, got %+v", problem, note, v)
	}
}

func TestVerifyLostKey(t *testing.T) {
	w, p := small(t, *seed)
	p.Sinks = p.Sinks[:1]
	run := w.run(t, p, "k", outcome.Done)[0].Run
	manifest := path.Join(outA, runstate.ManifestName(run))
	text, err := vfs.ReadFile(w.mem.Outside(), manifest)
	must(t, err)
	table := &revertible{empty: true}
	w.wrap = table.wrap
	checkVerify(t, w.other(), p, "", "is empty")
	table.undone = run
	checkVerify(t, w.other(), p, "was rolled back", "")
	checkHistory(t, w.other(), p, fmt.Sprint("k lost ", smallRows, " 1"))

	w.wrap, p.Overwrite = nil, true
	w.run(t, p, "k", outcome.Done)
	must(t, write(w.mem.Outside(), manifest, string(text))) // a table keeps it
	w.wrap, table.empty = table.wrap, false
	checkVerify(t, w.other(), p, "", "deleted were skipped")
	checkHistory(t, w.other(), p, fmt.Sprint("k deleted ", smallRows, " 1"), fmt.Sprint("k done ", smallRows, " 1"))
}

func TestVerifyLossBeforeMove(t *testing.T) {
	w, p := small(t, *seed)
	p = incremental(p, plan.Incremental{})
	p.Sinks = p.Sinks[:1]
	var runs []runstate.Token
	for i := range 3 {
		w.arrive(t, smallRows+i)
		runs = append(runs, w.run(t, p, "", outcome.Done)[0].Run)
	}
	table := &revertible{undone: runs[0]}
	w.wrap = table.wrap
	e, _ := w.process()
	checkVerify(t, e, p, "was rolled back", "")
	move := p
	move.Amendment = &plan.Amendment{MoveTo: string(runs[2])}
	w.run(t, move, "", outcome.Done)
	e, _ = w.process()
	v, err := verify.Verify(t.Context(), e.Scanner(), history.Scope{Job: p.Name, Plan: &p}, verify.VerifyOptions{}, &history.Activity{})
	must(t, err)
	if slices.ContainsFunc(v.Problems, func(f verify.Finding) bool { return f.Kind != "unlisted" }) || !strings.Contains(fmt.Sprint(v.Notes), "has been moved since") {
		t.Fatalf("%+v", v) // unlike a table, the directory still has the run's files
	}
	w.arrive(t, smallRows+3)
	table.undone = w.run(t, p, "", outcome.Done)[0].Run
	e, _ = w.process()
	checkVerify(t, e, p, "was rolled back", "")
}

// visited returns the directories in /out that work has entered.
func (w *world) visited(work func()) (dirs []string) {
	var mu sync.Mutex
	w.mem.OnOp(func(op vfs.Op) vfs.Fault {
		mu.Lock()
		defer mu.Unlock()
		if rest, ok := strings.CutPrefix(op.Path, "/out/"); ok {
			if dir, _, inside := strings.Cut(rest, "/"); inside && dir != stage.Hidden && !slices.Contains(dirs, dir) {
				dirs = append(dirs, dir)
			}
		}
		return vfs.Fault{}
	})
	defer w.mem.OnOp(nil)
	work()
	slices.Sort(dirs)
	return dirs
}

func TestSearchEntersFewDirectories(t *testing.T) {
	w, p := small(t, *seed)
	p.Sinks = p.Sinks[:1]
	in := func(dir, name string) plan.Plan {
		q := p
		q.Name = name
		q.Origin = name
		q.Sinks = slices.Clone(p.Sinks)
		q.Sinks[0].To = "/out/" + dir
		return q
	}
	for _, dir := range []string{"dt=1", "other", "old/dt=1"} {
		w.run(t, in(dir, p.Name), strings.TrimPrefix(dir, "dt="), outcome.Done)
	}
	entered := w.visited(func() { checkHistory(t, w.other(), in("dt={key}", p.Name), fmt.Sprint("1 done ", smallRows, " 1")) })
	if !slices.Equal(entered, []string{"dt=1"}) {
		t.Errorf("the scan entered %q", entered)
	}

	for i := 2; i <= 11; i++ {
		w.run(t, in(fmt.Sprint("dt=", i), p.Name), fmt.Sprint(i), outcome.Done)
	}
	for name, want := range map[string]int{p.Name: 1, "new": 8} {
		next := in("dt=12", name)
		next.Infer, next.Sinks[0].Format = true, "csv"
		next.Sinks[0].Template = "/out/dt={key}"
		entered = w.visited(func() {
			src, _, err := w.other().Catalog.Sources().Find(t.Context(), next)
			must(t, err)
			_, _, err = w.other().Exporter().Schema.Resolve(t.Context(), next, src)
			must(t, err)
		})
		if entered = slices.DeleteFunc(entered, func(dir string) bool { return dir == "dt=12" }); len(entered) != want || !slices.Contains(entered, "dt=11") {
			t.Errorf("the schema check of job %s entered %q", name, entered)
		}
	}
}
