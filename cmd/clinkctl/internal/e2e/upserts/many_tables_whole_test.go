package upserts

import (
	"fmt"
	"strings"
	"testing"
)

// newOwnedCopy is newCopy for a user who may alter the tables.
func newOwnedCopy(t *testing.T, server func(*testing.T) sqlServer, tables string) mirror {
	m := newCopy(t, server, tables)
	m.Env["TARGET"] = m.url(m.address)
	return m
}

// pasteEntries appends the entries that end a message to the job file.
func (m mirror) pasteEntries(message string) {
	m.T.Helper()
	_, entries, found := strings.Cut(message, "In a job file, add:\n")
	if !found {
		m.T.Fatalf("no entries in %s", message)
	}
	entries = strings.ReplaceAll("\n"+entries, "\n  ", "\n") // without the message's indentation
	entries, _, _ = strings.Cut(entries, "\n\n")
	m.WriteFile("job.yaml", m.ReadFile("job.yaml")+entries+"\n")
}

func (m mirror) assertSame(query string) {
	m.T.Helper()
	m.assert(query, m.source.sql(query))
}

const (
	mixedTables = `CREATE TABLE fit (k int PRIMARY KEY, id int); CREATE TABLE keyless (k int NOT NULL, id int); CREATE TABLE plain (k int PRIMARY KEY);
		INSERT INTO fit VALUES (1, 1), (2, 2); INSERT INTO keyless VALUES (1, 1), (1, 1), (2, 2); INSERT INTO plain VALUES (1), (2)`
	wholeRows  = "SELECT k FROM keyless ORDER BY 1; SELECT k FROM plain ORDER BY 1"
	upsertSink = "mode: upsert, create_table: true"
)

func TestWholeTables(t *testing.T) { wholeTablesSuite(t, sqlite) }

// wholeTablesSuite tests the tables of an upsert job that lack a key or the cursor column, id.
func wholeTablesSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Parallel()
	t.Run("Cursor", func(t *testing.T) {
		m := newOwnedCopy(t, server, mixedTables)
		job := append(m.incremental(upsertSink, ""), follow)
		if r := m.exits(0, job...).Says("keyless", "plain"); strings.Count(r.Err, "every run replaces") != 1 {
			t.Errorf("want one notice:\n%s", r.Err)
		}
		m.assertSame(wholeRows)
		m.source.sql("DELETE FROM fit WHERE k = 1; DELETE FROM keyless WHERE k = 1; DELETE FROM plain WHERE k = 1")
		m.loseState()
		if r := m.exits(0, job...); strings.Contains(r.Err, "every run") {
			t.Errorf("the notice is repeated:\n%s", r.Err)
		}
		m.assertSame(wholeRows)

		// The rows that were deleted since the last replace do not survive the switch to upserts.
		addKey := "ALTER TABLE keyless ADD PRIMARY KEY (k)"
		if m.backend == "sqlite" {
			addKey = "DROP TABLE keyless; CREATE TABLE keyless (k int NOT NULL PRIMARY KEY, id int)"
		}
		m.source.sql("DELETE FROM keyless; DELETE FROM plain; " + addKey + `; ALTER TABLE plain ADD id int;
			INSERT INTO keyless VALUES (3, 3); INSERT INTO plain VALUES (3, 3)`)
		m.exits(0, job...)
		m.assertSame(wholeRows)
		m.exits(0, job...)
		m.source.sql("INSERT INTO keyless VALUES (4, 4); INSERT INTO plain VALUES (4, 4)")
		m.exits(0, job...).Prints("2 rows")
		m.assertSame(wholeRows)

		// A table keeps the rows that its source has deleted, until the user chooses otherwise.
		m.source.sql("ALTER TABLE fit DROP id; INSERT INTO fit VALUES (5)")
		m.exits(0, job...).Says("deletes none")
		m.exits(0, job...)
		m.assert("SELECT k FROM fit ORDER BY 1", "1\n2\n5")
		m.source.sql("DROP TABLE fit; CREATE TABLE fit (k int); INSERT INTO fit VALUES (6)")
		r := m.exits(64, job...).Says("kept rows")
		m.exits(0, append(job, "--set", "tables=[{match: fit, "+m.quoted(r, `set (\w+) in their entries`)+": k}]")...)
		m.assert("SELECT k FROM fit ORDER BY 1", "1\n2\n5\n6")
		m.pasteEntries(r.Err)
		m.exits(0, job...)
		m.assert("SELECT k FROM fit", "6")
	})
	t.Run("DeleteMissing", func(t *testing.T) {
		m := newOwnedCopy(t, server, mixedTables)
		job := func(key string) []string {
			return append(m.command(key, upsertSink+", delete_missing: true", ""), follow)
		}
		m.exits(0, job("1")...)
		m.source.sql("DELETE FROM keyless WHERE k = 2; DROP TABLE plain; CREATE TABLE plain (k int); INSERT INTO plain VALUES (7), (7)")
		m.exits(0, job("2")...).Says("every run replaces", "plain")
		m.assertSame(wholeRows)
	})
}

func TestOnlyWholeTablesAreEmptied(t *testing.T) {
	m := newOwnedCopy(t, sqlite, mixedTables)
	job := append(m.incremental(upsertSink, ""), follow)
	m.exits(0, job...)
	m.source.sql("DELETE FROM keyless; DELETE FROM plain")
	m.exits(0, job...)
	m.assertSame(wholeRows)
}

func TestWholeTablesRefusal(t *testing.T) {
	m := newOwnedCopy(t, sqlite, mixedTables)
	job := m.incremental(upsertSink, "")
	m.pasteEntries(m.exits(64, job...).Says("primary key", "keyless", "column id", "plain", "follow").Err)
	m.exits(0, job...)
	m.assertSame(wholeRows)

	// Without the entries, follow replaces what they have replaced.
	m.source.sql("DELETE FROM keyless WHERE k = 1; DELETE FROM plain WHERE k = 1")
	m.exits(0, append(m.incremental(upsertSink, ""), follow)...)
	m.assertSame(wholeRows)
}

func TestWholeTablesRefusalOfFlags(t *testing.T) {
	m := newOwnedCopy(t, sqlite, mixedTables)
	job := func(flags ...string) []string {
		return append([]string{"run", "--from=env:SOURCE", "--from-tables", m.source.schema + ".*", "--to=env:TARGET", "--table", m.schema + ".{table}",
			"--create-table", "--mode=upsert", "--incremental=cursor", "--lag=1ms", "--cursor=id"}, flags...)
	}
	m.exits(0, job("--set", m.quoted(m.exits(64, job()...), "add: --set '(.*)'"))...)
	m.source.sql("DELETE FROM fit WHERE k = 1; ALTER TABLE fit DROP id")
	m.exits(0, job("--on-schema-change=evolve", "--set", m.quoted(m.exits(64, job()...), "add: --set '(.*cursor: null.*)'"))...)
	m.assertSame(wholeRows)
	m.assert("SELECT k FROM fit ORDER BY 1", "1\n2")
}

func TestWholeTablesRefusalKeepsEntry(t *testing.T) {
	m := newOwnedCopy(t, sqlite, mixedTables)
	r := m.exits(64, m.command("1", upsertSink, "{match: keyless, columns: k}")...)
	m.exits(0, m.command("1", upsertSink, "{match: keyless, columns: k, "+m.quoted(r, "set `(.*)` in the entry for keyless")+"}")...)
	m.assert("SELECT * FROM keyless ORDER BY 1", "1\n1\n2")
}

func TestCreatesOneTableAlike(t *testing.T) { oneTableSuite(t, sqlite) }

func oneTableSuite(t *testing.T, server func(*testing.T) sqlServer) {
	m := newOwnedCopy(t, server, "CREATE TABLE a (v varchar(9) NOT NULL, w int, id int PRIMARY KEY); INSERT INTO a VALUES ('x', NULL, 1)")
	run := func(table string, flags ...string) []string {
		return append([]string{"run", "--from=env:SOURCE", "--from-table", m.source.schema + ".a", "--to=env:TARGET", "--table", m.schema + "." + table, "--create-table"}, flags...)
	}
	definition := func(table string) string {
		if m.backend == "sqlite" {
			return fmt.Sprintf(`SELECT name FROM pragma_table_info('%s') WHERE "notnull" ORDER BY 1; SELECT name FROM pragma_table_info('%[1]s') WHERE pk`, table)
		}
		return fmt.Sprintf(`SELECT column_name FROM information_schema.columns WHERE table_schema = '%s' AND table_name = '%s' AND is_nullable = 'NO' ORDER BY 1;
			SELECT column_name FROM information_schema.key_column_usage WHERE table_schema = '%[1]s' AND table_name = '%[2]s'`, m.schema, table)
	}
	m.exits(0, run("replaced", "--mode=replace", "--key=1", follow)...)
	m.assert(definition("replaced"), "id\nv\nid")
	m.exits(0, run("upserted", "--mode=upsert", "--primary-key=id", "--incremental=cursor", "--cursor=id", "--lag=1ms", follow)...)
	m.assert(definition("upserted"), "id\nv\nid")
	if r := m.exits(0, run("replaced", "--mode=replace", "--key=2", follow)...); strings.Contains(r.Err, "altered") {
		t.Errorf("the table was altered without a change:\n%s", r.Err)
	}
	m.assert(definition("replaced"), "id\nv\nid")
	m.exits(0, run("evolved", "--mode=replace", "--key=1", "--on-schema-change=evolve")...)
	m.assert(definition("evolved"), "")
	m.exits(0, run("evolved", "--mode=replace", "--key=1", follow)...).Prints("already")
	m.exits(0, run("replaced", "--mode=replace", "--key=1")...).Prints("already")
}
