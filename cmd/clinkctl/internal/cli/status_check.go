package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/pipeline"
)

// problem is a finding of --check.
type problem struct {
	code pipeline.Code
	text string
	next string // suggested command
}

// checkStatus prints the worst problem in one line and sets the exit code.
func (a *app) checkStatus(groups []runGroup, v statusFlags, runs []runStatus) error {
	home, problems := groups[0].session.state, slices.Concat(runProblems(runs), neverRan(groups, runs))
	for _, g := range groups {
		stalled, err := stallsOutsideRuns(a.engine(g.session.state), g.names)
		if err != nil {
			return err
		}
		problems = append(problems, stalled...)
	}
	if v.maxAge > 0 {
		problems = append(problems, overdueJobs(runs, v.maxAge, a.wiring.Now(), home.flags)...)
	}
	if len(runs) == 0 && len(problems) == 0 {
		problems = []problem{{pipeline.Unavailable, "no runs under " + home.name + "; check the state location", "clinkctl status --state DIR"}}
	}
	slices.SortStableFunc(problems, func(x, y problem) int {
		switch {
		case x.code == y.code:
			return 0
		case pipeline.Worst(x.code, y.code) == x.code:
			return -1
		}
		return 1
	})
	if len(problems) > 0 {
		a.next = problems[0].next
	}
	report := statusReport{State: home.name, Runs: runs, Code: &a.code}
	for _, p := range problems {
		a.code = pipeline.Worst(a.code, p.code)
		report.Problems = append(report.Problems, p.text)
	}
	if v.json {
		return a.printJSON(report)
	}
	if a.quiet && len(problems) == 0 {
		return nil
	}
	line := "ok: no interrupted runs"
	if n := countLive(runs); n > 0 {
		line = "ok: " + plural(int64(n), "run", "runs") + " in progress" + firstToExpire(runs).deadlineSuffix()
	}
	if len(problems) > 0 {
		line = problems[0].text
	}
	if n := len(problems) - 1; n > 0 {
		line += fmt.Sprintf("; and %d more", n)
	}
	return writeAll(a.streams.Out, line+"\n")
}

func countLive(runs []runStatus) (n int) {
	for _, r := range runs {
		if r.Live {
			n++
		}
	}
	return n
}

// runProblems reports the runs that need attention.
func runProblems(runs []runStatus) (problems []problem) {
	for _, r := range runs {
		if r.Code == pipeline.Done {
			continue
		}
		if r.Live && r.Progress.stuck() {
			problems = append(problems, stallProblem(r.Job+" "+r.keyText(), r.Progress))
			continue
		}
		if r.ended() && r.Error == "" {
			text := fmt.Sprintf("%s %s: latest run is %s%s", r.Job, r.keyText(), r.State, reasonSuffix(r.reasonText()))
			problems = append(problems, problem{r.Code, text, "clinkctl journal show " + string(cmp.Or(r.Link, r.Run)) + r.flags})
			continue
		}
		text := fmt.Sprintf("%s %s: %s, started %s ago, %s pending", r.Job, r.keyText(), r.stateText(), ageText(time.Duration(r.Age)*time.Second),
			plural(int64(r.Pending), "file", "files")) + r.deadlineSuffix()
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
func neverRan(groups []runGroup, runs []runStatus) (problems []problem) {
	for _, g := range groups {
		for _, name := range g.names {
			if !slices.ContainsFunc(runs, func(r runStatus) bool { return r.Job == name || string(r.Run) == name }) {
				problems = append(problems, problem{pipeline.Unavailable, name + ": no runs under " + g.session.state.name, "clinkctl status --state DIR"})
			}
		}
	}
	return problems
}

// overdueJobs reports the jobs whose last success is older than most. A job that has never succeeded
// is measured from its first run.
func overdueJobs(runs []runStatus, most time.Duration, now time.Time, flags string) (problems []problem) {
	last, text := map[string]time.Time{}, map[string]string{}
	var jobs []string
	for _, r := range runs { // oldest first within each job
		if _, seen := last[r.Job]; !seen {
			jobs = append(jobs, r.Job)
			last[r.Job], text[r.Job] = r.Began, "no success since its first run"
		}
		if r.succeeded().After(last[r.Job]) {
			last[r.Job], text[r.Job] = r.succeeded(), "last success was"
		}
	}
	for _, job := range jobs {
		if age := now.Sub(last[job]); age > most {
			problems = append(problems, problem{pipeline.Unavailable,
				fmt.Sprintf("%s: %s %s ago, which exceeds --max-age %s", job, text[job], ageText(age), ageText(most)), "clinkctl status " + job + flags})
		}
	}
	return problems
}
