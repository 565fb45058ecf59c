//go:build integration && unix

package changes_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// server is a database server that a test may stop, crash and restore.
type server struct {
	t              *testing.T
	dir, host, bin string
	owner          *syscall.Credential // nil for the test's own user
}

// serverBeside returns an empty directory and a reserved port for a server like that of a variable.
func serverBeside(t *testing.T, variable string) *server {
	shared := os.Getenv(variable + "_DIR")
	if shared == "" {
		t.Skip("needs " + variable + "; see scripts/services")
	}
	info, err := os.Stat(shared + "/primary")
	must(t, err)
	s := &server{t: t, dir: shared, host: harness.ReserveAddress(t), bin: filepath.Dir(os.Getenv(variable + "_CLIENT"))}
	if stat := info.Sys().(*syscall.Stat_t); int(stat.Uid) != os.Getuid() {
		s.owner = &syscall.Credential{Uid: stat.Uid, Gid: stat.Gid}
	}
	s.dir = strings.TrimSpace(s.sh("mktemp -d -p " + shared))
	return s
}

func newServer(t *testing.T, settings ...string) *server {
	s := serverBeside(t, "CLINKCTL_TEST_POSTGRES")
	settings = append(settings, "wal_level = logical", "fsync = off", "listen_addresses = '127.0.0.1'", "unix_socket_directories = ''", "port = "+strings.Split(s.host, ":")[1])
	s.sh(fmt.Sprintf("initdb -D data -U clink -A trust --no-sync -E UTF8 --locale=C && cat >>data/postgresql.conf <<END\n%s\nEND", strings.Join(settings, "\n")))
	t.Cleanup(func() { s.sh("pg_ctl -D data stop -m immediate; rm -rf " + s.dir) })
	s.sh(start)
	return s
}

const (
	start = "{ pg_ctl -D data -l log start || { tail log; false; }; }"
	stop  = "pg_ctl -D data stop"
)

func (s *server) command(script string) *exec.Cmd {
	cmd := exec.Command("sh", "-c", script)
	cmd.Dir, cmd.SysProcAttr = s.dir, &syscall.SysProcAttr{Credential: s.owner}
	cmd.Env = []string{"PATH=" + s.bin + ":/usr/sbin:/usr/bin:/bin"}
	return cmd
}

func (s *server) sh(steps ...string) string {
	s.t.Helper()
	out, err := s.command(strings.Join(steps, " && ")).CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v: %s", steps, err, out)
	}
	return string(out)
}

func TestSourceIsRestoredOrDropsTheSlot(t *testing.T) {
	t.Parallel()
	s := newServer(t, "max_slot_wal_keep_size = 64MB")
	j := newJobOn(t, s.host, plain, toMirror, toFiles)
	j.sync()
	// The new copy has to sort after the changes that the restored server has lost, also at another address.
	s.sh(stop, "cp -a data backup", start)
	j.source.exec("SELECT pg_switch_wal()", "DELETE FROM u")
	j.sync()
	s.sh(stop, "rm -r data", "mv backup data", start)
	j.Env["SOURCE"] = strings.Replace(j.Env["SOURCE"], "127.0.0.1", "localhost", 1)
	j.repair(4, "the source was restored")

	// The slot goes back too, and the log then grows past the position in another way.
	for _, exported := range [][]string{nil, {"--resync", "u"}} {
		s.sh(stop, "cp -a data backup", start)
		j.source.exec("DELETE FROM t WHERE id = (SELECT min(id) FROM t)")
		j.sync(exported...)
		s.sh(stop, "rm -r data", "mv backup data", start)
		j.source.exec("INSERT INTO u SELECT i, i FROM generate_series(10, 500) i", "DELETE FROM u WHERE id > 1")
		j.repair(4, "the source was restored")
	}

	s.sh(stop, "touch data/standby.signal", start)
	j.run().Exits(64, "").Says("connect to the primary")
	s.sh("pg_ctl -D data promote")
	j.source.exec("UPDATE t SET n = 7")
	j.sync()

	j.call("position").Prints("is lost after another")
	for range 7 {
		j.source.exec("UPDATE u SET n = n + 1", "SELECT pg_switch_wal()")
	}
	j.source.exec("CHECKPOINT")
	j.repair(4, "has invalidated the replication slot")
}

func TestSourceMovesToAnotherDatabase(t *testing.T) {
	j := newJob(t, plain, toFiles)
	j.sync()
	j.source = newDatabase(t, j.source.host)
	j.source.exec(plain, "DELETE FROM u")
	j.Env["SOURCE"] = j.source.url("clink")
	j.sync("--resync", "*")
	j.source.exec("UPDATE t SET n = 0")
	j.sync()
}
