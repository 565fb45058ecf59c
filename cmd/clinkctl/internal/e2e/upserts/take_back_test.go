//go:build integration

package upserts

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

func TestPostgresTakeBack(t *testing.T) { takeBackSuite(t, postgres) }
func TestMySQLTakeBack(t *testing.T)    { takeBackSuite(t, mysql) }

// takeBackSuite kills runs after their decision, while their first rows are on the way to the server.
func takeBackSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Parallel()
	t.Run("OneTable", func(t *testing.T) {
		d := newDatabase(t, server, `CREATE TABLE prod (id int PRIMARY KEY, v varchar(20)); INSERT INTO prod VALUES (1, 'kept');
			CREATE TABLE staging (id int PRIMARY KEY, v varchar(20))`)
		d.to = d.url(d.proxy.Addr)
		wrong := withoutKey(d.job("prod", "id", "id,v\n2,first-row\n", "--delete-missing"))

		d.killAt("first-row", wrong...)
		d.exits(0, "abandon", "job").Prints("nothing was published")
		d.assert("SELECT * FROM prod", "1|kept")

		d.killAt("first-row", wrong...)
		corrected := slices.Clone(wrong)
		corrected[slices.Index(corrected, "--table")+1] = d.schema + ".staging"
		d.exits(0, corrected...).Says("took back")
		d.assert("SELECT * FROM prod; SELECT * FROM staging", "1|kept\n2|first-row")

		d.killAt("first-row", wrong...)
		d.exits(0, "resolve", string(d.StateOf(d.openRun()).Begun.Run), "--all", "--as", "lost", "--reason", "test")
		d.assert("SELECT * FROM prod", "1|kept")
	})

	// Within the grace period, the run would otherwise write as soon as a lock is released.
	for _, mode := range []string{"upsert", "delete-missing"} {
		t.Run("CtrlC/"+mode, func(t *testing.T) {
			d := newDatabase(t, server, `CREATE TABLE prod (id int PRIMARY KEY, v varchar(20)); INSERT INTO prod VALUES (1, 'kept')`)
			d.to = d.url(d.proxy.Addr)
			wrong := d.job("prod", "id", "id,v\n2,first-row\n", "--grace=1h", fmt.Sprint("--delete-missing=", mode != "upsert"))

			p, action := d.pause("first-row", wrong...)
			if err := p.Cmd.Process.Signal(os.Interrupt); err != nil {
				t.Fatal(err)
			}
			d.ends(3, p).Says("stopped")
			action <- tcpproxy.Forward

			d.exits(0, "abandon", "job").Prints("nothing was published")
			d.assert("SELECT * FROM prod", "1|kept")
		})
	}

	// These tables are loaded before the decision, so the kill follows the commit record.
	t.Run("JointTransaction", func(t *testing.T) {
		m := newMirror(t, server, letters, letterRows)
		m.sql("INSERT INTO a VALUES (9, 'kept')")
		job := m.command("1", "mode: replace", "")
		m.killAfterCommitRecord(job...)

		m.exits(0, "abandon", "mirror").Prints("nothing was published")
		m.assert(allLetters, "9|kept")
		m.exits(0, job...)
		m.assertLetters()
		m.exits(0, "verify", m.Path("job.yaml"))
	})
}

// killAfterCommitRecord kills clinkctl at its first request after it has journaled its decision.
func (d *database) killAfterCommitRecord(args ...string) {
	victim := make(chan *harness.Process, 1)
	kill := sync.OnceFunc(func() { _ = (<-victim).Cmd.Process.Kill() }) // the exit code shows a failure
	d.proxy.Intercept(func([]byte) tcpproxy.Action {
		journals, _ := filepath.Glob(d.Path("state/*/*/journal")) // the pattern is valid
		for _, name := range journals {
			if text, _ := os.ReadFile(name); bytes.Contains(text, []byte(`"decided":`)) {
				kill()
				return tcpproxy.DropRequest
			}
		}
		return tcpproxy.Forward
	})

	p := d.Start("clinkctl", args...)
	victim <- p
	d.ends(-1, p)
	d.proxy.Intercept(nil)
}

// openRun returns the directory of a run that has not ended.
func (d *database) openRun() string {
	dirs := d.RunDirs()
	return dirs[slices.IndexFunc(dirs, func(dir string) bool { return d.StateOf(dir).Ended == nil })]
}
