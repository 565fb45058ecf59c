//go:build integration

package sftp_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/sftptest"
)

var (
	kills = flag.Int("kills", 2, "number of exports that TestKill kills on each server")

	errDropped = errors.New("dropped by the test")
	lostFile   = regexp.MustCompile(`LOST: (sub\S+)`)
)

// mainVictim is clinkctl, but kills itself at the modification $KILL_AT, after sending it if $KILL_SENDS is true.
func mainVictim() {
	var left atomic.Int64
	at, _ := strconv.ParseInt(os.Getenv("KILL_AT"), 10, 64)
	left.Store(at)
	harness.Exec(intercepting(func(r sftptest.Request, send func() error) error {
		if !r.Modifies() || left.Add(-1) != 0 {
			return send()
		}
		if os.Getenv("KILL_SENDS") == "true" {
			_ = send()
		}
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	}))
}

// consume collects files as they arrive, until stop is called.
func (p *partner) consume() (stop func()) {
	ctx, cancel := context.WithCancel(p.T.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ticks := time.Tick(time.Millisecond); ctx.Err() == nil; <-ticks {
			p.collect()
		}
	})
	return func() { cancel(); running.Wait() }
}

// finish repeats a run as cron would, and resolves files in doubt as an operator would after asking the
// partner. It returns their number.
func (p *partner) finish(r harness.Result) (doubts int) {
	p.T.Helper()
	for try := 0; r.Code != 0; try++ {
		if try == 3 || r.Code != 4 {
			p.T.Fatalf("exit %d: %s", r.Code, r.Err)
		}
		lost := map[string]bool{}
		for _, m := range lostFile.FindAllStringSubmatch(r.Err, -1) {
			if !lost[m[1]] {
				lost[m[1]] = true
				doubts++
				if !p.has(m[1]) {
					p.T.Fatalf("the partner has not got %s: %s", m[1], r.Err)
				}
				p.call("resolve", strings.Split(m[1], "-")[1], m[1], "--as", "published", "--reason", "the partner has it")
			}
		}
		r = p.run("k")
	}
	return doubts
}

// requests counts the requests of an undisturbed export that match.
func requests(t *testing.T, server string, elsewhere bool, match func(sftptest.Request) bool) int {
	var n atomic.Int64
	p := newPartner(t, server, "", elsewhere)
	p.Call(intercepting(func(r sftptest.Request, send func() error) error {
		if match(r) {
			n.Add(1)
		}
		return send()
	}), "run", p.job, "--key", "k").Exits(0, "")
	return int(n.Load())
}

func TestKill(t *testing.T) {
	for _, server := range []string{"OPENSSH", "PROFTPD", "RCLONE"} {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			counts := map[bool]int{}
			for _, elsewhere := range []bool{false, true} {
				counts[elsewhere] = requests(t, server, elsewhere, sftptest.Request.Modifies)
			}
			random, doubts := rand.New(rand.NewPCG(1, 1)), 0
			for round := range *kills {
				elsewhere := round%2 == 1
				p := newPartner(t, server, "", elsewhere)
				stop := p.consume()
				at := 1 + (round*counts[elsewhere]+random.IntN(counts[elsewhere])) / *kills
				p.Env["KILL_AT"], p.Env["KILL_SENDS"] = strconv.Itoa(at), fmt.Sprint(random.IntN(3) > 0)
				r := p.Wait(p.Start("clinkctl-victim", "run", p.job, "--key", "k"))
				if r.Code != -1 && (server != "RCLONE" || r.Code != 4) { // rclone can deny a rename whose file was collected at once
					t.Fatalf("not killed at %d: exit %d: %s", at, r.Code, r.Err)
				}
				loseState := random.IntN(3) == 0
				if loseState {
					p.LoseState()
				}
				doubts += p.finish(p.run("k"))
				stop()
				p.assertRows(1)
				if left := slices.DeleteFunc(p.leftovers(), isProbe); len(left) > 0 && !loseState {
					t.Errorf("killed at %d: the inbox still has %q", at, left)
				}
			}
			t.Logf("%d kills, %d files in doubt", *kills, doubts)
		})
	}
}

func isProbe(name string) bool { return strings.HasPrefix(name, ".clinkctl-") }

// Without a consumer, no single dropped connection may fail the run.
func TestDroppedConnection(t *testing.T) {
	for _, server := range []string{"OPENSSH", "RCLONE"} {
		for _, elsewhere := range []bool{false, true} {
			n, stride := requests(t, server, elsewhere, func(sftptest.Request) bool { return true }), 1
			if !*harness.Long {
				stride = n / 12
			}
			for _, at := range harness.Sample(t, n, stride, server) {
				t.Run(fmt.Sprint(server, " ", elsewhere, " ", at), func(t *testing.T) {
					t.Parallel()
					p := newPartner(t, server, "", elsewhere)
					var count atomic.Int64
					p.Call(intercepting(func(_ sftptest.Request, send func() error) error {
						if count.Add(1) != int64(at) {
							return send()
						} else if at%2 == 0 {
							_ = send()
						}
						return errDropped
					}), "run", p.job, "--key", "k").Exits(0, "")
					p.assertRows(1)
				})
			}
		}
	}
}

func TestLargeUploadBreaks(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "OPENSSH", "orders.csv", true)
	p.WriteSource(4000, 4000, 1000)
	var sent atomic.Int64
	r := p.Call(intercepting(func(r sftptest.Request, send func() error) error {
		if r.Writes() && sent.Add(int64(len(r))) > 3<<20 {
			return errDropped
		}
		return send()
	}), "run", p.job, "--key", "k")
	r.Says("connection was lost")
	if r.Code == 0 || p.has("orders.csv") {
		t.Errorf("exit %d, files %q", r.Code, p.leftovers())
	}
	p.run("k").Exits(0, "")
	p.assertRows(1)
	if len(p.leftovers()) > 0 {
		t.Errorf("the inbox still has %q", p.leftovers())
	}
}

func TestSilentServerTimesOut(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "OPENSSH", "orders.csv", true)
	var swallowed atomic.Bool
	p.Call(intercepting(func(r sftptest.Request, send func() error) error {
		if r.Writes() && swallowed.CompareAndSwap(false, true) {
			return nil
		}
		return send()
	}), "run", p.job, "--key", "k", "--set", "sinks.0.sftp.timeout=3s").Exits(0, "")
	p.assertRows(1)
}

func TestFileInDoubtIsNeverResent(t *testing.T) {
	for _, delivered := range []bool{true, false} {
		t.Run(fmt.Sprint("delivered ", delivered), func(t *testing.T) {
			t.Parallel()
			p := newPartner(t, "INBOX", "orders.csv", true)
			r := p.Call(intercepting(func(r sftptest.Request, send func() error) error {
				if !r.Renames("orders.csv") {
					return send()
				}
				// The server's reply must not arrive, so the test takes the server's part.
				temp := p.Local + "/" + p.leftovers()[0]
				if delivered {
					must(t, os.Rename(temp, p.Local+"/orders.csv"))
					p.collect()
				} else {
					must(t, os.Remove(temp))
				}
				return errDropped
			}), "run", p.job, "--key", "k")
			run := p.Token()
			choices := []string{"resolve " + run + " --all --as published", "resume " + run + " --rebuild"}
			p.call("status").Exits(0, "").Prints(choices...)
			if check := p.call("status", "--check").Exits(4, "").Prints(choices...); strings.Contains(check.Err, "next:") {
				t.Errorf("status has chosen for the operator: %s", check.Err)
			}

			p.LoseState()
			for _, r := range []harness.Result{r, p.run("k")} {
				r.Exits(4, "").Says(choices...)
				if len(p.Files("")) > 0 {
					t.Fatalf("exit %d, files %q: %s", r.Code, p.leftovers(), r.Err)
				}
			}
			if delivered {
				p.call("resolve", run, "--all", "--as", "published", "--reason", "the partner has it").Exits(0, "")
			} else {
				p.call("resume", run, "--rebuild").Exits(0, "")
			}
			p.run("k").Exits(0, "")
			p.assertRows(1)
		})
	}
}

func TestReceiptOutlastsFileAndState(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "INBOX", "orders.csv", true)
	p.Env["FAULTS"] = "publish[sftp:]=kill-after"
	p.Wait(p.Start("clinkctl-faulty", "run", p.job, "--key", "k")).Exits(-1, "")
	p.LoseState()
	if !p.has("orders.csv") {
		t.Fatal("the file was not delivered before the kill")
	}
	p.run("k").Exits(0, "")
	p.assertRows(1)
}
