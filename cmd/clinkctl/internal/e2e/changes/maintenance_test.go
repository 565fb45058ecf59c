//go:build integration

package changes_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// Routine work at the source, and a server's settings, must not leave a job stopped.

func TestAttachedAndRetiredPartitionsAreNoFinding(t *testing.T) {
	for name, mode := range map[string]string{"mirror": mirroring, "replace": replacing} {
		t.Run(name, func(t *testing.T) {
			c := newCopier(t, onPostgres, onPostgres, mode, `CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id);
				CREATE TABLE old PARTITION OF t FOR VALUES FROM (0) TO (10); INSERT INTO t VALUES (1);
				CREATE TABLE new (id int PRIMARY KEY); INSERT INTO new VALUES (11); CREATE TABLE other (id int PRIMARY KEY)`)
			c.run().Exits(0, "")

			for _, statement := range []string{
				"ALTER TABLE t ATTACH PARTITION new FOR VALUES FROM (10) TO (20)",
				"ALTER TABLE t DETACH PARTITION old",
				"ALTER TABLE old RENAME TO archived",
				"DROP TABLE archived",
				"INSERT INTO t VALUES (12)",
			} {
				c.from.query(statement)
				c.run().Exits(0, "")
			}
			c.to.expect("SELECT id FROM t ORDER BY id", "11", "12")
			c.to.expect("SELECT id FROM archived", "1")

			c.from.query("INSERT INTO t VALUES (13); ALTER TABLE t DETACH PARTITION new")
			c.run().Exits(0, "")
			c.to.expect("SELECT id FROM new ORDER BY id", "11", "12", "13")

			c.from.query("DROP TABLE other")
			c.run().Exits(4, "").Says("public.other")
		})
	}
}

func TestBinlogInitJobIgnoresOnlineMigrations(t *testing.T) {
	j := newBinlogJob(t, twoTables, toMySQL)
	j.useInitJob()
	j.sync()

	j.change("CREATE TABLE _t_gho LIKE t; CREATE TABLE _t_ghc (id int PRIMARY KEY); INSERT INTO _t_gho SELECT * FROM t")
	j.run().Exits(0, "")
	j.change("RENAME TABLE t TO _t_del, _t_gho TO t; DROP TABLE _t_ghc")
	j.run().Exits(0, "")
	j.change("DROP TABLE _t_del")
	j.sync()
}

// An open transaction delays the slots of a whole server, so this test has one of its own.
func TestKillWhileTheSlotIsCreated(t *testing.T) {
	t.Parallel()
	j := newJobOn(t, newServer(t).host, plain, toMirror)
	j.source.exec("CREATE SCHEMA other; CREATE TABLE other.busy (id int)")
	writer := j.source.connect()
	must(t, writer.Exec(t.Context(), "BEGIN; INSERT INTO other.busy VALUES (1)").Close())

	first := j.Start("clinkctl", "run", j.file, "--create-slot")
	harness.Eventually(t, func() (bool, string) { return j.slots() != "", first.Err.String() })
	must(t, first.Cmd.Process.Kill())
	j.Wait(first)
	harness.Eventually(t, func() (bool, string) {
		return j.source.value("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'") == "0", "the slot is still locked"
	})

	// The transaction ends once the next run has seen the unfinished slot.
	second := j.Start("clinkctl", "run", j.file, "--create-slot")
	harness.Eventually(t, func() (bool, string) {
		const isWaiting = "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'walsender' AND query LIKE 'CREATE_REPLICATION_SLOT%'"
		return j.source.value(isWaiting) == "1" && j.source.value("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'") == "1", second.Err.String()
	})
	time.Sleep(time.Second) // the server checks the killed client's connection at intervals
	must(t, writer.Exec(t.Context(), "COMMIT").Close())

	j.Wait(second).Exits(0, "")
	j.assertEqual()
}

// Servers before version 17 have only statement_timeout.
func TestTimeLimitsOfTheDatabasesSpareAMirror(t *testing.T) {
	j := newJob(t, "CREATE TABLE t (id int PRIMARY KEY, n int)", toMirror)
	j.run().Exits(0, "")

	// The server sends each transaction of its log inside one of its own.
	rows := 10
	if j.source.hasVersion("17") {
		rows = 1_500_000
	}
	j.source.exec(fmt.Sprintf("INSERT INTO t SELECT i, 0 FROM generate_series(1, %d) i", rows))

	settings := j.source.exec("SELECT name FROM pg_settings WHERE name IN ('statement_timeout', 'transaction_timeout')")
	for _, d := range []database{j.source, j.mirror} {
		var statements []string
		for _, setting := range settings {
			statements = append(statements, fmt.Sprintf("ALTER DATABASE %s SET %s = '1s'", d.name, setting))
		}
		d.exec(strings.Join(statements, ";"))
	}

	r := j.run()
	for _, d := range []database{j.source, j.mirror} {
		database{t, d.host, "postgres"}.exec("ALTER DATABASE " + d.name + " RESET ALL")
	}
	r.Exits(0, "")
	if got := j.mirror.value("SELECT count(*) FROM t"); got != fmt.Sprint(rows) {
		t.Errorf("the mirror has %s of %d rows", got, rows)
	}
}
