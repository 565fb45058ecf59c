package databases

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
)

// withLag returns a copy of the job with another lag.
func (j cursorJob) withLag(lag string) *cursorJob {
	j.args = slices.Clone(j.args)
	j.args[slices.Index(j.args, "--lag")+1] = lag
	return &j
}

func testAutoLag(t *testing.T, db *database) {
	id := "serial"
	if strings.HasPrefix(db.url, "sqlite") {
		id = "INTEGER PRIMARY KEY"
	}
	db.exec("CREATE TABLE t (id " + id + ", at " + db.timestamp + ", day date)")

	now := time.Now().UTC()
	db.insertAt(1, now.Add(-6*time.Minute))
	db.insertAt(2, now.Add(-4*time.Minute))

	// An integer does not wait, and keeps its position when the lag changes.
	byID := db.cursorJob("id", "auto")
	byID.run("1 2").Prints("if rows get their IDs as they are written")
	db.insertAt(3, now)
	byID.withLag("0s").run("1 2 3")
	db.insertAt(4, now)
	byID.run("1 2 3 4")

	byTime := db.cursorJob("at", "auto", "--cursor-zone", "UTC")
	for range 2 { // with a commit, and without
		byTime.run("1").Prints(`"code": "held_rows"`, "3 rows held back for a later run", "5m0s")
	}
	byTime.withLag("2m").run("1 2").Prints("2 rows held back for a later run")
	byTime.run("1 2").Prints("2 rows held back for a later run")
}

func TestSQLiteNoticesAReusedID(t *testing.T) {
	t.Parallel()
	db := newSQLite(t)
	db.exec("CREATE TABLE t (id INTEGER PRIMARY KEY, name text)", "INSERT INTO t (name) VALUES ('a'), ('b')")
	j := db.cursorJob("id", "auto")
	j.run("1 2")

	db.exec("DELETE FROM t WHERE id = 2", "INSERT INTO t (name) VALUES ('c'), ('d')")
	j.runIncomplete("1 2 3")
	j.reports(0, cursorcheck.ReusedID)
}

func TestSQLiteAutoIncrementMayUpdateItsLastRow(t *testing.T) {
	t.Parallel()
	db := newSQLite(t)
	db.exec("CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, name text)", "INSERT INTO t (name) VALUES ('a')")
	j := db.cursorJob("id", "auto")
	j.run("1")

	db.exec("UPDATE t SET name = 'b'", "INSERT INTO t (name) VALUES ('c')")
	j.run("1 2")
}
