// Package repair implements the commands for interrupted and damaged runs.
package repair

import (
	"cmp"
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/export"
	"github.com/clinkctl/clinkctl/pipeline/records/findings"
	"github.com/clinkctl/clinkctl/runstate"
)

// Operator resumes, abandons and resolves runs.
type Operator struct {
	*export.Exporter
	// StopWorkflow stops whatever drives a run on a cluster, and returns the export's current run.
	StopWorkflow func(context.Context, runstore.Entry) (runstore.Entry, error)
}

// Resume finishes the named jobs and runs, or all incomplete runs if names is empty. Runs owned by
// a live process, named runs that have ended, and unwanted runs that are not named, are only reported.
func (operator *Operator) Resume(ctx context.Context, names []string, opts run.ResumeOptions) []outcome.Result {
	if err := runstate.CheckHome(operator.Store.FS, operator.Store.Dir); err != nil {
		return []outcome.Result{outcome.FailedResult(outcome.Fail(outcome.Usage, nil, err).
			Because(cause.UnreliableLock))}
	}
	entries, err := operator.Store.Resumable(names)
	if err != nil {
		return []outcome.Result{outcome.FailedResult(err)}
	}
	operator.Store.LogRecovered(entries)
	var results []outcome.Result
	for _, r := range entries {
		finished := slices.ContainsFunc(results, func(o outcome.Result) bool { return o.Run == r.Export() })
		if finished { // with an earlier link, unless this one is a stale sibling
			r = operator.Store.Entry(r.Job, r.Run)
		}
		if !r.Open() && (finished || len(names) == 0) {
			continue
		}
		isNamed := slices.Contains(names, string(r.Run)) || slices.Contains(names, string(r.Export()))
		if !isNamed && operator.reportLeft(r) {
			continue
		}

		opts.ByID = isNamed
		result := operator.Runner.Resume(ctx, r, opts)
		if r.Open() && result.Outcome == runstate.Done && !result.Already {
			operator.review(ctx, &result)
		}
		results = append(results, operator.Continue(ctx, result)...)
	}
	return results
}

// reportLeft reports whether a run may be unwanted, and warns if so: a command has left it, or Ctrl-C
// has stopped it before its decision.
func (operator *Operator) reportLeft(r runstore.Entry) bool {
	if r.Err != nil {
		return false
	}

	s := r.View.State
	left, err := operator.Store.Left(s)
	if err != nil {
		message.Warnf("earlier_run", "cannot determine whether a run is still wanted, so it was skipped; resume it by its ID").
			Log(operator.Log, "run", r.Export(), "error", err)
		return true
	}

	if left == nil && s.Decision == runstate.Undecided && operator.Store.WasInterrupted(s.Begun) {
		left = &runstore.Left{}
	}
	if left != nil {
		message.Warnf("earlier_run", "%s", operator.Runner.LeftWarning(s, left.Differences)).Log(operator.Log, "job", r.Job)
	}
	return left != nil
}

// review adds the findings of a run that has just completed.
func (operator *Operator) review(ctx context.Context, r *outcome.Result) {
	p, _ := plan.Decode(r.State().Begun.Plan) // it has just been used
	operator.ArchiveFiles(ctx, p, r)
	r.Findings = append(r.Findings, findings.OfCommit(ctx, operator.Scanner, p, r.State())...)
	r.Losses, r.Reviewed = findings.Losses(p, *cmp.Or(p.History, &plan.History{})), !r.State().Ended.Superseded
	if r.Reviewed {
		findings.AddLeftoverColumns(ctx, operator.Scanner, p, r.State(), r)
	}
}

// Abandon aborts an undecided run, or takes back a decision that has changed no table. Any other run
// that turns out to have a mark is finished instead.
func (operator *Operator) Abandon(ctx context.Context, runID runstate.Token, why string) outcome.Result {
	r, err := operator.Store.Find(runID)
	if err == nil {
		r, err = operator.StopWorkflow(ctx, r)
	}
	if err != nil {
		return outcome.FailedResult(err)
	}
	if r.Err == nil && r.View.State.Ended != nil && r.View.State.Ended.Outcome != runstate.Aborted && !r.View.State.Undone() {
		return outcome.FailedResult(outcome.Failf(outcome.Usage, nil, "run %s has already ended (%s) and cannot be abandoned", runID, r.View.State.Ended.Outcome).
			Because(cause.WrongRunState))
	}
	return operator.Runner.Resume(ctx, r, run.ResumeOptions{Abandon: true, Why: why})
}
