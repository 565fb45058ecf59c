//go:build integration

package upserts

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

func TestPostgresManyTablesChange(t *testing.T) { changesSuite(t, postgres) }
func TestMySQLManyTablesChange(t *testing.T)    { changesSuite(t, mysql) }

func changesSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Parallel()
	t.Run("NotNull", func(t *testing.T) {
		m := newCopy(t, server, twoTables)
		job := func(key, sink string) []string {
			return m.command(key, "mode: replace"+sink, "{match: b, mode: upsert}")
		}
		m.exits(0, job("1", "")...)
		if m.backend == "mysql" {
			m.sql("GRANT ALTER ON " + m.schema + ".* TO " + m.schema + "; ALTER TABLE a MODIFY own int NOT NULL, MODIFY w int NOT NULL DEFAULT 7 COMMENT 'is NOT NULL'")
			m.source.sql("ALTER TABLE a MODIFY w int")
		} else {
			m.sql("ALTER TABLE a ALTER own SET NOT NULL, ALTER w SET DEFAULT 7")
			m.source.sql("ALTER TABLE a ALTER w DROP NOT NULL")
		}
		m.exits(0, append([]string{"plan"}, m.command("2", "mode: replace", "{match: a, types: 'w:int32!'}")[1:]...)...)
		m.source.sql("UPDATE a SET w = NULL")
		r := m.exits(64, append(job("2", ", create_table: false"), "--on-schema-change=evolve")...)
		m.sql(m.quoted(r, "run: (ALTER TABLE .*;)"))
		m.exits(0, job("2", ", create_table: false")...)
		m.assert("SELECT count(*) FROM a WHERE w IS NULL; INSERT INTO a (id, v, own) VALUES (9, 'x', 1); SELECT w FROM a WHERE id = 9", "1\n7")

		m.source.sql("ALTER TABLE a DROP v; ALTER TABLE b DROP v")
		next := job("3", "")
		next = append(next, "--on-schema-change="+m.quoted(m.exits(64, next...), "to accept the change, add: on_schema_change: (.*)"))
		m.exits(0, append([]string{"plan"}, next[1:]...)...).Prints("ALTER TABLE")
		m.exits(0, next...).Says("altered the table", "so they are NULL")
		m.assert("SELECT count(*) FROM a WHERE v IS NULL; SELECT count(*) FROM b WHERE v IS NULL", "1\n1")
		m.assert("SELECT column_name FROM information_schema.columns WHERE table_schema = '"+m.schema+"' AND table_name = 'a' AND is_nullable = 'NO' ORDER BY 1", "id\nown")
	})
	t.Run("Guess", func(t *testing.T) {
		m := newOwnedCopy(t, server, twoTables)
		m.WriteFile("in.csv", "id,v\n5,x\n")
		for _, from := range [][]string{
			{"env:SOURCE", "--from-tables", m.source.schema + ".*", "--set=sinks.0.table=" + m.schema + ".{table}"},
			{m.Path("in.csv"), "--set=sinks.0.table=" + m.schema + ".b"},
		} {
			m.WriteFile("guessed.yaml", m.exits(0, append([]string{"guess", "--to=env:TARGET"}, from...)...).Out)
			m.exits(0, "run", m.Path("guessed.yaml"), fmt.Sprint("--key=", len(from)))
		}
		m.assert("SELECT id FROM b ORDER BY 1", "1\n5")
	})
}

func TestPostgresDoctorShowsEachFixOnce(t *testing.T) {
	var tables []string
	for i := range 6 {
		tables = append(tables, fmt.Sprintf("CREATE TABLE t%d (id int)", i))
	}
	m := newMirror(t, postgres, strings.Join(tables, ";"), "SELECT 1")
	other := postgres(t)
	other.sql(fmt.Sprintf("CREATE TABLE t0 (id int); GRANT USAGE ON SCHEMA %s TO %s; GRANT ALL ON t0 TO %[2]s", other.schema, m.schema))
	m.sql(fmt.Sprintf("REVOKE CREATE ON SCHEMA %s FROM %[1]s; ALTER ROLE %[1]s SET search_path = %[1]s", m.schema))
	// Each table is its own destination, which doctor does not write to.
	job := []string{"doctor", "--from=env:SOURCE", "--from-tables", m.schema + ".*," + other.schema + ".*", "--to=env:TARGET", "--table={schema}.{table}", "--key=1"}
	r := m.exits(4, job...).Prints("and 1 more")
	fixes := regexp.MustCompile(`administrator run: (.*)`).FindAllStringSubmatch(r.Out, -1)
	if len(fixes) != 2 {
		t.Fatalf("want one fix for each schema:\n%s", r.Out)
	}
	m.sql(fixes[0][1] + fixes[1][1])
	m.exits(0, job...)
}
