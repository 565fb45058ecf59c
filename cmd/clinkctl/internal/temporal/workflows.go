//go:build !slim

// Package temporal schedules exports on a Temporal cluster. An export is a workflow with one long
// activity, its coordinator, which starts a small workflow for each staging task. No history grows
// with the size of the export.
//
// Running workflows outlive upgrades. Keep the names and inputs in this file, and guard any change
// to the sequence of commands with workflow.GetVersion; TestReplay checks recorded histories.
package temporal

import (
	"errors"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/pipeline/command/cluster"
)

// Workflow and activity types.
const (
	exportType     = "clinkctl.Export"
	taskType       = "clinkctl.Task"
	coordinateType = "clinkctl.Coordinate"
	stageType      = "clinkctl.Stage"
)

// Suffixes of the activities' task queues. They are separate, so that coordinators cannot occupy
// the slots that their own tasks need.
const (
	coordinateQueue = "-coordinate"
	stageQueue      = "-stage"
)

const (
	// activityLimit stands for no limit: heartbeats detect dead workers.
	activityLimit = 365 * 24 * time.Hour
	// maxInterruptions ends an export that keeps losing its coordinator, perhaps by exhausting memory.
	maxInterruptions = 100
	// declineType is the error type of a worker that lacks something, such as access to the state. An
	// export is offered again for declineLeases, and at least minOffers times, so that the histories of 0.4.0 replay.
	declineType   = "StateUnavailable"
	declineLeases = 2
	minOffers     = 4
	// exportFailure is the error type of a failed export. Its detail is the name of the results.
	exportFailure = "ExportFailed"
)

type registry interface {
	RegisterWorkflowWithOptions(w any, options workflow.RegisterOptions)
}

func registerWorkflows(r registry) {
	r.RegisterWorkflowWithOptions(exportWorkflow, workflow.RegisterOptions{Name: exportType})
	r.RegisterWorkflowWithOptions(taskWorkflow, workflow.RegisterOptions{Name: taskType})
}

// exportWorkflow returns the name of the export's results. A failed export has results too, in an
// exportFailure, and is not retried.
func exportWorkflow(ctx workflow.Context, export wiring.Export) (results string, err error) {
	ctx = withActivity(ctx, coordinateQueue, export.Lease, maxInterruptions)
	var waited time.Duration
	for offer := 1; ; offer++ {
		export.MayDecline = offer < minOffers || waited < declineLeases*export.Lease
		err := workflow.ExecuteActivity(ctx, coordinateType, export, offer > 1).Get(ctx, &results)
		if !isDecline(err) || !export.MayDecline {
			return results, err
		}
		if offer == minOffers && workflow.GetVersion(ctx, "more-offers", workflow.DefaultVersion, 1) == workflow.DefaultVersion {
			return results, err
		}
		pause := max(time.Second, time.Duration(offer)*export.Lease/200) // about 30 offers with any long lease
		if err := workflow.Sleep(ctx, pause); err != nil {
			return "", err
		}
		waited += pause
	}
}

func isDecline(err error) bool {
	failure, ok := errors.AsType[*temporal.ApplicationError](err)
	return ok && failure.Type() == declineType
}

// taskWorkflow executes a task once. The coordinator retries under a new subtask number.
func taskWorkflow(ctx workflow.Context, export wiring.Export, task cluster.TaskRef) error {
	return workflow.ExecuteActivity(withActivity(ctx, stageQueue, export.Lease, 1), stageType, export, task).Get(ctx, nil)
}

func withActivity(ctx workflow.Context, queue string, lease time.Duration, attempts int32) workflow.Context {
	return workflow.WithActivityOptions(ctx, workflow.ActivityOptions{
		TaskQueue:           workflow.GetInfo(ctx).TaskQueueName + queue,
		StartToCloseTimeout: activityLimit,
		HeartbeatTimeout:    lease,
		WaitForCancellation: true,
		RetryPolicy: &temporal.RetryPolicy{InitialInterval: time.Second, BackoffCoefficient: 1, MaximumAttempts: attempts,
			NonRetryableErrorTypes: []string{declineType}},
	})
}
