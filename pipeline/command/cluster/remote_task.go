package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// remoteTask is the coordinator's view of one staging task. The worker stores each checkpoint in
// the shared state as a unit, and the coordinator copies the units to the run's journal.
type remoteTask struct {
	*dispatcher
	ref      TaskRef
	assigned []runstate.Range // all ranges of the task
	rest     []runstate.Range // the ranges that no journaled unit covers yet
	units    int              // the number of journaled units
	rows     int64            // the number of rows in the journaled units
	shown    outcome.Share    // what has been added to the command's progress
	result   taskResult
	lost     error // why the task has no result; nil if it has one

	wasDeclined bool // a worker has handed the task back, or none has started it
}

// newTask stores a task for some consecutive ranges in the shared state, without dispatching it.
func (d *dispatcher) newTask(ranges []runstate.Range) (_ *remoteTask, err error) {
	begun := d.active.State().Begun
	spec := d.template
	spec.Ranges = ranges
	spec.Rejected = d.rejected.Load()
	spec.Splits = d.stream.Splits[ranges[0].Split : ranges[len(ranges)-1].Split+1]

	// Tell the worker how to open its part of the source: either one split of a database snapshot,
	// or a subset of the files.
	if d.exported != nil {
		spec.Snapshot = d.exported[ranges[0].Split]
	} else {
		spec.Source, err = divisible(d.stream).Subset(spec.Splits)
		if err != nil {
			return nil, err
		}
	}

	ref, err := d.putTask(begun.Job, begun.Run, spec)
	return &remoteTask{dispatcher: d, ref: ref, assigned: ranges, rest: slices.Clone(ranges)}, err
}

// putTask stores a task under a subtask number that no process has used.
func (c *coordination) putTask(job string, id runstate.Token, spec taskSpec) (TaskRef, error) {
	for {
		ref := TaskRef{Job: job, Run: id, Subtask: int(c.lastTask.Add(1))}
		if err := c.node.putJSON(c.node.taskFile(ref, "task"), spec); !errors.Is(err, fs.ErrExist) {
			return ref, err
		}
	}
}

// execute dispatches the task, waits for it and journals its units. The workers are asked only
// after delay. execute returns only the coordinator's own errors, and leaves the task's outcome in
// t.result, t.lost and t.wasDeclined. Units that the task stores after execute has returned are
// never used.
func (t *remoteTask) execute(ctx context.Context, delay time.Duration) error {
	node := t.node
	dispatchErr, err := t.wait(ctx, delay)
	if err != nil {
		return err
	}
	t.wasDeclined = t.noteDeclined(ctx, t.ref, dispatchErr)

	found, err := node.findJSON(node.taskFile(t.ref, "result"), &t.result)
	if err != nil {
		return err
	}
	if !found {
		t.lost = cmp.Or(dispatchErr, errors.New("the task left no result"))
	}

	// Many tasks can have the same warning, which is logged once.
	for _, w := range t.result.Warnings {
		if _, repeated := t.warned.LoadOrStore(w, true); !repeated {
			message.Warnf("worker", "%s", w).Log(node.Log)
		}
	}

	// Journal the remaining units, even of a failed task. Then correct the progress to what is
	// journaled, since the rest will be read again.
	err = t.collect()
	t.showProgress(outcome.Share{Bytes: t.stream.Size(t.assigned) - t.stream.Size(t.rest), Rows: t.rows})
	return err
}

// wait dispatches the task and follows it until it ends, showing its progress and journaling its
// units as they appear. dispatchErr is the error of the dispatch, and err is the coordinator's own
// error in collecting the units.
func (t *remoteTask) wait(ctx context.Context, delay time.Duration) (dispatchErr, err error) {
	node := t.node
	t.running.Add(1)
	defer t.running.Add(-1)

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan error)
	go func() { done <- t.place(ctx, t.ref, delay) }()

	for err == nil && !node.Stopped() {
		// The more tasks are running, the less often each is polled.
		interval := max(clusterPoll, time.Duration(t.running.Load())*time.Second/pollsPerSecond)
		select {
		case dispatchErr = <-done:
			return dispatchErr, nil
		case <-node.Stop:
		case <-time.After(interval):
			var progress outcome.Share
			if node.getJSON(node.taskFile(t.ref, "progress"), &progress) != nil {
				continue // the file is advisory, and absent while the task is queued
			}
			t.showProgress(progress)
			if progress.Units > int64(t.units) {
				err = t.collect()
			}
		}
	}

	// The coordinator has failed or is stopping. Ask the task to stop, and wait for the dispatch to
	// end.
	cancel()
	return <-done, err
}

// showProgress sets the task's contribution to the command's progress, by adding the difference
// from the previous call.
func (t *remoteTask) showProgress(now outcome.Share) {
	t.node.Progress.Read(t.stream.FirstSplit, now.Bytes-t.shown.Bytes, now.Rows-t.shown.Rows)
	t.shown = now
}

// collect journals the units that the task has stored since the last call.
func (t *remoteTask) collect() error {
	// A split of a database snapshot counts only once all of it has been read. A query may return
	// its rows in another order each time, so no other task could continue in the middle.
	if t.exported != nil && !t.result.SplitRead {
		return nil
	}

	for len(t.rest) > 0 {
		var u runstate.Unit
		if found, err := t.node.findJSON(t.node.taskFile(t.ref, unitFile(t.units+1)), &u); !found {
			return err
		}

		// The first unit lists all ranges of the task, so that a rebuild reproduces the same files.
		if t.units == 0 {
			u.Assigned = t.assigned
		}

		// Remove the unit's ranges from the front of t.rest. They must follow without a gap.
		for _, r := range u.Ranges {
			if len(t.rest) == 0 || r.Split != t.rest[0].Split || r.From != t.rest[0].From {
				return fmt.Errorf("task %d staged a range that it was not assigned", t.ref.Subtask)
			}
			t.rest[0].From = r.To
			if r.End || r.To == t.rest[0].To {
				t.rest = t.rest[1:]
			}
		}

		if err := t.active.Journal.Append(runstate.Record{Prepared: new(t.stream.ForJournal(u))}); err != nil {
			return err
		}
		t.units++
		t.rows += u.Rows

		// The limit on rejected records applies to all tasks together.
		if err := t.stream.Plan.CheckRejects(t.rejected.Add(u.Rejected), nil); err != nil {
			return err
		}
	}

	return nil
}
