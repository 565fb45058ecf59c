//go:build integration && unix

package changes_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func TestApplicationInSteps(t *testing.T) {
	newSteppedJob(newPostgresArchive(t, toMirror, toMySQL)).copyTwice()
}

func TestBinlogApplicationInSteps(t *testing.T) {
	newSteppedJob(newBinlogArchive(t, toMirror, toMySQL)).copyTwice()
}

// steppedJob mirrors an archive as a scheduler would: it repeats one command, and follows no advice.
type steppedJob struct {
	*archive
	random  *rand.Rand
	compare func() // checks the mirrors against the source

	process  *harness.Process // the current command, or nil
	migrated bool             // it has met a migration
	ended    int              // the steps of the commands that have ended
	exits    map[int]int      // the number of those commands, by exit code
	history  []string         // the events and the output since the last comparison
}

func newSteppedJob(a *archive) *steppedJob {
	j := &steppedJob{archive: a, random: rand.New(rand.NewPCG(*seed, 0)), exits: map[int]int{}}
	j.compare = func() { j.assertEqual() }

	j.T.Cleanup(func() {
		j.T.Logf("-seed %d: %d steps beside %d transactions; exit codes: %v", *seed, j.ended, j.commits.Load(), j.exits)
		if j.T.Failed() {
			j.T.Log(strings.Join(j.history, "\n"))
		}
	})
	return j
}

// copyTwice disturbs a first copy, and then a repeated one.
func (j *steppedJob) copyTwice() {
	rewrite := func() { j.migrate(j.maintenance[0]) }

	// The copy takes ten steps or more, but the last one of each of its three commands may not be counted.
	j.copyBesideWriter(7, nil, j.kill, rewrite, j.evict)

	j.migrate(j.migrations[0])
	j.copyBesideWriter(6, nil, j.evict, rewrite)
}

// copyBesideWriter runs the job until its copies are complete, which must take at least minSteps steps, and
// then checks the mirrors. A disturbance follows every few steps. Only the first command has the flags.
func (j *steppedJob) copyBesideWriter(minSteps int, flags []string, disturbances ...func()) {
	stopWriter := j.startWriter(rand.New(rand.NewPCG(*seed, j.random.Uint64())))
	defer stopWriter()

	before := j.ended
	j.start(flags...)
	for _, disturb := range disturbances {
		for range 2 + j.random.IntN(2) {
			j.awaitStep()
		}
		if j.process != nil {
			time.Sleep(time.Duration(j.random.IntN(300)) * time.Millisecond) // to any point of a step
			disturb()
		}
	}

	const maxSteps = 300
	for j.process != nil && j.steps()-before <= maxSteps {
		j.awaitStep()
	}
	if steps := j.steps() - before; steps < minSteps || steps > maxSteps {
		j.T.Fatalf("the copies took %d steps, want %d to %d", steps, minSteps, maxSteps)
	}

	stopWriter()
	j.start()
	j.wait().Exits(0, "")
	j.compare()

	if j.T.Failed() {
		j.T.FailNow()
	}
	j.history = nil
}

func (j *steppedJob) start(flags ...string) {
	// The server may not have noticed a kill yet, so the command waits for its locks.
	command := []string{"run", j.file, "--step-bytes", archiveStep, "--wait", "1m"}
	j.process = j.Start("clinkctl", slices.Concat(command, flags)...)
	j.migrated = false
}

func (j *steppedJob) wait() harness.Result {
	r := j.Wait(j.process)
	j.ended = j.steps()
	j.process = nil
	j.exits[r.Code]++
	j.history = append(j.history, r.Err+r.Out)
	return r
}

// steps returns how many steps the job has committed, without the last of each command.
func (j *steppedJob) steps() int {
	if j.process == nil {
		return j.ended
	}
	return j.ended + strings.Count(j.process.Err.String(), "committed a step")
}

// awaitStep lets the writer work until the command, if there is one, commits a step or ends.
func (j *steppedJob) awaitStep() {
	if j.process == nil {
		return
	}

	before := j.steps()
	j.allowance.Store(transactionsPerStep)
	harness.Eventually(j.T, func() (bool, string) {
		return j.steps() > before || j.process.Exited(), "the job does not advance: " + j.process.Err.String()
	})
	if !j.process.Exited() {
		j.allowance.Store(transactionsPerStep)
		return
	}

	r := j.wait()
	if j.gaveWay(r) {
		j.start()
		return
	}
	r.Exits(0, "")
}

// gaveWay reports whether a command has lost against a migration, and only needs to be repeated.
func (j *steppedJob) gaveWay(r harness.Result) bool { return j.migrated && r.Code == 5 }

func (j *steppedJob) migrate(statements string) {
	j.history = append(j.history, "migration: "+statements)
	j.migrated = true
	j.commit(statements)
}

// kill replaces the command with a new one.
func (j *steppedJob) kill() {
	j.killProcess()
	j.start()
}

// evict is kill on a host that also loses its disk.
func (j *steppedJob) evict() {
	j.killProcess()
	j.LoseState()
	j.history = append(j.history, "lost the state")
	j.start()
}

func (j *steppedJob) killProcess() {
	_ = j.process.Cmd.Process.Kill() // it may have ended
	r := j.wait()
	if r.Code > 0 && !j.gaveWay(r) {
		j.T.Fatalf("the command exited %d", r.Code)
	}
	j.history = append(j.history, "killed")
}
