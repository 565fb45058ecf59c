//go:build !slim

package temporal

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/pipeline/command/cluster"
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
			Identity: identity(w.MaxTasks), BackgroundActivityContext: ctx, WorkerStopTimeout: activityLimit, OnFatalError: func(err error) { fatal <- err },
			// Encoding can keep every core busy, and these histories are cheap to replay elsewhere.
			DeadlockDetectionTimeout: time.Minute, StickyScheduleToStartTimeout: time.Second,
		})
	}
	a := activities{s, w, draining, &sync.Map{}}
	workflows := newWorker("", 0)
	coordinators := newWorker(coordinateQueue, w.MaxExports)
	tasks := newWorker(stageQueue, w.MaxTasks)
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
	declined *sync.Map // the errors of recently declined submissions
}

// unlessDeclined calls work, unless this worker has declined the export within its lease. That spares
// the job's servers a failed login for each offer.
func (a activities) unlessDeclined(export wiring.Export, work func() error) error {
	if earlier, ok := a.declined.Load(export.Submission); ok {
		return earlier.(error)
	}
	err := work()
	if errors.Is(err, cluster.ErrDeclined) {
		err = temporal.NewApplicationError(err.Error(), declineType)
		a.declined.Store(export.Submission, err)
		time.AfterFunc(export.Lease, func() { a.declined.Delete(export.Submission) })
	}
	return err
}

func (a activities) coordinate(ctx context.Context, export wiring.Export, retry bool) (results string, err error) {
	if !export.MayDecline { // the last offer must store its result
		a.declined.Delete(export.Submission)
	}
	var failed wiring.ExportError
	err = a.unlessDeclined(export, func() error {
		return a.heartbeating(ctx, func(ctx, stop context.Context) (err error) {
			results, err = a.worker.Coordinate(ctx, stop, export, a.coordination(ctx, stop, export, retry))
			switch {
			case errors.As(err, &failed):
				return nil
			case err == nil || errors.Is(err, cluster.ErrInterrupted) || errors.Is(err, cluster.ErrDeclined):
				return err
			}
			return temporal.NewApplicationError("the workers cannot use the state; check their credentials and endpoint: "+err.Error(), declineType)
		})
	})
	if failed != "" {
		return "", temporal.NewNonRetryableApplicationError(failed.Error(), exportFailure, nil, results)
	}
	return results, err
}

// outageLeases is how long a coordinator waits for a server that is down.
const outageLeases = 5

func (a activities) coordination(ctx, stop context.Context, export wiring.Export, retry bool) cluster.Coordination {
	info := activity.GetInfo(ctx)
	return cluster.Coordination{
		Workflow:    runstate.Workflow{ID: info.WorkflowExecution.ID, Submission: export.Submission},
		Retry:       retry || info.Attempt > 1,
		MayDecline:  export.MayDecline,
		OutageLimit: outageLeases * export.Lease,
		Slots:       a.slotCounter(ctx),
		Dispatch: func(wanted context.Context, task cluster.TaskRef) error {
			return a.dispatch(ctx, wanted, export, task)
		},
		RunHere: func(wanted context.Context, task cluster.TaskRef) error {
			stop, cancel := context.WithCancel(stop)
			defer cancel()
			defer context.AfterFunc(wanted, cancel)()
			return a.worker.RunTask(ctx, stop, export, task)
		},
	}
}

func (a activities) stage(ctx context.Context, export wiring.Export, task cluster.TaskRef) error {
	run := func() error {
		return a.heartbeating(ctx, func(ctx, stop context.Context) error { return a.worker.RunTask(ctx, stop, export, task) })
	}
	return a.unlessDeclined(export, run)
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
				message.Warnf("stopping", "stopping an activity that Temporal no longer acknowledges").
					Log(a.Log, "workflow", info.WorkflowExecution.ID, "error", err)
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
