//go:build integration

package bastion

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

func TestErrorsNameTheHop(t *testing.T) {
	eachServer(t, func(t *testing.T, db *database) {
		w, good := newWorkspace(t), db.url(route(t, "BASTION"))
		w.WriteFile("empty", "")
		if out, err := exec.Command("ssh-keygen", "-q", "-N", "words", "-t", "ed25519", "-f", w.Path("key")).CombinedOutput(); err != nil {
			t.Fatal(string(out), err)
		}
		w.Env["PHRASE"] = "words"
		w.Env["WRONG_COMMAND"] = "echo wrong"
		w.Env["FAILING_COMMAND"] = "echo hidden-text >&2; exit 7"
		preview := func(url string) []string { return []string{"preview", url, "--query", "SELECT 42 AS n"} }
		replace := func(pattern, with string) string { return regexp.MustCompile(pattern).ReplaceAllString(good, with) }
		for _, c := range []struct {
			url  string
			code int
			says string
		}{
			{replace(`ssh_host=[^&]*`, "ssh_host=127.0.0.1:1"), 1, "bastion 127.0.0.1:1: connect to"},
			{replace(`ssh_key_file=[^&]*`, "ssh_key_file="+w.Path("key")), 64, "set ssh_key_passphrase"},
			{replace(`ssh_key_file=[^&]*`, "ssh_key_passphrase=env:PHRASE&ssh_key_file="+w.Path("key")), 64, "the server rejected the login"},
			{good + "&ssh_key_passphrase=env:hidden-text", 64, "ssh_key_passphrase: the environment variable is not set"},
			{db.url(route(t, "BASTION_CLOSED")), 64, "does not allow connections to db.invalid"},
			{replace(`db.invalid:\d+`, "db.invalid:1"), 1, "cannot connect to db.invalid:1"},
			{replace("DB_PASSWORD", "WRONG"), 64, "through bastion"},
			{replace("DB_PASSWORD", "FAILING"), 1, "the command in FAILING_COMMAND has failed (exit status 7)"},
			{replace("DB_PASSWORD", "UNSET"), 64, "password_command: the environment variable is not set"},
		} {
			if r := w.run(preview(c.url)...).Says(c.says); r.Code != c.code || strings.Contains(r.Err, "hidden-text") {
				t.Errorf("%s: exit %d, want %d: %s", c.url, r.Code, c.code, r.Err)
			}
		}
		unknown := w.run(preview(replace(`ssh_known_hosts=[^&]*`, "ssh_known_hosts="+w.Path("empty")))...).Exits(64, "").Says("in place of ssh_known_hosts")
		pinned := regexp.MustCompile(`ssh_host_key=SHA256:\S{43}`).FindString(unknown.Err)
		w.run(preview(replace(`ssh_known_hosts=[^&]*`, pinned))...).Exits(0, "").Prints("42")
	})
}

func TestPasswordChangesAtEveryLogin(t *testing.T) {
	eachServer(t, func(t *testing.T, db *database) {
		w := newWorkspace(t)
		user := db.name
		alter := "ALTER ROLE " + db.name + " PASSWORD"
		db.sql("CREATE TABLE t (id int PRIMARY KEY)")
		if db.scheme == "postgres" {
			db.sql("CREATE ROLE " + user + " LOGIN SUPERUSER")
		} else {
			db.sql("CREATE USER " + user + "; GRANT ALL ON " + db.name + ".* TO " + user)
			alter = "ALTER USER " + user + " IDENTIFIED BY"
		}
		var client string
		for _, arg := range db.client {
			client += shell.Quote(arg) + " "
		}
		w.Env["DB_PASSWORD_COMMAND"] = `p=one-time-$$; ` + client + `"` + alter + ` '$p'" && echo $p | tee -a ` + w.Path("issued")
		w.WriteFile("in.csv", "id\n1\n2\n")
		dropped := db.proxy.Once(tcpproxy.DropRequest, func([]byte) bool {
			dirs := w.RunDirs()
			if len(dirs) == 0 {
				return false
			}
			journal, _ := os.ReadFile(filepath.Join(dirs[0], "journal")) // it may not exist yet
			return strings.Contains(string(journal), `"decided"`)
		})
		to := strings.Replace(db.url(route(t, "BASTION")), "clink@", user+"@", 1)
		r := w.run("run", "--from", w.Path("in.csv"), "--to", to, "--table", "t", "--mode", "upsert", "--primary-key", "id").Exits(0, "")
		if got, logins := db.sql("SELECT count(*) FROM t"), strings.Count(w.ReadFile("issued"), "\n"); got != "2" || !dropped() || logins < 2 {
			t.Errorf("%s rows after %d logins; a connection was dropped: %t", got, logins, dropped())
		}
		stored := r.Out + r.Err
		_ = filepath.WalkDir(w.Path("state"), func(name string, _ fs.DirEntry, _ error) error {
			data, _ := os.ReadFile(name) // a directory has none
			stored += string(data)
			return nil
		})
		if strings.Contains(stored, "one-time") || !strings.Contains(stored, "DB_PASSWORD_COMMAND") {
			t.Errorf("the state and the output must have only the variable's name:\n%s", stored)
		}
	})
}

func TestCertificate(t *testing.T) {
	eachServer(t, func(t *testing.T, db *database) {
		w := newWorkspace(t)
		authority, key := variable(t, "BASTION_DIR")+"/id_ed25519", w.Path("key")
		keygen := func(args ...string) {
			if out, err := exec.Command("ssh-keygen", args...).CombinedOutput(); err != nil {
				t.Fatal(string(out), err)
			}
		}
		keygen("-N", "", "-t", "ed25519", "-f", key)
		keygen("-s", authority, "-I", "test", "-n", variable(t, "BASTION_USER"), key+".pub")

		url := strings.Replace(db.url(route(t, "BASTION")), authority, key, 1)
		w.run("preview", url, "--query", "SELECT 42 AS n").Exits(0, "").Prints("42")
	})
}
