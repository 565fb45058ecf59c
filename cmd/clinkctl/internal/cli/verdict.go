package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/telemetry"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/job"
	"github.com/clinkctl/clinkctl/pipeline/records/attempts"
	"github.com/clinkctl/clinkctl/runstate"
)

// A command has one verdict, console.verdict. This file computes it, and the channels only format it.

// conclude adds results to the verdict, with the open findings of their jobs, and updates the --metrics-file.
func (a *app) conclude(w session, results []outcome.Result, took time.Duration) {
	a.took = took
	if w.backfill != nil { // it concludes after its last key
		return
	}
	e := a.engine(w.state)
	a.stateFlags = w.state.flags
	a.code = outcome.Worst(a.code, outcome.WorstOf(results))
	a.verdict = withResults(a.verdict, results)
	codes := map[string]outcome.Code{} // that each job's findings call for
	for _, r := range results {
		if _, done := codes[r.Job]; !done && r.Job != "" {
			q := attempts.Query{Job: r.Job, Plan: w.plan, Running: w.plan != nil}
			codes[r.Job] = a.addFindings(a.openFindings(e, q, results))
		}
	}
	if w.metrics != "" {
		telemetry.WriteMetrics(e, w.metrics, telemetry.Command{Results: results, Codes: codes, Verdict: a.verdict, Took: took})
	}
}

// openFindings returns a job's open findings, as the state has them after the command's results.
func (a *app) openFindings(e *pipeline.Engine, q attempts.Query, results []outcome.Result) health.Open {
	var tried []attempts.Attempt
	var err error
	if e.FS != nil {
		tried, err = e.Attempts().Read(q)
	}
	if err != nil {
		message.Warnf("incomplete_view", "cannot read the job's earlier findings").Log(a.log, "job", q.Job, "error", err)
	}
	tried = slices.DeleteFunc(tried, func(x attempts.Attempt) bool { // these are errors of the command
		return !x.Stale && slices.ContainsFunc(results, func(r outcome.Result) bool { return r.Key == x.Key && r.Code != outcome.Done })
	})
	open := e.OpenFindings(q, tried)
	if n := len(results); n > 0 && results[n-1].Job == q.Job { // the state may not have been able to keep its findings
		isStored := func(f health.Finding) bool { return health.Count(open.Findings, f.Job, f.Kind) > 0 }
		own := slices.DeleteFunc(slices.Clone(results[n-1].Findings), isStored)
		open.Findings = append(open.Findings, own...)
	}
	return open
}

// addFindings adds a job's open findings to the verdict, and returns the exit code that they call for.
func (a *app) addFindings(open health.Open) outcome.Code {
	a.verdict = a.verdict.With(open.Findings...)
	if len(open.Findings) == 0 || !open.Fails || a.repairs {
		return outcome.Done
	}
	a.code = cmp.Or(a.code, outcome.NeedsIntervention) // a failure keeps its own code
	return outcome.NeedsIntervention
}

// withResults adds the failures and rejected rows of results to a verdict.
func withResults(v health.Verdict, results []outcome.Result) health.Verdict {
	var failures []health.Finding
	for _, r := range results {
		if r.Outcome == runstate.Done && !r.Already {
			v.Rejected += r.Rejected
		}
		if r.Completed() {
			continue
		}
		f := health.Failure(r.Job, r.Reason, r.Next.String())
		i := slices.IndexFunc(failures, func(o health.Finding) bool { return o.Job == f.Job && o.Cause == f.Cause })
		if i < 0 {
			i = len(failures)
			failures = append(failures, f)
		}
		if r.Key != "" {
			failures[i].Keys = append(failures[i].Keys, r.Key)
			failures[i].Count = int64(len(failures[i].Keys))
		}
	}
	return v.With(failures...)
}

// failedCommand returns the result that stands for a command's error. One about its settings precedes
// reading, so it quotes no row.
func failedCommand(name string, err error) outcome.Result {
	failure := &outcome.Failure{Code: exitCode(err), Err: err}
	if inner, ok := errors.AsType[*outcome.Failure](err); ok {
		failure.Next = inner.Next
	}

	r := outcome.Result{Job: name}
	r.Failed(failure.Because(cause.StartSettings))
	if errors.As(err, new(*job.Problems)) || errors.As(err, new(config.UsageError)) {
		r.Reason = err.Error()
	}
	return r
}

// concludeUnplanned is conclude for a run command that has failed before it could ask for its export.
// s is nil if its settings could not be read.
func (a *app) concludeUnplanned(cmd *cobra.Command, s *config.Settings, w session, err error) {
	r := failedCommand(a.jobName, err)
	if s == nil || r.Job == "" || toStdout(s) {
		w.metrics = ""
	} else if !errors.Is(err, errStateUnusable) {
		w.state, _ = a.states().fromFlags(s) // it may be what is invalid
	}
	if w.state.fsys != nil {
		if err := a.engine(w.state).Attempts().RecordUnplanned(a.unplanned(cmd, s, r)); err != nil {
			message.Warnf("not_recorded", "cannot record this attempt for status").Log(a.log, "error", err)
		}
	}
	a.conclude(w, []outcome.Result{r}, 0)
}

// unplanned describes a failed command by those of its keys and variables that are valid.
func (a *app) unplanned(cmd *cobra.Command, s *config.Settings, r outcome.Result) attempts.Unplanned {
	u := attempts.Unplanned{Result: r, Variables: map[string]string{}}
	if key, err := a.parseKey(cmd, s); err == nil && key != "" {
		u.Keys = []string{key}
	} else if lists, _ := cmd.Flags().GetStringArray(keysFlag); len(lists) > 0 {
		u.Keys, _ = parseKeys(a.expandDates(strings.Join(lists, ",")))
	}
	variables, _ := s.Values["vars"].(map[string]any)
	for name, value := range variables {
		u.Variables[name] = fmt.Sprint(value)
	}
	return u
}

// warnOfFindings logs the findings that the command has not printed yet.
func (c *console) warnOfFindings(printed []outcome.Result) {
	for _, g := range health.Groups(c.verdict.Findings, c.detailed()) {
		f := g[0]
		warning := g.Message()
		isPrinted := func(r outcome.Result) bool { return slices.ContainsFunc(r.Warnings, warning.Repeats) }
		if !f.Kind.IsPrintedAsError() && !slices.ContainsFunc(printed, isPrinted) {
			warning.Log(c.log, "job", f.Job)
		}
	}
}

// maxListedFindings limits the findings in a summary.
const maxListedFindings = 10

// verdictText returns the end of a summary. It is "" if the verdict has no findings but failures.
func (c *console) verdictText() string {
	var lines []string
	for _, g := range health.Groups(c.verdict.Findings, c.detailed()) {
		if !g[0].Kind.IsFailure() {
			lines = append(lines, ui.EscapeLine(c.verdict.Label(g[0])+g.Brief())+"\n")
		}
	}
	if more := len(lines) - maxListedFindings; more > 0 && !c.detailed() {
		lines = append(lines[:maxListedFindings], fmt.Sprintf("and %d more; --verbose lists them all\n", more))
	}
	return strings.Join(lines, "")
}
