//go:build !slim

package temporal

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/runstate"
)

// Each heartbeat counts toward a namespace's rate limit, but an activity learns of its cancellation
// only from the reply to one.
const (
	heartbeatsPerLease = 6
	maxHeartbeatPeriod = 20 * time.Second
)

func (s *scheduler) Serve(ctx context.Context, stop <-chan struct{}, w wiring.Worker) error {
	draining, drain := context.WithCancel(ctx)
	defer drain()
	fatal := make(chan error, 3)
	newWorker := func(suffix string, slots int) worker.Worker {
		return worker.New(s.client, s.TaskQueue+suffix, worker.Options{
			LocalActivityWorkerOnly: slots == 0, DisableWorkflowWorker: slots > 0, MaxConcurrentActivityExecutionSize: slots,
			BackgroundActivityContext: ctx, WorkerStopTimeout: activityLimit, OnFatalError: func(err error) { fatal <- err },
			// Encoding can keep every core busy, and these histories are cheap to replay elsewhere.
			DeadlockDetectionTimeout: time.Minute, StickyScheduleToStartTimeout: time.Second,
		})
	}
	a := activities{s, w, draining}
	workflows, coordinators, tasks := newWorker("", 0), newWorker(coordinateQueue, w.MaxExports), newWorker(stageQueue, w.MaxTasks)
	registerWorkflows(workflows)
	coordinators.RegisterActivityWithOptions(a.coordinate, activity.RegisterOptions{Name: coordinateType})
	tasks.RegisterActivityWithOptions(a.stage, activity.RegisterOptions{Name: stageType})

	var err error
	for _, each := range []worker.Worker{workflows, tasks, coordinators} {
		if err == nil {
			err = each.Start()
		}
	}
	if err == nil {
		s.Log.Info("worker started", "namespace", s.Namespace, "task_queue", s.TaskQueue, "max_tasks", w.MaxTasks)
		select {
		case <-stop:
		case <-ctx.Done():
		case err = <-fatal:
		}
	}
	drain()
	var stopping sync.WaitGroup
	stopping.Go(tasks.Stop)
	stopping.Go(coordinators.Stop)
	stopping.Wait()
	workflows.Stop() // last, since a coordinator waits for the workflows of its tasks
	if err != nil {
		return s.explain("run the worker", err)
	}
	return nil
}

type activities struct {
	*scheduler
	worker   wiring.Worker
	draining context.Context
}

func (a activities) coordinate(ctx context.Context, export wiring.Export, retry bool) (results string, err error) {
	info := activity.GetInfo(ctx)
	var failed wiring.ExportError
	err = a.heartbeating(ctx, func(ctx, stop context.Context) (err error) {
		results, err = a.worker.Coordinate(ctx, stop, export, pipeline.Coordination{
			Workflow: runstate.Workflow{ID: info.WorkflowExecution.ID, Submission: export.Submission},
			Retry:    retry || info.Attempt > 1,
			Dispatch: func(wanted context.Context, task pipeline.TaskRef) error {
				return a.dispatch(ctx, wanted, export, task)
			},
		})
		if errors.As(err, &failed) {
			return nil
		}
		if err != nil && !errors.Is(err, pipeline.ErrInterrupted) {
			return temporal.NewApplicationError("the workers cannot use the state; check their credentials and endpoint: "+err.Error(), stateFailure)
		}
		return err
	})
	if failed != "" {
		return "", temporal.NewNonRetryableApplicationError(failed.Error(), exportFailure, nil, results)
	}
	return results, err
}

func (a activities) stage(ctx context.Context, export wiring.Export, task pipeline.TaskRef) error {
	return a.heartbeating(ctx, func(ctx, stop context.Context) error { return a.worker.RunTask(ctx, stop, export, task) })
}

// dispatch runs a task's workflow. Once wanted ends, it cancels the workflow and waits for at most a
// lease, so that the task's last checkpoint is kept and a cleanup finds all of its files.
func (a activities) dispatch(ctx, wanted context.Context, export wiring.Export, task pipeline.TaskRef) error {
	id := fmt.Sprintf("clinkctl-%s-%s-%d", task.Job, task.Run, task.Subtask)
	run, err := a.client.ExecuteWorkflow(ctx, a.startOptions(id, export), taskType, export, task)
	if err != nil {
		return a.explain("start a task", err)
	}
	if err := a.result(wanted, id, run.GetRunID(), nil); err == nil || wanted.Err() == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, export.Lease)
	defer cancel()
	if err := a.client.CancelWorkflow(ctx, id, run.GetRunID()); err != nil {
		return err // the task stops by itself when the run's lease is released
	}
	return a.result(ctx, id, run.GetRunID(), nil)
}

// heartbeating runs the body of an activity. Cancellation and draining end stop. ctx ends if the
// server has given up on the activity or has not answered for a whole heartbeat timeout. The SDK's
// own heartbeats do not tell these cases apart, and cancel an activity after one failed request.
func (a activities) heartbeating(ctx context.Context, body func(ctx, stop context.Context) error) error {
	info := activity.GetInfo(ctx)
	ctx, abort := context.WithCancel(ctx)
	stop, requestStop := context.WithCancelCause(a.draining)
	var heartbeats sync.WaitGroup
	defer heartbeats.Wait()
	defer abort()
	heartbeats.Go(func() {
		defer requestStop(nil)
		defer abort()
		for answered := time.Now(); retry.Sleep(ctx, min(maxHeartbeatPeriod, info.HeartbeatTimeout/heartbeatsPerLease)) == nil; {
			call, cancel := context.WithTimeout(ctx, info.HeartbeatTimeout/2)
			err := a.client.RecordActivityHeartbeat(call, info.TaskToken)
			cancel()
			_, unknown := errors.AsType[*serviceerror.NotFound](err)
			switch {
			case err == nil:
				answered = time.Now()
			case temporal.IsCanceledError(err):
				answered = time.Now()
				requestStop(err)
			case ctx.Err() == nil && (unknown || time.Since(answered) > info.HeartbeatTimeout):
				a.Log.Warn("stopping an activity that Temporal no longer acknowledges", "workflow", info.WorkflowExecution.ID, "error", err)
				return
			}
		}
	})
	err := body(ctx, stop)
	if cause := context.Cause(stop); err != nil && temporal.IsCanceledError(cause) {
		return cause
	}
	return err
}
