//go:build integration

// Package recipes_test runs the scripts in configs/sources and configs/loaders. It reads their
// results without clinkctl.
package recipes_test

import (
	"flag"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

var (
	kills = flag.Int("kills", 2, "number of commands that each test of kills interrupts")
	seed  = flag.Uint64("seed", 1, "seed of the random data and delays")
)

func TestMain(m *testing.M) { harness.Main(m, nil) }

// fixture is a workspace that has configs/, and in which its commands run.
type fixture struct {
	*harness.Workspace
	random *rand.Rand
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	f := &fixture{Workspace: harness.NewWorkspace(t), random: rand.New(rand.NewPCG(*seed, 0))}
	f.Env["no_proxy"] = "127.0.0.1"
	f.Env["TMPDIR"] = f.Dir // for what a killed script leaves behind

	configs, err := filepath.Abs("../../../../../configs")
	if err == nil {
		err = os.Symlink(configs, f.Path("configs"))
	}
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func (f *fixture) start(command ...string) *harness.Process {
	return f.Start("sh", append([]string{"-c", `cd "$0" && exec "$@"`, f.Dir}, command...)...)
}

// exec runs a command, and checks its exit code.
func (f *fixture) exec(code int, command ...string) harness.Result {
	f.T.Helper()
	result := f.Wait(f.start(command...))
	if result.Code != code {
		f.T.Fatalf("%q: exit code %d, want %d\n%s%s", command, result.Code, code, result.Out, result.Err)
	}
	return result
}

// kill runs a command, and kills it after a delay unless it has ended. It reports whether it did.
func (f *fixture) kill(after time.Duration, command ...string) bool {
	victim := f.start(command...)
	timer := time.AfterFunc(after, func() { _ = victim.Cmd.Process.Kill() }) // it may have just ended
	defer timer.Stop()
	return f.Wait(victim).Code == -1
}

// within returns a random duration below a limit.
func (f *fixture) within(limit time.Duration) time.Duration {
	return time.Duration(f.random.Int64N(int64(limit)))
}

// python runs code with arguments, and returns what it prints.
func (f *fixture) python(code string, args ...string) string {
	f.T.Helper()
	return strings.TrimSpace(f.exec(0, append([]string{"python3", "-c", code}, args...)...).Out)
}

// duckdb returns a query's rows as Python prints a list of tuples.
func (f *fixture) duckdb(database, query string) string {
	f.T.Helper()
	return f.python("import duckdb, sys; print(duckdb.connect(sys.argv[1]).execute(sys.argv[2]).fetchall())", database, query)
}

func (f *fixture) equal(got, want string) {
	f.T.Helper()
	if got != want {
		f.T.Fatalf("with seed %d:\n got %s\nwant %s", *seed, got, want)
	}
}
