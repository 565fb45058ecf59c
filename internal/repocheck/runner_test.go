//go:build linux

package repocheck

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// exampleStages loads the runner of scripts/test, and defines stages that need no tools. The stage
// slow never ends by itself, and the stage broken fails once a stage has begun.
const exampleStages = `
set -euo pipefail
. "$SCRIPTS/helpers.sh"
. "$SCRIPTS/runner.sh"
temp=$PWD passed=$PWD/passed lanes=2 deadline=0

need() { :; }
exclusively() { "$@"; }
await_begun() { until [ -e begun ]; do sleep 0.05; done; }

x:good() { serve example; touch begun; echo "output of good"; }
x:slow() { serve example; echo "output of slow"; touch begun; sleep infinity; }
x:broken() { await_begun; false; echo "continued after an error"; }
x:later() { test ! -e serving; }
`

// exampleService keeps the file "serving" between its start and its stop.
const exampleService = `#!/bin/sh
if [ "$1" = start ]; then touch serving; else rm -f serving; fi
`

func TestRunner(t *testing.T) {
	for _, c := range []struct {
		name, script string
		code         int
		prints       []string
		omits        string
	}{{
		name:   "a server stops with its stage",
		script: "lanes=1; run_tests x:good x:later",
		prints: []string{"output of good", "ok    good", "ok    later"},
		omits:  "FAIL",
	}, {
		name:   "a failed test does not stop the others",
		script: "lanes=1; run_tests x:good x:broken x:later",
		code:   1,
		prints: []string{"ok    later", "Failed stages: broken\n"},
		omits:  "continued after an error",
	}, {
		name:   "a failed gate ends the run",
		script: "run_gates x:slow x:broken; run_tests x:later",
		code:   1,
		prints: []string{"STOP  slow", "Failed stages: broken\n"},
		omits:  "later",
	}, {
		name:   "the deadline names the slow stage",
		script: "run_gates x:later; start_stage x:slow; await_begun; deadline=4800; SECONDS=4800; run_tests",
		code:   1,
		prints: []string{"output of slow", "within 80 minutes", "Still running: slow\n", "Slowest stage: slow "},
		omits:  "ok    slow",
	}, {
		name: "only CI leaves out the release's tests",
		script: `printf '%s\n' '[a b]' TestA/x '[b-c]' TestOther '[b]' TestB >"$SCRIPTS/release-only.txt"
			gotest() { echo "$current_stage skips <$5>"; }
			default:b() { integration -skip Own ./b; }
			long:b() { default:b; }
			run_tests default:b; run_tests long:b`,
		prints: []string{"default:b skips <Own|^TestA$/^x$|^TestB$>", "long:b skips <Own>"},
		omits:  "TestOther",
	}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			cmd := runnerCommand(t, c.script)
			output, err := cmd.CombinedOutput()
			if cmd.ProcessState.ExitCode() != c.code {
				t.Fatalf("got %v, want exit code %d:\n%s", err, c.code, output)
			}

			for _, text := range c.prints {
				if !strings.Contains(string(output), text) {
					t.Errorf("the output lacks %q:\n%s", text, output)
				}
			}
			if strings.Contains(string(output), c.omits) {
				t.Errorf("the output contains %q:\n%s", c.omits, output)
			}
			if _, err := os.Stat(filepath.Join(cmd.Dir, "serving")); err == nil {
				t.Error("the server was not stopped")
			}
		})
	}
}

// A test that is renamed would return to CI unnoticed, and a misspelled stage would have no effect.
func TestReleaseOnlyTestsExist(t *testing.T) {
	sources := readMatches(t, "cmd/clinkctl/internal/e2e/*/*_test.go")
	stages := readMatches(t, "scripts/test.d/stages/*.sh")

	for line := range strings.SplitSeq(string(read(t, "scripts/test.d/release-only.txt")), "\n") {
		switch {
		case line == "", strings.HasPrefix(line, "#"):
		case strings.HasPrefix(line, "["):
			for stage := range strings.FieldsSeq(strings.Trim(line, "[]")) {
				if !strings.Contains(stages, ":"+stage+"()") {
					t.Errorf("there is no stage %s", stage)
				}
			}
		default:
			test, _, _ := strings.Cut(line, "/")
			if !strings.Contains(sources, "func "+test+"(") {
				t.Errorf("there is no test %s", test)
			}
		}
	}
}

// readMatches returns the concatenated text of the files that match a pattern.
func readMatches(t *testing.T, pattern string) string {
	t.Helper()
	names, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}

	var text strings.Builder
	for _, name := range names {
		text.Write(read(t, name))
	}
	return text.String()
}

// runnerCommand prepares a script that can run the example stages, in a directory of its own.
func runnerCommand(t *testing.T, script string) *exec.Cmd {
	t.Helper()
	dir := t.TempDir()
	scripts := filepath.Join(dir, "scripts", "test.d")
	if err := os.CopyFS(scripts, os.DirFS("scripts/test.d")); err != nil {
		t.Fatal(err)
	}

	// The shell writes the service. Another test's fork could keep a file of this process open,
	// which would prevent its execution.
	const install = `mkdir scripts/services; echo "$SERVICE" >scripts/services/example; chmod +x scripts/services/example`
	cmd := exec.Command("bash", "-c", install+exampleStages+script)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "SCRIPTS="+scripts, "SERVICE="+exampleService)
	return cmd
}
