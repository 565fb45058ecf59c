package pipeline

import (
	"context"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// CheckSubmission rejects an export that the workers of a cluster could not run. It does no I/O.
func (e *Engine) CheckSubmission(s Submission) error { return e.node().CheckSubmission(s) }

// WorkflowID returns a name that is the same for all submissions of one export.
func (e *Engine) WorkflowID(s Submission) (string, error) { return e.node().WorkflowID(s) }

// Submit stores a request for Coordinate and returns its ID.
func (e *Engine) Submit(s Submission) (runstate.Token, error) { return e.node().Submit(s) }

// SubmissionDir returns a submission's directory in the state.
func (e *Engine) SubmissionDir(id runstate.Token) string { return e.node().SubmissionDir(id) }

// SubmissionPending reports whether a submission still awaits a coordinator's result.
func (e *Engine) SubmissionPending(id runstate.Token) bool {
	return e.node().SubmissionPending(id)
}

// SubmissionResults reads the results that Coordinate stored under name.
func (e *Engine) SubmissionResults(id runstate.Token, name string) ([]Result, error) {
	return e.node().SubmissionResults(id, name)
}

// Coordinate runs a submission and returns the name to pass to SubmissionResults. A failed export
// is a result; after an error, Coordinate can be repeated. It needs an engine of its own.
func (e *Engine) Coordinate(ctx context.Context, c Coordination) (string, error) {
	ctx = outcome.CountLoads(ctx, e.Progress)
	return e.node().Coordinate(ctx, c)
}

// RunTask executes a task of Coordination.Dispatch, at most once. It needs an engine of its own.
func (e *Engine) RunTask(ctx context.Context, ref TaskRef) error {
	return e.node().RunTask(ctx, ref)
}

// NoteSubmitted records for WaitingSubmissions that a job's workflow has been started.
func (e *Engine) NoteSubmitted(job string, w WaitingSubmission) error {
	return e.node().NoteSubmitted(job, w)
}

// WaitingSubmissions returns a job's submissions that have neither a run nor a result.
func (e *Engine) WaitingSubmissions(job string) []WaitingSubmission {
	return e.node().WaitingSubmissions(job)
}

// AskWorker has dispatch execute a task that tells whether its worker could run a submission, and then
// deletes the submission.
func (e *Engine) AskWorker(ctx context.Context, id runstate.Token, dispatch func(context.Context, TaskRef) error) (WorkerAnswer, error) {
	return e.node().AskWorker(ctx, id, dispatch)
}

// RecordDeclined ends a submission whose workflow has failed with ErrDeclined.
func (e *Engine) RecordDeclined(id runstate.Token, s Submission) error {
	return e.node().RecordDeclined(id, s)
}
