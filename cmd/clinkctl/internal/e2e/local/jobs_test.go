package local_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// TestJobs runs the examples in configs/ from their crontab lines, through crashes and retries.
// In these scripts clinkctl injects the faults in $FAULTS.
func TestJobs(t *testing.T) {
	// This precedes the parallel scripts. A process that one of them forks would inherit the open
	// file, and executing it would then fail with "text file busy".
	bin := t.TempDir()
	if err := os.WriteFile(filepath.Join(bin, "clinkctl"), []byte("#!/bin/sh\nexec clinkctl-faulty \"$@\"\n"), 0o755); err != nil {
		t.Fatal(err)
	}

	harness.RunScripts(t, testscript.Params{
		Dir: "testdata/jobs",
		Setup: func(env *testscript.Env) error {
			for k, v := range map[string]string{"HOME": env.WorkDir, "DIR": env.WorkDir, "CLINKCTL_STATE": filepath.Join(env.WorkDir, "state"),
				"GORACE": "atexit_sleep_ms=0", "PATH": bin + string(os.PathListSeparator) + env.Getenv("PATH")} {
				env.Setenv(k, v)
			}
			keys := []string{"1", "2", "3", "k", "p1", "s2", "s4", "2026-11-28"} // used with nightly.yaml
			return copyExamples(env.WorkDir, keys...)
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"cron": cmdCron,
		},
	})
}

// schedule matches the time fields of a crontab line.
var schedule = regexp.MustCompile(`^(@\w+|\S+ \S+ \S+ \S+ \S+)\s+`)

// cronCommand returns the command that cron passes to the shell. An unescaped % would truncate
// it.
func cronCommand(line string) (string, error) {
	command := schedule.ReplaceAllString(line, "")
	if command == line || regexp.MustCompile(`(^|[^\\])%`).MatchString(command) {
		return "", errors.New("cron would not run it so: " + line)
	}
	return strings.ReplaceAll(command, `\%`, "%"), nil
}

// cmdCron runs the line of configs/crontab that contains TEXT: cron CODE TEXT.
func cmdCron(ts *testscript.TestScript, _ bool, args []string) {
	for line := range strings.Lines(ts.ReadFile("configs/crontab")) {
		if strings.HasPrefix(line, "#") || !strings.Contains(line, args[1]) {
			continue
		}
		command, err := cronCommand(strings.TrimSpace(line))
		ts.Check(err)
		err = ts.Exec("/bin/sh", "-c", command)
		if failed, ok := errors.AsType[*exec.ExitError](err); ok && failed.ExitCode() == 137 && args[0] == "kill" { // 128 + SIGKILL
			return
		}
		harness.CheckExit(ts, err, args[0])
		return
	}
	ts.Fatalf("no line of the crontab has %s", args[1])
}
