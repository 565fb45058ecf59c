package pipeline_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/cluster"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/files"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/objects/objectstest"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/file"
)

// sharedScheme makes the world's paths look like storage that all workers share.
const sharedScheme = "shared://"

type sharedCatalog struct{ catalog }

func (c sharedCatalog) Backend(to string) (stage.Backend, error) {
	b, err := c.catalog.Backend(to)
	open := b.Open
	b.Open = func(ctx context.Context, at stage.Place, create bool) (stage.Sink, error) {
		at.To = strings.TrimPrefix(at.To, sharedScheme)
		return open(ctx, at, create)
	}
	return b, err
}

func (c sharedCatalog) Sources() source.Opener {
	return files.Sources{Formats: c.Format, Stores: func(context.Context, stage.Place) (stage.Store, error) {
		return sharedStore{file.NewStore(c.fsys)}, nil
	}}
}

type sharedStore struct{ stage.Store }

func (s sharedStore) List(ctx context.Context, pattern string) ([]string, error) {
	return s.Store.List(ctx, strings.TrimPrefix(pattern, sharedScheme))
}

// testCluster runs one submission, with a function call in place of the scheduler.
type testCluster struct {
	*world
	t        *testing.T
	store    *objectstest.Memory
	id       runstate.Token
	tasks    atomic.Int64
	dispatch func(context.Context, cluster.TaskRef) error
}

func newCluster(t *testing.T, w *world, key string, edit func(*plan.Plan)) *testCluster {
	t.Helper()
	c := &testCluster{world: w, t: t, store: objectstest.New()}
	c.dispatch = c.runTask
	p := w.plan()
	p.Source.Path, p.Source.SplitBytes = sharedScheme+p.Source.Path, 100
	for i := range p.Sinks {
		p.Sinks[i].To = sharedScheme + p.Sinks[i].To
	}
	if edit != nil {
		edit(&p)
	}
	var err error
	c.id, err = c.worker().Node().Submit(cluster.Submission{Plan: p, Key: key})
	must(t, err)
	return c
}

func (c *testCluster) worker() *pipeline.Engine { return c.workerOn(c.store) }

func (c *testCluster) workerOn(store runstate.Objects) *pipeline.Engine {
	e := c.elsewhere(store)
	e.Catalog = sharedCatalog{e.Catalog.(catalog)}
	return e
}

func (c *testCluster) runTask(ctx context.Context, task cluster.TaskRef) error {
	c.tasks.Add(1)
	return c.worker().Node().RunTask(context.WithoutCancel(ctx), task)
}

func (c *testCluster) coordinate(e *pipeline.Engine) (string, error) {
	return e.Coordinate(c.t.Context(), cluster.Coordination{Workflow: runstate.Workflow{ID: "test", Submission: c.id}, Dispatch: c.dispatch})
}

// finish executes a coordinator and returns the export's result.
func (c *testCluster) finish(want outcome.Code) outcome.Result {
	c.t.Helper()
	name, err := c.coordinate(c.worker())
	must(c.t, err)
	results, err := c.worker().Node().SubmissionResults(c.id, name)
	must(c.t, err)
	c.expect(c.t, results, want)
	return results[len(results)-1]
}

// drainAt stops a coordinator at a journal record and returns its run.
func (c *testCluster) drainAt(match func(runstate.Record) bool) (run runstate.Token) {
	c.t.Helper()
	e := c.worker()
	e.OnRun = func(dir string) { run = runstate.Token(path.Base(dir)) }
	stopAt(e, match)
	request := e.OnRecord
	e.OnRecord = func(s *runstate.State, r runstate.Record) {
		request(s, r)
		if match(r) {
			<-e.Stop // Coordinate relays the request asynchronously
		}
	}
	if _, err := c.coordinate(e); !errors.Is(err, cluster.ErrInterrupted) {
		c.t.Fatalf("a drained coordinator returned %v", err)
	}
	return run
}

func isPrepared(r runstate.Record) bool { return r.Prepared != nil }

const clusterRows = 30

func TestClusterExportsAndRebuildsEveryShape(t *testing.T) {
	for name, s := range shapes(t) {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, shapedWorld(t, s), "k", nil)
			run := c.drainAt(isDecision)
			if fansOut := c.plan().Indivisible() == ""; fansOut != (c.tasks.Load() > 0) {
				t.Errorf("%d tasks ran", c.tasks.Load())
			}
			c.loseStaged(t, run, 1)
			c.expect(t, c.worker().Resume(t.Context(), nil, rebuild), outcome.Done)
			c.finish(outcome.Done)
			c.checkWhole(t, nil)
		})
	}
}

func TestClusterNamesTheManifestsOfAPartialRun(t *testing.T) {
	c := newCluster(t, newWorld(t, 1, clusterRows), "k", nil)
	run := c.drainAt(isDecision)
	c.loseStaged(t, run, 1)
	want := c.worker().ResolveAll(t.Context(), run, "", runstate.AsLost, "test").Manifests

	r := c.finish(outcome.NeedsIntervention)
	if r.Outcome != runstate.Partial || len(want) == 0 || !slices.Equal(r.Manifests, want) {
		t.Errorf("the run is %s with the manifests %q, want %q", r.Outcome, r.Manifests, want)
	}
}

// Workers before 0.6.0 stored results without a reason. Those of 0.6.0 and 0.7.0 added a complete file.
func TestClusterReadsTheResultsOfEveryRelease(t *testing.T) {
	c := newCluster(t, newWorld(t, 1, clusterRows), "k", func(p *plan.Plan) { p.MinRows = clusterRows + 1 })
	name, err := c.coordinate(c.worker())
	must(t, err)

	reason := func(name string) string {
		results, err := c.worker().Node().SubmissionResults(c.id, name)
		must(t, err)
		c.expect(t, results, outcome.BadData)
		return results[0].Reason
	}
	const unknown = "did not report the cause"
	want := reason(name)
	if strings.Contains(want, unknown) {
		t.Fatalf("the current result has the reason %q", want)
	}

	objects := c.store.Names()
	object := objects[slices.IndexFunc(objects, func(object string) bool { return path.Base(object) == name })]
	complete, err := c.store.Get(t.Context(), object)
	must(t, err)
	abridged := bytes.Replace(complete, []byte(`"reason":`), []byte(`"omitted":`), 1)

	must(t, c.store.Create(t.Context(), path.Join(path.Dir(object), "result-old"), abridged))
	if got := reason("result-old"); !strings.Contains(got, unknown) {
		t.Errorf("an abridged result has the reason %q", got)
	}

	must(t, c.store.Create(t.Context(), path.Join(path.Dir(object), "full-old"), complete))
	if got := reason("result-old"); got != want {
		t.Errorf("beside a complete result, the reason is %q, want %q", got, want)
	}
}

// A coordinator stalls at each request in turn, while its successor completes the export.
func TestClusterFencesStalledCoordinator(t *testing.T) {
	for _, key := range keys {
		sweep(t, func(t *testing.T, k int) (met bool) {
			c := newCluster(t, newWorld(t, 1, 4), key, nil)
			var successor error
			_, _ = c.coordinate(c.workerOn(&stopping{Memory: c.store, at: k, onStop: func() { // the scheduler ignores its result
				met = true
				_, successor = c.coordinate(c.worker())
			}}))
			if !errors.Is(successor, cluster.ErrInterrupted) {
				must(t, successor)
			}
			c.finish(outcome.Done)
			must(t, errors.Join(c.whole(outA, sourceRows(4)), c.whole(outB, sourceRows(4))))
			return met
		})
	}
}

// A task stalls at each request in turn, is given up, and continues after the commit.
func TestClusterIgnoresStalledTask(t *testing.T) {
	for k, met := 1, true; met; k++ {
		c := newCluster(t, newWorld(t, 1, clusterRows), "k", nil)
		var zombie sync.WaitGroup
		wake := make(chan struct{})
		c.dispatch = func(ctx context.Context, task cluster.TaskRef) error {
			if task.Subtask != c.plan().Subtasks {
				return c.runTask(ctx, task)
			}
			stalled := make(chan bool, 2)
			zombie.Go(func() {
				_ = c.workerOn(&stopping{Memory: c.store, at: k, onStop: func() { stalled <- true; <-wake }}).Node().RunTask(t.Context(), task)
				stalled <- false
			})
			met = <-stalled
			return io.ErrUnexpectedEOF
		}
		c.finish(outcome.Done)
		close(wake)
		zombie.Wait()
		must(t, errors.Join(c.whole(outA, sourceRows(clusterRows)), c.whole(outB, sourceRows(clusterRows))))
	}
}

func TestClusterExecutesTaskOnce(t *testing.T) {
	c := newCluster(t, newWorld(t, 1, clusterRows), "k", nil)
	c.dispatch = func(ctx context.Context, task cluster.TaskRef) error {
		err := c.runTask(ctx, task)
		if c.runTask(ctx, task) == nil { // as after a workflow reset
			t.Errorf("task %d ran twice", task.Subtask)
		}
		return err
	}
	c.finish(outcome.Done)
	c.checkWhole(t, sourceRows(clusterRows))
}

func TestClusterGivesUpAndResumesLocally(t *testing.T) {
	c := newCluster(t, newWorld(t, 1, clusterRows), "k", nil)
	c.dispatch = func(ctx context.Context, task cluster.TaskRef) error {
		if task.Subtask == c.plan().Subtasks {
			return c.runTask(ctx, task)
		}
		return io.ErrUnexpectedEOF
	}
	if r := c.finish(outcome.Incomplete); r.Rows == 0 {
		t.Error("the successful task's rows were not kept")
	}
	c.expect(t, c.worker().Resume(t.Context(), nil, run.ResumeOptions{Subtasks: 4}), outcome.Done)
	c.checkWhole(t, sourceRows(clusterRows))
}

func TestRepeatedCoordinatorKeepsItsRun(t *testing.T) {
	t.Run("committed without a key", func(t *testing.T) {
		c := newCluster(t, newWorld(t, 1, clusterRows), "", nil)
		c.finish(outcome.Done)
		must(t, write(c.mem.Outside(), "/src/3.csv", header+"99,late\n"))
		c.finish(outcome.Done)
		c.checkWhole(t, sourceRows(clusterRows))
	})
	t.Run("abandoned", func(t *testing.T) {
		c := newCluster(t, newWorld(t, 1, clusterRows), "k", nil)
		c.expect(t, []outcome.Result{c.worker().Abandon(t.Context(), c.drainAt(isPrepared), "test")}, outcome.Done)
		c.finish(outcome.Unavailable)
		if runs, err := c.worker().Store().Runs("job"); err != nil || len(runs) != 1 || len(c.staged()) > 0 {
			t.Errorf("%d runs, staged files %v, error %v", len(runs), c.staged(), err)
		}
	})
	t.Run("in a later checkpoint", func(t *testing.T) {
		c := newCluster(t, newWorld(t, 1, clusterRows), "", func(p *plan.Plan) { p.CommitCheckpoints = true })
		c.drainAt(func(r runstate.Record) bool { return r.Ended != nil })
		c.finish(outcome.Done)
		c.checkWhole(t, sourceRows(clusterRows))
	})
}

func TestClusterCountsRejectsOfAllTasks(t *testing.T) {
	for name, s := range shapes(t) {
		if len(s.bad) == 0 || (&world{shape: s}).plan().Indivisible() != "" {
			continue
		}
		c := newCluster(t, shapedWorld(t, s), "k", func(p *plan.Plan) { p.MaxRejects = int64(len(s.bad) - 1) })
		if r := c.finish(outcome.BadData); !strings.Contains(r.Error, "max_rejects") || len(c.staged()) > 0 {
			t.Errorf("%s: %s; staged files: %v", name, r.Error, c.staged())
		}
	}
}

func TestWorkerRefusesSubmission(t *testing.T) {
	for want, edit := range map[string][2]string{
		"command sources":       {`"format":"csv"`, `"format":"csv","connector":"command"`},
		"local path":            {sharedScheme, ""},
		"same clinkctl version": {`"name":"job"`, `"name":"job","future_setting":1`},
		"variable DATABASE":     {`"servers":[{}`, `"servers":[{"env":"DATABASE","address":"db/shop"}`},
	} {
		c := newCluster(t, newWorld(t, 1, 2), "k", nil)
		name := c.store.Names()[0]
		request, err := c.store.Get(t.Context(), name)
		must(t, err)
		must(t, c.store.Replace(t.Context(), name, []byte(strings.Replace(string(request), edit[0], edit[1], 1))))
		if r := c.finish(outcome.Usage); !strings.Contains(r.Error, want) {
			t.Errorf("%q lacks %q", r.Error, want)
		}
	}
}

// A setting that a plan's JSON omits would silently have no effect on a cluster.
func TestSubmissionCoversUnencodedSettings(t *testing.T) {
	handled := []string{
		"Origin", "Overwrite", "FailOnSourceChange", "Former", "URL", "URLEnv", // in storedSubmission
		"Amendment",                                // position runs locally
		"OtherSinks", "Strict", "Views", "Printed", // set on local copies of a plan
		"Vars", "Only", "Waiting", "Except", "ReadsArchive", // set by the coordinator
		"Env",                           // each worker reads its own
		"Command", "WorkDir", "Literal", // only in plans that a cluster rejects
	}
	handled = append(handled, "WithKey", "NamedByFile", "CatchUp", "PastKey", "IgnoredRuns", "ExportsEarly", "SkipsChecks") // in storedSubmission

	for _, field := range reflect.VisibleFields(reflect.TypeFor[plan.Plan]()) {
		_, isStored := reflect.TypeFor[plan.Stored]().FieldByName(field.Name)
		if !field.Anonymous && !isStored && !slices.Contains(handled, field.Name) {
			t.Errorf("Plan.%s does not reach the workers; add it to plan.Stored or storedSubmission", field.Name)
		}
	}
	for _, v := range []any{plan.Source{}, plan.Sink{}} {
		for field := range reflect.TypeOf(v).Fields() {
			if field.Tag.Get("json") == "-" && !slices.Contains(handled, field.Name) {
				t.Errorf("%T.%s does not reach the workers; add it to storedSubmission", v, field.Name)
			}
		}
	}
}

func TestWorkerDeclinesOnlyWhatItLacks(t *testing.T) {
	for setting, declines := range map[string]bool{`"future_setting":1`: true, `"connector":"command"`: false} {
		c := newCluster(t, newWorld(t, 1, 2), "k", nil)
		name := c.store.Names()[0]
		request, err := c.store.Get(t.Context(), name)
		must(t, err)
		must(t, c.store.Replace(t.Context(), name, []byte(strings.Replace(string(request), `"format":"csv"`, `"format":"csv",`+setting, 1))))
		_, err = c.worker().Coordinate(t.Context(), cluster.Coordination{Workflow: runstate.Workflow{Submission: c.id}, MayDecline: true})
		if errors.Is(err, cluster.ErrDeclined) != declines || c.worker().Node().SubmissionPending(c.id) != declines {
			t.Errorf("%s: got %v", setting, err)
		}
	}
}

func TestCoordinatorRunsDeclinedTasks(t *testing.T) {
	c := newCluster(t, newWorld(t, 1, clusterRows), "k", nil)
	_, err := c.worker().Coordinate(t.Context(), cluster.Coordination{Workflow: runstate.Workflow{Submission: c.id}, RunHere: c.runTask,
		Dispatch: func(context.Context, cluster.TaskRef) error { return cluster.ErrDeclined }})
	must(t, err)
	c.checkWhole(t, sourceRows(clusterRows))
}

// No task ends before as many have started as the fleet has slots.
func TestClusterFillsEverySlot(t *testing.T) {
	const slots = 100
	c := newCluster(t, newWorld(t, 1, 2*slots), "k", func(p *plan.Plan) { p.Source.SplitBytes = 1 })
	var started atomic.Int64
	full := make(chan struct{})
	dispatch := func(ctx context.Context, task cluster.TaskRef) error {
		if task.Job == "job" { // not a scan
			if started.Add(1) == slots {
				close(full)
			}
			<-full
		}
		return c.runTask(ctx, task)
	}
	_, err := c.worker().Coordinate(t.Context(), cluster.Coordination{Workflow: runstate.Workflow{Submission: c.id}, Dispatch: dispatch, Slots: func() int { return slots }})
	must(t, err)
	c.checkWhole(t, sourceRows(2*slots))
}
