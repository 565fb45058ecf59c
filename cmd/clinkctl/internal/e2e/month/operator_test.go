//go:build integration && long && unix

package month_test

import (
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

const (
	exitDecide  = 4
	exitBusy    = 5
	exitUsage   = 64
	exitBadData = 65
)

func (m *month) start(line string) *harness.Process {
	if strings.HasPrefix(line, "clinkctl ") {
		line = "exec " + line // so that a signal reaches it
	}
	return m.Start("sh", "-c", `cd "$0" && `+line, m.Dir)
}

// wait logs a command's result, and inspects the destinations.
func (m *month) wait(p *harness.Process, line string) harness.Result {
	m.T.Helper()
	r := m.Wait(p)
	m.T.Logf("$ %s\n%s%s[exit %d]", line, r.Err, r.Out, r.Code)

	m.inspect()
	return r
}

func (m *month) run(line string) harness.Result {
	m.T.Helper()
	return m.wait(m.start(line), line)
}

func (m *month) expect(code int, line string) harness.Result {
	m.T.Helper()
	r := m.run(line)
	if r.Code != code {
		m.T.Fatalf("exit code %d, want %d", r.Code, code)
	}
	return r
}

// finish runs a job's command until it succeeds, or refuses a file that is cut short. After any other
// failure, the operator pastes the command that it prints.
func (m *month) finish(j *job, line string) {
	m.T.Helper()
	for range 3 {
		r, requests := m.watch(j, line, func(*harness.Process, request) {})
		m.discardLeftRuns(r)

		if m.isRefusal(j, r) {
			m.hasRefused[j] = true
			return
		}
		if r.Code != 0 {
			m.followAdvice(r)
			continue
		}

		if requests[staging] > 0 {
			j.requests = requests
		}
		m.assertDone(j)
		return
	}
	m.T.Fatal("the printed commands have not led to a success")
}

// isRefusal reports whether a command has failed because its source file is cut short.
func (m *month) isRefusal(j *job, r harness.Result) bool {
	// What is left of a header may name none of the columns.
	hasOtherColumns := m.cut == withinTheHeader && r.Code == exitUsage && strings.Contains(r.Err, "columns differ")
	return m.readsCutFile(j) && (r.Code == exitBadData || hasOtherColumns)
}

func (m *month) readsCutFile(j *job) bool {
	return m.cut != "" && j.feed == m.payments
}

var (
	nextCommand    = regexp.MustCompile(`(?m)^next: (.*)$`)
	abandonCommand = regexp.MustCompile("`(clinkctl abandon [^`]*)`")
	resumeCommand  = regexp.MustCompile(`(?m)(?:^next: |  )((?:cd \S+ && )?clinkctl (?:resume|run|export) [^#\n]*)`)
)

// followAdvice runs the next: command of a failure, and then that of each command that fails in turn.
func (m *month) followAdvice(r harness.Result) {
	m.T.Helper()
	for range 4 {
		next := nextCommand.FindStringSubmatch(r.Err)
		if next == nil {
			m.T.Fatal("the message has no command that leads on")
		}

		m.T.Log("as advised:")
		if r = m.run(next[1]); r.Code != 0 {
			continue
		}

		// Rows that were declared lost are still in the source.
		if strings.Contains(r.Err, "To export them again") {
			m.expect(0, m.printed(r, "To export them again"))
		}
		return
	}
	m.T.Fatal("the printed commands go round in a circle")
}

// discardLeftRuns answers the warnings about mistyped commands, whose runs wait for a decision.
func (m *month) discardLeftRuns(r harness.Result) {
	m.T.Helper()
	commands := map[string]bool{}
	for line := range strings.Lines(r.Err) {
		if found := abandonCommand.FindStringSubmatch(line); found != nil && strings.Contains(line, "was left unfinished") {
			commands[found[1]] = true
		}
	}

	for command := range commands {
		m.expect(0, command)
	}
}

// resume runs the command that an interrupted one prints or, after a kill, those that status prints.
func (m *month) resume(interrupted harness.Result) {
	m.T.Helper()
	advice := interrupted.Err
	if interrupted.Code < 0 {
		advice = m.run("clinkctl status").Out
	}

	// status may list the runs of other jobs too, and their commands may replace rows.
	m.customers.copies[lake].isReplacing = true
	for _, found := range resumeCommand.FindAllStringSubmatch(advice, -1) {
		m.run(found[1])
	}
}

// printed returns the command that a message offers on the line with a text.
func (m *month) printed(r harness.Result, text string) string {
	m.T.Helper()
	found := regexp.MustCompile(regexp.QuoteMeta(text)+"[^`\n]*`([^`]*)`").FindAllStringSubmatch(r.Err, -1)
	if found == nil {
		m.T.Fatalf("the message has no command after %q", text)
	}

	// A logged warning escapes the quotes of a command, so it is followed by a hint that does not.
	return found[len(found)-1][1]
}
