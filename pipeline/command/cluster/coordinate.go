package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/export"
	"github.com/clinkctl/clinkctl/pipeline/records/attempts"
	"github.com/clinkctl/clinkctl/pipeline/sources/remote"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// Node is a client or a worker of a cluster. Coordinate and RunTask modify the services of its
// Exporter, so each call needs a Node of its own.
type Node struct {
	*export.Exporter

	// OnStopReplaced is called with the new channel whenever the node replaces its Stop channel, so
	// that the owner of the node can use the same channel.
	OnStopReplaced func(<-chan struct{})
}

// Coordination describes one execution of a submission's coordinator: the worker that runs a
// submitted export and hands its staging to other workers as tasks. The scheduler may execute the
// coordinator any number of times, even concurrently.
type Coordination struct {
	Workflow runstate.Workflow
	Retry    bool // an earlier execution may still hold the run's lease

	// Dispatch has some worker call RunTask, and waits for it. It is called concurrently. When
	// ctx ends, it asks the task to stop and waits a bounded time. After an error, the task may
	// still be running.
	Dispatch func(ctx context.Context, task TaskRef) error

	// The other fields are optional.

	// RunHere calls RunTask on another engine of this process, for a task that no worker has taken.
	RunHere func(ctx context.Context, task TaskRef) error

	// Slots returns the number of tasks that all workers together can run at once. It is called often.
	Slots func() int

	// MayDecline makes Coordinate return ErrDeclined instead of a result if this worker lacks
	// something that another may have, such as an environment variable.
	MayDecline bool

	// OutageLimit is how long to wait for a server that cannot be reached.
	OutageLimit time.Duration
}

// coordination is the state of Coordinate, and the executor that stages through remote tasks.
type coordination struct {
	Coordination
	node    *Node
	bound   int   // the number of bindings (run-<n> files) read or written so far
	bindErr error // this execution could not record a run, so it must not report a result

	plan     plan.Plan     // the submission's plan
	lastTask atomic.Int64  // highest subtask number in use
	running  atomic.Int64  // the number of staging tasks being waited for
	inFlight semaphore     // limits the tasks in flight
	idle     chan struct{} // holds a token unless the coordinator itself is reading the source
	declines sync.Map      // the reasons for declined tasks that have already been logged
}

// binding records that a run belongs to a submission. Without it, a repeated coordinator would
// restart an abandoned export, or export a keyless snapshot twice.
type binding struct {
	Run  runstate.Token `json:"run"`
	Line string         `json:"line,omitempty"` // the first line of a journal that may not exist yet
}

// ErrInterrupted means that a coordinator was stopped or superseded and should be executed again.
var ErrInterrupted = errors.New("the coordinator was interrupted")

// ErrDeclined means that this worker lacks something, so another should take the submission or task.
var ErrDeclined = errors.New("handed the work back")

// decline returns an ErrDeclined that names this worker and the cause of err. The cause is a
// description that is safe to store. It is not err's own text, and err is not wrapped.
func (node *Node) decline(err error) error {
	return fmt.Errorf("worker %s %w: %s", node.Process.Host, ErrDeclined, cmp.Or(outcome.ReasonOf(err), cause.NoCredentials))
}

// clusterPoll is how often the processes of a cluster exchange progress and check whether to stop.
const clusterPoll = 2 * time.Second

// Coordinate runs a submission, stores its results and returns the name to pass to
// SubmissionResults. A failed export is reported in those results. An error means that the
// submission has not ended, and that Coordinate can be repeated.
func (node *Node) Coordinate(ctx context.Context, c Coordination) (string, error) {
	id := c.Workflow.Submission
	s, err := node.loadSubmission(id)
	if _, refused := errors.AsType[*outcome.Failure](err); refused {
		return node.conclude(c, s, []outcome.Result{s.failure(err)})
	}
	if err != nil {
		return "", err
	}

	node.Given = s.Given

	// Make the ordinary runner stage through remote tasks, and bind each run to the submission.
	executor := &coordination{Coordination: c, node: node, plan: s.Plan, idle: make(chan struct{}, 1)}
	executor.idle <- struct{}{}
	node.Runner.Executor = executor
	node.Runner.Workflow = &executor.Workflow
	node.Runner.OnBind = executor.bindRun

	// An earlier execution may still hold the run's lease, so a retry waits without a limit.
	node.Wait = time.Duration(s.Wait)
	if c.Retry {
		node.Wait = math.MaxInt64
	}

	stopPolling := node.stopWhen(executor.abandoned)
	defer stopPolling()

	results, err := executor.runSubmission(remote.WithScanner(ctx, executor.scan), s)
	if err != nil {
		return "", err
	}

	// The last result is the submission's own. Success and bad data are final, whatever has
	// happened since. Any other failure may only be the effect of being stopped.
	own := &results[len(results)-1]
	if own.Code == outcome.Done || own.Code == outcome.BadData {
		return node.conclude(c, s, results)
	}

	if executor.abandoned() {
		code := outcome.Unavailable
		_, published := own.PublishedRows()
		committed := own.State() != nil && own.State().Decision == runstate.Commit
		if published || committed {
			code = outcome.Incomplete
		}
		*own = s.failure(outcome.Failf(code, nil, "the export was stopped by `clinkctl abandon`").Because(cause.Abandoned))
		return node.storeResults(id, results)
	}

	// An execution that is shutting down or has lost the run leaves the result to another one.
	stopped := node.Stopped() || ctx.Err() != nil
	lostRun := errors.Is(own.Err(), vfs.ErrFenced) || executor.bindErr != nil
	if stopped || lostRun {
		return "", ErrInterrupted
	}

	return node.conclude(c, s, results)
}

// conclude ends a submission: it records the results for monitoring, stores them for the client
// and returns the name of their file. The last result is the submission's own, and the others
// belong to earlier runs that were finished on the way.
//
// If c.MayDecline is set and the export has failed for lack of settings or credentials on this
// worker, conclude returns ErrDeclined instead. It then records only the earlier runs and stores
// nothing for the client, so the submission has not ended.
func (node *Node) conclude(c Coordination, s Submission, results []outcome.Result) (string, error) {
	id := c.Workflow.Submission
	log := attempts.Log{Store: node.Store}
	own := results[len(results)-1]

	// If a worker with other settings or credentials might succeed, hand the submission back
	// instead of recording its failure.
	if c.MayDecline && !own.Completed() && cause.OfProcess(own.Err()) {
		log.Resumed(results[:len(results)-1])
		err := node.decline(own.Err())
		message.Warnf("waiting", "waiting for another worker").Log(node.Log, "reason", err)
		return "", err
	}

	log.Requested(s.request(), id.Began(), results)
	return node.storeResults(id, results)
}

// abandoned reports whether `clinkctl abandon` has asked the coordinator to stop. It returns false
// if the state cannot be read. That is safe, because the next poll tries again and an aborted run
// stays aborted.
func (c *coordination) abandoned() bool {
	_, err := c.node.Store.FS.Stat(path.Join(c.node.SubmissionDir(c.Workflow.Submission), stopFile))
	return err == nil
}

// request describes the submission for the log of attempts, which monitoring reads.
func (s Submission) request() attempts.Request {
	return attempts.Request{Plan: s.Plan, Key: s.Key, Again: s.Again}
}

// failure returns the result of a submission whose export has failed with err.
func (s Submission) failure(err error) outcome.Result {
	return outcome.FailedExport(s.Plan.Name, s.Key, err)
}

// runSubmission finishes the run that an earlier execution has bound to the submission. If there is
// no such run, or it does not end the export, runSubmission runs the export as a local command
// would, unless the submission has been abandoned.
func (c *coordination) runSubmission(ctx context.Context, s Submission) ([]outcome.Result, error) {
	node := c.node

	// The earlier execution may have died between binding a run and creating its journal.
	last, err := c.lastBinding()
	if err == nil && last.Line != "" {
		err = node.Store.Complete(s.Plan.Name, []byte(last.Line))
	}
	if err != nil {
		return nil, err
	}

	// The bound run's result is final, unless the run loaded only one of several ranges of a
	// cursor, or was aborted by an interruption or a race.
	if last.Run != "" {
		bound := node.Store.Entry(s.Plan.Name, last.Run)
		if failure, err := c.checkNotLeft(bound); failure != nil || err != nil {
			return []outcome.Result{s.failure(cmp.Or(failure, err))}, err
		}

		r := node.Runner.Resume(ctx, bound, run.OptionsFor(s.Plan))
		needsNewRun := run.UnfinishedLoad(r) || (r.Outcome == runstate.Aborted && outcome.StartsOverAfter(r.State().Why))
		if !needsNewRun {
			return []outcome.Result{r}, nil
		}
	}

	if c.abandoned() {
		return []outcome.Result{s.failure(cause.Abandoned)}, nil
	}

	s.Plan, err = node.WithEnv(s.Plan)
	if err != nil {
		return []outcome.Result{s.failure(outcome.Fail(outcome.Usage, nil, err).
			Because(cause.Variable))}, nil
	}
	return c.runRestarting(ctx, s), nil
}

// checkNotLeft returns the failure of a submission whose run a later, corrected command has left.
func (c *coordination) checkNotLeft(r runstore.Entry) (failure, _ error) {
	if r.Err != nil {
		return nil, nil // resuming the run reports it
	}
	left, err := c.node.Store.Left(r.View.State)
	if left == nil {
		return nil, err
	}
	return outcome.Failf(outcome.Incomplete, nil, "%s", c.node.Runner.LeftWarning(r.View.State, left.Differences)).Because(cause.OtherSettings), nil
}

// nextBinding returns the path of the binding that follows those counted in c.bound.
func (c *coordination) nextBinding() string {
	return path.Join(c.node.SubmissionDir(c.Workflow.Submission), fmt.Sprintf("run-%d", c.bound+1))
}

// lastBinding reads the submission's bindings in order, counts them in c.bound and returns the last
// one. It returns the zero value if there are none.
func (c *coordination) lastBinding() (last binding, err error) {
	for ; ; c.bound++ {
		var next binding
		if found, err := c.node.findJSON(c.nextBinding(), &next); !found {
			return last, err
		}
		last = next
	}
}

// bindRun records that a run belongs to the submission. line is the first line of the run's
// journal, if that may not exist yet. The file is created exclusively, so only one of several
// concurrent executions succeeds.
func (c *coordination) bindRun(id runstate.Token, line []byte) error {
	// A run that began now would outlive the abandon command, and the job's next run would finish
	// it.
	if c.abandoned() {
		return cause.Abandoned
	}

	c.bindErr = c.node.putJSON(c.nextBinding(), binding{Run: id, Line: string(line)})
	if c.bindErr == nil {
		c.bound++
	}
	return c.bindErr
}

// stopWhen replaces node.Stop with a channel that closes when the original does, or once condition
// returns true. It polls the condition until release is called, which also closes the new channel.
func (node *Node) stopWhen(condition func() bool) (release func()) {
	outer := node.Stop
	stop := make(chan struct{})
	done := make(chan struct{})
	alreadyStopped := node.Stopped() || condition()

	node.Stop = stop
	node.OnStopReplaced(stop)
	if alreadyStopped {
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

// StopCoordinator asks the workflow that drives an uncommitted export to end. It returns the
// export's current run once the coordinator has released that run, or the wait has timed out. If
// there is no workflow to stop, it returns r.
func (node *Node) StopCoordinator(ctx context.Context, r runstore.Entry) (runstore.Entry, error) {
	if r.Err != nil || !r.Open() {
		return r, nil
	}

	s := r.View.State
	if s.Workflow() == nil {
		return r, nil
	}
	exportCommitted := s.Decision == runstate.Commit && s.Final()
	if exportCommitted || !node.Store.SharedState() {
		return r, nil
	}

	node.Log.Info("stopping the run's workflow", "workflow", s.Workflow().ID)
	if err := node.stopSubmission(s.Workflow().Submission); err != nil {
		return r, err
	}

	start := node.Retry.Now()
	for r.Open() {
		// The lock is taken only to learn whether the coordinator still holds it.
		lock, err := runstate.TakeLock(node.Store.FS, path.Join(node.Store.Dir, r.Job, string(r.Run)))
		if err == nil {
			err = lock.Release()
		}
		if err != nil && !errors.Is(err, vfs.ErrLocked) {
			return r, err
		}
		released := err == nil

		// An export that commits at each checkpoint is a chain of runs. The lock may be free only
		// because the coordinator has moved on to the next run.
		previous := r.Run
		if r, err = node.Store.Find(r.Export()); err != nil {
			return r, err
		}
		if released && r.Run == previous {
			break
		}

		if !node.WaitFor(ctx, start, coordinatorStopWait, process.LockPoll) {
			break
		}
	}

	return r, nil
}
