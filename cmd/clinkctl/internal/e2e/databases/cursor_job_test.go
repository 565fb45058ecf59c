package databases

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
)

// cursorJob is an incremental job whose rows have an id column.
type cursorJob struct {
	db        *database
	args      []string
	name, out string
	last      outcome.Result
}

// cursorJob returns a job that reads t, unless args name another source. The URL comes from a
// variable, because suggested commands omit passwords.
func (db *database) cursorJob(column, lag string, args ...string) *cursorJob {
	if !slices.Contains(args, "--query") && !slices.Contains(args, "--from-table") {
		args = append(args, "--from-table", "t")
	}
	args = db.command(append([]string{"--incremental", "cursor", "--cursor", column, "--lag", lag}, args...)...)
	variable := fmt.Sprint("SOURCE", db.exports)
	db.Env[variable], args[slices.Index(args, "--from")+1] = db.url, "env:"+variable
	return &cursorJob{db: db, args: args, name: fmt.Sprint("job", db.exports), out: db.out()}
}

// run runs the job, and checks the IDs that it has exported so far.
func (j *cursorJob) run(ids string, args ...string) harness.Result {
	j.db.T.Helper()
	return j.exits(0, ids, args...)
}

// runIncomplete is run for a job that has a finding, such as missed rows.
func (j *cursorJob) runIncomplete(ids string) harness.Result {
	j.db.T.Helper()
	return j.exits(4, ids)
}

func (j *cursorJob) exits(code int, ids string, args ...string) harness.Result {
	t := j.db.T
	t.Helper()
	r := j.db.call(code, slices.Concat(j.args, args, []string{"--json", "--metrics-file", j.db.Path(j.name + ".prom")})...)
	var report struct{ Results []outcome.Result }
	check(t, json.Unmarshal([]byte(r.Out), &report))
	j.last = report.Results[len(report.Results)-1]
	var got []int
	for line := range strings.Lines(j.db.glob(j.out + "*.ndjson")) {
		var row struct{ ID int }
		check(t, json.Unmarshal([]byte(line), &row))
		got = append(got, row.ID)
	}
	slices.Sort(got)
	equal(t, strings.Trim(fmt.Sprint(got), "[]"), ids)
	return r
}

func (j *cursorJob) metric(name string, value int64) {
	j.db.T.Helper()
	contains(j.db.T, j.db.ReadFile(j.name+".prom"), fmt.Sprintf("%s{job=%q,clinkctl_job=%[2]q} %d\n", name, j.name, value))
}

// reports checks the kinds of losses in the last result, and that the metrics and status agree.
func (j *cursorJob) reports(missed int64, kinds ...cursorcheck.Kind) {
	t := j.db.T
	t.Helper()
	var got []cursorcheck.Kind
	for _, loss := range j.last.Losses {
		got = append(got, loss.Kind)
	}
	equal(t, fmt.Sprint(got), fmt.Sprint(kinds))
	j.metric("clinkctl_losses", int64(len(kinds)))
	j.metric("clinkctl_missed_rows", missed)
	j.metric("clinkctl_failing", 0)
	if len(got) == 0 {
		j.db.call(0, "status", "--check", j.name)
		return
	}
	j.db.call(4, "status", "--check", j.name).Prints(j.last.Losses[0].String())
	j.db.call(0, "status", "--json", j.name).Prints("missed_rows", string(got[0]))
}

var suggestedMove = regexp.MustCompile("`clinkctl (position [^`]*)`")

// repair and accept run the commands that the last result suggests.
func (j *cursorJob) repair() { j.follow(0) }
func (j *cursorJob) accept() { j.follow(1) }

func (j *cursorJob) follow(command int) {
	j.db.T.Helper()
	if len(j.last.Warnings) == 0 {
		j.db.T.Fatal("the run has suggested nothing")
	}
	j.db.call(0, j.db.words(suggestedMove.FindAllStringSubmatch(j.last.Warnings[0].String(), -1)[command][1])...)
	j.db.call(0, "status", "--check", j.name)
}

// words splits a suggested command as a shell does.
func (db *database) words(text string) []string {
	out, err := exec.Command("sh", "-c", `printf '%s\0' `+text).Output()
	check(db.T, err)
	return strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
}
