package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"path"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/remote"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// These constants set the size and number of remote tasks. A source is divided into splits, such as
// files or parts of files, and a task stages ranges of consecutive splits.
const (
	// tasksPerSlot is how many tasks to make for each one that the workers can run at once. Small
	// tasks keep the slowest of the last tasks from determining the duration of the run.
	tasksPerSlot = 10

	minSplitBytes = 1 << 20 // applies however many subtasks the plan has
	maxTaskBytes  = 1 << 30 // a task may exceed this if a single split does
	maxTaskRanges = 256
	maxSmallTasks = 1000 // a small split_bytes makes about this many tasks at most

	// A task is given up after this many consecutive executions that staged nothing.
	maxTaskFailures = 4  // executions that reported an error
	maxTaskLosses   = 20 // executions whose worker disappeared

	pollsPerSecond = 8 // limits the progress requests for all tasks together
)

// clusterSplitBytes returns the split size that divides a source of total bytes into about the
// given number of tasks, unless the plan sets a size. Splitting a text file means reading it, so
// files are left whole if there are enough of them.
func clusterSplitBytes(p plan.Plan, total int64, tasks int) int64 {
	// Splits are smaller than MinTaskBytes only if the plan's number of subtasks requires that.
	least := min(remote.MinTaskBytes, total/int64(max(1, p.Subtasks))+1)
	return cmp.Or(p.Source.SplitBytes, max(least, total/int64(tasks)+1, minSplitBytes))
}

// groupTasks divides the ranges that remain to be staged into tasks of similar size. Each task has
// consecutive ranges.
func (c *coordination) groupTasks(s *streams.Stream, open []runstate.Range) (tasks [][]runstate.Range) {
	total := s.Size(open)
	wanted := max(c.fanOut(), tasksPerSlot*c.slots())
	smallest := total / int64(max(maxSmallTasks, wanted))
	target := min(maxTaskBytes, max(clusterSplitBytes(s.Plan, total, wanted), smallest))

	var bytes int64 // the size of the last task so far
	for _, r := range open {
		last := len(tasks) - 1
		size := s.Source.Size(r)

		// A range joins the last task if at least half of it fits, and the task does not span too
		// many splits.
		needsNewTask := last < 0 || bytes+size/2 > target || r.Split-tasks[last][0].Split >= maxTaskRanges
		if needsNewTask {
			tasks = append(tasks, nil)
			last++
			bytes = 0
		}

		tasks[last] = append(tasks[last], r)
		bytes += size
	}

	return tasks
}

// divisible returns a stream's source if remote tasks can stage it, and otherwise nil.
func divisible(s *streams.Stream) source.Divisible {
	if s.Plan.Indivisible() != "" || s.Plan.CheckShared() != nil {
		return nil
	}
	d, _ := s.Source.(source.Divisible)
	return d
}

// Split implements run.Executor. It divides a stream's source into splits of a size that suits
// remote tasks. It also rejects a destination table whose files are on a local disk, which is known
// only once the table's catalog has been opened.
func (c *coordination) Split(ctx context.Context, s *streams.Stream, bytes int64, open []*features.Sink) ([]runstate.Split, error) {
	for i, sink := range open {
		if sink.Locator == nil {
			continue
		}
		for _, location := range sink.Locator.Locations() {
			if !plan.IsShared(location) {
				return nil, outcome.Failf(outcome.Usage, nil,
					"%s keeps files in %s, a local path that workers cannot share; use a table in shared storage",
					s.Plan.Sinks[i].To, location).Because(cause.Unshared)
			}
		}
	}

	if d := divisible(s); d != nil {
		return d.SplitAt(ctx, clusterSplitBytes(s.Plan, bytes, c.fanOut()))
	}
	if e := c.snapshotExporter(s); e != nil {
		return c.splitSnapshot(ctx, s, e)
	}
	return run.Local{}.Split(ctx, s, bytes, open)
}

// dispatcher stages ranges of a stream (one table of a run) through remote tasks, and journals the
// checkpoints (units) that the tasks store.
type dispatcher struct {
	*coordination
	active   *run.Active
	stream   *streams.Stream
	template taskSpec          // the fields that all tasks of the stream share
	exported []json.RawMessage // how a worker opens each split of a snapshot; nil for files
	rejected atomic.Int64      // the number of rejected records in journaled units
	warned   sync.Map          // the tasks' warnings that have already been logged
}

// Stage implements run.Executor. It stages the open ranges of all streams through remote tasks
// where the source allows that, and otherwise in this process.
func (c *coordination) Stage(ctx context.Context, active *run.Active, all []*streams.Stream, open []runstate.Range) error {
	if len(open) > 0 && !active.Plan.Source.Traits().Resumable {
		return c.stageSnapshot(ctx, active, all, open)
	}
	if len(open) == 0 || slices.ContainsFunc(all, func(s *streams.Stream) bool { return divisible(s) == nil }) {
		return run.Local{}.Stage(ctx, active, all, open)
	}

	for _, s := range all {
		if err := c.dispatch(ctx, active, s, s.Ranges(open)); err != nil {
			return err
		}
	}

	// `clinkctl abandon` may have been run since the last poll.
	if c.abandoned() {
		return publish.ErrStopped
	}
	return nil
}

// dispatch has the workers stage ranges of one stream.
func (c *coordination) dispatch(ctx context.Context, active *run.Active, s *streams.Stream, open []runstate.Range) error {
	defer stall.Wait(ctx, "hear from the workers that read source", s.Plan.Source.Path)()

	d, err := c.newDispatcher(ctx, active, s)
	if err != nil {
		return err
	}

	c.node.Progress.Combine()
	c.node.Progress.Assign(0, s.Size(open))

	// Start each task as soon as the limit on tasks in flight allows.
	group, ctx := errgroup.WithContext(ctx)
	for _, ranges := range c.groupTasks(s, open) {
		if err := c.inFlight.acquire(ctx, c.fanOut); err != nil {
			return cmp.Or(group.Wait(), err)
		}
		group.Go(func() error {
			defer c.inFlight.release()
			return d.stage(ctx, ranges)
		})
	}

	return group.Wait()
}

// newDispatcher collects what every task of a stream needs to know. It also sets c.lastTask, so
// that new tasks get subtask numbers that the run has not used.
func (c *coordination) newDispatcher(ctx context.Context, active *run.Active, stream *streams.Stream) (*dispatcher, error) {
	node := c.node
	s := active.State()
	d := &dispatcher{coordination: c, active: active, stream: stream}
	d.template = taskSpec{
		Submission: c.Workflow.Submission,
		Key:        s.Begun.Key,
		Sinks:      streams.Select(stream, s.Begun.Sinks),
		Attempt:    len(s.Attempts),
		Probes:     map[int]string{},
	}

	// Only the coordinator probes the sinks, so the tasks receive its results.
	for i, sink := range streams.Select(stream, active.Sinks) {
		if sharer := sink.ProbeSharer; sharer != nil {
			d.template.Probes[i] = sharer.ProbeResult()
		}
	}

	d.rejected.Store(s.Totals().Rejected)

	state, err := node.clusterState()
	if err != nil {
		return nil, err
	}
	d.template.Lease, err = state.Lease(active.Dir)
	if err != nil {
		return nil, err
	}
	d.template.Plan, err = json.Marshal(stream.Plan)
	if err != nil {
		return nil, err
	}
	if d.template.Head, err = stream.Head(ctx); err != nil {
		return nil, err
	}

	// Tasks are numbered after all local subtasks and earlier tasks.
	last := 0
	for _, a := range s.Attempts {
		last = max(last, a.Subtasks-1)
	}
	names, err := node.Store.FS.List(path.Join(active.Dir, TasksDir))
	for _, name := range names {
		n, _ := strconv.Atoi(name) // 0 if the name is not a task number
		last = max(last, n)
	}
	c.lastTask.Store(int64(last))

	return d, err
}

// stage dispatches one task after another until the ranges are staged. Each task takes over
// whatever the previous one has left undone. stage gives up after a permanent error, or after too
// many executions without progress.
func (d *dispatcher) stage(ctx context.Context, ranges []runstate.Range) error {
	node := d.node
	var delay time.Duration // how long to wait before the workers are asked again

	failures, losses := 0, 0
	for len(ranges) > 0 {
		if node.Stopped() {
			return publish.ErrStopped
		}
		if err := ctx.Err(); err != nil {
			return err
		}

		t, err := d.newTask(ranges)
		if err != nil {
			return err
		}
		if err := t.execute(ctx, delay); err != nil {
			return err
		}

		// Progress restores the full number of retries, and a task that a worker has handed back
		// uses none.
		ranges = t.rest
		if t.units > 0 {
			failures, losses = 0, 0
		}
		if t.wasDeclined {
			delay = longerDelay(delay)
			continue
		}

		err = t.result.err()
		switch {
		case err != nil:
			failures++
		case t.lost != nil:
			err = t.lost
			losses++
		case len(ranges) > 0:
			// The task has stopped early without an error. Either its worker is shutting down, or
			// another process has taken over the run.
			if err := d.active.CheckOwner(); err != nil {
				return err
			}
		}
		if t.result.permanent() || failures == maxTaskFailures || losses == maxTaskLosses {
			return err
		}

		willRetry := err != nil && len(ranges) > 0 && ctx.Err() == nil && !node.Stopped()
		if willRetry {
			message.Warnf("retrying", "a task failed; scheduling the rest of its work again").
				Log(node.Log, "run", d.active.ID(), "error", err)
			_ = node.Retry.Sleep(ctx, time.Second<<failures/2) // the loop checks ctx
		}
	}

	return nil
}
