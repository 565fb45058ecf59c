//go:build integration && long && unix

package month_test

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// phase says how far an unfinished run has come. A loader is staging while its script runs, and committing
// while it records that.
type phase string

const (
	idle       phase = ""
	staging    phase = "staging"
	committing phase = "committing"
)

func (m *month) anyPhase() phase { return []phase{staging, committing}[m.random.IntN(2)] }

// holdLimit is how long a request waits for a disturbance to end. A stopped command may need its reply.
const holdLimit = time.Second

func awaitExit(p *harness.Process) {
	for deadline := time.Now().Add(holdLimit); !p.Exited() && time.Now().Before(deadline); {
		time.Sleep(5 * time.Millisecond)
	}
}

// request is what a command sends to a server.
type request struct {
	data     []byte
	run      string // its directory in the state
	phase    phase
	number   int  // among those of its run and phase
	isStaged bool // the run has staged all its rows
}

// writesNote reports whether the request stores a note in the bucket, whose name has a text.
func (r request) writesNote(text string) bool {
	line, _, _ := bytes.Cut(r.data, []byte("\r\n"))
	return bytes.HasPrefix(line, []byte("PUT ")) && bytes.Contains(line, []byte(text))
}

// A moment selects the request at which a command is disturbed.
type moment func(request) bool

// during returns a random request of a phase. Runs differ a little, so the last ones are no safe choice.
func (m *month) during(j *job, when phase) moment {
	due := 1 + m.random.IntN(1000)*max(1, j.requests[when]*9/10)/1000
	return func(r request) bool { return r.phase == when && r.number == due }
}

// beforeCommit returns a moment at which a run has begun, and has not sent its commit record yet.
func (m *month) beforeCommit(j *job) moment {
	isLastChance := func(r request) bool { return r.isStaged }
	if len(j.writes) > 1 { // such a run first claims its key at each destination
		isLastChance = func(r request) bool { return r.isStaged && r.writesNote("/key-") }
	}

	isDue := m.during(j, staging)
	if m.random.IntN(2) == 0 {
		return isLastChance
	}
	return func(r request) bool { return isDue(r) || isLastChance(r) }
}

// interrupt runs a command, and sends it a signal. It reports whether that has hit an unfinished run.
func (m *month) interrupt(j *job, line string, signal syscall.Signal, at moment) (harness.Result, bool) {
	return m.disturb(j, line, at, func(p *harness.Process) {
		_ = p.Cmd.Process.Signal(signal) // it is waiting for a reply, so it has not exited
		awaitExit(p)
	})
}

// disturb runs a command, and calls act while it holds back a request. It reports whether that has come.
func (m *month) disturb(j *job, line string, at moment, act func(*harness.Process)) (harness.Result, bool) {
	var hit atomic.Bool
	result, requests := m.watch(j, line, func(p *harness.Process, r request) {
		if at(r) && hit.CompareAndSwap(false, true) {
			m.T.Logf("at request %d while %s:", r.number, r.phase)
			act(p)
		}
	})

	if !hit.Load() && requests[staging] > 0 {
		j.requests = requests
	}
	return result, hit.Load()
}

// watch runs a command, and calls see before each request is sent on. It returns the number of requests in
// each phase of the command's last run.
func (m *month) watch(j *job, line string, see func(*harness.Process, request)) (harness.Result, map[phase]int) {
	describe := m.describeRun()
	if j.feed == nil {
		describe = describeLoad()
	}

	var mu sync.Mutex // guards p, describe, run and requests
	var p *harness.Process
	var run string
	requests := map[phase]int{}

	rule := func(data []byte) tcpproxy.Action {
		mu.Lock()
		r := describe(request{data: data})
		if r.run != "" && r.run != run {
			run = r.run
			clear(requests)
		}
		requests[r.phase]++
		r.number = requests[r.phase]
		process := p
		mu.Unlock()

		see(process, r)
		return tcpproxy.Forward
	}

	if j.feed != nil && strings.Contains(line, "--overwrite") {
		j.feed.copies[lake].isReplacing = true
	}

	mu.Lock()
	m.intercept(rule)
	p = m.start(line)
	mu.Unlock()

	result := m.wait(p, line)
	m.intercept(nil)

	mu.Lock()
	defer mu.Unlock()
	return result, maps.Clone(requests)
}

func (m *month) intercept(rule func([]byte) tcpproxy.Action) {
	m.postgres.Intercept(rule)
	m.s3.Intercept(rule)
}

// describeRun returns a function that adds to a request the state of the run whose journal is written
// from now on.
func (m *month) describeRun() func(request) request {
	before := m.journalSizes()

	return func(r request) request {
		sizes := m.journalSizes()
		for _, dir := range slices.Sorted(maps.Keys(sizes)) {
			if sizes[dir] == before[dir] {
				continue
			}

			view, err := runstate.Read(vfs.OS(), dir)
			if err != nil || view.State.Begun == nil || view.State.Ended != nil {
				continue
			}

			r.run = dir
			switch view.State.Decision {
			case runstate.Commit:
				r.phase = committing
			case runstate.Undecided:
				r.phase = staging
				r.isStaged = publish.Gate(view.State) == nil
			}
		}
		return r
	}
}

// journalSizes returns the size of each run's journal, by its directory.
func (m *month) journalSizes() map[string]int64 {
	journals, _ := filepath.Glob(m.Path("state/*/*/journal")) // the pattern is valid

	sizes := map[string]int64{}
	for _, journal := range journals {
		if info, err := os.Stat(journal); err == nil {
			sizes[filepath.Dir(journal)] = info.Size()
		}
	}
	return sizes
}

// describeLoad is describeRun for a loader, whose phase shows in the notes that it writes.
func describeLoad() func(request) request {
	now := idle

	return func(r request) request {
		if r.writesNote(".handed-") {
			now = staging
		}
		r.phase = now

		if r.writesNote(".settled-") {
			r.phase = committing
			now = idle
		}
		return r
	}
}
