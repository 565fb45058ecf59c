//go:build !slim

package temporal

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.temporal.io/api/enums/v1"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/pipeline/command/cluster"
)

func (s *scheduler) Dispatch(ctx context.Context, export wiring.Export, task cluster.TaskRef) error {
	bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), outageLimit)
	defer cancel()
	return s.dispatch(bounded, ctx, export, task)
}

// dispatch runs a task's workflow. Once wanted ends, it cancels the workflow and waits for at most a
// lease, so that the task's last checkpoint is kept and a cleanup finds all of its files.
func (s *scheduler) dispatch(ctx, wanted context.Context, export wiring.Export, task cluster.TaskRef) error {
	id := fmt.Sprintf("clinkctl-%s-%s-%d", task.Job, task.Run, task.Subtask)
	run, err := s.client.ExecuteWorkflow(ctx, s.startOptions(id, export), taskType, export, task)
	if err != nil {
		return s.explain("start a task", err)
	}
	if err := s.result(wanted, id, run.GetRunID(), nil); err == nil || wanted.Err() == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, export.Lease)
	defer cancel()
	if err := s.client.CancelWorkflow(ctx, id, run.GetRunID()); err != nil {
		return err // the task stops by itself when the run's lease is released
	}
	return s.result(ctx, id, run.GetRunID(), nil)
}

// A worker states its --max-tasks in its identity, which the server lists for each task queue.
const slotsLabel = " max-tasks="

func identity(slots int) string {
	host, _ := os.Hostname() // it is only shown
	return fmt.Sprintf("%d@%s%s%d", os.Getpid(), host, slotsLabel, slots)
}

// Workers asks for the pollers of the workflows' queue, because a worker whose slots are full does not poll for tasks.
func (s *scheduler) Workers(ctx context.Context) (slots []int, _ error) {
	found, err := s.client.DescribeTaskQueue(ctx, s.TaskQueue, enums.TASK_QUEUE_TYPE_WORKFLOW)
	if err != nil {
		return nil, s.explain("list the workers", err)
	}
	for _, p := range found.GetPollers() {
		if time.Since(p.GetLastAccessTime().AsTime()) < pollerLifetime {
			_, text, _ := strings.Cut(p.GetIdentity(), slotsLabel)
			n, _ := strconv.Atoi(text) // 0 for a worker of 0.4.0 or earlier
			slots = append(slots, n)
		}
	}
	return slots, nil
}

// slotCounter returns a cluster.Coordination.Slots that asks the server once per checkPeriod.
func (s *scheduler) slotCounter(ctx context.Context) func() int {
	var mu sync.Mutex
	var asked time.Time
	var most int // a long poll can keep a worker out of the list, and too many tasks only wait
	return func() int {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(asked) < checkPeriod {
			return most
		}
		workers, _ := s.Workers(ctx) // none after an error
		total := 0
		for _, slots := range workers {
			total += slots
		}
		asked, most = time.Now(), max(most, total)
		return most
	}
}
