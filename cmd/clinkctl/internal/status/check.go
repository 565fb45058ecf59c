package status

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/pipeline"
)

// problem is a finding of --check.
type problem struct {
	Code pipeline.Code
	Text string
	Next string // suggested command
}

// Scope is a state location and the jobs and runs in it that are checked. No names means all jobs.
type Scope struct {
	Engine *pipeline.Engine
	Names  []string
}

// Check returns the problems of the runs listed from one or more scopes, the worst first. A positive
// maxAge limits the time since each job's last success.
func Check(scopes []Scope, runs []Run, maxAge time.Duration) ([]problem, error) {
	first, problems := scopes[0].Engine, slices.Concat(runProblems(runs), neverRan(scopes, runs))
	for _, s := range scopes {
		stalled, err := stallsOutsideRuns(s.Engine, s.Names)
		if err != nil {
			return nil, err
		}
		problems = append(problems, stalled...)
	}
	if maxAge > 0 {
		problems = append(problems, overdueJobs(runs, maxAge, first.Patience.Now(), first.Flags)...)
	}
	if len(runs) == 0 && len(problems) == 0 {
		problems = []problem{{pipeline.Unavailable, "no runs under " + first.Home + "; check the state location", "clinkctl status --state DIR"}}
	}
	slices.SortStableFunc(problems, func(x, y problem) int {
		switch {
		case x.Code == y.Code:
			return 0
		case pipeline.Worst(x.Code, y.Code) == x.Code:
			return -1
		}
		return 1
	})
	return problems, nil
}

// Summary describes the result of Check in one line.
func Summary(runs []Run, problems []problem) string {
	line := "ok: no interrupted runs"
	if n := countLive(runs); n > 0 {
		line = "ok: " + ui.Plural(int64(n), "run", "runs") + " in progress" + FirstToExpire(runs).deadlineSuffix()
	}
	if len(problems) > 0 {
		line = problems[0].Text
	}
	if n := len(problems) - 1; n > 0 {
		line += fmt.Sprintf("; and %d more", n)
	}
	return line
}

func countLive(runs []Run) (n int) {
	for _, r := range runs {
		if r.Live {
			n++
		}
	}
	return n
}

// runProblems reports the runs that need attention.
func runProblems(runs []Run) (problems []problem) {
	for _, r := range runs {
		if r.Code == pipeline.Done {
			continue
		}
		if r.Live && r.Progress.Stuck() {
			problems = append(problems, stallProblem(r.Job+" "+r.keyText(), r.Progress))
			continue
		}
		if r.Finished() && r.Error == "" {
			text := fmt.Sprintf("%s %s: latest run is %s%s", r.Job, r.keyText(), r.State, ui.ReasonSuffix(r.reasonText()))
			problems = append(problems, problem{r.Code, text, "clinkctl journal show " + string(cmp.Or(r.Link, r.Run)) + r.flags})
			continue
		}
		text := fmt.Sprintf("%s %s: %s, started %s ago, %s pending", r.Job, r.keyText(), r.stateText(), ui.FormatAge(time.Duration(r.Age)*time.Second),
			ui.Plural(int64(r.Pending), "file", "files")) + r.deadlineSuffix()
		if p := r.Progress; r.Error == "" && r.Code == pipeline.NeedsIntervention && p != nil {
			why, more, _ := strings.Cut(p.Error, "\n")
			if text += ": " + why; more != "" {
				text += " (and further problems)"
			}
		}
		if r.Next != "" {
			text += ": " + r.Next
		}
		problems = append(problems, problem{r.Code, text, r.Next})
	}
	return problems
}

// neverRan reports the requested jobs that have no runs.
func neverRan(scopes []Scope, runs []Run) (problems []problem) {
	for _, s := range scopes {
		for _, name := range s.Names {
			if !slices.ContainsFunc(runs, func(r Run) bool { return r.Job == name || string(r.Run) == name }) {
				problems = append(problems, problem{pipeline.Unavailable, name + ": no runs under " + s.Engine.Home, "clinkctl status --state DIR"})
			}
		}
	}
	return problems
}

// overdueJobs reports the jobs whose last success is older than most. A job that has never succeeded
// is measured from its first run.
func overdueJobs(runs []Run, most time.Duration, now time.Time, flags string) (problems []problem) {
	last, text := map[string]time.Time{}, map[string]string{}
	var jobs []string
	for _, r := range runs { // oldest first within each job
		if _, seen := last[r.Job]; !seen {
			jobs = append(jobs, r.Job)
			last[r.Job], text[r.Job] = r.Began, "no success since its first run"
		}
		if r.LastSuccess().After(last[r.Job]) {
			last[r.Job], text[r.Job] = r.LastSuccess(), "last success was"
		}
	}
	for _, job := range jobs {
		if age := now.Sub(last[job]); age > most {
			problems = append(problems, problem{pipeline.Unavailable,
				fmt.Sprintf("%s: %s %s ago, which exceeds --max-age %s", job, text[job], ui.FormatAge(age), ui.FormatAge(most)), "clinkctl status " + job + flags})
		}
	}
	return problems
}

// stallsOutsideRuns reports the stalls that ui.ProgressReporter has saved for the named jobs, or for all jobs.
func stallsOutsideRuns(e *pipeline.Engine, names []string) (problems []problem, err error) {
	jobs, err := e.Jobs()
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

func stallProblem(name string, p *ui.Progress) problem {
	text := fmt.Sprintf("%s: past max_run and stalled for %s, waiting to %s; remove the cause, or stop process %d on %s and repeat its command",
		name, ui.FormatAge(p.At.Sub(p.Stall.Since)), p.Stall.WaitingTo, p.Process, p.Host)
	return problem{Code: pipeline.Incomplete, Text: ui.Screen{}.Sanitize(text)}
}
