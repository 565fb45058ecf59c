package upserts

import (
	"strings"
	"testing"
)

const (
	letters = `CREATE TABLE a (id int PRIMARY KEY, v varchar(20)); CREATE TABLE b (id int PRIMARY KEY, v varchar(20));
		CREATE TABLE c (id int PRIMARY KEY, v varchar(20))`
	letterRows = "INSERT INTO a VALUES (1, 'row-a'); INSERT INTO b VALUES (1, 'row-b'), (2, 'bad'); INSERT INTO c VALUES (1, 'row-c')"
	allLetters = "SELECT * FROM a ORDER BY 1; SELECT * FROM b ORDER BY 1; SELECT * FROM c ORDER BY 1"
)

func (m mirror) assertLetters() {
	m.T.Helper()
	m.assert(allLetters, m.source.sql(allLetters))
}

// stopAtB leaves a run of key 1 that has written a and is suspended at b, and corrects the source.
func stopAtB(t *testing.T, server func(*testing.T) sqlServer, sink, tables string) mirror {
	m := newMirror(t, server, letters, letterRows)
	m.sql("ALTER TABLE b ADD CONSTRAINT good CHECK (v <> 'bad')")
	m.exits(4, m.command("1", sink, tables)...)
	m.source.sql("UPDATE b SET v = 'ok' WHERE id = 2")
	return m
}

func TestTablesRecovery(t *testing.T) {
	t.Parallel()
	t.Run("Overtaken", func(t *testing.T) {
		const replaced = "{match: c, mode: replace}"
		m := stopAtB(t, sqlite, "mode: upsert", replaced)
		m.source.sql("UPDATE c SET v = 'newer'")
		m.exits(4, m.command("2", "mode: upsert", replaced)...).Says("next: clinkctl resolve")
		m.sql("ALTER TABLE b DROP CONSTRAINT good")
		m.next(m.exits(4, "status", "--check"), "resolve")
		m.assertLetters()
		m.exits(0, "status", "--check")
		m.exits(0, "verify", m.Path("job.yaml")).Prints("{table}")
	})
	t.Run("OvertakenInPart", func(t *testing.T) {
		m := stopAtB(t, sqlite, "mode: upsert", "")
		r := m.exits(4, m.command("2", "mode: upsert", "{match: b, where: 'id = 2'}")...)
		r.Exits(4, "").Says("over the newer ones", "to skip them")
	})
	t.Run("OvertakenSingleTable", func(t *testing.T) {
		d := newDatabase(t, sqlite, checked)
		d.exits(4, d.job("t", "id", numbered(3, 1, 3), d.batchRows(1), "--delete-missing")...)
		d.next(d.exits(4, d.job("t", "id", "id,v\n3,5\n", "--delete-missing")...), "resolve")
		d.assert("SELECT * FROM t", "3|5")
		d.exits(0, "status", "--check")
		d.exits(0, "verify", "job")
	})
	t.Run("DroppedCompleteTable", func(t *testing.T) {
		m := stopAtB(t, sqlite, mirrored, "")
		m.sql("DROP TABLE a")
		r := m.exits(4, "resume").Says("good")
		m.sql("ALTER TABLE b DROP CONSTRAINT good")
		m.next(r, "resume")
		m.assert("SELECT v FROM c", "row-c")
	})
	t.Run("ReloadedMirror", func(t *testing.T) {
		m := newMirror(t, sqlite, letters, letterRows)
		const sink = mirrored + ", create_table: true"
		m.exits(0, m.command("1", sink, "")...)
		m.exits(0, m.command("2", sink, "")...)
		m.sql("DROP TABLE b")
		m.exits(4, "verify", m.Path("job.yaml")).Prints("FAILED (1 of 3 tables)")
		m.next(m.exits(4, m.command("2", sink, "")...), "run")
		m.assertLetters()
		m.exits(0, "verify", m.Path("job.yaml"))
		if r := m.exits(0, "history", m.Path("job.yaml")); strings.Contains(r.Out, "lost") {
			t.Fatal(r.Out)
		}
	})
	t.Run("ReloadedIncrements", func(t *testing.T) {
		m := newMirror(t, sqlite, letters, letterRows)
		job := m.command("", "mode: upsert, create_table: true", "{match: '*', cursor: id}")[:2]
		m.WriteFile("job.yaml", m.ReadFile("job.yaml")+"lag: 1ms\n")
		m.exits(0, job...)
		m.sql("DROP TABLE b")
		m.exits(0, "position", job[1], "--for-table", m.source.schema+".a", "--move-to", "beginning", "--yes")
		m.exits(4, "verify", job[1]).Prints("was dropped")
		m.next(m.exits(4, job...), "position")
		m.exits(0, job...)
		m.assertLetters()
		m.exits(0, "verify", job[1])
	})
	t.Run("DecidedKeyIsNotFailed", func(t *testing.T) {
		d := newDatabase(t, sqlite, checked)
		job := d.job("t", "id", numbered(3, 1, 1), d.batchRows(1))
		d.exits(65, job...)
		d.WriteFile("in.csv", numbered(3, 1, 3))
		d.exits(4, job...)
		if r := d.exits(4, "status", "--check").Prints("stopped (decided)"); strings.Contains(r.Out, "never committed") {
			t.Fatal(r.Out)
		}
	})
}

func TestDroppedWhileStopped(t *testing.T) { droppedWhileStoppedSuite(t, sqlite) }

// droppedWhileStoppedSuite drops a table that a stopped run has yet to write.
func droppedWhileStoppedSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Parallel()
	for name, tables := range map[string]string{"Upserted": "", "Appended": "{match: c, mode: append}"} {
		t.Run("Dropped"+name+"Table", func(t *testing.T) {
			m := stopAtB(t, server, "mode: upsert", tables)
			m.sql("DROP TABLE c; ALTER TABLE b DROP CONSTRAINT good")
			m.source.sql("DROP TABLE c")
			m.next(m.exits(4, "resume").Says("was dropped"), "resolve")
			m.exits(4, m.command("2", mirrored, "")...).Says("the source no longer has it")
			m.assert("SELECT v FROM b ORDER BY id", "row-b\nok")
		})
	}
	t.Run("DroppedSingleTable", func(t *testing.T) {
		d := newDatabase(t, server, checked)
		d.exits(4, d.job("t", "id", numbered(3, 1, 3), d.batchRows(1))...)
		d.sql("DROP TABLE t")
		d.exits(64, "resume").Says("wrote nothing")
	})
}
