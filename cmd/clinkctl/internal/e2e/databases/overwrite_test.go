package databases

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

var suggestedRun = regexp.MustCompile("`clinkctl (run [^`]*)`")

// runSuggested runs the first export that a message suggests.
func (db *database) runSuggested(text string) {
	db.T.Helper()
	command := suggestedRun.FindStringSubmatch(text)
	if command == nil {
		db.T.Fatalf("no command in %q", text)
	}
	db.call(0, db.words(command[1])...)
}

func testOverwritePosition(t *testing.T, db *database) {
	db.exec("CREATE TABLE t (id bigint, v int)", "INSERT INTO t VALUES (1, 0), (3, 0)")
	j := db.cursorJob("id", "0s")
	j.run("1 3")
	db.exec("INSERT INTO t VALUES (2, 0), (4, 0)")
	j.runIncomplete("1 3 4")

	// The suggested overwrite repairs the late row without duplicates.
	db.runSuggested(j.last.Warnings[0].String())
	j.run("1 2 3 4")
	j.reports(0)

	db.exec("ALTER TABLE t DROP COLUMN v", "DELETE FROM t WHERE id > 2")
	db.LoseState()
	before := db.glob(j.out + "*.ndjson")
	refusal := db.call(64, append(j.args, "--overwrite")...)
	refusal.Says("would leave 2 rows where the job's output has 4")
	equal(t, db.glob(j.out+"*.ndjson"), before)

	// The position ends where the new export does.
	db.runSuggested(refusal.Err)
	db.exec("INSERT INTO t VALUES (3)")
	j.run("1 2 3")
	j.reports(0)
}

// testKilledOverwrites kills the overwrite of two tables after each number of journal records. No row may
// be missing at any time, and the next run must leave each there once, even without the state.
func testKilledOverwrites(t *testing.T, db *database) {
	db.exec("CREATE TABLE a (id bigint)", "CREATE TABLE b (id bigint)", "INSERT INTO a VALUES (1), (2)", "INSERT INTO b VALUES (1)")
	args := []string{"run", "--name", "job", "--from", db.url, "--from-tables", "*", "--to", db.Path("out") + "/{table}",
		"--format", "ndjson", "--cursor", "id", "--lag", "0s"}
	rows := func() int { return strings.Count(db.glob(db.Path("out/*/*.ndjson")), "{") }
	records := func() int { return strings.Count(db.glob(db.Path("state/job/*/journal")), "\n") }
	db.call(0, args...)

	for n := 1; n <= 12; n++ {
		last := records() + n
		p := db.Start("clinkctl", append(args, "--overwrite")...)
		eventually(t, func() bool { return p.Exited() || records() >= last })
		_ = p.Cmd.Process.Kill() // it may have finished
		if r := db.Wait(p); r.Code > 0 || rows() < 2+n {
			t.Fatalf("after %d records: exit %d with %d rows: %s", n, r.Code, rows(), r.Err)
		}

		if n%2 == 0 {
			db.LoseState()
		}
		db.exec(fmt.Sprintf("INSERT INTO a VALUES (%d)", 2+n))
		db.call(0, args...)
		equal(t, rows(), 3+n)
	}
}
