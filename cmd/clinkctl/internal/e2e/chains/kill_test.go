// Package chains_test kills real processes during per-checkpoint commits, incremental exports and
// overwrites, and compares the published rows with the source's without using clinkctl's readers.
package chains_test

import (
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

var (
	kills = flag.Int("kills", 4, "minimum number of processes to kill per mode and backend")
	seed  = flag.Uint64("kill-seed", 1, "seed of the kill points and subtask counts")
)

func TestMain(m *testing.M) { harness.Main(m, nil) }

// scenario is the circumstances of a kill.
type scenario struct {
	name        string
	rival       bool // a second process runs the same job at the same time
	otherState  bool // the rival has its own state directory
	deleteState bool // after the kill
}

// The first two scenarios keep a single state, as an export without a key requires.
var scenarios = []scenario{
	{name: "alone"},
	{name: "shared-state", rival: true},
	{name: "deleted-state", deleteState: true},
	{name: "separate-state", rival: true, otherState: true},
}

const (
	killed        = -1 // harness.Result.Code
	exitLocked    = 5
	stepsPerRound = 6
)

// killLoop runs rounds until enough kills have hit a live process, in every scenario.
func killLoop(t *testing.T, m mode, newStore func(*harness.Workspace) store) {
	t.Parallel()
	random := rand.New(rand.NewPCG(*seed, uint64(crc32.ChecksumIEEE([]byte(t.Name())))))
	cycle := scenarios
	if m.needsState {
		cycle = scenarios[:2]
	}
	hits := map[string]int{}
	total := 0
	turn := 0
	more := func() bool { return total < *kills || len(hits) < len(cycle) }
	for n := 0; more(); n++ {
		if n > 20+*kills {
			t.Fatalf("only %d kills after %d rounds", total, n)
		}
		t.Run(strconv.Itoa(n), func(t *testing.T) {
			w := harness.NewWorkspace(t)
			r := &round{Workspace: w, mode: m, store: newStore(w), random: random}
			m.prepare(r)
			job := r.writeJob()
			r.stopGC = r.CollectGarbage(job)
			for step := 0; step < stepsPerRound && more(); step++ {
				s := cycle[turn%len(cycle)]
				dead, done := r.step(s)
				if dead > 0 {
					hits[s.name] += dead
					total, turn = total+dead, turn+1
				}
				if done && m.change == nil {
					break
				}
			}
			r.finish()
			if r.hasOtherState { // its outdated journals must do no harm
				r.finish("--state", r.Path("other"))
			}
			r.stopGC()
			r.Verify(job, "--deep")
		})
	}
	t.Logf("seed %d: %d kills %v", *seed, total, hits)
}

// round is the life of one job with its own source, destination and state.
type round struct {
	*harness.Workspace
	mode   mode
	store  store
	random *rand.Rand
	stopGC func()

	args          []string   // flags that select the source and the mode
	batches       [][]string // rows that the source has received, oldest first
	settled       int        // number of batches when the last successful run started
	interrupted   bool       // a process of the last step did not succeed
	hasOtherState bool
	transcript    strings.Builder // shown on failure
}

func (r *round) fatalf(format string, args ...any) {
	r.T.Helper()
	r.T.Fatalf("%s\n%s", fmt.Sprintf(format, args...), &r.transcript)
}

// writeJob describes the job's destination for gc and verify.
func (r *round) writeJob() string {
	options := ""
	if endpoint := r.Env["AWS_ENDPOINT_URL"]; endpoint != "" {
		options = fmt.Sprintf(", s3: {endpoint: %q}", endpoint)
	} else if slices.Contains(r.args, "--layout") {
		options = ", layout: dir"
	}
	r.WriteFile("job.yaml", fmt.Sprintf("source: {path: unused.csv}\nsinks: [{to: %q%s}]\n", r.store.url(), options))
	return r.Path("job.yaml")
}

func (r *round) start(extra ...string) *harness.Process {
	args := []string{"run", "--name", "job", "--to", r.store.url(), "--format", "csv", "--checkpoint-rows", "10",
		"--wait", "15s", "--progress", "none", "--events", "-"}
	if !r.mode.serial {
		extra = append(extra, "--subtasks", strconv.Itoa(1+r.random.IntN(4)))
	}
	return r.Start("clinkctl", append(append(args, r.args...), extra...)...)
}

func (r *round) wait(what string, p *harness.Process) int {
	result := r.Wait(p)
	fmt.Fprintf(&r.transcript, "--- %s, batch %d: exit %d\n%s%s", what, len(r.batches), result.Code, result.Out, result.Err)
	return result.Code
}

// step runs a scenario. It returns how many processes were killed and whether any succeeded.
func (r *round) step(s scenario) (dead int, done bool) {
	if r.mode.change != nil && (r.settled == len(r.batches) || r.random.IntN(2) == 0) {
		r.mode.change(r)
	}
	processes := []*harness.Process{r.start()}
	if s.otherState {
		processes, r.hasOtherState = append(processes, r.start("--state", r.Path("other"))), true
	} else if s.rival {
		processes = append(processes, r.start())
	}
	var killers sync.WaitGroup
	defer killers.Wait()
	ctx, cancel := context.WithCancel(r.T.Context())
	defer cancel()
	for i, p := range processes {
		if i == 0 || r.random.IntN(2) == 0 {
			events := 1 + r.random.IntN(r.mode.events)
			delay := time.Duration(r.random.Int64N(int64(250*time.Microsecond) << r.random.IntN(8)))
			killers.Go(func() { killAfter(ctx, p, events, delay) })
		}
	}
	before := len(r.batches)
	if r.mode.live && r.random.IntN(2) == 0 {
		time.Sleep(time.Duration(r.random.Int64N(int64(50 * time.Millisecond))))
		r.mode.change(r)
	}
	failure, succeeded := 0, 0
	for _, p := range processes {
		switch code := r.wait(s.name, p); {
		case code == killed:
			dead++
		case code == 0:
			succeeded, r.settled = succeeded+1, before
		case code != exitLocked || !s.rival:
			failure = code
		}
	}
	r.interrupted = succeeded < len(processes)
	r.verify()
	if failure != 0 {
		r.fatalf("unexpected exit code %d", failure)
	}
	if s.deleteState {
		r.stopGC()
		r.store.deleteState()
		r.stopGC = r.CollectGarbage(r.Path("job.yaml"))
	}
	return dead, succeeded > 0
}

// killAfter sends SIGKILL a delay after p has printed a number of events. Counting events spreads
// the kills over the protocol, whatever the machine's speed and the time spent waiting for a lease.
func killAfter(ctx context.Context, p *harness.Process, events int, delay time.Duration) {
	for ctx.Err() == nil && strings.Count(p.Out.String(), "\n") < events {
		time.Sleep(time.Millisecond)
	}
	time.Sleep(delay)
	_ = p.Cmd.Process.Kill() // only the exit status tells whether the process was alive
}

// finish requires that one undisturbed run completes the export and leaves nothing to resume.
func (r *round) finish(state ...string) {
	if code := r.wait("undisturbed", r.start(state...)); code != 0 {
		r.fatalf("an undisturbed run exited with code %d", code)
	}
	r.settled, r.interrupted = len(r.batches), false
	r.verify()
	if state == nil {
		state = []string{"--state", r.store.state()}
	}
	status := r.Wait(r.Start("clinkctl", append([]string{"status", "--check"}, state...)...))
	// A new state stays empty if the destination shows that there is nothing left to do.
	if status.Code != 0 && !strings.Contains(status.Out+status.Err, "no runs under") {
		r.T.Errorf("status --check exited with code %d after a successful run: %s%s", status.Code, status.Out, status.Err)
	}
}

// verify checks the published rows.
func (r *round) verify() {
	var rows []string
	for _, text := range r.store.published() {
		for row := range strings.Lines(strings.TrimPrefix(text, harness.Header)) {
			rows = append(rows, row)
		}
	}
	r.mode.check(r, rows)
}
