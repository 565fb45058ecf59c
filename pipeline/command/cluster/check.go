package cluster

import (
	"cmp"
	"context"
	"errors"
	"path"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Answer is a worker's reply to the question whether it could run a submission.
type Answer struct {
	Worker  string // host and process ID; "" if the worker could not read the question
	Problem string // why the worker cannot run the submission, or ""
}

// AskWorker finds out whether a worker could run a submission. It stores a task that opens the
// source and the destinations without modifying them, and calls dispatch to have a worker execute
// the task. It then deletes the submission.
func (node *Node) AskWorker(ctx context.Context, id runstate.Token, dispatch func(context.Context, TaskRef) error) (Answer, error) {
	ref := TaskRef{Job: SubmissionsDir, Run: id, Subtask: 1}
	defer node.discardCheck(ctx, ref)

	if err := node.putJSON(node.taskFile(ref, "task"), taskSpec{Submission: id, Check: true}); err != nil {
		return Answer{}, err
	}
	dispatchErr := dispatch(ctx, ref)

	var result taskResult
	found, err := node.findJSON(node.taskFile(ref, "result"), &result)
	if found {
		// A claim has the form "<host> <pid> <random text>", which is shown as "<host>:<pid>".
		var claim string
		err = node.getJSON(node.taskFile(ref, "claim"), &claim)
		fields := strings.Fields(claim)
		hostAndPID := fields[:max(0, len(fields)-1)]
		return Answer{Worker: strings.Join(hostAndPID, ":"), Problem: result.Error}, err
	}

	// A worker that cannot use the state leaves no result, so the error of dispatch is its answer.
	if err == nil && ctx.Err() == nil && dispatchErr != nil {
		return Answer{Problem: dispatchReason(dispatchErr)}, nil
	}

	return Answer{}, cmp.Or(err, ctx.Err(), errors.New("the task left no result"))
}

// discardCheck deletes the task of AskWorker and its submission. It ignores errors, because a state
// need not allow deletions and nothing reads these files again.
func (node *Node) discardCheck(ctx context.Context, ref TaskRef) {
	state, err := node.clusterState()
	if err != nil {
		return
	}

	request := path.Join(node.SubmissionDir(ref.Run), "request")
	files := []string{node.taskFile(ref, "task"), node.taskFile(ref, "claim"), node.taskFile(ref, "result"), request}
	for _, name := range files {
		_ = state.Delete(context.WithoutCancel(ctx), name)
	}
}

// checkTask executes the task of AskWorker. It returns the first error that keeps this worker from
// opening the submission's source or destinations.
func (node *Node) checkTask(ctx context.Context, spec taskSpec) error {
	s, err := node.loadSubmission(spec.Submission)
	if err == nil {
		s.Plan, err = node.WithEnv(s.Plan)
	}
	if err != nil {
		return err
	}

	req, sourceErr, err := node.NewRequest(ctx, s.Plan, s.Key, s.Again)
	if err != nil {
		return err
	}
	defer source.Close(req.Source)

	// A source pattern that matches no files is not a problem of the worker.
	if sourceErr == nil {
		sourceErr = node.readSource(ctx, req)
	}
	if sourceErr != nil && !errors.Is(sourceErr, stage.ErrNoMatch) {
		return sourceErr
	}

	// Opening a destination passively modifies nothing. The destination need not exist yet.
	for _, sink := range req.Plan.Of(req.Run).Sinks {
		at := sink.Place()
		at.Passive = true
		opened, err := node.Sinks.Open(ctx, at, false)
		if err == nil {
			err = opened.Close()
		}
		if outcome.IgnoreAbsent(err) != nil {
			return outcome.DestinationFailure(sink.To, err)
		}
	}

	return nil
}

// readSource tests access to a source that the request has opened lazily, or not at all. A source
// of files that is already open needs no further test.
func (node *Node) readSource(ctx context.Context, req *request.Request) (err error) {
	switch {
	case req.Plan.ManyTables():
		_, err = node.InspectTables(ctx, req)
	case req.Source == nil:
		_, err = source.InventoryOf(node.Catalog.Sources()).List(ctx, req.Plan)
	case !req.Plan.Source.Traits().Files:
		_, err = req.Source.Infer(ctx)
	}
	return err
}
