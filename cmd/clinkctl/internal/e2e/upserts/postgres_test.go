//go:build integration

package upserts

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func postgres(t *testing.T) sqlServer {
	at := target{backend: "postgres", address: service(t, "POSTGRES"), url: func(address string) string {
		return "postgres://clink:" + password + "@" + address + "/postgres?sslmode=disable"
	}}
	return newSQLServer(t, at, newSchemaName(), "SET timezone = UTC; SET datestyle = ISO; SET search_path = ",
		service(t, "POSTGRES_CLIENT"), "-XAtq", "-d", at.url(at.address)+"&client_encoding=UTF8", "-c")
}

func TestPostgres(t *testing.T) {
	sqlSuite(t, postgres, `CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level1', deterministic = false);
		CREATE TABLE t (k text COLLATE caseless PRIMARY KEY, v int)`)
}

func TestPostgresTLS(t *testing.T) {
	d := newDatabase(t, postgres, "CREATE TABLE t (id int PRIMARY KEY)")
	d.checkTLS(strings.Replace(d.to, "disable", "verify-full&sslrootcert=", 1), service(t, "POSTGRES_DIR"))
}

func TestPostgresTypes(t *testing.T) {
	d := newDatabase(t, postgres, `CREATE TYPE mood AS ENUM ('ok'); CREATE DOMAIN positive AS int CHECK (VALUE > 0);
		CREATE TABLE own (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, m mood, p positive, a varchar(2)[], b bit(3), d date, i inet)`)
	d.exits(0, d.job("t", "id", allTypes, "--columns", allColumns, "--create-table")...)
	d.verifySource("t", "columns: '"+allColumns+"'")
	d.assert("SELECT * FROM t WHERE s = ''", `18446744073709551615|t|0.1|1e+300|-1.50|2026-01-02|03:04:05.000006|2026-01-02 03:04:05.000006|`+
		`2050-01-02 02:04:05.000006+00|00000000-0000-0000-0000-00000000000a|[1]|{2}||\xff00`)
	const good = "id,m,p,a,b,d,i\n7,ok,1,{ab},101,infinity,::1\n"
	d.exits(0, d.job("own", "id", good)...)
	d.verifySource("own", "")
	for row, column := range map[string]string{"1,sad,,,,,": "m", "1,,0,,,,": "p", "1,,,{abc},,,": "a", "1,,,,1010,,": "b"} {
		d.exits(65, d.job("own", "id", good+row+"\n", keepTypes)...).Says("in.csv:3: column " + column)
	}
	d.assert("SELECT * FROM own", "7|ok|1|{ab}|101|infinity|::1")
}

func TestPostgresReplaceWaitsForUpsert(t *testing.T) {
	d := newDatabase(t, postgres, "CREATE TABLE t (id text PRIMARY KEY)")
	d.to = d.url(d.proxy.Addr)
	d.killAt("second-row", d.job("t", "id", "id\nfirst-row\nsecond-row\n", d.batchRows(1))...)
	replace := d.job("t", "", "id\nnew\n", "--mode=replace", "--state", d.Path("other"))
	d.exits(5, replace...).Says("has not finished its upserts")
	d.exits(0, "resume")
	d.exits(0, replace...)
	d.assert("SELECT id FROM t", "new")
}

func TestPostgresEvidenceWithoutPrivileges(t *testing.T) {
	d := newDatabase(t, postgres, "CREATE TABLE t (id int)")
	d.exits(0, d.job("t", "", "id\n1\n")...)
	d.sql(fmt.Sprintf("CREATE ROLE %s LOGIN PASSWORD '%s'; GRANT USAGE ON SCHEMA %[1]s TO %[1]s; GRANT SELECT ON clinkctl_metadata TO %[1]s", d.schema, password))
	d.to = strings.Replace(d.to, "clink:", d.schema+":", 1)
	d.assertEvidence("present, unverifiable")
	d.sql("GRANT SELECT (id) ON t TO " + d.schema)
	d.assertEvidence("present, rows")
	d.sql("ALTER TABLE t ENABLE ROW LEVEL SECURITY")
	d.assertEvidence("present, unverifiable")
	d.sql("DROP TABLE t")
	d.assertEvidence("dropped, empty")
}

func TestPostgresCountsTheKeysThatItDeletes(t *testing.T) {
	d := newDatabase(t, postgres, `CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2), (3), (4);
		CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
		CREATE TRIGGER keep BEFORE DELETE ON t FOR EACH ROW WHEN (OLD.id = 2) EXECUTE FUNCTION keep()`)
	d.exits(0, d.job("t", "id", "id\n1\n", "--delete-missing")...).Prints("deleted 2 rows")
}

func TestPostgresTypeThatCannotBeAKey(t *testing.T) {
	d := newDatabase(t, postgres, "SELECT 1")
	d.exits(64, "run", "--from", d.to, "--query", "SELECT point(1, 2) AS id", "--to", d.to, "--table", d.schema+".t",
		"--mode", "upsert", "--primary-key", "id", "--create-table").Says("point")
	d.assert("SELECT to_regclass('t')", "")
}

func TestPostgresRejectsViolations(t *testing.T) {
	d := newDatabase(t, postgres, "CREATE TABLE t (id int PRIMARY KEY, v int CONSTRAINT positive CHECK (v > 0), pad text)")
	var csv strings.Builder
	csv.WriteString("id,v,pad\n0,-1,\n")
	for id := 1; id <= 3000; id++ { // several blocks
		fmt.Fprintf(&csv, "%d,1,%0300d\n", id, 0)
	}
	csv.WriteString("1,2,\n")
	d.exits(65, d.sifting("", csv.String(), "--max-rejects=1")...).Says("max-rejects is 1")
	d.exits(65, d.sifting("", "id,v\n1,-1\n2,x\n")...).Says("in.csv:3: column v")
	d.exits(0, d.sifting("", csv.String())...)
	d.assertRejected("2 3003")
	files, _ := filepath.Glob(d.Path("bad") + "/*.ndjson")
	if data, err := os.ReadFile(files[0]); err != nil || !strings.Contains(string(data), "positive") || !strings.Contains(string(data), `"raw":"0,-1,"`) {
		t.Errorf("the rejects are %s, %v", data, err)
	}
	d.verifyPrints("job", "refused 2 rows")

	d.clearRejects()
	d.exits(4, d.sifting("", "id,v\n1,-1\n2,x\n", "--mode=replace", "--on-bad-row=reject")...)
	d.assertRejected("2 3")
	d.assert("SELECT count(*), sum(v) FROM t", "3000|3000") // no row was left to replace them with
}
