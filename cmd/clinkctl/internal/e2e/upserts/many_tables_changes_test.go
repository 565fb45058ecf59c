//go:build integration

package upserts

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func TestPostgresManyTablesChange(t *testing.T) { changesSuite(t, postgres) }
func TestMySQLManyTablesChange(t *testing.T)    { changesSuite(t, mysql) }

// newCopy is a mirror whose tables do not exist yet.
func newCopy(t *testing.T, server func(*testing.T) sqlServer, tables string) mirror {
	m := newMirror(t, server, "SELECT 1", "SELECT 1")
	m.source.sql(tables)
	return m
}

// incremental is command for a job with a cursor.
func (m mirror) incremental(sink, tables string) []string {
	return append(m.command("", sink, tables)[:2], "--incremental=cursor", "--cursor=id", "--lag=1ms")
}

// quoted returns the text that the first group of a pattern matches in a command's messages.
func (m mirror) quoted(r harness.Result, pattern string) string {
	m.T.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(r.Out + r.Err)
	if found == nil {
		m.T.Fatalf("no %s in %s%s", pattern, r.Out, r.Err)
	}
	return found[1]
}

func changesSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Parallel()
	const tables = `CREATE TABLE a (id int PRIMARY KEY, v varchar(9) NOT NULL, w int NOT NULL, own int); CREATE TABLE b (id int PRIMARY KEY, v varchar(9) NOT NULL);
		INSERT INTO a VALUES (1, 'x', 1, 1); INSERT INTO b VALUES (1, 'x')`
	t.Run("Cursors", func(t *testing.T) {
		m := newCopy(t, server, tables)
		job := m.incremental("", "{match: b, mode: upsert}")
		m.exits(0, job...)
		m.source.sql("INSERT INTO a VALUES (2, 'y', 2, 2); INSERT INTO b VALUES (2, 'y')")
		m.loseState()
		m.exits(0, job...).Prints("2 rows")
		m.exits(0, job...).Prints("up to date")
		m.assert("SELECT id FROM a ORDER BY 1; SELECT id FROM b ORDER BY 1", "1\n2\n1\n2")

		// A replace goes past the position, so no earlier export knows where to continue.
		m.source.sql("INSERT INTO a VALUES (3, 'z', 3, 3)")
		m.exits(0, m.incremental("", "{match: a, mode: replace}, {match: b, mode: upsert}")...)
		job = m.incremental("", "{match: b, mode: upsert}")
		move := m.quoted(m.exits(64, job...), "`clinkctl (position [^`]* --move-to VALUE --yes)`")
		m.exits(0, strings.Fields(strings.Replace(move, "VALUE", "3", 1))...)
		m.source.sql("INSERT INTO a VALUES (4, 'z', 4, 4)")
		m.exits(0, job...)
		m.assert("SELECT id FROM a ORDER BY 1", "1\n2\n3\n4")
	})
	t.Run("NotNull", func(t *testing.T) {
		m := newCopy(t, server, tables)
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
		m := newCopy(t, server, tables)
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
