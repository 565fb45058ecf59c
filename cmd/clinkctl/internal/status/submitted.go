package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// stateSubmitted is the state of an export on Temporal that has no run yet.
const stateSubmitted = "submitted"

// withSubmissions adds the submissions of a job that wait for a worker, or that one is planning.
func withSubmissions(e *pipeline.Engine, job string, runs []Run) []Run {
	now := e.Patience.Now()
	busy := slices.ContainsFunc(runs, func(r Run) bool { return r.Live })
	for _, w := range e.Node().WaitingSubmissions(job) {
		r := unjournaled(e, job, w.Submission, w.Submission.Began())
		r.Key, r.Workflow = w.Key, &w.Workflow
		r.State, r.awaitsWorker = stateSubmitted, true
		r.Ended = time.Time{}
		if slices.ContainsFunc(runs, func(o Run) bool { return o.Key == r.Key && o.LastSuccess().After(r.Began) }) {
			continue // it was exported without that workflow
		}
		coordinator, _ := readClusterStatus(e, w.Submission)
		if n := len(coordinator.Warnings); n > 0 { // such as why a worker has declined it
			r.Reason = strings.Join(coordinator.Warnings[n-1], ": ")
		}
		recent := now.Sub(r.Began) <= replacementTime || now.Sub(coordinator.Alive) <= replacementTime
		if !recent && !busy { // a backfill queues behind its own runs
			r.Code, r.Next = outcome.Incomplete, r.command("abandon %s", r.Run)
		}
		runs = append(runs, r)
	}
	return runs
}

// submissionProblem describes a submission that has waited too long.
func (s Run) submissionProblem() Problem {
	text := fmt.Sprintf("%s %s: no worker has begun workflow %s in %s%s; check the workers, or withdraw it with `%s`",
		s.Job, s.keyText(), s.Workflow.ID, ui.FormatAge(time.Duration(s.Age)*time.Second), ui.ReasonSuffix(s.reasonText()), s.Next)
	return Problem{Code: s.Code, Text: text}
}

// markRestarts rewrites the reason of each aborted run that its workflow starts over, since that tells the
// reader to run the export again.
func markRestarts(e *pipeline.Engine, runs []Run) {
	last := map[runstate.Token]runstate.Token{} // the run of each submission
	for i, r := range slices.Backward(runs) {
		if r.Workflow == nil {
			continue
		}
		id := r.Workflow.Submission
		why := ui.ReasonSuffix(cause.WithoutRerunAdvice(r.Reason))
		switch {
		case r.State != string(runstate.Aborted):
		case last[id] != "":
			runs[i].Reason = "its workflow started over as run " + string(last[id]) + why
		case r.Code != outcome.Done && e.Node().SubmissionPending(id):
			coordinator, _ := readClusterStatus(e, id)
			runs[i].Reason = "its workflow is to start over" + why
			runs[i].awaitWorker(coordinator.Alive, e.Patience.Now())
		}
		last[id] = r.Run
	}
}
