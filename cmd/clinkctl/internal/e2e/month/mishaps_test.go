//go:build integration && long && unix

package month_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// mishap is something that goes wrong with a job in one night.
type mishap struct {
	name string
	// play reports whether it has happened. A signal can miss, as when the job has nothing to commit.
	play func(*job) bool
}

// lastMishapDay leaves time to repeat the mishaps that have missed.
const lastMishapDay = 23

// planMishaps gives a job one mishap of every kind, and quiet nights between them, in a random order.
func (m *month) planMishaps(j *job) {
	j.mishaps = []mishap{{"repeated", m.repeat}, {"started twice at once", m.overlap}, {"without its state", m.forget}}

	for _, when := range []phase{staging, committing} {
		sequels := m.sequels()
		for _, next := range sequels {
			j.mishaps = append(j.mishaps, m.interruption(syscall.SIGKILL, when, next))
		}
		for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
			j.mishaps = append(j.mishaps, m.interruption(signal, when, sequels[m.random.IntN(len(sequels))]))
		}
	}

	for _, wrong := range j.mistakes {
		j.mishaps = append(j.mishaps, mishap{"mistyped with " + wrong.wrong, func(j *job) bool { return m.mistype(j, wrong) }})
	}

	for len(j.mishaps) < lastMishapDay {
		j.mishaps = append(j.mishaps, m.quietNight())
	}
	m.random.Shuffle(len(j.mishaps), func(a, b int) { j.mishaps[a], j.mishaps[b] = j.mishaps[b], j.mishaps[a] })
}

// runCarelessly runs a job with its next mishap.
func (m *month) runCarelessly(j *job) {
	mustRefuse := m.readsCutFile(j)
	if len(j.mishaps) == 0 || mustRefuse && m.random.IntN(2) == 0 {
		m.finish(j, m.line(j))
		return
	}

	next := j.mishaps[0]
	m.T.Logf("-------- %s: %s", j.name, next.name)
	if next.play(j) {
		j.mishaps = j.mishaps[1:]
	}

	if mustRefuse {
		m.finish(j, m.line(j))
	}
}

func (m *month) assertEverythingHappened() {
	for _, j := range m.jobs {
		if len(j.mistakes) > 0 && !j.wasCorrected {
			m.T.Errorf("no wrong command of %s was stopped", j.name)
		}
		for _, left := range j.mishaps {
			if left.name != m.quietNight().name {
				m.T.Errorf("%s was never %s", j.name, left.name)
			}
		}
	}
}

func (m *month) quietNight() mishap {
	return mishap{"left alone", func(j *job) bool {
		m.finish(j, m.line(j))
		return true
	}}
}

func (m *month) repeat(j *job) bool {
	m.finish(j, m.line(j))
	m.finish(j, m.line(j))
	return true
}

// overlap starts a command again while it has an unfinished run.
func (m *month) overlap(j *job) bool {
	line := m.line(j)
	var second *harness.Process
	first, hit := m.disturb(j, line, m.during(j, m.anyPhase()), func(*harness.Process) {
		second = m.start(line)
		awaitExit(second)
	})

	if hit {
		results := []harness.Result{first, m.wait(second, line)}
		isUnexpected := func(r harness.Result) bool { return r.Code != 0 && r.Code != exitBusy && !m.isRefusal(j, r) }
		if slices.ContainsFunc(results, isUnexpected) {
			m.T.Fatal("each command must succeed, or find the job busy")
		}
	}

	m.finish(j, line)
	return hit
}

func (m *month) forget(j *job) bool {
	m.loseState()
	m.finish(j, m.line(j))
	return true
}

func (m *month) loseState() {
	m.T.Log("the state of all jobs is lost")
	must(m.T, os.RemoveAll(m.Path("state")))
}

// sequel is what happens after a command was interrupted.
type sequel struct {
	name string
	play func(j *job, interrupted harness.Result)
}

func (m *month) sequels() []sequel {
	return []sequel{
		{"repeated", func(j *job, _ harness.Result) { m.finish(j, m.line(j)) }},
		{"repeated without its state", func(j *job, _ harness.Result) { m.forget(j) }},
		{"forgotten until tomorrow", func(*job, harness.Result) {}},
		{"resumed as advised", func(j *job, interrupted harness.Result) {
			m.resume(interrupted)
			m.finish(j, m.line(j))
		}},
	}
}

func (m *month) interruption(signal syscall.Signal, when phase, next sequel) mishap {
	name := fmt.Sprintf("%s while %s, then %s", signal, when, next.name)
	return mishap{name, func(j *job) bool {
		interrupted, hit := m.interrupt(j, m.line(j), signal, m.during(j, when))
		if !hit {
			m.finish(j, m.line(j))
			return false
		}

		next.play(j, interrupted)
		return true
	}}
}

// mistype starts a wrong command, presses Ctrl-C before it commits, and runs the right one. Some wrong
// commands are refused before that.
func (m *month) mistype(j *job, wrong mistake) bool {
	line := strings.Replace(m.line(j), wrong.right, wrong.wrong, 1)
	r, hit := m.interrupt(j, line, syscall.SIGINT, m.beforeCommit(j))
	j.wasCorrected = j.wasCorrected || hit

	m.finish(j, m.line(j))
	return hit || r.Code == exitUsage
}

// insist runs a command that replaces rows. It is killed during its commit, and may lose its state too.
func (m *month) insist(j *job, line string) {
	if c := j.feed.copies[lake]; slices.Contains(j.writes, lake) {
		c.isReplacing = true
	}

	if _, hit := m.interrupt(j, line, syscall.SIGKILL, m.during(j, committing)); !hit {
		m.T.Fatal("the kill has missed the commit")
	}
	if m.random.IntN(2) == 0 {
		m.loseState()
	}
	m.finish(j, line)
}
