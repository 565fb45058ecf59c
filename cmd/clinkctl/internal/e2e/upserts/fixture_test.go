// Package upserts tests the table sinks. The rules that they share are tested in process on SQLite, in the
// files without a build tag. What depends on a server is tested on that server, and a connector joins by
// passing a target to suite.
package upserts

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

func TestMain(m *testing.M) { harness.Main(m, nil) }

const password = "test-secret"

func assertEqual[T any](t *testing.T, want, got T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("-want +got:\n%s", diff)
	}
}

func service(t *testing.T, name string) string {
	t.Helper()
	value := os.Getenv("CLINKCTL_TEST_" + name)
	if value == "" {
		t.Fatalf("CLINKCTL_TEST_%s is not set; see scripts/test.d/stages", name)
	}
	return value
}

// target is a private table, not yet created, for the key (region string, id int64) and the string name.
type target struct {
	backend string
	address string                      // of the server
	url     func(address string) string // unencrypted, so that a proxy can see the values
	flags   []string                    // --table, and --create-table if it is needed
	stall   []string                    // more flags for a run that will be stalled
	rows    func() map[key]string       // read with another client; NULL is ""

	names [2]string              // two spellings of the table's name
	ids   func() []int64         // like rows, for a table whose only column is id
	exec  func(statement string) // runs a statement in which @ stands for the table; nil for Redis
}

type key struct {
	Region string
	ID     int64
}

// fixture is a target and a model of what it should hold.
type fixture struct {
	*harness.Workspace
	target
	proxy *tcpproxy.Proxy
	model map[key]string

	// hasFailed records, for each --key= argument, whether all its runs have failed without committing.
	hasFailed map[string]bool
}

func newFixture(t *testing.T, at target) *fixture {
	return &fixture{harness.NewWorkspace(t), at, tcpproxy.Start(t, "127.0.0.1:0", at.address), map[key]string{}, map[string]bool{}}
}

// record returns a changelog line and applies it to the model. An empty kind or name is left out.
func (f *fixture) record(kind string, k key, name string) string {
	line := fmt.Sprintf(`{"region":%q,"id":%d`, k.Region, k.ID)
	if kind != "" {
		line += fmt.Sprintf(`,"__row_kind":%q`, kind)
	}
	if name != "" {
		line += fmt.Sprintf(`,"name":%q`, name)
	}
	f.model[k] = name
	if kind == "delete" || kind == "update_before" {
		delete(f.model, k)
	}
	return line + "}\n"
}

// changelog writes NAME.ndjson, with n random changes before and after one whose value is NAME-middle.
func (f *fixture) changelog(name string, random *rand.Rand, n int) {
	regions := []string{"eu", "EU", "eu ", "é", "a:1", `a\`, `'); --"`, "*"}
	kinds := []string{"", "insert", "update_after", "update_after", "delete", "update_before"}
	var text strings.Builder
	for i := range 2 * n {
		if i == n {
			text.WriteString(f.record("", key{"middle", 0}, name+"-middle"))
		}
		k := key{regions[random.IntN(len(regions))], random.Int64N(2)<<53 + random.Int64N(3)} // adjacent as doubles
		value := fmt.Sprintf("%s-%d", name, i)
		if random.IntN(5) == 0 {
			value = ""
		}
		text.WriteString(f.record(kinds[random.IntN(len(kinds))], k, value))
	}
	f.WriteFile(name+".ndjson", text.String())
}

// snapshot writes NAME.ndjson with the IDs from first to last, and makes them the whole model.
func (f *fixture) snapshot(name string, first, last int64) {
	clear(f.model)
	var text strings.Builder
	for id := first; id <= last; id++ {
		text.WriteString(f.record("", key{"a:b", id}, name))
	}
	f.WriteFile(name+".ndjson", text.String())
}

// args returns the command that applies NAME.ndjson under the key NAME.
func (f *fixture) args(name string, flags ...string) []string {
	return slices.Concat([]string{"run", "--from", f.Path(name + ".ndjson"), "--to", f.url(f.proxy.Addr), "--key", name,
		"--mode", "upsert", "--primary-key", "region,id"}, f.flags, flags)
}

func (f *fixture) batchRows(n int) string {
	return fmt.Sprintf("--set=sinks.0.%s.batch_rows=%d", f.backend, n)
}

func (f *fixture) exits(code int, args ...string) harness.Result {
	f.T.Helper()
	if f.backend == "sqlite" { // it reads no variable from the process's own environment
		return f.expect(code, f.Call(production.Wiring(), args...))
	}
	return f.expect(code, f.Run(args...))
}

func (f *fixture) ends(code int, p *harness.Process) harness.Result {
	f.T.Helper()
	return f.expect(code, f.Wait(p))
}

func (f *fixture) expect(code int, r harness.Result) harness.Result {
	f.T.Helper()
	if r.Code != code || strings.Contains(r.Out+r.Err, password) {
		f.T.Fatalf("%v: exit %d, want %d and no password\n%s%s", r.Args, r.Code, code, r.Out, r.Err)
	}
	f.noteOutcome(r)
	return r
}

// noteOutcome updates hasFailed.
func (f *fixture) noteOutcome(r harness.Result) {
	at := slices.IndexFunc(r.Args, func(arg string) bool { return strings.HasPrefix(arg, "--key=") })
	if at < 0 || r.Args[0] != "run" {
		return
	}

	if failed, seen := f.hasFailed[r.Args[at]]; failed || !seen {
		f.hasFailed[r.Args[at]] = r.Code == 1 || r.Code == 64 || r.Code == 65
	}
}

func (f *fixture) run(code int, name string, flags ...string) harness.Result {
	f.T.Helper()
	return f.exits(code, f.args(name, flags...)...)
}

// jobFile writes the job of args(name), without the proxy, and returns the arguments that select it.
func (f *fixture) jobFile(name string) []string {
	sink, args := fmt.Sprintf("to: %q, mode: upsert, primary_key: [region, id]", f.url(f.address)), []string{f.Path(name + ".yaml")}
	for i := 0; i < len(f.flags); i++ {
		switch flag, value, inline := strings.Cut(f.flags[i], "="); flag {
		case "--create-table":
			sink += ", create_table: true"
		case "--table":
			if !inline {
				i++
				value = f.flags[i]
			}
			sink += fmt.Sprintf(", table: %q", value)
		default:
			args = append(args, f.flags[i])
		}
	}
	f.WriteFile(name+".yaml", fmt.Sprintf("source: {path: %q}\nsinks: [{%s}]\n", f.Path(name+".ndjson"), sink))
	return args
}

func (f *fixture) assertModel() {
	f.T.Helper()
	if diff := cmp.Diff(f.model, f.rows()); diff != "" {
		f.T.Fatalf("-model +table:\n%s", diff)
	}
}

// loseState renames the directory, because deleting it would race with gc.
func (f *fixture) loseState() {
	if err := os.Rename(f.Path("state"), f.T.TempDir()+"/lost"); err != nil && !os.IsNotExist(err) {
		f.T.Fatal(err)
	}
}

// pause starts clinkctl and holds its first request that contains text until it is given an action.
func (f *fixture) pause(text string, args ...string) (*harness.Process, chan<- tcpproxy.Action) {
	f.T.Helper()
	return f.pauseAfter("", text, args...)
}

// pauseAfter is pause for the requests that follow one that contains first.
func (f *fixture) pauseAfter(first, text string, args ...string) (*harness.Process, chan<- tcpproxy.Action) {
	f.T.Helper()
	reached, action := make(chan struct{}), make(chan tcpproxy.Action)
	f.T.Cleanup(func() { close(action) })
	var armed, held atomic.Bool
	f.proxy.Intercept(func(request []byte) tcpproxy.Action {
		if strings.Contains(string(request), first) {
			armed.Store(true)
		}
		if !armed.Load() || !strings.Contains(string(request), text) || held.Swap(true) {
			return tcpproxy.Forward
		}
		close(reached)
		return <-action
	})
	p := f.Start("clinkctl", args...)
	select {
	case <-reached:
	case <-time.After(harness.Timeout):
		f.T.Fatalf("the request was not sent: %s", p.Err.String())
	}
	return p, action
}

// killAt kills clinkctl before a request that contains text reaches the server.
func (f *fixture) killAt(text string, args ...string) {
	f.T.Helper()
	p, action := f.pause(text, args...)
	_ = p.Cmd.Process.Kill()
	f.Wait(p)
	action <- tcpproxy.DropRequest
}
