package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// remoteTask is the coordinator's view of one task.
type remoteTask struct {
	*dispatcher
	ref      TaskRef
	assigned []runstate.Range
	rest     []runstate.Range // not journaled yet
	units    int              // journaled
	rows     int64            // in those units
	shown    outcome.Share    // added to the command's progress
	result   taskResult
	lost     error // why there is no result

	wasDeclined bool
}

func (d *dispatcher) newTask(ranges []runstate.Range) (_ *remoteTask, err error) {
	begun := d.active.State().Begun
	spec := d.template
	spec.Ranges = ranges
	spec.Rejected = d.rejected.Load()
	spec.Splits = d.stream.Splits[ranges[0].Split : ranges[len(ranges)-1].Split+1]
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

// execute dispatches the task and journals its units. It returns only the coordinator's own errors.
// Units that the task stores after execute has returned are never used.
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
	for _, w := range t.result.Warnings {
		if _, repeated := t.warned.LoadOrStore(w, true); !repeated {
			node.Log.Warn(w)
		}
	}
	err = t.collect()
	t.showProgress(outcome.Share{Bytes: t.stream.Size(t.assigned) - t.stream.Size(t.rest), Rows: t.rows})
	return err
}

// wait follows the task until it has been executed.
func (t *remoteTask) wait(ctx context.Context, delay time.Duration) (dispatchErr, err error) {
	node := t.node
	t.running.Add(1)
	defer t.running.Add(-1)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan error)
	go func() { done <- t.place(ctx, t.ref, delay) }()
	for err == nil && !node.Stopped() {
		interval := max(clusterPoll, time.Duration(t.running.Load())*time.Second/pollsPerSecond)
		select {
		case dispatchErr = <-done:
			return dispatchErr, nil
		case <-node.Stop:
		case <-time.After(interval):
			var progress outcome.Share
			if node.getJSON(node.taskFile(t.ref, "progress"), &progress) != nil {
				continue // it is advisory, and absent while the task is queued
			}
			t.showProgress(progress)
			if progress.Units > int64(t.units) {
				err = t.collect()
			}
		}
	}
	cancel()
	return <-done, err
}

func (t *remoteTask) showProgress(now outcome.Share) {
	t.node.Progress.Read(t.stream.FirstSplit, now.Bytes-t.shown.Bytes, now.Rows-t.shown.Rows)
	t.shown = now
}

// collect journals the units that the task has stored since the last call.
func (t *remoteTask) collect() error {
	// A query may return its rows in another order each time, so no task could continue this one.
	if t.exported != nil && !t.result.SplitRead {
		return nil
	}
	for len(t.rest) > 0 {
		var u runstate.Unit
		if found, err := t.node.findJSON(t.node.taskFile(t.ref, unitFile(t.units+1)), &u); !found {
			return err
		}
		if t.units == 0 {
			u.Assigned = t.assigned
		}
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
		if err := t.stream.Plan.CheckRejects(t.rejected.Add(u.Rejected), nil); err != nil {
			return err
		}
	}
	return nil
}
