//go:build integration

package changes_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

func TestLogIsNotContinuous(t *testing.T) {
	for reason, statements := range map[string][]string{
		"no longer exists":         {"SELECT pg_drop_replication_slot('SLOT')"},
		"has another consumer":     {"SELECT pg_replication_slot_advance('SLOT', pg_current_wal_lsn())"},
		"the slot was recreated":   {"SELECT pg_drop_replication_slot('SLOT')", "SELECT pg_create_logical_replication_slot('SLOT', 'pgoutput')"},
		"its options were changed": {"ALTER PUBLICATION SLOT SET (publish = 'insert')", "DELETE FROM u", "ALTER PUBLICATION SLOT SET (publish = 'insert, update, delete, truncate')"},
		"was dropped":              {"DROP PUBLICATION SLOT", "DELETE FROM u"},
	} {
		t.Run(reason, func(t *testing.T) {
			j := newJob(t, plain, toMirror, toFiles)
			j.sync()
			slot := j.slots()
			j.source.exec("DELETE FROM t WHERE id = 1")
			for _, statement := range statements {
				j.source.exec(strings.ReplaceAll(statement, "SLOT", slot))
			}
			j.call("position").Says("the next run would fail", reason)
			j.repair(4, reason)
			j.source.exec("DELETE FROM t WHERE id = 2")
			j.sync()
		})
	}
}

func TestDestinationIsRestoredOrLost(t *testing.T) {
	j := newJob(t, plain, toMirror)
	j.sync()
	server := database{t, j.mirror.host, "postgres"}
	backup := newDatabase(t, j.mirror.host)
	server.exec("DROP DATABASE "+backup.name, "CREATE DATABASE "+backup.name+" TEMPLATE "+j.mirror.name)
	j.source.exec("DELETE FROM t WHERE id = 1")
	j.sync()
	server.exec("DROP DATABASE "+j.mirror.name+" WITH (FORCE)", "ALTER DATABASE "+backup.name+" RENAME TO "+j.mirror.name)
	j.repair(4, "a destination was restored")

	j.mirror.exec("DROP TABLE u")
	j.synced = false
	j.sync().Says("copying a table again")
	j.mirror.exec("DROP TABLE clinkctl_metadata, clinkctl_commits")
	j.source.exec("DELETE FROM t WHERE id = 2")
	j.repair(64, "already has rows")
}

func TestJobIsEdited(t *testing.T) {
	j := newJob(t, plain, toMirror)
	j.call("run", "--incremental", "cursor", "--cursor", "id", "--lag", "1ms").Exits(0, "")
	j.repair(64, "exported by a cursor")
	j.source.exec("DELETE FROM t WHERE id = 1")
	j.sync("--name", "renamed")
	j.Env["SOURCE"] = strings.Replace(j.Env["SOURCE"], "127.0.0.1", "localhost", 1)
	j.source.exec("DELETE FROM t WHERE id = 2")
	j.sync("--name", "renamed")

	j.sinks = append(j.sinks, toFiles)
	j.write(`tables: "public.*"`)
	j.repair(64, "no position")
	if slots := j.slots(); strings.Contains(slots, "\n") {
		t.Errorf("the source has the slots %q", slots)
	}
}

func TestSecondJobHasItsOwnSlot(t *testing.T) {
	j := newJob(t, plain, toMirror)
	j.sync()
	other := []string{"run", "--from", "env:SOURCE", "--from-tables", "t", "--incremental", "changes", "--create-slot", "--to", j.Path("other/{table}/"), "--state", j.Path("other-state"), "--name"}
	j.Call(production.Wiring(), append(other, "shop")...).Exits(64, "").Says("another --name or --slot")
	j.Call(production.Wiring(), append(other, "shop", "--resync", "*")...).Exits(64, "").Says("another --name or --slot")
	j.Call(production.Wiring(), append(other, "audit")...).Exits(0, "")
	j.source.exec("DELETE FROM t WHERE id = 1; DELETE FROM u")
	j.Call(production.Wiring(), append(other, "audit")...).Exits(0, "").Prints("1 row")
	j.sync()
}

func TestFailedFirstRunLeavesNothing(t *testing.T) {
	j := newJob(t, plain, toMirror)
	j.mirror.exec("CREATE TABLE t (id int PRIMARY KEY, n int CHECK (n < 3))")
	j.run().Exits(65, "").Says("t_n_check")
	if left := j.slots() + j.source.value("SELECT pubname FROM pg_publication") + j.mirror.value("TABLE u"); left != "" {
		t.Errorf("the run has left %s", left)
	}
	j.mirror.exec("ALTER TABLE t DROP CONSTRAINT t_n_check")
	j.sync()

	j.call("position", "--drop-slot").Exits(0, "").Prints("would drop the replication slot " + j.slots())
	j.call("position", "--drop-slot", "--yes").Exits(0, "").Prints("dropped the replication slot", "and the publication")
	if left := j.slots() + j.source.value("SELECT pubname FROM pg_publication"); left != "" {
		t.Errorf("the source still has %s", left)
	}
	j.run().Says("no longer exists")
	if j.slots() != "" {
		t.Error("--create-slot has replaced the slot of a position")
	}
}

func TestAdministratorPreparesTheServer(t *testing.T) {
	j := newJob(t, plain, toMirror)
	role := j.source.name
	j.source.exec("CREATE ROLE " + role + " LOGIN PASSWORD 'test-secret'; GRANT SELECT ON t, u TO " + role)
	j.Env["SOURCE"] = j.source.url(role)
	for _, problem := range []string{"REPLICATION", "CREATE PUBLICATION"} {
		statements := regexp.MustCompile(`administrator run[^:]*: (.*);`).FindStringSubmatch(j.call("doctor").Prints(problem).Out)
		if r := j.run(); r.Code != 64 || j.slots() != "" {
			t.Fatalf("exit %d, slots %q: %s", r.Code, j.slots(), r.Err)
		}
		j.source.exec(strings.Split(statements[1], ";")...)
	}
	j.source.exec("DELETE FROM t WHERE id = 1")
	j.call("run").Exits(0, "")
	j.source.exec("DELETE FROM t WHERE id = 2")
	j.call("run", "--metrics-file", j.Path("metrics")).Exits(0, "")
	j.assertEqual()
	j.call("doctor").Exits(0, "").Prints("retains")
	j.call("status").Exits(0, "").Prints("retains")
	j.call("position").Exits(0, "").Prints("log position", "retains")
	for _, command := range []string{"plan", "history", "verify"} {
		j.call(command).Exits(0, "")
	}
	if !strings.Contains(j.ReadFile("metrics"), "\nclinkctl_log_retained_bytes{") {
		t.Errorf("the metrics are: %s", j.ReadFile("metrics"))
	}
}

// This test is not parallel, because its writes would make the idle runs of other tests commit too.
func TestIdleRunFreesTheLog(t *testing.T) {
	j := newJobOn(t, os.Getenv("CLINKCTL_TEST_POSTGRES"), plain, toMirror)
	j.sync()
	confirmed := "SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE database = current_database()"
	before := j.source.value(confirmed)
	j.mirror.exec("SELECT count(pg_logical_emit_message(true, 'other', repeat('x', 1 << 20))) FROM generate_series(1, 70)")
	j.run().Exits(0, "")
	if j.source.value("SELECT ("+confirmed+") - '"+before+"' > 64 << 20") != "t" {
		t.Errorf("the slot has moved from %s only to %s", before, j.source.value(confirmed))
	}
}

func TestOpenTransactionAndSecondProcess(t *testing.T) {
	j := newJobOn(t, os.Getenv("CLINKCTL_TEST_POSTGRES"), plain, toMirror, toFiles) // no other test could create a slot meanwhile
	j.sync()
	conn, err := pgconn.Connect(t.Context(), j.source.url("clink"))
	must(t, err)
	defer conn.Close(t.Context())
	must(t, conn.Exec(t.Context(), "BEGIN; INSERT INTO t VALUES (10, 0)").Close())
	j.source.exec("INSERT INTO t VALUES (11, 0)")
	j.run().Exits(0, "")
	j.compareSnapshots() // verify would wait for the transaction
	must(t, conn.Exec(t.Context(), "COMMIT; SELECT pg_advisory_lock(hashtext('clinkctl slot'), hashtext('"+j.slots()+"'))").Close())
	j.run().Exits(5, "").Says("another process")
	must(t, conn.Exec(t.Context(), "SELECT pg_advisory_unlock_all()").Close())
	j.sync()
}

func TestInvalidJobs(t *testing.T) {
	j := newJob(t, plain, toMirror)
	for problem, flags := range map[string][]string{
		"it would delete":           {"--delete-missing"},
		"is a mirror":               {"--on-bad-row", "reject", "--rejects-to", j.Path("rejects")},
		"files, cursor or bookmark": {"--start-from", "now"},
		"lowercase":                 {"--slot", "a'b"},
		"matches none":              {"--resync", "nothing"},
		"mode: replace":             {"--mode", "replace"},
		"the source's ord":          {"--version-column", "n"},
	} {
		j.run(flags...).Exits(64, "").Says(problem)
	}
}

func TestJobsDivideTheTablesOfOneDestination(t *testing.T) {
	j := newJob(t, plain, toMirror, toFiles)
	for range 2 {
		j.source.exec("UPDATE t SET n = n + 1; UPDATE u SET n = n + 1")
		for _, table := range []string{"t", "u"} {
			j.run("--name", table, "--from-tables", table).Exits(0, "")
		}
		j.assertEqual("--name", "t", "--from-tables", "t")
	}
	j.run("--name", "both").Exits(64, "").Says("public.t (job t), public.u (job u)")
	if slots := strings.Fields(j.slots()); len(slots) != 2 {
		t.Errorf("the source has the slots %q", slots)
	}
}
