//go:build integration && long && linux

package rehearsal_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

const (
	cronInterval = 20 * time.Second
	// phaseLimit bounds each wait for the job, which then counts as stuck.
	phaseLimit = 40 * time.Minute
)

// These exit codes ask a scheduler only to run the command again.
const (
	exitUnavailable = 1
	exitBusy        = 5 // another process has the job, or the sessions of a lost one do
)

// cron starts one command at a fixed interval on the job's current host, even while an earlier one is
// still running. Each command must succeed, find the job busy, or give way to a migration.
type cron struct {
	t       *testing.T
	app     *application
	line    string
	environ map[string]string
	links   []*tcpproxy.Proxy

	host      *host
	running   []*command
	lastStart time.Time
	// lastSuccess is when the latest command that exited 0 was started.
	lastSuccess time.Time

	began     time.Time
	lostHosts int
	exits     map[int]int
	peakDisk  int
}

type command struct {
	*exec.Cmd
	started time.Time
	output  bytes.Buffer
	ended   chan struct{}
}

// newCron schedules a command, in which $JOB is the path of the given job file.
func newCron(t *testing.T, app *application, line, job string) *cron {
	file := filepath.Join(t.TempDir(), "shop.yaml")
	must(t, os.WriteFile(file, []byte(job), 0o600))

	c := &cron{t: t, app: app, line: line, environ: map[string]string{"JOB": file}, exits: map[int]int{}, began: time.Now()}
	c.host = newHost(t, "host0")
	return c
}

// connect returns the slow link through which the job's hosts reach a server.
func (c *cron) connect(server string) *tcpproxy.Proxy {
	link := tcpproxy.Start(c.t, "127.0.0.1:0", server)
	link.Delay(roundTrip)
	c.links = append(c.links, link)
	return link
}

// awaitSuccess waits until a command that starts from now on has exited 0.
func (c *cron) awaitSuccess() {
	c.t.Helper()
	now := time.Now()
	c.runUntil("a command has succeeded", func() bool { return c.lastSuccess.After(now) })
}

func (c *cron) awaitMigrations() {
	c.t.Helper()
	c.runUntil("the migrations have ended", c.app.isDeployed)
}

// loseHostAfter waits until so many more bytes have crossed a link. Then the host vanishes with its
// disk, without closing a connection, and a new one takes its place.
func (c *cron) loseHostAfter(link *tcpproxy.Proxy, bytes int) {
	c.t.Helper()
	due := link.Counts().Bytes + bytes
	c.runUntil(fmt.Sprintf("the host is lost after %d bytes", bytes), func() bool { return link.Counts().Bytes >= due })

	for _, link := range c.links {
		link.Fail(tcpproxy.LostHost)
	}
	c.host.destroy()
	for _, killed := range c.running {
		<-killed.ended
		c.logf("killed:\n%s", &killed.output)
	}

	c.running = nil
	c.lostHosts++
	c.host = newHost(c.t, fmt.Sprint("host", c.lostHosts))
}

func (c *cron) runUntil(event string, hasHappened func() bool) {
	c.t.Helper()

	deadline := time.Now().Add(phaseLimit)
	for ; !hasHappened(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Errorf("waited in vain until %s", event)
		}
		if c.t.Failed() {
			c.t.FailNow()
		}

		if time.Since(c.lastStart) >= cronInterval {
			c.lastStart = time.Now()
			c.running = append(c.running, c.start(c.line))
		}
		c.running = slices.DeleteFunc(c.running, c.collect)
		c.peakDisk = max(c.peakDisk, c.host.usedBytes())
	}

	c.logf("%s", event)
}

func (c *cron) start(line string) *command {
	var environ []string
	for name, value := range c.environ {
		environ = append(environ, name+"="+value)
	}

	cmd := &command{Cmd: c.host.command(line, environ), started: time.Now(), ended: make(chan struct{})}
	cmd.Stdout = &cmd.output
	cmd.Stderr = &cmd.output
	must(c.t, cmd.Start())

	go func() {
		_ = cmd.Wait() // ProcessState has the result
		close(cmd.ended)
	}()
	return cmd
}

// collect records the result of a command, and reports whether it has one yet.
func (c *cron) collect(cmd *command) bool {
	select {
	case <-cmd.ended:
	default:
		return false
	}

	code := cmd.ProcessState.ExitCode()
	c.exits[code]++
	c.logf("exit %d after %s:\n%s", code, time.Since(cmd.started).Round(time.Second), &cmd.output)

	gaveWay := code == exitUnavailable && c.app.hasMigratedSince(cmd.started)
	if code == 0 {
		c.lastSuccess = cmd.started
	} else if code != exitBusy && !gaveWay {
		c.t.Errorf("the crontab's command exited %d", code)
	}
	return true
}

// inspect runs a command that changes nothing, as an operator might at any time. It must exit 0.
func (c *cron) inspect(line string) {
	c.t.Helper()
	cmd := c.start(line)
	<-cmd.ended

	if !cmd.ProcessState.Success() {
		c.t.Errorf("%s: %s:\n%s", line, cmd.ProcessState, &cmd.output)
	}
}

func (c *cron) logf(format string, args ...any) {
	c.t.Helper()
	c.t.Logf("%4.0fs %s", time.Since(c.began).Seconds(), fmt.Sprintf(format, args...))
}

func (c *cron) String() string {
	return fmt.Sprintf("%d lost hosts, exit codes %v, at most %d MiB of disk", c.lostHosts, c.exits, c.peakDisk>>20)
}
