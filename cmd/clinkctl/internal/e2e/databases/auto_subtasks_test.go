//go:build integration

package databases

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// largeRows is the number of rows that fillLarge inserts.
const largeRows = 21_000

// fillLarge creates a table t of 164 MiB, enough for five connections. Each page has a single short
// row, so the table is quick to export.
func (db *database) fillLarge() {
	db.exec("CREATE UNLOGGED TABLE t (id bigint PRIMARY KEY, version bigint, name text) WITH (fillfactor = 10)",
		fmt.Sprintf("INSERT INTO t SELECT i, 0, repeat('x', 450) FROM generate_series(1, %d) i", largeRows),
		"ANALYZE t")
}

// startOnCores starts a command as on a host with the given number of cores.
func (db *database) startOnCores(cores int, args []string) *harness.Process {
	db.Env["GOMAXPROCS"] = fmt.Sprint(cores)
	return db.Start("clinkctl", args...)
}

// runOnCores runs a command that must succeed, as on a host with the given number of cores.
func (db *database) runOnCores(cores int, args []string) harness.Result {
	db.T.Helper()
	r := db.Wait(db.startOnCores(cores, args))
	if r.Code != 0 {
		db.T.Fatalf("%q: exit %d\n%s%s", args, r.Code, r.Out, r.Err)
	}
	return r
}

// subtasksOfFiles returns the subtask of each published file, as in "sub0 sub1".
func (db *database) subtasksOfFiles() string {
	names, err := filepath.Glob(db.out() + "*.ndjson")
	check(db.T, err)
	for i, name := range names {
		names[i], _, _ = strings.Cut(filepath.Base(name), "-")
	}
	return strings.Join(names, " ")
}

func TestPostgresAutoSubtasks(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	db.fillLarge()
	db.exec("CREATE TABLE small AS SELECT * FROM t WHERE id <= 5000", "CREATE VIEW v AS SELECT * FROM t")

	db.runOnCores(8, db.command("--from-table", "t", "--subtasks", "1"))
	equal(t, db.subtasksOfFiles(), "sub0")
	rows := db.published()

	for cores, want := range map[int]string{1: "sub0", 2: "sub0 sub1", 8: "sub0 sub1 sub2 sub3"} {
		db.runOnCores(cores, db.command("--from-table", "t"))
		equal(t, db.subtasksOfFiles(), want)
		equal(t, db.published() == rows, true)
	}

	for _, source := range [][]string{
		{"--from-table", "small"},
		{"--from-table", "v"},
		{"--from-table", "t", "--select", "id, {row} AS n"},
	} {
		db.runOnCores(8, db.command(source...))
		equal(t, db.subtasksOfFiles(), "sub0")
	}

	checkPlannedConnections(t, db)
	checkOtherCores(t, db)
	checkFewConnections(t, db, rows)
	checkSmallIncrement(t, db)
}

// checkPlannedConnections checks that plan names the connections of a large table, and of no other.
func checkPlannedConnections(t *testing.T, db *database) {
	summary := func(table string) string {
		args := db.command("--from-table", table, "--summary")
		args[0] = "plan"
		return db.runOnCores(3, args).Out
	}
	contains(t, summary("t"), "Connections: up to 3 share one snapshot")
	equal(t, strings.Contains(summary("small"), "Connections"), false)
}

// checkOtherCores repeats and overwrites a killed export on hosts with other numbers of cores.
func checkOtherCores(t *testing.T, db *database) {
	args := db.command("--from-table", "t", "--key", "k", "--checkpoint-rows", "200")
	journals := db.Path(fmt.Sprintf("state/job%d/*/journal", db.exports))
	p := db.startOnCores(4, args)
	eventually(t, func() bool { return strings.Contains(db.glob(journals), `"prepared"`) })
	_ = p.Cmd.Process.Kill() // it may have finished
	db.Wait(p)

	db.runOnCores(2, args)
	checkOneSnapshot(t, db.published(), largeRows)
	files := db.subtasksOfFiles()

	db.runOnCores(1, args)
	equal(t, db.subtasksOfFiles(), files)

	db.runOnCores(3, append(args, "--overwrite"))
	checkOneSnapshot(t, db.published(), largeRows)
}

// checkFewConnections exports through a role and a pooler that allow fewer connections than it asks for.
func checkFewConnections(t *testing.T, db *database, rows string) {
	url, user := db.url, uniqueName()
	defer func() { db.url = url }()
	db.exec("CREATE USER "+user+" PASSWORD '"+password+"' CONNECTION LIMIT 1", "GRANT SELECT ON t TO "+user)
	limited := strings.Replace(url, "clink", user, 1)
	pooled := strings.Replace(url, server(t, "POSTGRES"), server(t, "PGBOUNCER"), 1) // its pool has three

	for _, db.url = range []string{limited, pooled} {
		db.runOnCores(8, db.command("--from-table", "t"))
		equal(t, db.published() == rows, true)
	}

	db.url = limited
	db.exec("ALTER USER "+user+" CONNECTION LIMIT 8", "REVOKE EXECUTE ON FUNCTION pg_export_snapshot() FROM PUBLIC")
	db.runOnCores(8, db.command("--from-table", "t"))
	equal(t, db.subtasksOfFiles(), "sub0")
}

// checkSmallIncrement checks that only the new rows of a cursor job count. It adds rows to the table.
func checkSmallIncrement(t *testing.T, db *database) {
	args := db.command("--from-table", "t", "--cursor", "id", "--lag", "0s")
	db.runOnCores(2, args)
	equal(t, db.subtasksOfFiles(), "sub0 sub1")

	db.exec(fmt.Sprintf("INSERT INTO t SELECT %d + i, 0, '' FROM generate_series(1, 100) i", largeRows))
	db.runOnCores(8, args)
	equal(t, db.subtasksOfFiles(), "sub0 sub0 sub1")
	checkOneSnapshot(t, db.published(), largeRows+100)
}
