//go:build integration

// Package bastion tests databases behind OpenSSH, and passwords from a command. The tests run one after
// another, because some end all of the bastion's sessions.
package bastion

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

func TestMain(m *testing.M) { harness.Main(m, nil) }

func variable(t *testing.T, name string) string {
	value := os.Getenv("CLINKCTL_TEST_" + name)
	if value == "" {
		t.Skip("needs the servers of scripts/test.d/stages/bastion.sh")
	}
	return value
}

// route returns the parameters for the bastion at one of its addresses.
func route(t *testing.T, address string) string {
	dir := variable(t, "BASTION_DIR")
	return fmt.Sprintf("ssh_host=%s&ssh_user=%s&ssh_key_file=%s/id_ed25519&ssh_known_hosts=%[3]s/known_hosts", variable(t, address), variable(t, "BASTION_USER"), dir)
}

// killSessions kills the processes that serve the bastion's clients.
func killSessions(t *testing.T) { killBelow(variable(t, "BASTION_PID")) }

func killBelow(parent string) {
	children, _ := exec.Command("pgrep", "-P", parent).Output() // it fails if there are none
	for child := range strings.FieldsSeq(string(children)) {
		killBelow(child)
		pid, _ := strconv.Atoi(child)
		_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended with its child
	}
}

// database is a new database, behind a proxy that only the bastion can name.
type database struct {
	t            *testing.T
	scheme, name string
	client       []string // takes statements as its last argument
	proxy        *tcpproxy.Proxy
}

func newDatabase(t *testing.T, scheme string) *database {
	db := &database{t: t, scheme: scheme, name: fmt.Sprintf("b%x", rand.Uint32())}
	prefix := strings.ToUpper(scheme)
	address := variable(t, prefix)
	client := variable(t, prefix+"_CLIENT")
	dir := variable(t, prefix+"_DIR")
	db.proxy = tcpproxy.Start(t, "127.0.0.1:0", address)
	use := func(name string) {
		db.client = []string{client, "--no-defaults", "-uroot", "-S", dir + "/primary.sock", "-NB", name, "-e"}
		if scheme == "postgres" {
			_, port, _ := strings.Cut(address, ":")
			db.client = []string{client, "-XqAt", "-h", dir, "-p", port, "-U", "clink", name, "-c"}
		}
	}
	use(scheme)
	db.sql("CREATE DATABASE " + db.name)
	use(db.name)
	if scheme == "postgres" {
		t.Cleanup(func() {
			db.sql("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = current_database() AND NOT active")
		})
	}
	return db
}

func (db *database) sql(statements string) string {
	db.t.Helper()
	out, err := exec.Command(db.client[0], append(db.client[1:len(db.client):len(db.client)], statements)...).CombinedOutput()
	if err != nil {
		db.t.Fatalf("%s: %v: %s", statements, err, out)
	}
	return strings.TrimSpace(strings.ReplaceAll(string(out), "\t", "|"))
}

// url leads through a bastion, and has no TLS, so that the proxy sees the statements.
func (db *database) url(route string) string {
	_, port, _ := strings.Cut(db.proxy.Addr, ":")
	plain := map[string]string{"postgres": "sslmode=disable", "mysql": "ssl-mode=DISABLED"}[db.scheme]
	return fmt.Sprintf("%s://clink@db.invalid:%s/%s?%s&password_command=env:DB_PASSWORD_COMMAND&%s", db.scheme, port, db.name, plain, route)
}

type workspace struct{ *harness.Workspace }

func newWorkspace(t *testing.T) workspace {
	w := workspace{harness.NewWorkspace(t)}
	w.Env["DB_PASSWORD_COMMAND"] = "echo test-secret"
	return w
}

// run uses a process, because that owns the bastion's connection and the command's variable.
func (w workspace) run(args ...string) harness.Result { return w.Wait(w.Start("clinkctl", args...)) }

func eachServer(t *testing.T, test func(t *testing.T, db *database)) {
	for _, scheme := range []string{"postgres", "mysql"} {
		t.Run(scheme, func(t *testing.T) { test(t, newDatabase(t, scheme)) })
	}
}
