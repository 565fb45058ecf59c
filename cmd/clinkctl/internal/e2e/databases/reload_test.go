//go:build integration

package databases

import (
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
)

func (db *database) isPostgres() bool { return strings.HasPrefix(db.url, "postgres") }

// partition creates the table t with the partitions low, for IDs below 30, and high.
func (db *database) partition() {
	const create = "CREATE TABLE t (id bigint PRIMARY KEY, version bigint, name text) PARTITION BY RANGE (id)"
	if db.isPostgres() {
		db.exec(create, "CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (30)", "CREATE TABLE high PARTITION OF t FOR VALUES FROM (30) TO (99)")
	} else {
		db.exec(create + " (PARTITION low VALUES LESS THAN (30), PARTITION high VALUES LESS THAN (99))")
	}
}

// reloadDuringExport empties t while an export is between two ranges, and fills it a second later.
func (db *database) reloadDuringExport(empty string) {
	db.T.Helper()
	db.fill(50)
	p := db.startUntil("prepare/sub0-2", db.rangeCommand("--from-table", "t", "--key", "k", "--workers", "1")...)
	db.exec(empty)
	db.WriteFile("go", "")

	time.Sleep(time.Second) // the export meets the empty table
	db.fill(60)
	db.Wait(p).Exits(0, "").Says("starting the export again")
	db.assertVersions(60, 60)
}

func testReloadedTable(_ *testing.T, db *database) { db.reloadDuringExport("TRUNCATE t") }

func TestPostgresRangesOfATableWhoseRowsAreDeleted(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	db.Env["SOURCE"] = db.url
	db.reloadDuringExport("DELETE FROM t")
}

func TestMySQLRangesWithoutTheProcessPrivilege(t *testing.T) {
	t.Parallel()
	db := newMySQL(t)
	db.asUser("SELECT ON *")
	db.Env["SOURCE"] = db.url
	db.reloadDuringExport("TRUNCATE t")
}

func TestMySQLRangesOfASwappedTable(t *testing.T) {
	t.Parallel()
	db := newMySQL(t)
	db.Env["SOURCE"] = db.url
	db.fill(50)
	db.exec("CREATE TABLE next LIKE t", "INSERT INTO next SELECT id, 1, name FROM t", "RENAME TABLE t TO `é-1`")
	db.killAt(3, db.rangeCommand("--from-table", "`é-1`", "--key", "k")...)

	db.exec("RENAME TABLE `é-1` TO old, next TO `é-1`")
	db.call(0, "resume").Says("starting the export again")
	db.assertVersions(0, 50)
}

func testReloadedPartition(_ *testing.T, db *database) {
	db.partition()
	db.fill(50)
	db.killAt(3, db.rangeCommand("--from-table", "t", "--key", "k")...)

	truncate := "ALTER TABLE t TRUNCATE PARTITION low"
	if db.isPostgres() {
		truncate = "TRUNCATE low"
	}
	db.exec(truncate, "INSERT INTO t VALUES (1, 1, ''), (29, 1, '')")
	db.call(0, "resume").Says("starting the export again")
	db.assertVersions(21, 23)
}

func testSmallTableMayBeReloaded(t *testing.T, db *database) {
	db.fill(5)
	db.killAt(1, db.rangeCommand("--from-table", "t", "--key", "k")...)

	db.exec("TRUNCATE t")
	db.fill(7)
	db.call(0, "resume")
	db.assertVersions(7, 7)
	equal(t, len(db.RunDirs()), 1)
}

func TestPostgresRangesOfATableThatStaysEmpty(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	db.Env["SOURCE"] = db.url
	db.fill(50)
	args := db.rangeCommand("--from-table", "t", "--key", "k", "--overwrite")
	db.call(0, args...)
	db.killAt(3, args...)

	db.exec("TRUNCATE t")
	db.call(3, args...).Says("was emptied during the export")
	equal(t, len(db.RunDirs()), 2) // the run stays open, so a retry cannot commit the empty table

	db.fill(20)
	db.call(0, args...)
	db.assertVersions(20, 20)
}

func testReloadedUnderACursor(_ *testing.T, db *database) {
	db.fill(3)
	j := db.cursorJob("id", "1ms")
	j.run("1 2 3")

	// The same rows in new storage are no loss.
	db.exec("TRUNCATE t")
	db.fill(4)
	j.run("1 2 3 4")
	j.reports(0)

	db.exec("TRUNCATE t", "INSERT INTO t VALUES (1, 1, ''), (2, 1, ''), (3, 1, ''), (4, 1, ''), (5, 1, '')")
	j.runIncomplete("1 2 3 4 5")
	j.reports(0, cursorcheck.ReplacedSource)
	j.repair()
	j.run("1 1 2 2 3 3 4 4 5 5")
}

func TestPostgresCursorOverPartitions(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	db.partition()
	db.fill(2)
	j := db.cursorJob("id", "1ms")
	j.run("1 2")

	db.exec("UPDATE t SET version = 1", "CREATE TABLE higher PARTITION OF t DEFAULT", "TRUNCATE high", "INSERT INTO t VALUES (3, 0, '')")
	j.run("1 2 3")
	j.reports(0)

	db.exec("TRUNCATE low", "INSERT INTO t VALUES (3, 1, ''), (4, 1, '')")
	j.runIncomplete("1 2 3 4")
	j.reports(0, cursorcheck.ReplacedSource)
}

func TestPostgresRangesOfATableThatIsReloadedAtOnce(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	db.Env["SOURCE"] = db.url
	db.fill(50)
	db.killAt(3, db.rangeCommand("--from-table", "t", "--key", "k")...)

	db.exec("DELETE FROM t; INSERT INTO t SELECT i, 1, '' FROM generate_series(-60, -1) i")
	db.call(0, "resume").Says("starting the export again")
	db.assertVersions(0, 60)
}

func TestPostgresCursorNoticesConvertedNumbers(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	db.exec("CREATE TABLE t (id serial, price int); INSERT INTO t (price) VALUES (5)")
	j := db.cursorJob("id", "auto")
	j.run("1")

	db.exec("ALTER TABLE t ALTER price TYPE bigint")
	j.run("1")

	db.exec("ALTER TABLE t ALTER price TYPE numeric(12,2) USING price * 100")
	db.call(4, j.args...).Says("converted the numbers")
}
