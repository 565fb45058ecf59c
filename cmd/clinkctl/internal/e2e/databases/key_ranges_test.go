//go:build integration

package databases

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func TestPostgresKeyRanges(t *testing.T) { keyRangeSuite(t, newPostgres) }
func TestMySQLKeyRanges(t *testing.T)    { keyRangeSuite(t, newMySQL) }

func keyRangeSuite(t *testing.T, create func(*testing.T) *database) {
	for name, test := range map[string]func(*testing.T, *database){
		"Resume": testRangesResume, "Modes": testRangesInEveryMode, "LostCheckpoints": testLostCheckpoints,
		"Redefined": testRedefinedTable, "Connection": testRangesNeedTheirDatabase, "ManyTables": testRangesOfManyTables,
		"BackToSnapshot": testBackToSnapshot, "Refusals": testRangeRefusals, "KeyTypes": testKeyTypes,
		"Migration": testMigrationBetweenRanges, "Yield": testRangeGivesWay, "Kills": testRangeKills,
		"Reloaded": testReloadedTable, "ReloadedPartition": testReloadedPartition, "SmallReloaded": testSmallTableMayBeReloaded,
		"ReloadedCursor": testReloadedUnderACursor, "BadRow": testBadRowKeepsCheckpoints,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := create(t)
			db.Env["SOURCE"] = db.url
			test(t, db)
		})
	}
}

// rangeCommand is command for a job that reads in key ranges, with ten rows in a checkpoint.
func (db *database) rangeCommand(args ...string) []string {
	own := []string{"--set", "source.consistency=range", "--checkpoint-rows", "10"}
	command := db.command(append(own, args...)...)
	command[slices.Index(command, db.url)] = "env:SOURCE"
	if slices.Contains(args, "--from-tables") {
		command[slices.Index(command, db.out())] += "{table}/"
	}
	return command
}

// killAt kills a command while it completes the nth checkpoint of its only table, which is then not journaled.
func (db *database) killAt(n int, args ...string) {
	db.T.Helper()
	db.killBy(fmt.Sprintf("prepare/sub0@%d=kill", n), args)
}

// killInTable is killAt for one table of many.
func (db *database) killInTable(table string, n int, args ...string) {
	db.T.Helper()
	db.killBy(fmt.Sprintf("prepare[%s]@%d=kill", db.out()+table, n), args)
}

func (db *database) killBy(fault string, args []string) {
	db.T.Helper()
	db.Env["FAULTS"] = fault
	if r := db.Wait(db.Start("clinkctl-faulty", args...)); r.Code != -1 {
		db.T.Fatalf("the command was not killed, but exited with %d: %s", r.Code, r.Err)
	}
}

// startUntil starts a command, and returns once it is in a call of its sink. It continues when the file go exists.
func (db *database) startUntil(call string, args ...string) *harness.Process {
	db.Env["FAULTS"] = call + "=hang:" + db.Path("go")
	p := db.Start("clinkctl-faulty", args...)
	eventually(db.T, func() bool {
		_, err := os.Stat(db.Path("go.entered"))
		return err == nil
	})
	return p
}

// versionsIn returns the version of each ID in rows of the table t. No ID may occur twice.
func versionsIn(t *testing.T, rows string) map[int]int {
	t.Helper()
	versions := map[int]int{}
	for line := range strings.Lines(rows) {
		var row struct{ ID, Version int }
		check(t, json.Unmarshal([]byte(line), &row))
		if _, twice := versions[row.ID]; twice {
			t.Errorf("ID %d was exported twice", row.ID)
		}
		versions[row.ID] = row.Version
	}
	return versions
}

// assertVersions checks the number of published rows with version 0, and of all of them.
func (db *database) assertVersions(old, all int) {
	db.T.Helper()
	rows := db.published()
	equal(db.T, strings.Count(rows, `"version":0`), old)
	equal(db.T, len(versionsIn(db.T, rows)), all)
}

func testRangesResume(t *testing.T, db *database) {
	db.fill(50)
	db.killAt(3, db.rangeCommand("--from-table", "t", "--key", "k")...)
	equal(t, db.published(), "")
	db.call(0, "status").Prints(db.ResumeCommand())

	// The row at the boundary need not survive, and one behind it is not read.
	db.exec("UPDATE t SET version = 1", "DELETE FROM t WHERE id = 20", "INSERT INTO t VALUES (0, 1, ''), (99, 1, '')")
	db.call(0, "resume").Prints("not one snapshot")
	db.assertVersions(20, 51)
	contains(t, db.glob(db.out()+"_manifest*"), "exactly_once for each primary key (not one snapshot)")
	db.call(0, "verify", "job1")
}

func testBadRowKeepsCheckpoints(t *testing.T, db *database) {
	db.fill(50)
	const strict = "id, version, CAST(name AS bigint) AS name"
	args := db.rangeCommand("--from-table", "t", "--subtasks", "1", "--select", strict)
	export := func(code int, key string, flags ...string) harness.Result {
		return db.call(code, slices.Concat(args, []string{"--key", key}, flags)...)
	}
	const spoil = "UPDATE t SET version = 0, name = CASE id WHEN 45 THEN 'x' ELSE '1' END"

	db.exec(spoil)
	export(65, "a").Says("keeps its checkpoints, which have 40 rows")
	export(65, "a")
	equal(t, db.published(), "")
	db.exec("UPDATE t SET version = 1, name = '1'")
	export(0, "a")
	db.assertVersions(40, 50)

	// A corrected job starts again, whether with the same key or with the next, which leaves the
	// failed key as a finding.
	db.exec(spoil)
	export(65, "b")
	export(0, "b", "--where", "id <> 45").Prints("49 rows")
	export(65, "c")
	export(4, "d", "--where", "id <> 45").Says("discarded the staged rows")
	export(65, "f")
	args[slices.Index(args, "--select")+1] = "id, version, TRY_CAST(name AS bigint) AS name"
	export(4, "g").Says("discarded the staged rows")
	args[slices.Index(args, "--select")+1] = strict

	_, advice, _ := strings.Cut(export(65, "e").Err, "discard them with `clinkctl ")
	advice, _, _ = strings.Cut(advice, "`")
	db.call(0, strings.Fields(advice)...)
	db.call(0, "resume").Says("runs=0")
}

// Repeating the command continues its run, however the export is identified.
func testRangesInEveryMode(t *testing.T, db *database) {
	db.fill(50)
	for _, mode := range []string{"", "--key k", "--key k --overwrite", "--overwrite"} {
		args := db.rangeCommand(append(strings.Fields(mode), "--from-table", "t")...)
		nights := 1 + strings.Count(mode, "--overwrite")
		for range nights {
			db.exec("UPDATE t SET version = 0")
			db.killAt(2, args...)
			db.killAt(3, args...)
			db.exec("UPDATE t SET version = 1")
			db.call(0, args...)
			db.assertVersions(30, 50)
		}
	}
}

// The gap of a lost checkpoint is read again, even if it now has more rows, or none.
func testLostCheckpoints(t *testing.T, db *database) {
	db.fill(200)
	db.exec("DELETE FROM t WHERE id % 3 <> 0")
	db.killAt(6, db.rangeCommand("--from-table", "t", "--key", "k")...)

	for _, unit := range []int{0, 2} {
		name := fmt.Sprintf("%s-%06d.", db.Token(), db.State().Units[unit].Checkpoint)
		check(t, filepath.WalkDir(db.out(), func(path string, _ fs.DirEntry, err error) error {
			if strings.Contains(path, name) {
				return os.Remove(path)
			}
			return err
		}))
	}

	db.exec("DELETE FROM t")
	db.fill(200)
	db.exec("UPDATE t SET version = 1", "DELETE FROM t WHERE id <= 30")
	equal(t, strings.Contains(db.call(0, "resume").Err, "To redo it"), false)
	db.assertVersions(30, 30+30+50) // the kept checkpoints, the IDs 61 to 90, and those after 150
}

func testRedefinedTable(t *testing.T, db *database) {
	db.fill(50)
	for i, finish := range []string{"resume", "run"} {
		args := db.rangeCommand("--from-table", "t", "--key", "k")
		db.killAt(3, args...)
		db.exec(fmt.Sprintf("ALTER TABLE t ADD c%d int", i))
		if finish == "resume" {
			args = []string{finish}
		}

		db.call(0, args...).Says("starting the export again")
		db.assertVersions(50, 50)
		equal(t, strings.Count(db.published(), fmt.Sprintf(`"c%d":null`, i)), 50)
		db.call(0, "status", "--check", "--failed-keys")
	}
}

// No lock outlasts a range, so a migration need not wait for the export.
func testMigrationBetweenRanges(t *testing.T, db *database) {
	db.fill(50)
	p := db.startUntil("prepare/sub0-2", db.rangeCommand("--from-table", "t", "--key", "k")...)

	db.exec("ALTER TABLE t DROP COLUMN name")
	db.WriteFile("go", "")
	db.Wait(p).Exits(0, "").Says("starting the export again")
	db.assertVersions(50, 50)
	equal(t, strings.Contains(db.published(), "name"), false)
}

// A range that gives way to a migration costs only its own checkpoint.
func testRangeGivesWay(t *testing.T, db *database) {
	db.fill(50)
	p := db.startUntil("create/sub0-3", db.rangeCommand("--from-table", "t", "--key", "k", "--workers", "1", "--set", "yield_after=100ms")...)

	db.exec("UPDATE t SET version = 1", "ALTER TABLE t ALTER version SET DEFAULT 7")
	db.WriteFile("go", "")
	db.Wait(p).Exits(0, "").Says("released the source's tables")
	db.assertVersions(20, 50)
}

// A command that cannot reach the run's own database keeps its checkpoints.
func testRangesNeedTheirDatabase(t *testing.T, db *database) {
	db.fill(50)
	db.killAt(3, db.rangeCommand("--from-table", "t", "--key", "k")...)
	db.exec("UPDATE t SET version = 1")

	db.Env["SOURCE"] = strings.Replace(db.url, password, "wrong", 1)
	db.call(3, "resume").Says("discard them with `clinkctl abandon " + db.Token())
	db.call(0, "status").Prints("# source: authentication failed")
	db.call(3, "status", "--check").Prints("source: authentication failed")
	db.Env["SOURCE"] = db.url + "_other"
	r := db.call(3, "resume").Says("repeat the job's own command")
	_, suggested, _ := strings.Cut(strings.TrimSpace(r.Err), "next: ")
	db.call(0, "status").Prints(suggested)
	equal(t, strings.Contains(db.glob(db.Path("state/*/*/journal")), password), false)

	db.Env["SOURCE"] = db.url
	db.Wait(db.Start("sh", "-c", suggested)).Exits(0, "")
	db.assertVersions(20, 50)
}

func testRangesOfManyTables(t *testing.T, db *database) {
	db.fill(50)
	db.exec("CREATE TABLE keyless AS SELECT * FROM t", "CREATE TABLE nothing (id int PRIMARY KEY)",
		"CREATE TABLE small (id int PRIMARY KEY)", "INSERT INTO small VALUES (1), (2)")

	for _, subtasks := range []string{"1", "4"} {
		args := db.rangeCommand("--from-tables", "*", "--key", "k", "--subtasks", subtasks)
		db.killInTable("t", 2, args...)
		db.killInTable("t", 3, "resume")
		db.call(0, args...)

		for table, rows := range map[string]int{"t": 50, "keyless": 50, "small": 2, "nothing": 0} {
			equal(t, len(versionsIn(t, db.glob(db.out()+table+"/*.ndjson"))), rows)
		}
		db.call(0, "verify", args[2])
	}

	// A dropped table is a changed definition too.
	db.killInTable("small", 1, db.rangeCommand("--from-tables", "*", "--key", "k")...)
	db.exec("DROP TABLE small")
	db.call(0, "resume").Says("starting the export again", "without a usable primary key")
	equal(t, db.glob(db.out()+"small/*.ndjson"), "")

	// A table that was read completely stays in the export.
	db.exec("CREATE TABLE small (id int PRIMARY KEY)", "INSERT INTO small VALUES (1), (2)")
	db.killInTable("t", 1, db.rangeCommand("--from-tables", "*", "--key", "k", "--subtasks", "1")...)
	db.exec("DROP TABLE small")
	db.call(0, "resume")
	equal(t, len(versionsIn(t, db.glob(db.out()+"small/*.ndjson"))), 2)
}

func testBackToSnapshot(t *testing.T, db *database) {
	db.fill(50)
	args := db.rangeCommand("--from-table", "t", "--key", "k")
	db.killAt(3, args...)
	db.exec("UPDATE t SET version = 1")

	snapshot := slices.Clone(args)
	snapshot[slices.Index(args, "source.consistency=range")] = "source.consistency=snapshot"
	db.call(0, snapshot...)
	db.assertVersions(0, 50)
	db.call(0, args...).Prints("already exported")
}

func testRangeRefusals(t *testing.T, db *database) {
	db.fill(20)
	db.call(64, db.rangeCommand("--query", "SELECT 1")...).Says("a query has no primary key")
	db.call(64, db.rangeCommand("--from-table", "t", "--cursor", "id", "--lag", "1s")...).Says("incremental job")
	db.call(64, db.rangeCommand("--from-table", "t", "--select", "* EXCLUDE (id)")...).Says("the column id is masked", "metadata_to")
	db.call(0, db.rangeCommand("--from-table", "t", "--select", "name")...)

	ranges := []string{"run", "--set", "source.consistency=range"}
	db.call(64, append(ranges, "--from", db.Path("orders.csv"), "--to", db.out())...).Says("needs a PostgreSQL")
	ranges = append(ranges, "--from", db.url, "--from-table", "t")
	db.call(64, append(ranges, "--to", db.url, "--table", "u", "--mode", "upsert", "--primary-key", "id")...).Says("serves only files")
	db.call(64, append(ranges, "--to", "-")...).Says("does not apply to standard output")
	db.call(0, append(ranges, "--to", db.Path("t.csv"))...).Says("allows no checkpoints")
}

// The setting that an interrupted snapshot suggests continues under the same key.
func TestPostgresSuggestsKeyRanges(t *testing.T) {
	db := newPostgres(t)
	db.exec("CREATE UNLOGGED TABLE t AS SELECT generate_series(0, 1000000) AS id")
	args := db.command("--from-table", "t", "--key", "k", "--checkpoint-rows", "1000000")
	db.killAt(2, args...)

	const setting = "--set source.consistency=range"
	db.call(1, "resume").Says(setting)
	db.call(0, append(args, strings.Fields(setting)...)...).Prints("1000001 rows")
}

// Small tables are read first, and a migration of a finished table costs nothing.
func TestPostgresKeyRangesReadTheLargestTableLast(t *testing.T) {
	db := newPostgres(t)
	db.Env["SOURCE"] = db.url
	db.fill(50)
	db.exec("CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1); ANALYZE t, u")
	db.killInTable("t", 3, db.rangeCommand("--from-tables", "*", "--key", "k", "--subtasks", "1")...)

	db.exec("ALTER TABLE u ADD more int")
	db.call(0, "resume").Prints("51 rows")
	equal(t, len(db.RunDirs()), 1)
}

// Rows that move to a new partition are found there.
func TestPostgresKeyRangesFollowPartitions(t *testing.T) {
	db := newPostgres(t)
	db.Env["SOURCE"] = db.url
	db.exec("CREATE TABLE t (id bigint PRIMARY KEY, version bigint, name text) PARTITION BY RANGE (id)", "CREATE TABLE rest PARTITION OF t DEFAULT")
	db.fill(50)
	db.killInTable("t", 3, db.rangeCommand("--from-tables", "*", "--key", "k")...)

	db.exec(`CREATE TABLE high (LIKE t); INSERT INTO high SELECT * FROM t WHERE id >= 40; DELETE FROM t WHERE id >= 40;
		ALTER TABLE t ATTACH PARTITION high FOR VALUES FROM (40) TO (99)`)
	db.call(0, "resume")
	equal(t, len(versionsIn(t, db.glob(db.out()+"t/*.ndjson"))), 50)
	equal(t, len(db.RunDirs()), 1)
}

func TestIcebergKeyRanges(t *testing.T) {
	db := newPostgres(t)
	db.Env["SOURCE"] = db.url
	db.fill(50)
	args := []string{"run", "--name", "job", "--key", "k", "--from", "env:SOURCE", "--from-table", "t", "--set", "source.consistency=range",
		"--checkpoint-rows", "10", "--to", "iceberg+sqlite://" + db.Path("lake/catalog.db"), "--table", "shop.t", "--create-table"}
	db.call(64, append(args, "--mode", "replace")...).Says("serves only files and appends")

	db.killAt(3, args...)
	db.exec("UPDATE t SET version = 1")
	db.call(0, "resume").Prints("50 rows")
	db.call(0, "verify", "job")

	db.call(0, "run", "--from", db.Path("lake/shop/t/data/**/*.parquet"), "--to", db.out(), "--format", "ndjson")
	db.assertVersions(20, 50)
}
