//go:build integration

package pgsink

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/postgres"
)

const password = "test-secret"

func backend() stage.Backend {
	return postgres.Backend(postgres.Env{Random: rand.Reader, Heartbeat: 150 * time.Millisecond})
}

func TestMain(m *testing.M) {
	harness.Main(m, map[string]func(){"clinkctl": func() { harness.Exec(harness.Wiring(backend())) }})
}

func service(t *testing.T, name string) string {
	t.Helper()
	value := os.Getenv("CLINKCTL_TEST_" + name)
	if value == "" {
		t.Fatalf("CLINKCTL_TEST_%s is not set; see scripts/test.d/stages/postgres-sink.sh", name)
	}
	return value
}

// database is a private schema. clinkctl reaches it through a proxy, and psql directly.
type database struct {
	*harness.Workspace
	server, schema, user string
	proxy                *tcpproxy.Proxy
}

func newDatabase(t *testing.T, server, setup string) *database {
	d := &database{Workspace: harness.NewWorkspace(t), server: service(t, server), schema: "s" + strings.ToLower(rand.Text()), user: "clink"}
	d.proxy = tcpproxy.Start(t, "127.0.0.1:0", d.server)
	d.Env["PGPASSWORD"] = password
	d.sql("CREATE SCHEMA " + d.schema + ";" + setup)
	return d
}

const orders = "CREATE TABLE orders (id int PRIMARY KEY, name text);"

// bothServers runs a test with and without prepared transactions.
func bothServers(t *testing.T, setup string, test func(t *testing.T, d *database, twoPhase bool)) {
	t.Parallel()
	for _, server := range []string{"POSTGRES", "POSTGRES_STOCK"} {
		t.Run(server, func(t *testing.T) {
			d := newDatabase(t, server, setup)
			test(t, d, server == "POSTGRES")
			d.assertNothingOpen()
		})
	}
}

func address(user, host string) string {
	return "postgres://" + user + ":" + password + "@" + host + "/postgres?sslmode=disable"
}

func (d *database) url() string { return address(d.user, d.proxy.Addr) }

func (d *database) sql(command string) string {
	d.T.Helper()
	cmd := exec.Command(service(d.T, "POSTGRES_CLIENT"), "-XAtq", "-d", address("clink", d.server), "-c", command)
	cmd.Dir, cmd.Env = d.Dir, append(os.Environ(), "PGCLIENTENCODING=UTF8", "PGOPTIONS=-c lock_timeout=10s -c search_path="+d.schema)
	out, err := cmd.CombinedOutput()
	if err != nil {
		d.T.Fatalf("%s: %v: %s", command, err, out)
	}
	return strings.TrimSpace(string(out))
}

func (d *database) assert(query, want string) {
	d.T.Helper()
	if got := d.sql(query); got != want {
		d.T.Fatalf("%s:\n got %s\nwant %s", query, got, want)
	}
}

// assertRows checks that the table holds n rows with different IDs.
func (d *database) assertRows(n int) {
	d.T.Helper()
	d.assert("SELECT count(*), count(DISTINCT id) FROM orders", fmt.Sprintf("%d|%d", n, n))
}

// assertNothingOpen takes a lock that any open or prepared load would block.
func (d *database) assertNothingOpen() { d.T.Helper(); d.sql("BEGIN; LOCK clinkctl_commits; COMMIT") }

func (d *database) args(source, key string, flags ...string) []string {
	if !strings.Contains(source, "://") {
		source = d.Path(source)
	}
	return append([]string{"run", "--from", source, "--to", d.url(), "--table", d.schema + ".orders", "--name", key, "--key", key}, flags...)
}

func (d *database) exits(code int, args ...string) harness.Result {
	d.T.Helper()
	r := d.Wait(d.Start("clinkctl", args...))
	if r.Code != code || strings.Contains(r.Out+r.Err, password) {
		d.T.Fatalf("%v: exit %d, want %d and no password\n%s%s", args, r.Code, code, r.Out, r.Err)
	}
	return r
}

func (d *database) load(code int, source, key string, flags ...string) harness.Result {
	d.T.Helper()
	return d.exits(code, d.args(source, key, flags...)...)
}

func (d *database) loseState() {
	if err := os.RemoveAll(d.Path("state")); err != nil {
		d.T.Fatal(err)
	}
}

// after matches the request that completes a sequence of requests with the given contents.
func after(texts ...string) func([]byte) bool {
	var seen atomic.Int32
	return func(request []byte) bool {
		n := seen.Load()
		return int(n) < len(texts) && carries(request, texts[n]) && seen.CompareAndSwap(n, n+1) && int(n+1) == len(texts)
	}
}

// carries reports whether a request has a text, which releases up to 0.5.0 send in hexadecimal if it is
// part of a note.
func carries(request []byte, text string) bool {
	return bytes.Contains(request, []byte(text)) || bytes.Contains(request, hex.AppendEncode(nil, []byte(text)))
}

const (
	lastStatement = "SET CONSTRAINTS ALL IMMEDIATE" // of a load
	markContent   = `"journal"`
)

func beforeDecision() func([]byte) bool { return after(lastStatement, markContent) }
func afterDecision() func([]byte) bool  { return after(lastStatement, markContent, "pg_prepared_xacts") }

// pause starts clinkctl and holds the matching request until it is given an action.
func (d *database) pause(match func([]byte) bool, args ...string) (*harness.Process, chan<- tcpproxy.Action) {
	d.T.Helper()
	reached, action := make(chan struct{}), make(chan tcpproxy.Action)
	d.T.Cleanup(func() { close(action) })
	d.proxy.Intercept(func(request []byte) tcpproxy.Action {
		if !match(request) {
			return tcpproxy.Forward
		}
		close(reached)
		return <-action
	})
	p := d.Start("clinkctl", args...)
	select {
	case <-reached:
	case <-time.After(harness.Timeout):
		d.T.Fatalf("the request was not sent: %s", p.Err.String())
	}
	return p, action
}

// killAt kills clinkctl before the matching request reaches the server.
func (d *database) killAt(match func([]byte) bool, args ...string) {
	d.T.Helper()
	p, action := d.pause(match, args...)
	_ = p.Cmd.Process.Kill()
	d.Wait(p)
	action <- tcpproxy.DropRequest
}

// gid returns the ID of the table's prepared transaction.
func (d *database) gid() string {
	return d.sql("SELECT gid FROM pg_prepared_xacts, clinkctl_metadata WHERE name = '.clinkctl/id' AND gid ~ encode(data, 'hex')")
}
