//go:build integration && !slim

package iceberg

import (
	cryptorand "crypto/rand"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/cli"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/file"
	icebergsink "github.com/clinkctl/clinkctl/stage/iceberg"
	"github.com/clinkctl/clinkctl/stage/s3"
)

var (
	kills  = flag.Int("kills", 3, "processes to kill per catalog")
	seed   = flag.Uint64("seed", 1, "seed of the kill points")
	scoped = flag.Bool("scoped", false, "kill scoped replaces, of a new key and with --overwrite")
)

// mainKilled is clinkctl that sends itself SIGKILL at step $KILL_AT of the table's storage, or else
// prints the number of steps. A step is a directory sync, a file read or the reply to an S3 request.
func mainKilled() {
	at, _ := strconv.ParseInt(os.Getenv("KILL_AT"), 10, 64)
	var steps atomic.Int64
	step := func() {
		if steps.Add(1) == at {
			_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
			select {}
		}
	}
	around := func(next http.RoundTripper) http.RoundTripper {
		return harness.RoundTripFunc(func(r *http.Request) (*http.Response, error) {
			defer step()
			return next.RoundTrip(r)
		})
	}
	w := harness.Wiring(icebergsink.Backend([]stage.Backend{
		file.Backend(steppingFS{vfs.OS(), step}, cryptorand.Reader),
		s3.Backend(s3.Env{Random: cryptorand.Reader, Now: time.Now, Sleep: harness.NoSleep, Around: around}),
	}, cryptorand.Reader))
	code := cli.Main(os.Args[1:], w, cli.Streams{Out: io.Discard, Err: os.Stderr})
	fmt.Print(steps.Load())
	os.Exit(code)
}

type steppingFS struct {
	vfs.FS
	step func()
}

func (s steppingFS) SyncDir(name string) error          { s.step(); return s.FS.SyncDir(name) }
func (s steppingFS) Open(name string) (vfs.File, error) { s.step(); return s.FS.Open(name) }

// TestKills kills exports at random steps. The state may then be deleted, and two processes may race
// to finish while gc runs.
func TestKills(t *testing.T) {
	type mode struct{ flag, want, partial string }
	modes := []mode{
		{"--mode=append", "[0, 1, 2, 3, 4, 5, 7] 2", ""},
		{"--mode=replace", allIDs + " 2", ""},
		{"--commit=checkpoint", "[0, 1, 2, 3, 4, 5, 7] 3", "[0, 1, 2, 7] 2"},
	}
	if *scoped {
		modes = []mode{{"--mode=replace", "[0, 1, 2, 3, 4, 5, 7] 3", ""}, {"--overwrite", "[0, 1, 2, 3, 4, 5, 7] 3", ""}}
	}
	const contents = ids + ", len(t.snapshots())"
	eachCatalog(t, func(t *testing.T, kind string) {
		random, steps := rand.New(rand.NewPCG(*seed, 0)), make([]int, len(modes))
		var killed, decided, visible, deleted, raced int
		for round := 0; killed < *kills; round++ {
			f, m := newFixture(t, kind), round%len(modes)
			f.run(0, f.other(7, "--partition-by", "name")...)
			before, overwrites := "[7] 1", modes[m].flag == "--overwrite"
			if *scoped {
				f.WriteFile("orders.csv", "id,name\n8,y\n")
				f.run(0, "--key", map[bool]string{true: "k", false: "earlier"}[overwrites])
				f.WriteFile("orders.csv", "id,name\n0,y\n1,y\n2,y\n3,y\n4,y\n5,y\n")
				before, f.flags = "[7, 8] 2", append(f.flags, "--replace-where", "name = y")
			}
			f.flags = append(f.flags, modes[m].flag, "--commit-wait", "1m")
			if steps[m] > 0 {
				f.Env["KILL_AT"] = fmt.Sprint(1 + random.IntN(steps[m]))
			}
			if r := f.Wait(f.Start("clinkctl-killed", f.command()...)); r.Code != -1 {
				if steps[m], _ = strconv.Atoi(f.exits(0, r).Out); steps[m] == 0 {
					t.Fatal("the export has no steps")
				}
				continue
			}
			killed++
			if slices.ContainsFunc(f.RunDirs(), func(dir string) bool { s := f.StateOf(dir); return s.Decision == runstate.Commit && s.Rows() > 1 }) {
				decided++
			}
			if got := f.python("print(" + contents + ")"); got == modes[m].want || got == modes[m].partial {
				visible++
			} else if got != before {
				t.Fatalf("a kill at step %s left %s", f.Env["KILL_AT"], got)
			}
			if random.IntN(3) == 0 {
				check(t, os.RemoveAll(f.Path("state")))
				deleted++
			}
			stopGC := f.CollectGarbage(f.jobFile())
			finishers := []*harness.Process{f.Start("clinkctl", f.command()...)}
			if round%2 == 0 && !overwrites && !*tableBucket { // of two overwrites, one may give up
				finishers = append(finishers, f.Start("clinkctl", f.command("--state", f.Path("rival"))...))
				raced++
			}
			for _, p := range finishers {
				f.exits(0, f.Wait(p))
			}
			stopGC()
			f.Verify(f.jobFile(), "--deep", "--key", "k")
			if overwrites { // repeating a finished one adds a snapshot
				f.expect(ids, strings.TrimSuffix(modes[m].want, " 3"))
			} else {
				f.expect(contents, modes[m].want)
			}
		}
		t.Logf("seed %d: %d kills, %d after a decision, %d after a snapshot, %d with the state deleted, %d races", *seed, killed, decided, visible, deleted, raced)
	})
}
