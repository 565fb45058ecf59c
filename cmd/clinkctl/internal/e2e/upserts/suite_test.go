//go:build integration

package upserts

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

var kills = flag.Int("kills", 4, "number of kills")

// suite runs the tests that every connector must pass.
func suite(t *testing.T, newTarget func(*testing.T) target) {
	at := newTarget(t)
	tests := map[string]func(*fixture, *rand.Rand){
		"RandomChangelogs": randomChangelogs, "DeleteMissing": deleteMissing, "Kills": randomKills,
		"LostReply": lostReply, "StalledBeforeDecision": stalledBeforeDecision, "StalledWhileApplying": stalledWhileApplying, "LostSpool": lostSpool,
		"DoctorAndVerify": doctorAndVerify, "UnexportedColumn": unexportedColumn,
	}
	if at.backend == "redis" || at.backend == "cassandra" { // SQLite runs these for the SQL sinks
		tests["Counts"] = counts
		tests["BadRows"] = badRows
	}

	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			t.Logf("-seed %d", *seed)
			f := newFixture(t, newTarget(t))
			test(f, rand.New(rand.NewPCG(*seed, 0)))
			f.assertModel()
		})
	}
	t.Run("Metadata", func(t *testing.T) {
		t.Parallel()
		metadata(newFixture(t, newTarget(t)), map[string]any{"mode": "upsert", "primary_key": []any{"id"}})
	})
	if at.exec != nil {
		t.Run("Emptied", func(t *testing.T) {
			t.Parallel()
			emptied(newFixture(t, newTarget(t)))
		})
		t.Run("Dropped", func(t *testing.T) {
			t.Parallel()
			dropped(newFixture(t, newTarget(t)))
		})
	}
	t.Run("Upgrade", func(t *testing.T) { upgrade(t, newTarget) })
}

// randomKills kills runs at random requests, with and without their state, and repeats them.
func randomKills(f *fixture, random *rand.Rand) {
	var requests [3]int64 // of an undisturbed run of each variant
	halfway := 0
	f.changelog("first", random, 5)
	job := f.jobFile("first")
	f.exits(0, append([]string{"run", "--key=first"}, job...)...)
	defer f.CollectGarbage(job...)()
	for round, killed := 0, 0; killed < *kills; round++ {
		name := fmt.Sprint("k", round)
		variant := round % len(requests)
		before := maps.Clone(f.model)
		if variant == 2 {
			clear(f.model)
		}
		f.changelog(name, random, 40)
		args := f.args(name, f.batchRows(8), "--checkpoint-rows=45", []string{"--subtasks=2", "--commit=checkpoint", "--delete-missing"}[variant])
		var seen atomic.Int64
		at, action := random.Int64N(requests[variant]+1), []tcpproxy.Action{tcpproxy.Forward, tcpproxy.DropRequest}[random.IntN(2)]
		process := make(chan *harness.Process, 1)
		f.proxy.Intercept(func([]byte) tcpproxy.Action {
			if seen.Add(1) != at {
				return tcpproxy.Forward
			}
			_ = (<-process).Cmd.Process.Kill()
			return action
		})
		p := f.Start("clinkctl", args...)
		process <- p
		r := f.Wait(p)
		switch f.proxy.Intercept(nil); r.Code {
		case 0:
			requests[variant] = seen.Load()
		case -1:
			if rows := f.rows(); !maps.Equal(rows, before) && !maps.Equal(rows, f.model) {
				halfway++
			}
			killed++
			if killed%2 == 0 {
				f.loseState()
			}
			f.exits(0, append(args, "--wait=1m")...) // its last request may look like progress
		default:
			f.T.Fatalf("round %d: exit %d: %s", round, r.Code, r.Err)
		}
		f.assertModel()
	}
	f.Verify(job...)
	f.T.Logf("%d kills, of which %d left the table partly changed", *kills, halfway)
}

func lostReply(f *fixture, random *rand.Rand) {
	f.changelog("a", random, 30)
	p, action := f.pause("a-middle", f.args("a", f.batchRows(10))...)
	action <- tcpproxy.DropReply
	f.ends(0, p)
}

func (f *fixture) signal(p *harness.Process, s os.Signal) {
	if err := p.Cmd.Process.Signal(s); err != nil {
		f.T.Fatal(err)
	}
}

// stalledBeforeDecision holds the old run in its source, which is a command that reads a FIFO.
func stalledBeforeDecision(f *fixture, random *rand.Rand) {
	f.changelog("old", random, 30)
	clear(f.model)
	if err := syscall.Mkfifo(f.Path("gate"), 0o600); err != nil {
		f.T.Fatal(err)
	}
	args := f.args("old", "--from-format=ndjson")
	args[1], args[2] = "--from-command", fmt.Sprintf("cat '%s' '%s'", args[2], f.Path("gate"))
	old := f.Start("clinkctl", args...)
	gate, err := os.OpenFile(f.Path("gate"), os.O_WRONLY, 0)
	if err != nil {
		f.T.Fatal(err)
	}
	defer gate.Close()
	f.changelog("new", random, 30)
	f.run(0, "new")
	gate.Close()
	f.ends(4, old).Says("superseded")
}

// stalledWhileApplying delivers a batch of the old run after a newer run, on another host and with
// another URL, has finished both.
func stalledWhileApplying(f *fixture, random *rand.Rand) {
	f.changelog("old", random, 30)
	old, action := f.pause("old-middle", f.args("old", append(f.stall, f.batchRows(10))...)...)
	f.signal(old, syscall.SIGSTOP)
	f.changelog("new", random, 30)
	f.proxy = tcpproxy.Start(f.T, "127.0.0.1:0", f.address)
	f.run(0, "new", "--state", f.Path("other"))
	f.assertModel()
	action <- tcpproxy.Forward
	f.signal(old, syscall.SIGCONT)
	f.ends(0, old)
}

// lostSpool leaves a run that can be neither finished nor rebuilt. It blocks the table until it is resolved.
func lostSpool(f *fixture, random *rand.Rand) {
	f.changelog("old", random, 30)
	f.Env["TARGET"] = f.url(f.proxy.Addr)
	args := f.args("old", f.batchRows(10))
	args[4] = "env:TARGET"
	f.killAt("old-middle", args...)
	run := f.Token()
	f.loseState()
	f.changelog("old", random, 30)
	f.snapshot("new", 1, 3)
	f.run(4, "new", "--delete-missing").Says("must first finish", "resolve "+run)
	f.exits(0, "resolve", run, "--all", "--as=lost", "--reason=test")
	f.run(0, "new", "--delete-missing")
}
