//go:build unix

package local_test

import (
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// producerArgs exports the output of a shell script, which first saves its process ID.
func producerArgs(w *harness.Workspace, script string, flags ...string) []string {
	return append([]string{"run", "--name", "j", "--key", "k", "--to", w.Path("out") + "/", "--from-format", "lines", "--metrics-file", w.Path("metrics"),
		"--from-command", ": hush; cd '" + w.Dir + "'; echo $$ >pid; " + script}, flags...)
}

func awaitProducer(w *harness.Workspace) (pid int) {
	harness.Eventually(w.T, func() (bool, string) {
		text, _ := os.ReadFile(w.Path("pid"))
		pid, _ = strconv.Atoi(strings.TrimSpace(string(text)))
		return pid > 0, "the producer has not started"
	})
	return pid
}

func assertStoppedCleanly(w *harness.Workspace, producer int) {
	w.T.Helper()
	if err := syscall.Kill(producer, 0); err != syscall.ESRCH {
		w.T.Errorf("the producer is still there: %v", err)
	}
	if metrics := w.ReadFile("metrics"); !strings.Contains(metrics, `clinkctl_exit_code{job="j",clinkctl_job="j"} 1`) {
		w.T.Errorf("the metrics lack the exit code:\n%s", metrics)
	}
}

func TestStalledSource(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ script, waitingTo string }{
		"BeforeTheRun": {"exec sleep 600", "waiting to read the columns of source command:"},
		"InTheRun":     {"seq 200000; exec sleep 600", "waiting to read source command:"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := harness.NewWorkspace(t)
			clock := w.NewClock()
			p := clock.Start(producerArgs(w, c.script, "--quiet", "--max-run", "1000h", "--timeout", harness.LongTimeout.String())...)
			producer := awaitProducer(w)
			clock.AwaitWarning(p, "no progress: "+c.waitingTo)
			if name == "InTheRun" { // a stall alone may be a long query
				clock.AwaitStatus(0, "stalled (reading)")
				clock.AwaitStatus(0, "ok: 1 run in progress", "--check")
			}
			clock.Advance(1000 * time.Hour)
			clock.AwaitStatus(3, c.waitingTo, "--check")
			clock.AwaitStatus(3, "stop process "+strconv.Itoa(p.Cmd.Process.Pid), "--check", "j")

			clock.Advance(harness.LongTimeout)
			r := w.Wait(p).Exits(1, "").Says("longer than --max-run", "--timeout expired while "+c.waitingTo)
			if strings.Contains(r.Err, "hush") {
				t.Errorf("the command was logged: %s", r.Err)
			}
			assertStoppedCleanly(w, producer)
			clock.Run(producerArgs(w, "seq 3")...).Exits(0, "")
			clock.Run("status", "--check").Exits(0, "")
		})
	}
}

func TestSlowRunPassesTheCheck(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	clock := w.NewClock()
	// The trickle would take hours to fill a block.
	p := clock.Start(producerArgs(w, "seq 200000; until test -e end; do echo x; sleep 0.05; done", "--max-run", "1m")...)
	clock.AwaitStatus(0, "ok: 1 run in progress", "--check")
	clock.Advance(time.Hour)
	harness.Eventually(t, func() (bool, string) {
		return strings.Contains(p.Err.String(), "longer than --max-run"), p.Err.String()
	})
	clock.AwaitStatus(0, "ok: 1 run in progress", "--check")
	w.WriteFile("end", "")
	w.Wait(p).Exits(0, "")
}

// Opening a FIFO ignores cancellation, as a call on a dead network mount does.
func TestResumeStalledInTheKernel(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	clock := w.NewClock()
	w.Env["FAULTS"] = "publish@1=kill"
	w.Wait(w.Start("clinkctl-faulty", "run", "--name", "j", "--from", w.Path("orders.csv"), "--to", w.Path("out")+"/", "--max-run", "30s"))
	id := w.Path("out/.clinkctl/id")
	if err := os.Rename(id, w.Path("id")); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mkfifo(id, 0o600); err != nil {
		t.Fatal(err)
	}
	p := clock.Start("resume", "--timeout", harness.LongTimeout.String(), "--grace", "1ms", "--metrics-file", w.Path("metrics"))
	clock.AwaitWarning(p, "no progress: waiting to open destination ")
	clock.AwaitStatus(3, "past max_run and stalled", "--check")
	w.WriteFile("j.yaml", fmt.Sprintf("source: {path: %q}\nsinks: [{to: %q}]\n", w.Path("orders.csv"), w.Path("out")))
	clock.AwaitStatus(3, "past max_run and stalled", "--check", w.Path("j.yaml")) // it looks for loaders
	clock.Advance(harness.LongTimeout)
	w.Wait(p).Exits(3, w.ResumeCommand()).Says("did not respond to cancellation")
	if metrics := w.ReadFile("metrics"); !strings.Contains(metrics, `clinkctl_exit_code{job="j",clinkctl_job="j"} 3`) {
		t.Errorf("the metrics lack the exit code:\n%s", metrics)
	}
	if err := os.Rename(w.Path("id"), id); err != nil {
		t.Fatal(err)
	}
	clock.Run("resume").Exits(0, "")
}

func TestInvalidTimeout(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	w.Wait(w.Start("clinkctl", producerArgs(w, "seq 3", "--timeout", "5")...)).Exits(64, "").Says("--timeout must be a duration")
}

func TestHangup(t *testing.T) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP) // so that children get the default even if the test runs under nohup
	defer signal.Stop(hangups)
	for name, c := range map[string]struct {
		command   []string
		second    syscall.Signal
		stoppedBy string
	}{
		"Twice": {[]string{"clinkctl"}, syscall.SIGHUP, "signal=hangup"},
		"Nohup": {[]string{"nohup", "clinkctl"}, syscall.SIGTERM, "signal=terminated"},
	} {
		t.Run(name, func(t *testing.T) {
			w := harness.NewWorkspace(t)
			p := w.Start(c.command[0], append(c.command[1:], producerArgs(w, "exec sleep 600")...)...)
			producer := awaitProducer(w)
			for _, sig := range []syscall.Signal{syscall.SIGHUP, c.second} {
				_ = p.Cmd.Process.Signal(sig) // it may have exited after the first
			}
			w.Wait(p).Says(c.stoppedBy)
			assertStoppedCleanly(w, producer)
		})
	}
}
