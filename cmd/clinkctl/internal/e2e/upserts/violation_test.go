package upserts

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const checked = "CREATE TABLE t (id int PRIMARY KEY, v int, CONSTRAINT positive CHECK (v >= 0))"

// numbered returns the rows 1 to n with the value v, except that row bad has -1.
func numbered(n, v, bad int) string {
	text := "id,v\n"
	for id := 1; id <= n; id++ {
		text += fmt.Sprintf("%d,%d\n", id, map[bool]int{true: -1, false: v}[id == bad])
	}
	return text
}

func withoutKey(args []string) []string {
	return slices.DeleteFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--key=") })
}

// otherJob upserts one row under another name and state.
func (d *database) otherJob(row string) {
	d.T.Helper()
	d.WriteFile("other.csv", "id,v\n"+row+"\n")
	d.exits(0, "run", "--from", d.Path("other.csv"), "--to=env:TARGET", "--table", d.schema+".t", "--mode=upsert", "--primary-key=id", "--state", d.Path("other"))
}

// identities are the ways in which a command can identify its export.
var identities = map[string]func([]string) []string{
	"Keyed":       func(args []string) []string { return args },
	"Keyless":     withoutKey,
	"Incremental": func(args []string) []string { return append(withoutKey(args), "--incremental=files") },
	"Checkpoints": func(args []string) []string { return append(args, "--commit=checkpoint", "--checkpoint-rows=4") },
}

// TestViolations tests the recovery from a row that the table rejects after the commit decision.
func TestViolations(t *testing.T) {
	t.Parallel()
	for name := range identities {
		t.Run("CorrectedSource/"+name, func(t *testing.T) { correctedSource(t, sqlite, name) })
	}
	t.Run("ChangedKeysAreNotRepeated", func(t *testing.T) { changedKeysAreNotRepeated(t, sqlite) })
	t.Run("CorrectedTable", func(t *testing.T) {
		d := newDatabase(t, sqlite, checked)
		job := d.job("t", "id", numbered(3, 1, 3), d.batchRows(1))
		d.exits(4, job...)
		run := d.Token()
		d.otherJob("3,5")
		d.sql("ALTER TABLE t DROP CONSTRAINT positive")
		d.exits(4, d.job("t", "id", "id,v\n4,1\n")...).Says("superseded", "resume "+run)
		d.assert("SELECT v FROM t ORDER BY id", "1\n1\n5\n1")
		d.exits(0, "resume", run).Says("a newer run has written")
		d.assert("SELECT v FROM t ORDER BY id", "1\n1\n-1\n1")
	})
	t.Run("UndoneRows", func(t *testing.T) {
		d := newDatabase(t, sqlite, checked+"; INSERT INTO t VALUES (0, 1)")
		job := d.job("t", "id", numbered(5, 1, 5), d.batchRows(2))
		d.exits(4, job...)
		d.sql("DELETE FROM t WHERE id = 2")
		d.WriteFile("in.csv", numbered(5, 1, 0))
		d.exits(0, job...)
		d.assert("SELECT sum(v) FROM t", "6")
	})
	t.Run("AnotherConfiguration", func(t *testing.T) {
		d := newDatabase(t, sqlite, checked)
		job := d.job("t", "id", numbered(3, 1, 3), d.batchRows(1))
		d.exits(4, job...)
		d.loseState()
		job = append(job, "--on-constraint=reject", "--rejects-to", d.Path("bad"))
		d.exits(64, slices.Concat(job[:1], job[2:])...).Says("stopped after writing 2 rows", "--name job")
		d.exits(0, job...).Prints("rejected 1 row")
		d.exits(0, "history", d.to, "--table", d.schema+".t").Prints("job")
	})
	t.Run("CorrectedPipe", func(t *testing.T) {
		d := newDatabase(t, sqlite, checked)
		job := d.job("t", "id", numbered(3, 1, 3), d.batchRows(1), "--from-format=csv")
		job[2], job[3] = "--from-command", "cat "+job[3]
		d.exits(4, job...).Says("row 3 of the export")
		d.WriteFile("in.csv", numbered(3, 2, 0))
		d.exits(0, job...)
		d.assert("SELECT sum(v) FROM t", "6")
	})
	t.Run("FilesWaitForTheTable", func(t *testing.T) {
		d := newDatabase(t, sqlite, checked)
		job := d.job("t", "id", numbered(3, 1, 1), d.batchRows(1), "--set=sinks.1.to="+d.Path("out"))
		published := func() []string { names, _ := filepath.Glob(d.Path("out/sub*")); return names }
		d.exits(65, job...)
		d.WriteFile("in.csv", numbered(3, 1, 3))
		d.exits(4, job...)
		if len(published()) > 0 {
			t.Fatal("files were published before the table")
		}
		d.WriteFile("in.csv", numbered(3, 2, 0))
		d.exits(0, job...)
		d.exits(0, job...).Prints("already exported")
		if text, _ := os.ReadFile(published()[0]); len(published()) != 1 || string(text) != numbered(3, 2, 0) {
			t.Errorf("%v: %s", published(), text)
		}
		d.assert("SELECT sum(v) FROM t", "6")
		d.Verify("job")
	})
}

func correctedSource(t *testing.T, server func(*testing.T) sqlServer, name string) {
	d := newDatabase(t, server, checked)
	job := identities[name](d.job("t", "id", numbered(9, 1, 2), d.batchRows(2)))
	d.exits(65, job...).Says("in.csv:3:", "positive", "wrote nothing")
	d.assert("SELECT count(*) FROM t", "0")
	d.WriteFile("in.csv", numbered(9, 1, 7))
	d.exits(4, job...).Says("in.csv:8:", "stopped after 6 rows")
	if name != "Checkpoints" { // whose later checkpoints it would supersede
		d.otherJob("10,1")
	}
	d.WriteFile("in.csv", numbered(10, 1, 0))
	if name != "Keyless" && d.backend != "postgres" {
		d.loseState()
	}
	d.exits(0, job...)
	d.assert("SELECT count(*), sum(v) FROM t", "10|10")
	d.exits(0, job...)
	d.exits(0, "status", "--check")
	d.Verify("job")
}

func changedKeysAreNotRepeated(t *testing.T, server func(*testing.T) sqlServer) {
	d := newDatabase(t, server, `CREATE TABLE t (id int PRIMARY KEY, v int UNIQUE, kept int); INSERT INTO t VALUES (1, 1, 1), (2, 2, 2)`)
	const changes = "__row_kind,id,v\nupdate_before,1,\nupdate_after,10,%d\nupdate_before,2,\nupdate_after,1,2\ninsert,6,6\ninsert,7,%d\ninsert,9,9\n"
	job := d.job("t", "id", fmt.Sprintf(changes, 1, 9), d.batchRows(2))
	d.exits(4, job...).Says("in.csv:8:")
	d.WriteFile("in.csv", fmt.Sprintf(changes, 5, 7))
	d.exits(4, job...).Says("has changed keys")
	d.WriteFile("in.csv", fmt.Sprintf(changes, 1, 7))
	d.exits(0, job...).Says("rows=5")
	d.assert("SELECT id, v, coalesce(kept, 0) FROM t ORDER BY id", "1|2|2\n6|6|0\n7|7|0\n9|9|0\n10|1|1")
	d.exits(0, d.job("t", "id", "__row_kind,id,v\nupdate_before,6,\nupdate_after,7,7\n")...).Says("refused 1 change of a key")
}

func TestRejectedAfterDecision(t *testing.T) {
	d := newDatabase(t, sqlite, "CREATE TABLE t (id int PRIMARY KEY, CONSTRAINT no2 CHECK (id <> 2), CONSTRAINT no4 CHECK (id <> 4))")
	d.exits(4, d.job("t", "id", "id\n1\n2\n3\n4\n5\n", d.batchRows(1), "--checkpoint-rows=2")...).Says("no2")
	d.sql("ALTER TABLE t DROP CONSTRAINT no2")
	d.exits(4, "resume").Says("no4")
	d.exits(0, "resolve", d.Token(), "--all", "--as=lost", "--reason=test")
	d.exits(0, d.job("t", "id", "id\n6\n")...)
	d.assert("SELECT id FROM t ORDER BY id", "1\n2\n3\n6")
}
