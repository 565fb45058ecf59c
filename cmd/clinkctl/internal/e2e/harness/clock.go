package harness

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// mainClock is clinkctl with a clock that is ahead by the duration in the file $CLOCK.
func mainClock() {
	w := production.Wiring()
	w.Now = func() time.Time {
		text, _ := os.ReadFile(os.Getenv("CLOCK"))
		ahead, _ := time.ParseDuration(strings.TrimSpace(string(text))) // 0 until the test advances the clock
		return time.Now().Add(ahead)
	}
	Exec(w)
}

// Clock runs a workspace's commands on a clock that the test can advance.
type Clock struct {
	w     *Workspace
	ahead time.Duration
}

// LongTimeout is a --timeout that AwaitWarning never reaches.
const LongTimeout = 100_000 * time.Hour

// NewClock returns a clock that shows the real time until it is advanced.
func (w *Workspace) NewClock() *Clock {
	w.Env["CLOCK"] = w.Path("clock")
	return &Clock{w: w}
}

// Start runs clinkctl as a child process.
func (c *Clock) Start(args ...string) *Process { return c.w.Start("clinkctl-clock", args...) }

// Run runs clinkctl and waits for it to exit.
func (c *Clock) Run(args ...string) Result { return c.w.Wait(c.Start(args...)) }

// Advance moves the clock of all commands, including those that are running.
func (c *Clock) Advance(d time.Duration) {
	c.w.T.Helper()
	c.ahead += d
	c.w.WriteFile("clock.new", c.ahead.String())
	if err := os.Rename(c.w.Path("clock.new"), c.w.Path("clock")); err != nil {
		c.w.T.Fatal(err)
	}
}

// AwaitWarning advances the clock until p logs text. The steps double, as the intervals between the
// warnings about one stall do.
func (c *Clock) AwaitWarning(p *Process, text string) {
	c.w.T.Helper()
	var next time.Time
	Eventually(c.w.T, func() (bool, string) {
		if now := time.Now(); now.After(next) {
			c.Advance(c.ahead + time.Minute)
			next = now.Add(3 * time.Second / 2) // a process looks at its clock every second
		}
		return strings.Contains(p.Err.String(), text), "no " + text + " in: " + p.Err.String()
	})
}

// AwaitStatus repeats clinkctl status until it exits with code and prints text.
func (c *Clock) AwaitStatus(code int, text string, args ...string) {
	c.w.T.Helper()
	Eventually(c.w.T, func() (bool, string) {
		r := c.Run(append([]string{"status"}, args...)...)
		return r.Code == code && strings.Contains(r.Out, text), "no " + text + " in: " + r.Out + r.Err
	})
}

// Stops lists the equivalent ways to stop a process that has --timeout LongTimeout.
var Stops = map[string]func(*Clock, *Process){
	"SIGTERM": func(_ *Clock, p *Process) { _ = p.Cmd.Process.Signal(syscall.SIGTERM) },
	"timeout": func(c *Clock, _ *Process) { c.Advance(LongTimeout) },
}

// Eventually waits for a condition, which also describes its failure.
func Eventually(t *testing.T, condition func() (met bool, failure string)) {
	t.Helper()
	for deadline := time.Now().Add(Timeout); ; time.Sleep(20 * time.Millisecond) {
		if met, failure := condition(); met {
			return
		} else if time.Now().After(deadline) {
			t.Fatal(failure)
		}
	}
}
