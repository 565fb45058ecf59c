package wiring

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"log/slog"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/command/cluster"
	"github.com/clinkctl/clinkctl/runstate"
)

// Scheduler is a connection to the service that hands exports to workers.
type Scheduler interface {
	// Start starts the workflow with the given ID, or attaches to it if it is running. It calls
	// submit only if it finds none. It logs a warning if no worker is polling.
	Start(ctx context.Context, id string, submit func() (Export, error)) (Workflow, error)
	// Wait returns the result of Worker.Coordinate, even after an ExportError. Ending ctx does not affect the workflow.
	Wait(ctx context.Context, w Workflow) (string, error)
	// Dispatch has some worker call Worker.RunTask, and waits for it. Ending ctx withdraws the task.
	Dispatch(ctx context.Context, export Export, task cluster.TaskRef) error
	// Workers returns the number of tasks that each polling worker can run at once, or 0 if it does not say.
	Workers(ctx context.Context) ([]int, error)
	// Serve runs a worker until stop closes and its work has drained, or ctx ends.
	Serve(ctx context.Context, stop <-chan struct{}, w Worker) error
	Close()
}

// SchedulerOptions configures a Scheduler.
type SchedulerOptions struct {
	Address, Namespace, TaskQueue, APIKey string
	TLS                                   *tls.Config // nil for plain text
	Log                                   *slog.Logger
}

// Export refers to a submission. The scheduler stores it, so it must hold no rows or secrets.
type Export struct {
	State      json.RawMessage `json:"state"` // a plan.Location
	Lease      time.Duration   `json:"lease_ns"`
	Submission runstate.Token  `json:"submission"`
	// MayDecline is set by a workflow that will offer the export again. See cluster.Coordination.
	MayDecline bool `json:"may_decline,omitempty"`
}

// ExportError is the error of Worker.Coordinate for an export that has results, but failed. The
// scheduler stores it, so it must hold no rows or secrets.
type ExportError string

func (e ExportError) Error() string { return string(e) }

// Workflow is a started export.
type Workflow struct {
	runstate.Workflow
	RunID    string `json:"run_id"` // the scheduler's own
	Attached bool   `json:"attached"`
}

// Worker is what a worker process does. Both functions end gracefully when stop does, and at once
// when ctx does. Either may return cluster.ErrDeclined.
type Worker struct {
	Coordinate func(ctx, stop context.Context, export Export, c cluster.Coordination) (string, error)
	RunTask    func(ctx, stop context.Context, export Export, task cluster.TaskRef) error

	MaxExports, MaxTasks int // concurrent calls of each
}
