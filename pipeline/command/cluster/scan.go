package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/remote"
)

// scan implements remote.Scanner. It has a worker do one step of planning, such as reading the
// headers of some source files. After any failure it returns nil, and the caller then does the scan
// itself.
func (c *coordination) scan(ctx context.Context, p plan.Plan, scan remote.Scan) json.RawMessage {
	ctx, cancel := c.node.untilStopped(ctx)
	defer cancel()

	text, err := json.Marshal(p)
	if err != nil || c.node.Stopped() {
		return nil
	}
	if err := c.inFlight.acquire(ctx, c.fanOut); err != nil {
		return nil
	}
	defer c.inFlight.release()

	// A run need not exist, so the task's files are in the submission's directory. A task can be
	// claimed only once, so a declined task is stored again under a new number.
	id := c.Workflow.Submission
	spec := taskSpec{Submission: id, Plan: text, Scan: &scan}
	ref, err := c.putTask(SubmissionsDir, id, spec)
	for delay := time.Duration(0); err == nil; delay = longerDelay(delay) {
		err = c.place(ctx, ref, delay)
		if !c.noteDeclined(ctx, ref, err) {
			break
		}
		ref, err = c.putTask(SubmissionsDir, id, spec)
	}

	var result taskResult
	if err == nil {
		err = c.node.getJSON(c.node.taskFile(ref, "result"), &result)
	}
	if result.Scanned == nil && ctx.Err() == nil {
		c.node.Log.Info("a worker did not scan its source files, so the coordinator will",
			"task", ref.Subtask, "error", cmp.Or(err, result.err()))
	}

	stall.From(ctx).Advance()
	return result.Scanned
}

// untilStopped returns a context that also ends when Stop closes.
func (node *Node) untilStopped(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func(stop <-chan struct{}) {
		select {
		case <-stop:
			cancel()
		case <-ctx.Done():
		}
	}(node.Stop)
	return ctx, cancel
}

// scanTask is the worker's side of scan. It scans the files that spec.Scan names, and returns the
// encoded result.
func (node *Node) scanTask(ctx context.Context, spec taskSpec) (json.RawMessage, error) {
	ctx, cancel := node.untilStopped(ctx)
	defer cancel()

	p, err := decodeSharedPlan(spec.Plan)
	if err == nil {
		p, err = node.WithEnv(p)
	}
	if err != nil {
		return nil, err
	}

	files, ok := source.InventoryOf(node.Catalog.Sources()).(remote.Scannable)
	if !ok {
		return nil, errors.ErrUnsupported
	}

	p.Vars = p.RunVars("", spec.Submission) // no row is decoded, so any values will do
	return files.Scan(ctx, p, *spec.Scan)
}
