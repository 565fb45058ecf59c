//go:build integration && unix

package changes_test

import (
	"bytes"
	"sync"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

const threeRows = "CREATE TABLE t (id int PRIMARY KEY, note varchar(9), version int NOT NULL); INSERT INTO t VALUES (1, 'old', 1), (2, 'old', 2), (3, 'old', 3)"

func eachServer(t *testing.T, test func(t *testing.T, kind string)) {
	t.Parallel()
	for _, kind := range []string{onPostgres, onMariaDB} {
		t.Run(kind, func(t *testing.T) { test(t, kind) })
	}
}

func TestTruncatedMirror(t *testing.T) {
	eachServer(t, func(t *testing.T, kind string) {
		c := newCopier(t, onPostgres, kind, mirroring, threeRows)
		c.run().Exits(0, "")

		c.to.query("TRUNCATE t")
		c.run().Exits(0, "").Says("emptied or recreated").Prints("exported 3 rows")
		c.assertRows()
	})
}

func TestTruncatedUpsert(t *testing.T) {
	eachServer(t, func(t *testing.T, kind string) {
		c := newCopier(t, onPostgres, kind, byCursor, threeRows)
		c.run().Exits(0, "")

		c.to.query("TRUNCATE t")
		c.from.query("INSERT INTO t VALUES (4, 'new', 4)")
		finding := c.run().Exits(4, "").Says("emptied or recreated")
		c.Call(production.Wiring(), "status", "--check", "copy").Exits(4, "clinkctl status copy")

		pasteContaining(c.Workspace, finding, "beginning")
		c.run().Exits(0, "")
		c.assertRows()
		c.Call(production.Wiring(), "status", "--check", "copy").Exits(0, "")
	})
}

func TestAppendFromAReplacedTable(t *testing.T) {
	eachServer(t, func(t *testing.T, kind string) {
		c := newCopier(t, kind, onPostgres, "--cursor id --lag 0s", threeRows)
		c.only("t", "")
		c.run().Exits(0, "")

		replace := func(note string) {
			if kind == onMariaDB { // which identifies a table by the second of its creation
				c.from.query("DO SLEEP(1)")
			}
			c.from.query(`ALTER TABLE t RENAME TO former; CREATE TABLE t (id int PRIMARY KEY, note varchar(9), version int NOT NULL);
				INSERT INTO t SELECT id, '` + note + `', version FROM former; DROP TABLE former`)
		}

		replace("old")
		c.run().Exits(0, "").Prints("up to date")

		// A run finds the new table still empty, and the next finds it past the position.
		c.from.query("DELETE FROM t")
		replace("new")
		c.run().Exits(0, "")
		c.from.query("INSERT INTO t VALUES (1, 'new', 1), (2, 'new', 2), (3, 'new', 3), (4, 'new', 4)")
		c.run().Exits(4, "")
		c.LoseState()
		pasteContaining(c.Workspace, c.run().Exits(4, "").Says("seems to have been replaced"), "current")
		c.run().Exits(0, "")
	})
}

func TestCopyThatLosesItsSlot(t *testing.T) {
	t.Parallel()
	j := newJobOn(t, newServer(t, "max_slot_wal_keep_size = 32MB").host, plain, toMirror)
	proxy := tcpproxy.Start(t, "127.0.0.1:0", j.mirror.host)
	j.Env["MIRROR"] = database{t, proxy.Addr, j.mirror.name}.url("clink")

	loseSlot := sync.OnceFunc(func() {
		for range 5 {
			if _, err := j.source.try("UPDATE u SET n = n + 1; SELECT pg_switch_wal(); CHECKPOINT"); err != nil {
				t.Error(err)
			}
		}
	})
	proxy.Intercept(func(request []byte) tcpproxy.Action {
		if bytes.Contains(request, []byte("SET CONSTRAINTS ALL IMMEDIATE")) {
			loseSlot()
		}
		return tcpproxy.Forward
	})

	finding := j.run("--json").Exits(4, "").Prints(`"incomplete"`, "max_slot_wal_keep_size")
	j.call("status", "--check").Exits(4, "clinkctl status "+j.file)

	finding.Err = finding.Out
	pasteContaining(j.Workspace, finding, "--resync")
	j.assertEqual()
	j.call("status", "--check").Exits(0, "")
}

func TestWideNumbersAreNotRounded(t *testing.T) {
	t.Parallel()
	for _, n := range []struct{ from, source, to, column, exact, inexact string }{
		{onPostgres, "numeric", onPostgres, "real", "0.1", "1234567.89"},
		{onPostgres, "numeric(50, 2)", onPostgres, "float8", "0.1", "12345678901234567.89"},
		{onPostgres, "numeric[]", onPostgres, "real[]", "'{0.1}'", "'{1, 1234567.89}'"},
		{onPostgres, "numeric", onMariaDB, "float", "0.1", "1234567.89"},
		{onMariaDB, "decimal(50, 2)", onPostgres, "real", "0.1", "1234567.89"},
		{onMariaDB, "decimal(50, 2)", onMariaDB, "double", "0.1", "12345678901234567.89"},
	} {
		t.Run(n.source+" to "+n.column, func(t *testing.T) {
			c := newCopier(t, n.from, n.to, "", "CREATE TABLE t (n "+n.source+"); INSERT INTO t VALUES ("+n.exact+")")
			c.flags = "--from-table t --table t --key NIGHT"
			c.to.query("CREATE TABLE t (n " + n.column + ")")
			c.run().Exits(0, "")

			c.from.query("UPDATE t SET n = " + n.inexact)
			c.run().Exits(65, "").Says("567.89")
			c.to.expect("SELECT count(*) FROM t", "1")
		})
	}
}
