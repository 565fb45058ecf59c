//go:build integration && unix

package changes_test

import (
	"os"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

func (j *job) command(args ...string) harness.Result { return j.Call(production.Wiring(), args...) }

func TestMirrorCommand(t *testing.T) {
	const tables = `CREATE TABLE t (id int PRIMARY KEY, n int); CREATE INDEX ON t (n); INSERT INTO t VALUES (1, 1), (2, 2);
		CREATE TABLE _t_gho (id int PRIMARY KEY); INSERT INTO _t_gho VALUES (1)`
	eachMirror(t, func(t *testing.T) *job { return newJob(t, tables) }, func(j *job, kind, _ string) {
		j.command("mirror", "env:SOURCE", "env:COPY").Exits(0, "").Prints("exported 2 rows of 1 table")
		j.source.exec("UPDATE t SET n = 5 WHERE id = 1")
		j.command("mirror", "env:SOURCE", "env:COPY").Exits(0, "").Prints("exported 1 row of 1 table")
		j.command("verify", "env:SOURCE", "env:COPY", "--mirror", "--source").Exits(0, "")

		if kind == "postgres" {
			if indexes := j.mirror.value("SELECT count(*) FROM pg_indexes WHERE tablename = 't'"); indexes != "2" {
				j.T.Errorf("the mirror has %s indexes", indexes)
			}
			j.mirror.exec("DELETE FROM t WHERE id = 2")
			repair := j.suggestion(j.command("verify", "env:SOURCE", "env:COPY", "--mirror", "--source"), 4)
			if !strings.HasPrefix(repair, "clinkctl mirror env:SOURCE env:COPY --resync ") {
				j.T.Errorf("the suggestion is %s", repair)
			}
			j.shell(repair).Exits(0, "")
			j.command("verify", "env:SOURCE", "env:COPY", "--mirror", "--source").Exits(0, "")
		}

		// Another choice of tables is still the same job, so retiring it leaves no slot.
		j.command("mirror", "env:SOURCE", "env:COPY", "--table", "t").Exits(0, "")
		j.command("mirror", "env:SOURCE", "env:COPY", "--exclude-tables", "_*").Exits(0, "")
		j.command("position", "env:SOURCE", "env:COPY", "--mirror", "--drop-slot", "--yes").Exits(0, "")
		if slots := j.slots(); slots != "" {
			j.T.Errorf("the retired job has the slots %s", slots)
		}
	})
}

// The command mirror continues the job of run --mirror, without a new copy.
func TestMirrorCommandContinuesRun(t *testing.T) {
	const table = "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1), (2, 2)"
	eachMirror(t, func(t *testing.T) *job { return newJob(t, table) }, func(j *job, _, _ string) {
		j.command("run", "--from", "env:SOURCE", "--to", "env:COPY", "--mirror").Exits(0, "").Prints("exported 2 rows")
		j.source.exec("UPDATE t SET n = 5 WHERE id = 1")
		j.command("mirror", "env:SOURCE", "env:COPY").Exits(0, "").Prints("exported 1 row of 1 table")
		j.command("verify", "env:SOURCE", "env:COPY", "--mirror", "--source").Exits(0, "")
	})
}

func TestExportOfUnconstrainedNumeric(t *testing.T) {
	j := newJob(t, "CREATE SCHEMA sales; CREATE TABLE sales.t (id int PRIMARY KEY, n numeric); INSERT INTO sales.t VALUES (1, 9), (2, 100.5)")
	file := j.Path("n.parquet")

	j.command("export", "env:SOURCE", file, "--query", "SELECT sum(n) / 7 AS share FROM sales.t").Exits(0, "").Prints("rounded", "share")
	j.command("export", file, "-", "--format", "ndjson").Exits(0, "").Prints(`{"share":15.642857143}`)

	// A stored value is never rounded, and CSV keeps its digits.
	j.source.exec("INSERT INTO sales.t VALUES (3, 0.0000000001)")
	j.command("export", "env:SOURCE", file, "--table", "sales.t").Exits(65, "").Says("--type")
	j.command("export", "env:SOURCE", "-", "--table", "sales.t").Exits(0, "").Prints("2,100.5\n3,0.0000000001\n")

	// A table gets the source's name and type, in a new schema.
	j.mirror = newDatabase(t, os.Getenv("CLINKCTL_TEST_POSTGRES"))
	j.Env["COPY"] = j.mirror.url("clink")
	j.command("export", "env:SOURCE", "env:COPY", "--table", "sales.t").Exits(0, "")
	j.assertPrimaryKey("sales.t")
	if sum := j.mirror.value("SELECT sum(n::numeric) FROM sales.t"); sum != "109.5000000001" {
		t.Errorf("the copy adds up to %s", sum)
	}
}

// The default type of a numeric neither changes the files of a job that has it as text, nor stops a load of a table.
func TestCursorJobsAdoptDefaults(t *testing.T) {
	j := newJob(t, "CREATE TABLE t (id int PRIMARY KEY, n numeric); INSERT INTO t VALUES (1, 2.25)")
	j.createMySQL()
	j.execMySQL("CREATE TABLE t (id int PRIMARY KEY, n decimal(20,4))")
	job := func(command, to string, flags ...string) harness.Result {
		return j.command(append([]string{command, "--from", "env:SOURCE", "--from-table", "t", "--cursor", "id", "--lag", "0s", "--to", to}, flags...)...)
	}
	lake := j.Path("lake") + "/"
	job("run", lake, numbersAsText).Exits(0, "")
	job("run", "env:MYSQL", "--table", "t").Exits(0, "")

	j.source.exec("INSERT INTO t VALUES (2, 3.125)")
	job("export", lake).Exits(64, "").Says("n is now decimal(38,9), but was string", "--set source.type_map.numeric=string")
	job("export", lake, "--set", "source.type_map.numeric=string").Exits(0, "").Prints("exported 1 row")
	job("export", "env:MYSQL").Exits(0, "").Prints("exported 1 row")

	j.source.exec("INSERT INTO t VALUES (3, 0.00001)")
	job("export", "env:MYSQL").Exits(65, "")
	job("export", lake, "--on-schema-change", "add").Exits(0, "").Prints("exported 1 row")
}

func TestExportOfAllTables(t *testing.T) {
	j := newJob(t, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2); CREATE TABLE u (id int); INSERT INTO u VALUES (3)")
	j.mirror = newDatabase(t, os.Getenv("CLINKCTL_TEST_POSTGRES"))
	j.Env["COPY"] = j.mirror.url("clink")

	j.command("export", "env:SOURCE", "env:COPY").Exits(0, "").Prints("exported 3 rows of 2 tables")
	j.assertPrimaryKey("t")
	j.command("export", "env:SOURCE", "env:COPY").Exits(64, "").Says("clinkctl export env:SOURCE env:COPY --overwrite")
	j.source.exec("DELETE FROM t WHERE id = 1")
	j.command("export", "env:SOURCE", "env:COPY", "--overwrite").Exits(0, "")
	if ids := j.mirror.value("SELECT id FROM t UNION ALL SELECT id FROM u ORDER BY 1"); ids != "2\n3" {
		t.Errorf("the copy has %q", ids)
	}
	j.command("status", "env:SOURCE", "env:COPY").Exits(0, "").Says("add --mirror")

	j.createMySQL()
	j.command("export", "env:SOURCE", "env:MYSQL").Exits(0, "")
	if _, err := j.mysql.Exec("INSERT INTO t VALUES (2)"); err == nil {
		t.Error("the copy in MySQL has no primary key")
	}
}

func (j *job) assertPrimaryKey(table string) {
	j.T.Helper()
	if keys := j.mirror.value("SELECT count(*) FROM pg_index WHERE indisprimary AND indrelid = '" + table + "'::regclass"); keys != "1" {
		j.T.Errorf("the copy of %s has %s primary keys", table, keys)
	}
}
