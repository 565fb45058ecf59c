//go:build integration

package upserts

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// These tests check that a load changes only what it was asked to change, and all of that.

func sideEffectsSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Parallel()
	for name, test := range map[string]func(*testing.T, func(*testing.T) sqlServer){
		"HeaderCase": testHeaderCase, "SimilarTable": testSimilarTable,
	} {
		t.Run(name, func(t *testing.T) { test(t, server) })
	}
}

func TestPostgresSideEffects(t *testing.T) { sideEffectsSuite(t, postgres) }
func TestMySQLSideEffects(t *testing.T)    { sideEffectsSuite(t, mysql) }

func testHeaderCase(t *testing.T, server func(*testing.T) sqlServer) {
	d := newDatabase(t, server, "SELECT 1")
	d.exits(0, d.job("t", "id", "id,amt\n1,1\n", "--create-table")...)
	d.exits(0, d.job("t", "id", "ID,AMT\n1,2\n", "--create-table")...)
	respelled := d.job("t", "id", "Id,Amt\n3,3\n", "--create-table", "--on-schema-change", "add")
	d.exits(0, respelled...)
	d.exits(0, respelled...).Prints("already exported")
	d.exits(0, d.job("t", "", "iD,aMT\n4,4\n", "--create-table", "--on-schema-change", "evolve")...)
	d.assert("SELECT * FROM t ORDER BY 1", "1|2\n3|3\n4|4")

	// The same holds for files with types.
	for _, header := range []string{"id,amt", "ID,AMT"} {
		file := d.Path(strconv.Itoa(d.loads) + ".parquet")
		job := d.job("typed", "id", header+"\n1,"+strconv.Itoa(d.loads)+"\n", "--create-table", "--on-schema-change", "follow")
		d.exits(0, "run", "--from", d.Path("in.csv"), "--to", file)
		job[1], job[3] = "--name=typed", file
		d.exits(0, job...)
	}
	d.assert("SELECT * FROM typed", "1|5")

	if d.backend == "postgres" {
		d.exits(0, d.job("t", "id", "id,amt,AMT\n5,5,6\n", "--create-table", "--on-schema-change", "add")...)
		d.assert(`SELECT amt, "AMT" FROM t WHERE id = 5`, "5|6")
	}
}

func testSimilarTable(t *testing.T, server func(*testing.T) sqlServer) {
	d := newDatabase(t, server, "SELECT 1")
	quoted := map[string]string{"postgres": `"Orders"`, "mysql": "`Orders`"}[d.backend]
	d.sql("CREATE TABLE " + quoted + " (id int)")

	d.exits(64, d.job("ORDERS", "", "id\n1\n")...).Says("differs only in case")
	job := d.job("orders", "", "id\n1\n", "--create-table")
	d.exits(4, as("doctor", job)...).Prints("differs only in case")
	d.with(d.exits(64, job...), `use (--table '.*')\. `, slices.Delete(slices.Clone(job), 5, 7))
	d.assert("SELECT * FROM "+quoted, "1")
	d.exits(64, d.job("orders", "", "id\n1\n", "--create-table")...).Says("differs only in case")

	// A source may have both tables.
	source := server(t)
	source.sql("CREATE TABLE " + quoted + " (id int); CREATE TABLE orders (id int); INSERT INTO orders VALUES (2)")
	d.exits(0, "run", "--from", source.url(source.address), "--from-tables", source.schema+".*",
		"--to", d.to, "--table", d.schema+".{table}", "--key=all")
	d.assert("SELECT * FROM orders", "2")
}

func TestPostgresDeleteThatAPolicyPrevents(t *testing.T) {
	d := newDatabase(t, postgres, `CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2), (3); ALTER TABLE t ENABLE ROW LEVEL SECURITY;
		CREATE POLICY r ON t FOR SELECT USING (true); CREATE POLICY i ON t FOR INSERT WITH CHECK (true); CREATE POLICY u ON t FOR UPDATE USING (true)`)
	d.sql(fmt.Sprintf("CREATE ROLE %s LOGIN PASSWORD '%s'; GRANT ALL ON SCHEMA %[1]s TO %[1]s; GRANT ALL ON t TO %[1]s", d.schema, password))
	d.to = strings.Replace(d.to, "clink:", d.schema+":", 1)

	const refusal = "row-level security keeps the role from removing a row"
	d.exits(0, as("doctor", d.job("t", "id", "id\n1\n"))...).Prints("no policy lets this role delete")
	d.exits(65, d.job("t", "id", "id,__row_kind\n2,delete\n")...).Says(refusal)
	d.exits(65, d.job("t", "id", "id\n1\n", "--delete-missing", "--accept-row-security")...).Says(refusal)
	d.exits(0, d.job("t", "id", "id,__row_kind\n9,delete\n")...)
	d.assert("SELECT count(*) FROM t", "3")

	d.sql("CREATE POLICY d ON t FOR DELETE USING (id > 1)")
	isQuietAbout(t, d.exits(0, as("doctor", d.job("t", "id", "id\n1\n"))...), "no policy")
	d.exits(0, d.job("t", "id", "id\n1\n", "--delete-missing", "--accept-row-security")...)
	d.assert("SELECT id FROM t", "1")
}

func TestPostgresDateOrder(t *testing.T) {
	d := newDatabase(t, postgres, "CREATE TABLE t (id int PRIMARY KEY, d date, at timestamptz)")
	d.exits(0, d.job("t", "", "id,d,at\n1,2026-04-03,3 April 2026\n")...)

	for _, mode := range [][]string{{}, {"--mode=replace"}, {"--mode=upsert", "--primary-key=id"}, {"--mode=append", "--select", "id, trim(d) AS d, at"}} {
		for _, row := range []string{"2,03/04/2026,2026-04-03", "2,2026-04-03,3.4.26 10:00"} {
			d.exits(65, d.job("t", "", "id,d,at\n3,2026-04-03,2026-04-03\n"+row+"\n", mode...)...)
		}
	}
	d.assert("SELECT id FROM t", "1")

	r := d.exits(65, d.job("t", "id", "id,d\n2,03/04/2026\n")...)
	d.with(r, `(--type '[^']*%d/%m/%Y')`, d.job("t", "id", "id,d\n2,03/04/2026\n"))
	d.assert("SELECT d FROM t WHERE id = 2", "2026-04-03")
}

// The limit is the whole server's, so this test does not run in parallel.
func TestMySQLTrialsReleaseTheirStatements(t *testing.T) {
	s := mysql(t)
	s.sql("CREATE TABLE t (id int PRIMARY KEY, CHECK (id % 50 <> 7)); SET GLOBAL max_prepared_stmt_count = 100")
	defer s.sql("SET GLOBAL max_prepared_stmt_count = DEFAULT")
	d := &database{fixture: newFixture(t, s.target), schema: s.schema, sql: s.sql, to: s.url(s.address)}

	rows := []string{"id"}
	for id := range 1500 {
		rows = append(rows, strconv.Itoa(id))
	}
	d.exits(0, d.job("t", "id", strings.Join(rows, "\n"), "--on-constraint=reject", "--rejects-to", d.Path("rejects")+"/", "--max-rejects=100",
		"--commit=checkpoint", "--checkpoint-rows=70")...)
	d.assert("SELECT count(*) FROM t", "1470")
}
