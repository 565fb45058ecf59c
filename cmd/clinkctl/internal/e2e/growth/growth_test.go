//go:build integration && long && linux

// Package growth_test compares a job after 100 runs with the same job after many. It asserts sizes
// and counts, and reports CPU time as a benchmark.
package growth_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

var (
	binary = flag.String("binary", "", "the clinkctl binary to measure")
	runs   = flag.Int("runs", 10_000, "the age of the old jobs")
	keep   = flag.String("keep", "", "the absolute path of a directory that keeps the old jobs, to continue or measure them again")
)

const (
	youngRuns   = 100
	repetitions = 8 // a cycle of position lists
	recentRuns  = 20

	maxBytesPerRun = 9 << 10
	maxMemoryKiB   = 256 << 10
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestGrowth(t *testing.T) {
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			// Records hold paths, so the two directories have short names of one length.
			scratch, err := os.MkdirTemp("/tmp", "")
			must(t, err)
			t.Cleanup(func() { must(t, os.RemoveAll(scratch)) })
			t.Chdir(scratch)
			dir := cmp.Or(*keep, scratch)
			old := k.age(t, filepath.Join(dir, k.name, "old-000000"), *runs)
			young := k.age(t, filepath.Join(dir, k.name, time.Now().Format("new-150405")), youngRuns)
			compareStorage(young, old)
			compareCPU(young, old)
			old.checkListing("history", "entries")
			old.checkListing("verify", "exports")
			old.checkGC()
		})
	}
}

func compareStorage(young, old *job) {
	for _, dir := range []string{"out", "state"} {
		_, few := young.stored(dir)
		_, many := old.stored(dir)
		few, many = few/young.runs, many/old.runs
		old.T.Logf("%s: %d bytes per run after %d runs, %d after %d", dir, few, young.runs, many, old.runs)
		if many > few*11/10 {
			old.T.Errorf("%s grows faster than the number of runs", dir)
		}
		if dir == "out" && many > maxBytesPerRun {
			old.T.Errorf("the destination has more than %d bytes of metadata per run", maxBytesPerRun)
		}
	}
}

// compareCPU alternates between the jobs, so that the machine's load affects both alike.
func compareCPU(young, old *job) {
	measure := func(name string, command func(*job) []string) {
		var few, many time.Duration
		for range repetitions {
			few += young.cpu(command(young)) / repetitions
			many += old.cpu(command(old)) / repetitions
		}
		old.T.Logf("%s: %d ms -> %d ms of CPU, ratio %.1f", name, few.Milliseconds(), many.Milliseconds(), float64(many)/float64(few))
	}
	since := map[*job]string{young: young.recent(), old: old.recent()}
	measure("history --since", func(j *job) []string { return []string{"history", j.file, "--since", since[j]} })
	measure("verify --since", func(j *job) []string { return []string{"verify", j.file, "--since", since[j]} })
	measure("status", func(*job) []string { return []string{"status"} })
	measure("status JOB.yaml", func(j *job) []string { return []string{"status", j.file} })

	measure("run", (*job).nextRun)
	measure("run without state", func(j *job) []string { return append(j.nextRun(), "--state", j.T.TempDir()) })
}

// recent returns a value of --since for the last runs of the state.
func (j *job) recent() string {
	dirs := j.RunDirs()
	return filepath.Base(dirs[len(dirs)-recentRuns])
}

// checkListing checks that a command lists every run, within the limit on memory. A child's peak
// includes that of its parent, so a small program starts the command.
func (j *job) checkListing(command, field string) {
	out, cpu := j.exec("time", "-f", "%M", "-o", j.Path("peak"), *binary, command, j.file, "--json")
	peak, err := strconv.Atoi(strings.TrimSpace(j.ReadFile("peak")))
	must(j.T, err)
	var report map[string]any
	must(j.T, json.Unmarshal(out, &report))
	listed := len(report[field].([]any))
	j.T.Logf("%s: %d runs, %d ms of CPU, %d MiB", command, listed, cpu.Milliseconds(), peak>>10)
	if listed != j.runs || peak > maxMemoryKiB {
		j.T.Errorf("%s should list %d runs in at most %d MiB", command, j.runs, maxMemoryKiB>>10)
	}
}

// checkGC checks that gc keeps only a few journals, and that the job continues. With -keep, it is a dry run.
func (j *job) checkGC() {
	out, cpu := j.exec(*binary, "gc", j.file, "--keep-journals", "0", "--prune", "--json", fmt.Sprint("--yes=", *keep == ""))
	type leftover struct{ Kind, Kept string }
	var report struct{ Leftovers []leftover }
	must(j.T, json.Unmarshal(out, &report))
	found := len(report.Leftovers)
	kept := slices.DeleteFunc(report.Leftovers, func(l leftover) bool { return l.Kept == "" })
	j.T.Logf("gc: keeps %d of %d leftovers, %d ms of CPU", len(kept), found, cpu.Milliseconds())
	if len(kept) > 5 || found < *runs {
		j.T.Errorf("gc should find a journal per run, and keep at most 5")
	}
	j.exec(*binary, j.nextRun()...)
	if files, _ := j.stored("out"); files != j.runs {
		j.T.Errorf("%d data files after %d runs", files, j.runs)
	}
}

func (j *job) cpu(args []string) time.Duration {
	_, cpu := j.exec(*binary, args...)
	return cpu
}

func (j *job) exec(program string, args ...string) (stdout []byte, cpu time.Duration) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(j.T.Context(), program, args...)
	cmd.Env, cmd.Stderr = j.Environ(), &stderr
	stdout, err := cmd.Output()
	if err != nil {
		j.T.Fatalf("%v: %v\n%.2000s\n%.2000s", cmd, err, &stderr, stdout)
	}
	return stdout, cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}
