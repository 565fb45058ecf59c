//go:build !slim

package temporal

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/taskqueue/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/temporal"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/cluster"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	submissionMemo = "submission"
	checkPeriod    = 10 * time.Second // of a waiting client
	outageLimit    = 2 * time.Minute  // after which it gives up
	pollerLifetime = 75 * time.Second // a live worker starts a long poll every minute
)

type scheduler struct {
	client client.Client
	wiring.SchedulerOptions
}

// Dial connects to a Temporal frontend.
func Dial(ctx context.Context, o wiring.SchedulerOptions) (wiring.Scheduler, error) {
	options := client.Options{
		HostPort: o.Address, Namespace: o.Namespace, Logger: sdkLog{o.Log},
		ConnectionOptions:       client.ConnectionOptions{TLS: o.TLS, GetSystemInfoTimeout: checkPeriod},
		WorkerHeartbeatInterval: -1, DisableWorkerEnvironmentInfo: true,
	}
	if o.APIKey != "" {
		options.Credentials = client.NewAPIKeyStaticCredentials(o.APIKey)
	}
	c, err := client.DialContext(ctx, options)
	if err != nil {
		return nil, fmt.Errorf("connect to Temporal at %s: %w; check the address, the TLS settings and the API key", o.Address, err)
	}
	return &scheduler{c, o}, nil
}

// sdkLog keeps the SDK's warnings. It logs every interrupted activity as an error, though that is
// routine and reported by the worker.
type sdkLog struct{ *slog.Logger }

func (sdkLog) Debug(string, ...any)               {}
func (l sdkLog) Info(message string, args ...any) { l.Logger.Debug(message, args...) }
func (l sdkLog) Error(text string, args ...any)   { l.Warn(text, args...) }

func (s *scheduler) Close() { s.client.Close() }

// explain adds context to an error of the service.
func (s *scheduler) explain(action string, err error) error {
	if _, ok := errors.AsType[*serviceerror.NamespaceNotFound](err); ok {
		return stage.Refuse(fmt.Errorf("the Temporal server at %s has no namespace %q; create it, or set --temporal-namespace", s.Address, s.Namespace))
	}
	return fmt.Errorf("%s on Temporal at %s: %w", action, s.Address, err)
}

func (s *scheduler) startOptions(id string, export wiring.Export) client.StartWorkflowOptions {
	return client.StartWorkflowOptions{
		ID: id, TaskQueue: s.TaskQueue, WorkflowTaskTimeout: min(export.Lease, 10*time.Second),
		WorkflowIDConflictPolicy: enums.WORKFLOW_ID_CONFLICT_POLICY_USE_EXISTING,
		Memo:                     map[string]any{submissionMemo: export.Submission},
	}
}

func (s *scheduler) Start(ctx context.Context, id string, submit func() (wiring.Export, error)) (w wiring.Workflow, err error) {
	found, err := s.describe(ctx, id, "")
	if _, absent := errors.AsType[*serviceerror.NotFound](err); err != nil && !absent {
		return w, s.explain("look up the workflow", err)
	}
	var submitted runstate.Token
	if found.GetWorkflowExecutionInfo().GetStatus() != enums.WORKFLOW_EXECUTION_STATUS_RUNNING {
		export, err := submit()
		if err != nil {
			return w, err
		}
		submitted = export.Submission
		run, err := s.client.ExecuteWorkflow(ctx, s.startOptions(id, export), exportType, export)
		if err == nil { // another client may have been first
			found, err = s.describe(ctx, id, run.GetRunID())
		}
		if err != nil {
			err = fmt.Errorf("%w; it may have started, so repeat the command", s.explain("start the workflow", err))
			return w, &outcome.Failure{Code: outcome.Incomplete, Err: err}
		}
	}
	info := found.GetWorkflowExecutionInfo()
	if err := converter.GetDefaultDataConverter().FromPayload(info.GetMemo().GetFields()[submissionMemo], &w.Submission); err != nil {
		return w, s.explain("read the workflow's memo", err)
	}
	w.ID = id
	w.RunID = info.GetExecution().GetRunId()
	w.Attached = w.Submission != submitted
	if !s.polled(ctx, info.GetTaskQueue()) {
		message.Warnf("no_worker", "no worker is polling the task queue; the export waits until you start `clinkctl worker`").
			Log(s.Log, "namespace", s.Namespace, "task_queue", info.GetTaskQueue())
	}
	return w, nil
}

func (s *scheduler) describe(ctx context.Context, id, runID string) (*workflowservice.DescribeWorkflowExecutionResponse, error) {
	found, err := s.client.DescribeWorkflow(ctx, id, runID)
	if err != nil {
		return nil, err
	}
	return found.RawResponse, nil
}

// polled reports whether a worker may be polling a task queue. The server remembers dead workers for
// a while, so Wait checks that the export advances.
func (s *scheduler) polled(ctx context.Context, queue string) bool {
	found, err := s.client.DescribeTaskQueue(ctx, queue, enums.TASK_QUEUE_TYPE_WORKFLOW)
	return err != nil || slices.ContainsFunc(found.GetPollers(), func(p *taskqueue.PollerInfo) bool {
		return time.Since(p.GetLastAccessTime().AsTime()) < pollerLifetime
	})
}

func (s *scheduler) Wait(ctx context.Context, w wiring.Workflow) (results string, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel(nil)
	watcher.Go(func() { cancel(s.watch(ctx, w)) })
	err = s.result(ctx, w.ID, w.RunID, &results)
	return results, err
}

// watch warns while a workflow has no coordinator. It returns when the server has been unreachable
// for too long, or ctx ends.
func (s *scheduler) watch(ctx context.Context, w wiring.Workflow) error {
	answered := time.Now()
	for idle := 0; retry.Sleep(ctx, checkPeriod) == nil; {
		found, err := s.describe(ctx, w.ID, w.RunID)
		if err != nil {
			if ctx.Err() != nil || time.Since(answered) > outageLimit {
				return s.explain("follow the workflow", err)
			}
			message.Warnf("retrying", "Temporal is unreachable; retrying").Log(s.Log, "error", err)
			continue
		}
		answered = time.Now()
		info, pending := found.GetWorkflowExecutionInfo(), found.GetPendingActivities()
		if info.GetCloseTime() != nil || len(pending) > 0 && pending[0].GetState() != enums.PENDING_ACTIVITY_STATE_SCHEDULED {
			idle = 0
		} else {
			idle++
			if idle%int(time.Minute/checkPeriod) == 1 {
				message.Warnf("no_worker", "no worker has taken the export; check that one is running, below --max-exports and able to run it").
					Log(s.Log, "task_queue", info.GetTaskQueue())
			}
		}
	}
	return nil
}

// result waits for a workflow to end, through outages of the server.
func (s *scheduler) result(ctx context.Context, id, runID string, value any) error {
	for {
		err := s.client.GetWorkflow(ctx, id, runID).Get(ctx, value)
		if failed, ok := errors.AsType[*temporal.ApplicationError](err); ok && failed.Type() == exportFailure {
			return failed.Details(value)
		}
		if failed, ok := errors.AsType[*temporal.WorkflowExecutionError](err); ok {
			why := errors.New(reason(failed))
			if isDecline(failed) {
				why = cause.Tag(why, cluster.ErrDeclined)
			}
			return fmt.Errorf("workflow %s: %w", id, why)
		}
		if _, gone := errors.AsType[*serviceerror.NotFound](err); err == nil || gone {
			return err
		}
		if retry.Sleep(ctx, time.Second) != nil {
			return context.Cause(ctx)
		}
	}
}

// reason describes a workflow's failure without the SDK's chain of event IDs.
func reason(err *temporal.WorkflowExecutionError) string {
	if timeout, ok := errors.AsType[*temporal.TimeoutError](err); ok && timeout.TimeoutType() == enums.TIMEOUT_TYPE_HEARTBEAT {
		return "its worker stopped sending heartbeats"
	}
	if failure, ok := errors.AsType[*temporal.ApplicationError](err); ok {
		return failure.Message()
	}
	return fmt.Sprint(err.Unwrap())
}
