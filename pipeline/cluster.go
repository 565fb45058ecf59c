package pipeline

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// On a cluster, one worker coordinates a submission: it calls Run under the ordinary lease, and only
// staging is handed to other workers. The scheduler may execute the coordinator and each task any
// number of times, even concurrently. The journal and the mark decide, as they do locally.

// Coordination describes one execution of a submission's coordinator.
type Coordination struct {
	Workflow runstate.Workflow
	Retry    bool // an earlier execution may still hold the run's lease
	// Dispatch has some worker call Engine.RunTask, and waits for it. It is called concurrently. When
	// ctx ends, it asks the task to stop and waits a bounded time. After an error, the task may
	// still be running.
	Dispatch func(ctx context.Context, task TaskRef) error
}

// coordination is the state of Coordinate, and the executor that stages through remote tasks.
type coordination struct {
	Coordination
	engine  *Engine
	bound   int   // number of run-<n> files
	bindErr error // this execution could not record a run, so it must not report a result
}

// binding records that a run belongs to a submission. Without it, a repeated coordinator would
// restart an abandoned export, or export a keyless snapshot twice.
type binding struct {
	Run  runstate.Token `json:"run"`
	Line string         `json:"line,omitempty"` // the first line of a journal that may not exist yet
}

// ErrInterrupted means that a coordinator was stopped or superseded and should be executed again.
var ErrInterrupted = errors.New("the coordinator was interrupted")

// clusterPoll is how often the processes of a cluster exchange progress and check whether to stop.
const clusterPoll = 2 * time.Second

// Coordinate runs a submission and returns the name to pass to SubmissionResults. A failed export is
// a result; after an error, Coordinate can be repeated. It needs an engine of its own.
func (e *Engine) Coordinate(ctx context.Context, c Coordination) (string, error) {
	id := c.Workflow.Submission
	s, err := e.loadSubmission(id)
	if _, refused := errors.AsType[*Failure](err); refused {
		return e.storeResults(id, []Result{s.failure(err)})
	}
	if err != nil {
		return "", err
	}
	remote := &coordination{Coordination: c, engine: e}
	e.executor, e.workflow, e.onBind, e.Wait = remote, &remote.Workflow, remote.bindRun, time.Duration(s.Wait)
	if c.Retry {
		e.Wait = math.MaxInt64
	}
	abandoned := func() bool {
		_, err := e.FS.Stat(path.Join(e.SubmissionDir(id), "stop"))
		return err == nil // the next poll tries again, and an aborted run stays aborted
	}
	defer e.stopWhen(abandoned)()
	results, err := remote.runSubmission(ctx, s)
	if err != nil {
		return "", err
	}
	switch own := &results[len(results)-1]; {
	case own.Code == Done || own.Code == BadData:
	case abandoned():
		code := Unavailable
		if _, published := own.PublishedRows(); published || own.state != nil && own.state.Decision == runstate.Commit {
			code = Incomplete
		}
		*own = s.failure(failf(code, "", "the export was stopped by `clinkctl abandon`"))
	case e.stopped() || ctx.Err() != nil || errors.Is(own.err, vfs.ErrFenced) || remote.bindErr != nil:
		return "", ErrInterrupted
	}
	return e.storeResults(id, results)
}

func (s Submission) failure(err error) Result {
	r := failedResult(err)
	r.Job, r.Key = s.Plan.Name, s.Key
	return r
}

// runSubmission finishes the run that an earlier execution bound, or else calls Run.
func (c *coordination) runSubmission(ctx context.Context, s Submission) ([]Result, error) {
	e := c.engine
	last, err := c.lastBinding()
	if err == nil && last.Line != "" {
		err = e.complete(s.Plan.Name, []byte(last.Line))
	}
	if err != nil {
		return nil, err
	}
	if last.Run != "" {
		r := e.resumeOne(ctx, e.entry(s.Plan.Name, last.Run), optionsFor(s.Plan))
		if r.Outcome != runstate.Aborted || !startsOverAfter(r.state.Why) {
			return []Result{r}, nil
		}
	}
	return e.Run(ctx, s.Plan, s.Key, s.Again), nil
}

// Journals store an abort's reason only as text. Released versions write these phrases and search
// for them, so they must never be reworded.
const (
	whyPartialRead = "this source cannot be resumed, so the run was aborted and nothing was published; run the export again"
	whySlotLost    = "another process with the same key superseded this run" // from publish.ErrSlotLost
)

// startsOverAfter reports whether a run was aborted by an interruption or a race, as opposed to bad
// data or an operator.
func startsOverAfter(why string) bool {
	return why == runstate.WhyYielded || strings.Contains(why, whyPartialRead) || strings.Contains(why, whySlotLost)
}

func (c *coordination) nextBinding() string {
	return path.Join(c.engine.SubmissionDir(c.Workflow.Submission), fmt.Sprintf("run-%d", c.bound+1))
}

func (c *coordination) lastBinding() (last binding, err error) {
	for ; ; c.bound++ {
		var next binding
		if found, err := c.engine.findJSON(c.nextBinding(), &next); !found {
			return last, err
		}
		last = next
	}
}

// bindRun records the submission's run. Of concurrent executions, only one succeeds.
func (c *coordination) bindRun(id runstate.Token, line []byte) error {
	if c.bindErr = c.engine.putJSON(c.nextBinding(), binding{id, string(line)}); c.bindErr == nil {
		c.bound++
	}
	return c.bindErr
}

// stopWhen makes e.Stop also close once the condition holds. It polls until release is called.
func (e *Engine) stopWhen(condition func() bool) (release func()) {
	outer, stop, done := e.Stop, make(chan struct{}), make(chan struct{})
	already := e.stopped() || condition()
	if e.Stop = stop; already {
		close(stop)
		return func() {}
	}
	var poller sync.WaitGroup
	poller.Go(func() {
		defer close(stop)
		for {
			select {
			case <-done:
				return
			case <-outer:
				return
			case <-time.After(clusterPoll):
				if condition() {
					return
				}
			}
		}
	})
	return func() {
		close(done)
		poller.Wait()
	}
}

// coordinatorStopWait is how long abandon waits for a coordinator to release its run.
const coordinatorStopWait = 2 * time.Minute

// stopCoordinator asks the workflow that drives an uncommitted export to end, and returns the
// export's current run once it has been released.
func (e *Engine) stopCoordinator(ctx context.Context, r Entry) (Entry, error) {
	if r.Err != nil || !r.open() {
		return r, nil
	}
	s := r.View.State
	if s.Workflow() == nil || s.Decision == runstate.Commit && s.Final() || !e.sharedState() {
		return r, nil
	}
	e.Log.Info("stopping the run's workflow", "workflow", s.Workflow().ID)
	if err := e.putJSON(path.Join(e.SubmissionDir(s.Workflow().Submission), "stop"), true); err != nil {
		return r, err
	}
	for start := e.Patience.Now(); r.open(); {
		lock, err := runstate.TakeLock(e.FS, path.Join(e.State, r.Job, string(r.Run)))
		if err == nil {
			err = lock.Release()
		}
		if err != nil && !errors.Is(err, vfs.ErrLocked) {
			return r, err
		}
		released, previous := err == nil, r.Run
		if r, err = e.Find(r.export()); err != nil { // a chain may have moved on to its next link
			return r, err
		}
		if released && r.Run == previous || !e.waitFor(ctx, start, coordinatorStopWait, lockPoll) {
			break
		}
	}
	return r, nil
}
