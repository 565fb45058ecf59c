package status

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/clockskew"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
)

// Problem is one reason for --check to fail.
type Problem struct {
	Code outcome.Code
	Text string
	Next string // suggested command
}

// Health is the result of Check.
type Health struct {
	Verdict  health.Verdict
	Problems []Problem // the worst first

	Unrecorded []FailedKey // as in Listing
}

// Scope is a state location and the jobs and runs in it that are checked. No names means all jobs.
type Scope struct {
	Engine *pipeline.Engine
	Names  []string
	Files  map[string]shell.Words // the quoted arguments of the jobs that were not given by their names
	Listing
}

// statusCommand returns the command that lists a job's runs. It prefers the job's file, because a
// state that was lost does not know the name.
func (s Scope) statusCommand(job string) string {
	return s.command("status", job)
}

// command returns a command about a job, which it gives as the user has.
func (s Scope) command(name, job string) string {
	if arguments := s.Files[job]; arguments != nil {
		return s.Engine.Command("%s %s", name, arguments).String()
	}
	return s.Engine.Command("%s %s", name, job).String()
}

// command returns a clinkctl command with the flags that select the run's state.
func (s Run) command(format string, args ...any) string {
	return shell.Format("clinkctl %s %s", shell.Format(format, args...), s.flags).String()
}

// Limits holds the optional conditions of Check.
type Limits struct {
	MaxAge     time.Duration // if positive, the longest time since each job's last success
	FailedKeys bool          // a failed key is a problem
	Detailed   bool          // each table is a problem of its own, even if many have one cause
}

// Check returns the health of the jobs and runs that were listed from one or more scopes.
func Check(scopes []Scope, limits Limits) (Health, error) {
	var all Listing
	for _, s := range scopes {
		all.Runs = append(all.Runs, s.Runs...)
		all.Open = append(all.Open, s.Open...)
		all.Unrecorded = append(all.Unrecorded, s.Unrecorded...)
	}
	if len(scopes[0].Names) == 0 {
		all.Runs = withoutFalseStarts(all.Runs)
	}
	problems, err := failures(scopes, all.Runs, limits.MaxAge)
	if err != nil {
		return Health{}, err
	}
	slices.SortStableFunc(problems, worstFirst)
	found := all.Findings()
	for _, p := range problems {
		found = append(found, health.Failure("", p.Text, p.Next))
	}
	for _, s := range scopes {
		problems = append(problems, s.findingProblems(limits.Detailed)...)
		problems = append(problems, s.unrecordedProblems()...)
	}
	if i := slices.IndexFunc(all.Runs, func(r Run) bool { return r.FailedKey }); i >= 0 && limits.FailedKeys {
		problems = append(problems, Problem{outcome.Unavailable, failedKeysText(FailedKeys(all.Runs)), all.Runs[i].historyCommand()})
	}
	slices.SortStableFunc(problems, worstFirst)
	return Health{health.Of(found...), problems, all.Unrecorded}, nil
}

// failures returns the problems that make the verdict failed.
func failures(scopes []Scope, runs []Run, maxAge time.Duration) ([]Problem, error) {
	problems := slices.Concat(runProblems(runs), neverRan(scopes))
	for _, s := range scopes {
		stalled, err := stallsOutsideRuns(s.Engine, s.Names)
		if err != nil {
			return nil, err
		}
		problems = append(problems, stalled...)
		if maxAge > 0 {
			problems = append(problems, overdueJobs(s.Runs, maxAge, s.Engine.Patience.Now(), s.statusCommand)...)
		}
	}
	if len(runs) == 0 && len(problems) == 0 {
		problems = []Problem{{outcome.Unavailable, "no runs under " + scopes[0].Engine.Home + "; check the state location", "clinkctl status --state DIR"}}
	}
	return problems, nil
}

// findingProblems returns the findings that fail the check.
func (s Scope) findingProblems(detailed bool) (problems []Problem) {
	for _, open := range s.Open {
		for _, g := range health.Groups(open.Findings, detailed) {
			if f := g[0]; open.FailsCheck(f) {
				text := ui.OneLine(f.Job + ": incomplete: " + g.String())
				problems = append(problems, Problem{outcome.NeedsIntervention, text, s.statusCommand(f.Job)})
			}
		}
	}
	return problems
}

func worstFirst(x, y Problem) int {
	switch {
	case x.Code == y.Code:
		return 0
	case outcome.Worst(x.Code, y.Code) == x.Code:
		return -1
	}
	return 1
}

// withoutFalseStarts clears the code of a job with a generated name that has only ever failed before
// a run, once another job has succeeded. A mistyped path makes such a job, and nothing runs it again.
func withoutFalseStarts(runs []Run) []Run {
	runs = slices.Clone(runs)
	for i, r := range runs {
		if r.generatedName && r.Code != outcome.Done &&
			!slices.ContainsFunc(runs, func(o Run) bool { return o.Job == r.Job && o.State != stateFailed }) &&
			slices.ContainsFunc(runs, func(o Run) bool { return o.LastSuccess().After(r.Ended) }) {
			runs[i].Code = outcome.Done
		}
	}
	return runs
}

func (s Run) historyCommand() string { return s.command("history %s", s.Job) }

// Summary describes the result of Check in one line.
func (h Health) Summary(runs []Run) string {
	line := "ok: no interrupted runs"
	if n := countLive(runs); n > 0 {
		line = "ok: " + ui.Plural(int64(n), "run", "runs") + " in progress" + FirstToExpire(runs).deadlineSuffix()
	}
	switch i := slices.IndexFunc(runs, func(r Run) bool { return r.State == stateIncomplete }); {
	case len(h.Problems) > 1 && h.Verdict.State == health.Failed && len(runs) > 0: // a failed run matters more than a finding
		line = fmt.Sprintf("%s; and %d more", h.Verdict.Findings[0].Cause, len(h.Problems)-1)
	case len(h.Problems) > 1:
		line = fmt.Sprintf("%s; and %d more", h.Problems[0].Text, len(h.Problems)-1)
	case len(h.Problems) == 1:
		line = h.Problems[0].Text
	case h.Verdict.State == health.Incomplete:
		line = ui.OneLine("warning: " + h.Verdict.Findings[0].Job + ": incomplete: " + h.Verdict.Headline())
	case i >= 0:
		line = "warning: run " + string(runs[i].Run) + " of another state is not published completely; unless it is still running, the job's next run finishes it"
	}
	keys := FailedKeys(runs)
	isNamed := len(h.Problems) == 0 && len(h.Verdict.Findings) == 1 && len(h.Verdict.Findings[0].Keys) == len(keys)
	if len(keys) > 0 && !isNamed && !strings.HasPrefix(line, failedKeysText(keys)) {
		line += "; " + failedKeysText(keys)
	}
	return line
}

func countLive(runs []Run) (n int) {
	for _, r := range runs {
		if r.Live || r.awaitsWorker {
			n++
		}
	}
	return n
}

// runProblems reports the runs that need attention.
func runProblems(runs []Run) (problems []Problem) {
	for _, r := range runs {
		if r.Code == outcome.Done || r.State == stateMissed { // the job has a finding for that
			continue
		}
		if r.Live && r.Progress.Stuck() {
			problems = append(problems, stallProblem(r.Job+" "+r.keyText(), r.Progress))
			continue
		}
		if r.State == stateSubmitted {
			problems = append(problems, r.submissionProblem())
			continue
		}
		if r.State == stateFailed {
			text := fmt.Sprintf("%s %s: latest attempt failed with exit code %d%s; repeat it, or dismiss it with `%s`",
				r.Job, r.keyText(), r.ExitCode, ui.ReasonSuffix(r.reasonText()), r.command("abandon %s", r.Run))
			problems = append(problems, Problem{r.Code, text, r.historyCommand()})
			continue
		}
		if r.Finished() && r.Error == "" {
			text := fmt.Sprintf("%s %s: latest run is %s%s", r.Job, r.keyText(), r.State, ui.ReasonSuffix(r.reasonText()))
			problems = append(problems, Problem{r.Code, text, r.command("journal show %s", cmp.Or(r.Link, r.Run))})
			continue
		}
		text := fmt.Sprintf("%s %s: %s, started %s ago, %s pending", r.Job, r.keyText(), r.stateText(), ui.FormatAge(time.Duration(r.Age)*time.Second),
			ui.Plural(int64(r.Pending), "file", "files")) + r.deadlineSuffix()
		if p := r.Progress; r.Error == "" && r.Code == outcome.NeedsIntervention && p != nil {
			why, more, _ := strings.Cut(p.Error, "\n")
			text += ": " + why
			if more != "" {
				text += " (and further problems)"
			}
		} else if r.Cause != "" {
			text += ": " + ui.OneLine(r.Cause)
		}
		if r.awaitsWorker {
			text += ": no worker has taken over workflow " + r.Workflow.ID + "; check the workers, or if it was canceled or Temporal is gone"
		}
		if next := cmp.Or(r.Next, r.choice); next != "" {
			text += ": " + next
		}

		next := r.Next
		if r.LeftFor != nil && next == "" { // neither choice is safe to suggest alone
			next = r.command("status %s", r.Run)
		}
		problems = append(problems, Problem{r.Code, text, next})
	}
	return problems
}

// neverRan reports the requested jobs that have no runs.
func neverRan(scopes []Scope) (problems []Problem) {
	for _, s := range scopes {
		for _, name := range s.Names {
			if !slices.ContainsFunc(s.Runs, func(r Run) bool { return r.Job == name || string(r.Run) == name }) {
				problems = append(problems, Problem{outcome.Unavailable, name + ": no runs under " + s.Engine.Home, "clinkctl status --state DIR"})
			}
		}
	}
	return problems
}

// overdueJobs reports the jobs whose last success is older than most. A job that has never succeeded
// is measured from its first run. Times in the future prove nothing, so a job with no others is overdue.
func overdueJobs(runs []Run, most time.Duration, now time.Time, next func(job string) string) (problems []Problem) {
	last, text := map[string]time.Time{}, map[string]string{}
	var jobs []string
	for _, r := range runs { // oldest first within each job
		if _, seen := last[r.Job]; !seen {
			jobs = append(jobs, r.Job)
			last[r.Job], text[r.Job] = r.Began, "no success since its first run"
		}
		success := r.LastSuccess()
		supersedes := !success.Before(last[r.Job]) || clockskew.InFuture(last[r.Job], now)
		if !success.IsZero() && supersedes {
			last[r.Job], text[r.Job] = success, "last success was"
		}
	}
	for _, job := range jobs {
		if clockskew.InFuture(last[job], now) {
			problems = append(problems, Problem{outcome.Unavailable, job + ": its runs are dated in the future; correct the clock, and run the job again", next(job)})
		} else if age := now.Sub(last[job]); age > most {
			problems = append(problems, Problem{outcome.Unavailable,
				fmt.Sprintf("%s: %s %s ago, which exceeds --max-age %s", job, text[job], ui.FormatAge(age), ui.FormatAge(most)), next(job)})
		}
	}
	return problems
}

// stallsOutsideRuns reports the stalls that ui.ProgressReporter has saved for the named jobs, or for all jobs.
func stallsOutsideRuns(e *pipeline.Engine, names []string) (problems []Problem, err error) {
	jobs, err := e.Store().Jobs()
	for _, job := range jobs {
		if len(names) > 0 && !slices.Contains(names, job) {
			continue
		}
		if p := ui.ReadProgress(e.FS, path.Join(e.State, job, ui.MonitoringDir)); isLive(p, e) && p.Stuck() {
			problems = append(problems, stallProblem(job, p))
		}
	}
	return problems, err
}

func stallProblem(name string, p *ui.Progress) Problem {
	text := fmt.Sprintf("%s: past max_run and stalled for %s, waiting to %s; remove the cause, or stop process %d on %s and repeat its command",
		name, ui.FormatAge(p.At.Sub(p.Stall.Since)), p.Stall.WaitingTo, p.Process, p.Host)
	return Problem{Code: outcome.Incomplete, Text: ui.Screen{}.Sanitize(text)}
}
