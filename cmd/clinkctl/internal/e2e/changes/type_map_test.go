//go:build integration

package changes_test

import (
	"strings"
	"testing"
)

const wideTables = `CREATE TABLE a (id int PRIMARY KEY, n numeric(65,12)); INSERT INTO a VALUES (1, 1.5);
	CREATE TABLE b (id int PRIMARY KEY, n numeric(65,12)); INSERT INTO b VALUES (1, 1.5)`

func TestTypeMap(t *testing.T) {
	j := newJob(t, wideTables, toFiles, toMirror)
	checkTypeMap(j, "public.*", func(statements string) { j.source.exec(statements) })
}

func TestBinlogTypeMap(t *testing.T) {
	j := newBinlogJob(t, wideTables, toFiles, toMirror)
	checkTypeMap(j, "*", j.change)
}

// checkTypeMap checks that copied and logged values are mapped alike, and that the added columns are not.
func checkTypeMap(j *job, tables string, change func(string)) {
	j.write(`tables: "` + tables + `", type_map: {numeric: "decimal(38,3)", int: int64, string: binary}`)
	j.run().Exits(0, "")

	change("INSERT INTO a VALUES (2, 2.25); UPDATE a SET n = 3 WHERE id = 1; DELETE FROM b")
	j.run().Exits(0, "")
	j.verify().Exits(0, "")

	if got := j.mirror.value("SELECT string_agg(n::text, ' ' ORDER BY id) FROM a"); got != "3.000 2.250" {
		j.T.Errorf("the mirror has %s", got)
	}
	for _, r := range j.readRows(j.Path("lake/a")) {
		isMapped := strings.Contains("1.500 2.250 3.000 null", string(r["n"]))
		if kind := string(r["__row_kind"]); !isMapped || strings.Contains(kind, "=") {
			j.T.Errorf("a file has the row kind %s with the value %s", kind, r["n"])
		}
	}

	change("INSERT INTO a VALUES (3, 0.0016)")
	j.run(j.run().Exits(65, "").FlagsAfter("decimal places")...).Exits(0, "")
	if got := j.mirror.value("SELECT n FROM a WHERE id = 3"); got != "0.002" {
		j.T.Errorf("the mirror has %s", got)
	}
}

func TestNumbersAsTextWarnOnce(t *testing.T) {
	const warning = "are exported as text"
	j := newJob(t, strings.ReplaceAll(wideTables, "numeric(65,12)", "money"), `{to: "LAKE/{table}/", format: parquet}`)
	j.run().Exits(0, "").Says(warning)

	// Each commit leaves out one of the tables.
	for _, change := range []string{"UPDATE a SET n = 2", "UPDATE b SET n = 2", "UPDATE a SET n = 3"} {
		j.source.exec(change)
		if r := j.run().Exits(0, ""); strings.Contains(r.Err, warning) {
			t.Errorf("%s: the warning is repeated:\n%s", change, r.Err)
		}
	}
}
