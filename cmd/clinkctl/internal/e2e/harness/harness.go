// Package harness is shared by the end-to-end tests. It runs clinkctl in the test's process, as a
// child process or from scripts, and checks the results.
package harness

import (
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/cli"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/stagetest"
)

// Long is the -long flag, which widens fault sweeps.
var Long = flag.Bool("long", false, "inject a fault at every request, not at a sample")

// Brief reports whether the tests run in a stage of CI, which leaves repetitions to the long stages.
func Brief() bool { return os.Getenv("CLINKCTL_TEST_BRIEF") != "" }

// Main is the body of a suite's TestMain. It puts clinkctl, clinkctl-faulty, clinkctl-clock and the
// given programs on the PATH.
func Main(m *testing.M, programs map[string]func()) {
	testscript.Main(m, allPrograms(programs))
}

func allPrograms(programs map[string]func()) map[string]func() {
	all := map[string]func(){"clinkctl": func() { Exec(production.Wiring()) }, "clinkctl-faulty": mainFaulty, "clinkctl-clock": mainClock}
	all["clinkctl-resident"] = mainResident
	maps.Copy(all, programs)
	return all
}

// Exec runs the process's command line with w and exits.
func Exec(w wiring.Wiring) {
	os.Exit(cli.Main(os.Args[1:], w, cli.Streams{Out: os.Stdout, Err: os.Stderr}))
}

// mainFaulty is clinkctl with the faults in $FAULTS, the lease heartbeat in $BEAT and a mem://
// backend that persists in the directory $WORLD.
func mainFaulty() {
	w := production.Wiring()
	faults, err := stagetest.ParseFaults(os.Getenv("FAULTS"))
	if beat := os.Getenv("BEAT"); err == nil && beat != "" {
		w.Beat, err = time.ParseDuration(beat)
	}
	if err != nil {
		_, _ = fmt.Fprintln(os.Stderr, err)
		os.Exit(99)
	}
	if dir := os.Getenv("WORLD"); dir != "" {
		w.Backends = append(w.Backends, stagetest.OpenWorld(dir).Backend())
	}
	for i, b := range w.Backends {
		w.Backends[i] = faults.Backend(b)
	}
	Exec(w)
}

// Wiring returns the production wiring with b in place of the backend of the same scheme.
func Wiring(b stage.Backend) wiring.Wiring {
	w := production.Wiring()
	for i := range w.Backends {
		if w.Backends[i].Scheme == b.Scheme {
			w.Backends[i] = b
		}
	}
	return w
}

// NoSleep is a sleep function that returns immediately.
func NoSleep(ctx context.Context, _ time.Duration) error { return ctx.Err() }

// Sample selects the requests among 1..n at which a sweep injects its fault: every stride-th with
// -long, fewer otherwise. The factors are odd because some sweeps alternate faults by parity. The
// first request depends on the test's name and on variant, so that sweeps complement each other.
func Sample(t *testing.T, n, stride int, variant ...any) []int {
	switch {
	case *Long:
	case testing.Short():
		stride *= 21
	default:
		stride *= 5
	}
	offset := crc32.ChecksumIEEE(fmt.Append(nil, t.Name(), variant)) % uint32(min(stride, n))
	var sample []int
	for i := 1 + int(offset); i <= n; i += stride {
		sample = append(sample, i)
	}
	return sample
}

// Result is the outcome of a command.
type Result struct {
	t        *testing.T
	Args     []string
	Code     int // -1 if the process was killed
	Out, Err string
}

// Exits checks the exit code and the command suggested on the last line of stderr ("" for none).
func (r Result) Exits(code int, next string) Result {
	r.t.Helper()
	lines := strings.Split(strings.TrimSpace(r.Err), "\n")
	got, ok := strings.CutPrefix(lines[len(lines)-1], "next: ")
	if !ok {
		got = ""
	}
	if r.Code != code || got != next {
		r.t.Fatalf("%s: exit %d, next %q; want exit %d, next %q\nstdout: %s\nstderr: %s", r.Args[0], r.Code, got, code, next, r.Out, r.Err)
	}
	return r
}

// Says checks that stderr contains each of texts.
func (r Result) Says(texts ...string) Result {
	r.t.Helper()
	for _, text := range texts {
		if !strings.Contains(r.Err, text) {
			r.t.Errorf("%s: stderr lacks %q: %s", r.Args[0], text, r.Err)
		}
	}
	return r
}
