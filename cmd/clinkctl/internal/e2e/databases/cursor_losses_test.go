package databases

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
)

func testLateRows(t *testing.T, db *database) {
	db.exec("CREATE TABLE t (id bigint)", "INSERT INTO t VALUES (1)")
	j := db.cursorJob("id", "1ms")
	j.run("1")
	db.exec("INSERT INTO t VALUES (4)")
	j.run("1 4")
	j.reports(0)
	db.exec("INSERT INTO t VALUES (2), (3)")
	j.runIncomplete("1 4").Says("missed at least 2 rows with a cursor value after 1 and up to 4")
	j.reports(2, cursorcheck.LateRows)
	db.exec("INSERT INTO t VALUES (6)")
	j.runIncomplete("1 4 6")
	db.exec("INSERT INTO t VALUES (5), (7)")
	j.runIncomplete("1 4 6 7")
	j.reports(3, cursorcheck.LateRows)

	check(t, os.RemoveAll(db.Path("state")))
	j.runIncomplete("1 4 6 7")
	equal(t, j.last.UpToDate, true)
	j.reports(3, cursorcheck.LateRows)
	j.repair()
	j.run("1 2 3 4 4 5 6 6 7 7")
	j.reports(0)
}

func testRestartedCounter(t *testing.T, db *database) {
	db.fill(3)
	j := db.cursorJob("id", "1ms")
	j.run("1 2 3")
	db.exec("DELETE FROM t")
	j.run("1 2 3")
	j.reports(0)
	db.fill(2)
	j.runIncomplete("1 2 3").Says("highest value was 2, below the position 3")
	j.runIncomplete("1 2 3")
	equal(t, j.last.UpToDate, true)
	j.reports(0, cursorcheck.Regressed)
	db.exec("INSERT INTO t (id) VALUES (3), (4)")
	j.runIncomplete("1 2 3 4")
	j.reports(0, cursorcheck.Regressed)
	j.repair()
	j.run("1 1 2 2 3 3 4 4")
	j.reports(0)
}

func testRefilledBelow(t *testing.T, db *database) {
	db.exec("CREATE TABLE t (id bigint)", "INSERT INTO t VALUES (40), (41), (42)")
	whole, inRanges := db.cursorJob("id", "1ms"), db.cursorJob("id", "1ms", "--commit", "checkpoint", "--checkpoint-rows", "2")
	whole.run("40 41 42")
	inRanges.run("40 41 42")
	db.exec("DELETE FROM t", "INSERT INTO t VALUES (7), (8)")
	for _, j := range []*cursorJob{whole, inRanges} {
		j.runIncomplete("40 41 42").Says("highest value was 8, below the position 42")
		j.reports(0, cursorcheck.Regressed)
		j.repair()
		j.run("7 8 40 41 42")
		j.reports(0)
	}
}

func testDeletedNewestRows(t *testing.T, db *database) {
	db.fill(4)
	j := db.cursorJob("id", "1ms")
	j.run("1 2 3 4")
	db.exec("DELETE FROM t WHERE id = 4")
	j.run("1 2 3 4")
	j.run("1 2 3 4")
	equal(t, j.last.UpToDate, true)
	db.exec("DELETE FROM t WHERE id = 3")
	j.run("1 2 3 4")
	j.reports(0)
	check(t, os.RemoveAll(db.Path("state")))
	db.exec("INSERT INTO t (id) VALUES (3)")
	j.runIncomplete("1 2 3 4")
	j.reports(0, cursorcheck.Regressed)
	db.exec("INSERT INTO t (id) VALUES (5)")
	db.call(4, j.args...).Prints("1 row")
	j.accept() // with the command of the earlier run
	j.run("1 2 3 4 5")
	j.reports(0)
	db.exec("DELETE FROM t WHERE id = 5")
	j.run("1 2 3 4 5")
	db.exec("INSERT INTO t (id) VALUES (6)")
	j.run("1 2 3 4 5 6")
	j.run("1 2 3 4 5 6")
	j.reports(0)

	later := db.cursorJob("id", "1ms", "--start-from", "100")
	later.run("").Says("starting position is above")
	later.run("")
	later.reports(0)
}

func testRestoredBackup(t *testing.T, db *database) {
	now := time.Now().UTC()
	db.insertAt(1, now.Add(-3*time.Hour))
	db.insertAt(2, now.Add(-time.Hour))
	j := db.cursorJob("at", "2h", "--cursor-zone", "UTC")
	j.run("1")
	j.args[slices.Index(j.args, "2h")] = "1m"
	j.run("1 2")
	j.run("1 2")
	j.reports(0)
	db.exec("DELETE FROM t WHERE id = 2")
	j.run("1 2")
	j.reports(0)
	db.insertAt(3, now.Add(-time.Hour)) // entered again with its original time
	j.runIncomplete("1 2")
	j.reports(0, cursorcheck.Regressed)
	j.repair()
	j.run("1 2 3")
	j.reports(0)
}

func testAheadOfClock(t *testing.T, db *database) {
	now := time.Now().UTC()
	db.insertAt(1, now.Add(-time.Hour))
	j := db.cursorJob("at", "1m", "--cursor-zone", "Asia/Tokyo")
	j.run("1")
	j.args[slices.Index(j.args, "Asia/Tokyo")] = "UTC"
	j.runIncomplete("1").Says("ahead of the server's clock")
	db.insertAt(2, now.Add(-10*time.Minute))
	j.runIncomplete("1")
	j.reports(0, cursorcheck.AheadOfClock)
	j.repair()
	j.run("1 1 2")
	j.reports(0)
}

func testUnixSeconds(t *testing.T, db *database) {
	db.exec("CREATE TABLE t (id bigint, at bigint)", "INSERT INTO t VALUES (1, 1600000000), (2, 1700000000), (3, 1700000000), (4, 4000000000)")
	advice := func(pattern string, args ...string) []string {
		r := db.call(64, db.cursorJob("at", "1ms", args...).args...).Says("not unique")
		return regexp.MustCompile(pattern + ` --cursor cursor_time (--cursor-zone) (UTC)`).FindStringSubmatch(r.Err)
	}
	table, query := advice("--query (.*)"), advice("add (.*) to the query's columns and use", "--query", "SELECT * FROM t")
	for _, text := range []string{db.words(table[1])[0], "SELECT id, " + query[1] + " FROM t"} {
		db.cursorJob("cursor_time", "1ms", "--query", text, table[2], table[3], "--start-from", "2023-11-14T22:13:19Z").run("2 3")
	}
}

func TestSQLiteCursorText(t *testing.T) {
	db := newSQLite(t)
	db.exec("CREATE TABLE t (id integer, at datetime)",
		"INSERT INTO t VALUES (1, '2024-01-01 10:00:00.123456789+00:00'), (2, '2024-01-01T13:00:00.9999999+02:00'), (3, '2024-01-01T12:00:00Z')")
	db.cursorJob("at", "1s", "--start-from", "2024-01-01T10:30:00Z").run("2 3")
	db.cursorJob("at", "1s", "--columns", "id:int64,at:timestamptz_ns").run("1 2 3")
	contains(t, db.published(), "10:00:00.123456789Z")

	db.exec("INSERT INTO t VALUES (4, '2024-01-01 10:45:00')")
	db.call(64, db.cursorJob("at", "1s").args...).Says("2024-01-01 10:45:00", "--cursor-zone UTC")
	db.cursorJob("at", "1s", "--cursor-zone", "UTC", "--start-from", "2024-01-01T10:30:00Z").run("2 3 4")
	db.exec("INSERT INTO t VALUES (5, 'yesterday')")
	db.call(64, db.cursorJob("at", "1s", "--cursor-zone", "UTC").args...).Says(`"yesterday"`)
}

func testAcceptKeepsNewRows(t *testing.T, db *database) {
	db.insertAt(5, time.Now().UTC().Add(-time.Hour))
	byID, byTime := db.cursorJob("id", "1ms"), db.cursorJob("at", "1ms", "--cursor-zone", "Asia/Tokyo")
	byID.run("5")
	byTime.run("5")
	db.exec("UPDATE t SET id = 0")
	byID.runIncomplete("5")
	db.exec("UPDATE t SET id = 1")
	byTime.args[slices.Index(byTime.args, "Asia/Tokyo")] = "UTC"
	for _, j := range []*cursorJob{byID, byTime} {
		j.runIncomplete("5")
		j.accept()
	}
	db.insertAt(2, time.Now().UTC())
	byID.run("2 5")
	byID.reports(0)
	eventually(t, func() bool { return strings.Contains(db.call(0, byTime.args...).Out, ": exported 1 row") })
	byTime.run("2 5")
	byTime.reports(0)
}
