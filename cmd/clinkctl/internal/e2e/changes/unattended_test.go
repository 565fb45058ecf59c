//go:build integration

package changes_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func (j *job) assertMirrorHas(table, query string) {
	j.T.Helper()
	if got, want := j.mirror.value("TABLE "+table+" ORDER BY 1"), j.source.value(query+" ORDER BY 1"); got != want {
		j.T.Errorf("the mirror's %s has %q, want %q", table, got, want)
	}
}

func TestGeneratedColumnIsLeftOut(t *testing.T) {
	j := newJob(t, plain, toMirror)
	j.write(allTables, following)
	j.addGenerated("u")
	j.source.exec("ALTER TABLE u ADD ip inet DEFAULT '::1'")
	j.run("--quiet").Exits(0, "").Says("generated column d is left out")
	if r := j.run("--quiet").Exits(0, ""); r.Err != "" {
		t.Errorf("warned again: %s", r.Err)
	}
	j.addGenerated("t")
	j.source.exec("UPDATE t SET n = 7 WHERE id = 1; UPDATE u SET n = 7")
	j.run().Exits(0, "").Says("table public.t: the generated column d").Prints("2 rows")
	j.assertMirrorHas("t", "SELECT id, n FROM t")
	j.assertMirrorHas("u", "SELECT id, n, ip FROM u")
	if r := j.call("plan").Exits(0, ""); strings.Contains(r.Out, " d ") {
		t.Errorf("the plan has the column: %s", r.Out)
	}
	j.run("--select", "id, d").Exits(64, "").Says("remove it from the job's settings")

	if !j.source.hasVersion("18") { // a virtual column cannot become an ordinary one
		j.source.exec("ALTER TABLE t ALTER d DROP EXPRESSION; ALTER TABLE u ALTER d DROP EXPRESSION")
		j.sync().Says("no longer generated")
	}
}

func TestGeneratedColumnNamesItsRemedy(t *testing.T) {
	t.Run("many tables", func(t *testing.T) {
		j := newJob(t, plain, toMirror)
		j.sync()
		j.addGenerated("t")
		j.write(allTables, j.quoted(j.run().Exits(64, "").Says(following), "tables: "))
		j.source.exec("UPDATE t SET n = 0")
		j.run().Exits(0, "")
		j.assertMirrorHas("t", "SELECT id, n FROM t")
	})
	t.Run("one table", func(t *testing.T) {
		j := newJob(t, plain, `{to: "env:MIRROR", table: t, mode: upsert, primary_key: id, create_table: true}`)
		j.write("table: t")
		j.addGenerated("t")
		j.shell("clinkctl run --create-slot "+j.file+" "+j.quoted(j.run().Exits(64, ""), "--select")).Exits(0, "")
		j.run("--on-schema-change", "follow").Exits(0, "")
		j.assertMirrorHas("t", "SELECT id, n FROM t")
	})
}

func TestNewTablesWaitWhileTheOthersAdvance(t *testing.T) {
	j := newJob(t, plain, toMirror)
	j.write(allTables, following)
	j.sync()
	j.source.exec("CREATE TABLE nokey (n int); INSERT INTO nokey VALUES (1)", "CREATE UNLOGGED TABLE scratch (id int PRIMARY KEY)",
		"CREATE TABLE taken (id int PRIMARY KEY)", "CREATE TABLE small (id int PRIMARY KEY); INSERT INTO small VALUES (9)",
		"CREATE TABLE fine (id int PRIMARY KEY); INSERT INTO fine VALUES (1)", "UPDATE t SET n = 0")
	j.mirror.exec("CREATE TABLE taken (id int PRIMARY KEY); INSERT INTO taken VALUES (1); CREATE TABLE small (id int PRIMARY KEY CHECK (id < 5))")
	const waiting = "4 tables are postponed: public.nokey, public.scratch, public.small"
	j.run().Exits(4, "").Says(waiting, "already has rows", "small_id_check").Prints("exported")
	j.assertMirrorHas("t", "TABLE t")
	j.assertMirrorHas("fine", "TABLE fine")

	j.source.exec("UPDATE nokey SET n = 2")
	r := j.run().Exits(4, "").Says(waiting)
	j.source.execSuggested(r.Err)
	j.source.exec("DROP TABLE scratch")
	j.mirror.exec("ALTER TABLE small DROP CONSTRAINT small_id_check")
	j.shell(j.quoted(r, "clinkctl ")).Exits(0, "")
	j.assertEqual()
}

func TestNewTableWaitsForAnAdministrator(t *testing.T) {
	j := newJob(t, plain, toFiles)
	j.write(allTables, following)
	j.sync()
	j.useReader()
	j.source.exec("CREATE TABLE v (id int PRIMARY KEY, b text); INSERT INTO v VALUES (1, 'a')")
	for i, problem := range []string{"GRANT SELECT", "REPLICA IDENTITY FULL", "not published"} {
		j.source.exec(fmt.Sprintf("UPDATE u SET n = 1%d; UPDATE v SET b = b || 'a'", i))
		j.source.execSuggested(j.run().Exits(4, "").Says(problem).Prints("exported").Err)
	}
	j.sync()
}

func TestDroppedPartitionsAreKept(t *testing.T) {
	j := newJob(t, partitioned+"CREATE TABLE p3 PARTITION OF p FOR VALUES FROM (20) TO (30)", toFiles)
	j.write(allTables, "keep_dropped_partitions: true", "step_bytes: 1")
	j.sync()
	j.source.exec("INSERT INTO p VALUES (21, 21)", "INSERT INTO p VALUES (2, 2)", "INSERT INTO p VALUES (12, 12)")
	want := j.snapshot(j.source.url("clink"))["p"]
	j.source.exec("TRUNCATE p1; DROP TABLE p1", "ALTER TABLE p DETACH PARTITION p2")
	for range 2 {
		j.run().Exits(0, "")
	}
	if got := j.replay("p"); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Errorf("the lake has %q, want %q", got, want)
	}
	j.sinks = []string{toMirror}
	j.Env["MIRROR"] = j.Env["SOURCE"]
	j.write(allTables, "keep_dropped_partitions: true")
	j.run().Exits(64, "").Says("is a mirror")
}

func TestLongerTextNeedsNoCopy(t *testing.T) {
	j := newJob(t, "CREATE TABLE t (id int PRIMARY KEY, a varchar(2), b varchar(2)); ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1, 'a', 'b')", toFiles)
	j.sync()
	j.source.exec("INSERT INTO t VALUES (2, 'a', 'b')", "ALTER TABLE t ALTER a TYPE text, ALTER b TYPE varchar(9)", "INSERT INTO t VALUES (3, 'longer', 'longer')")
	j.syncWithoutCopy()
	j.source.exec("ALTER TABLE t ALTER b TYPE text USING upper(b)")
	j.repair(4, "column b was altered")
}

func TestRewriteNamesTheAlteredColumn(t *testing.T) {
	j := newJob(t, plain+"ALTER TABLE t ADD a int NOT NULL DEFAULT 1, ADD b int; ALTER TABLE t ALTER a DROP DEFAULT", toFiles)
	j.sync()
	j.source.exec("ALTER TABLE t ALTER b TYPE bigint")
	j.run().Says("column b was altered")
}

func TestCopyOutlastsTheIdleTimeout(t *testing.T) {
	j := newJob(t, plain, toMirror)
	j.Env["SOURCE"] += "&options=-c%20idle_session_timeout%3D1500"
	conn := j.source.connect()
	must(t, conn.Exec(t.Context(), "BEGIN; INSERT INTO u VALUES (2, 2)").Close())
	// The transaction ends once the job has waited for it for longer than the timeout.
	ended := conn.Exec(t.Context(), `DO $$ BEGIN FOR i IN 1..600 LOOP
		EXIT WHEN EXISTS (SELECT FROM pg_replication_slots WHERE database = current_database()); PERFORM pg_sleep(0.05);
	END LOOP; PERFORM pg_sleep(2); END $$; COMMIT`)
	j.run().Exits(0, "")
	must(t, ended.Close())
	j.assertEqual()
}

func TestCopyLocksOnlyItsOwnTable(t *testing.T) {
	j := newCopier(t, onPostgres, onPostgres, mirroring, customers)
	j.run().Exits(0, "")
	j.from.query("ALTER TABLE users ADD vip int DEFAULT 1 + 0 * random(); INSERT INTO orders VALUES (2, 1)")
	gate := j.to.session() // it keeps the run from altering the mirror, and so from reading the copy
	gate.run("CREATE FUNCTION gate() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN " + passGate + "; END $$; " +
		"CREATE EVENT TRIGGER gate ON ddl_command_end EXECUTE FUNCTION gate(); " + closeGate)
	p := j.Start("clinkctl", j.arguments("run")...)
	j.to.await(atGate)
	j.from.expect(`SELECT DISTINCT relation::regclass FROM pg_locks JOIN pg_database d ON d.oid = database
		WHERE datname = current_database() AND mode = 'AccessShareLock' AND relation IN ('users'::regclass, 'orders'::regclass)`, "users")
	j.from.query("SET lock_timeout = '10s'; ALTER TABLE orders ALTER user_id TYPE bigint USING user_id * 10")
	gate.run(openGate)
	j.Wait(p).Exits(0, "")
	j.to.expect("TABLE orders ORDER BY id", "1 1", "2 1")
	j.run().Exits(0, "")
	j.assertFollowed()
}

func TestVerifyAcceptsAMirrorThatWasCopiedAgain(t *testing.T) {
	j := newJob(t, customers, toMirror)
	j.run().Exits(0, "")
	j.mirror.exec("DROP TABLE users")
	if r := j.call("verify"); r.Code != 4 {
		t.Errorf("exit %d without the table: %s", r.Code, r.Out)
	}
	j.sync()
	j.call("verify").Exits(0, "")
}
