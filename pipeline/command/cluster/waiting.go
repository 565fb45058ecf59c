package cluster

import (
	"encoding/json"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/records/attempts"
	"github.com/clinkctl/clinkctl/runstate"
)

// Waiting is a submission that has neither a run nor a result.
type Waiting struct {
	runstate.Workflow
	Key string `json:"key,omitempty"`
}

// waitingFile returns the path of a file that lists the submissions of a job that were waiting when
// the last one was made. It spares the status command from reading all submissions. The list is
// advisory: concurrent clients can lose each other's entries.
func (node *Node) waitingFile(job string) string {
	return path.Join(node.Store.Dir, job, "monitoring", "submitted")
}

// NoteSubmitted records that a job's workflow has been started, so that the status command can show
// it. It also drops the entries that no longer wait.
func (node *Node) NoteSubmitted(job string, w Waiting) error {
	state, err := node.clusterState()
	if err != nil {
		return err
	}

	others := slices.DeleteFunc(node.WaitingSubmissions(job), func(o Waiting) bool { return o.ID == w.ID })
	text, _ := json.Marshal(append(others, w)) // cannot fail
	return state.Replace(node.waitingFile(job), text)
}

// WaitingSubmissions returns the submissions of a job that are known to be waiting, oldest first.
func (node *Node) WaitingSubmissions(job string) (all []Waiting) {
	if !node.Store.SharedState() || node.getJSON(node.waitingFile(job), &all) != nil {
		return nil
	}
	return slices.DeleteFunc(all, func(w Waiting) bool { return !node.isWaiting(w.Submission) })
}

// isWaiting reports whether a submission exists, and has neither begun a run nor ended. It returns
// false if the state cannot be read.
func (node *Node) isWaiting(id runstate.Token) bool {
	names, _ := node.Store.List(node.SubmissionDir(id))
	endsWait := func(name string) bool { return endsSubmission(name) || strings.HasPrefix(name, "run-") }
	return len(names) > 0 && !slices.ContainsFunc(names, endsWait)
}

// StopWaiting withdraws a waiting submission and returns the name of its job. It returns "" if id
// is not the ID of a waiting submission.
func (node *Node) StopWaiting(id runstate.Token) (job string, _ error) {
	if _, err := runstate.ParseToken(string(id)); err != nil || !node.Store.SharedState() || !node.isWaiting(id) {
		return "", nil
	}

	// Loading fails if this process lacks the workers' variables, but only the name is needed.
	s, _ := node.loadSubmission(id)
	return s.Plan.Name, node.stopSubmission(id)
}

// RecordDeclined ends a submission whose workflow has failed because no worker could use the state. Only
// a client can record that.
func (node *Node) RecordDeclined(id runstate.Token, s Submission) error {
	results := []outcome.Result{s.failure(outcome.Fail(outcome.Incomplete, nil, cause.NoWorker).Because(cause.NoWorker))}
	attempts.Log{Store: node.Store}.Requested(s.request(), id.Began(), results)
	_, err := node.storeResults(id, results)
	return err
}
