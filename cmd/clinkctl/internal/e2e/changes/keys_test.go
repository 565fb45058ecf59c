//go:build integration

package changes_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// keyType is the type of a key column, with three values that are easy to confuse.
type keyType struct {
	name, declared string
	values         [3]string
	inMySQL        string // the second value, if MySQL spells it differently
}

var keyTypes = []keyType{
	{"uuid", "uuid", [3]string{"00000000-0000-0000-0000-00000000000a", "ffffffff-0000-0000-0000-00000000000a", "00000000-0000-0000-0000-0000000000aa"}, ""},
	{"text", "text", [3]string{"a", "A", "a "}, ""},
	{"varchar", "varchar(2000)", [3]string{"e", "é", ""}, ""},
	{"char", "char(3)", [3]string{"a", "A", "á"}, "A  "},
	{"bytea", "bytea", [3]string{`\x61`, `\x6100`, `\xff`}, "a\x00"},
	{"smallint", "smallint", [3]string{"0", "-32768", "32767"}, ""},
	{"int", "int", [3]string{"0", "-2147483648", "2147483647"}, ""},
	{"bigint", "bigint", [3]string{"9007199254740992", "9007199254740993", "-1"}, ""},
	{"oid", "oid", [3]string{"0", "4294967295", "1"}, ""},
	{"decimal", "numeric(30, 2)", [3]string{"9007199254740992.01", "9007199254740992.02", "0"}, ""},
	{"numeric", "numeric", [3]string{"1.5", "1.500000000000000000001", "NaN"}, ""},
	{"real", "real", [3]string{"0.1", "0.5", "0.50000006"}, ""},
	{"double", "float8", [3]string{"0.3", "0.30000000000000004", "1e300"}, ""},
	{"money", "money", [3]string{"1", "$1.01", "-1"}, ""},
	{"date", "date", [3]string{"1000-01-01", "2026-01-02", "9999-12-31"}, ""},
	{"time", "time", [3]string{"01:02:03", "01:02:03.000001", "00:00:00"}, ""},
	{"timetz", "timetz", [3]string{"01:00:00+00", "02:00:00+01", "01:00:00+01"}, ""},
	{"timestamp", "timestamp", [3]string{"2026-01-02", "2026-01-02 00:00:00.000001", "1900-01-01"}, ""},
	{"timestamptz", "timestamptz", [3]string{"2050-01-02 00:00Z", "2050-01-02 00:00+01", "1900-01-01 00:00Z"}, "2050-01-01 23:00:00.000000"},
	{"interval", "interval", [3]string{"1 day", "1 mon", "-1 day"}, ""},
	{"enum", "mood", [3]string{"ok", "OK", "ok "}, ""},
	{"domain", "identifier", [3]string{"00000000-0000-0000-0000-000000000001", "00000000-0000-0000-0000-000000000002", "00000000-0000-0000-0000-000000000003"}, ""},
	{"inet", "inet", [3]string{"10.0.0.1", "10.0.0.1/8", "::1"}, ""},
	{"macaddr", "macaddr", [3]string{"00:00:00:00:00:0a", "00:00:00:00:00:0b", "00:00:00:00:00:0c"}, ""},
	{"bit", "varbit", [3]string{"1", "01", "10"}, ""},
	{"range", "int4range", [3]string{"[1,2)", "[1,3)", "empty"}, ""},
	{"jsonb", "jsonb", [3]string{`{"a": 1}`, `{"A": 1}`, "[]"}, ""},
	{"array", "text[]", [3]string{"{a}", "{A}", "{}"}, `["A"]`},
	{"record", "pair", [3]string{"(1,a)", "(1,A)", "(1,)"}, ""},
}

// keyTables has a table k_NAME for each key type, and two whose keys have several columns.
func keyTables() string {
	statements := `CREATE TYPE mood AS ENUM ('ok', 'OK', 'ok '); CREATE DOMAIN identifier AS uuid; CREATE TYPE pair AS (n int, s text);
		CREATE TABLE flags (a bool, b bool, n int, PRIMARY KEY (a, b)); INSERT INTO flags VALUES (false, false, 0), (false, true, 1), (true, false, 2);
		CREATE TABLE mixed (u uuid, s text, b bytea, d date, i bigint, n int, PRIMARY KEY (u, s, b, d, i));
		INSERT INTO mixed SELECT md5('')::uuid, (ARRAY['a', 'A', 'a '])[n + 1], '', '2026-01-02', 1, n FROM generate_series(0, 2) n;`
	for _, k := range keyTypes {
		statements += fmt.Sprintf("CREATE TABLE k_%s (id %s PRIMARY KEY, n int); INSERT INTO k_%[1]s VALUES ('%[3]s', 0), ('%[4]s', 1), ('%[5]s', 2);",
			k.name, k.declared, k.values[0], k.values[1], k.values[2])
	}
	return statements
}

func (j *job) assertMySQL(query, want string) {
	j.T.Helper()
	var got string
	must(j.T, j.mysql.QueryRow(query).Scan(&got))
	if got != want {
		j.T.Errorf("%s: got %q, want %q", query, got, want)
	}
}

func TestEveryKeyType(t *testing.T) {
	tables := []string{"flags", "mixed"}
	for _, k := range keyTypes {
		tables = append(tables, "k_"+k.name)
	}
	for name, run := range map[string]func(j *job){
		"mirror": func(j *job) { j.run().Exits(0, "") },
		"upsert": func(j *job) {
			for _, to := range []string{"MIRROR", "MYSQL"} {
				j.Call(production.Wiring(), "run", "--name", strings.ToLower(to), "--from", "env:SOURCE", "--from-tables", "public.*",
					"--to", "env:"+to, "--table", "{table}", "--mode", "upsert", "--delete-missing", "--create-table").Exits(0, "")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			j := newJob(t, keyTables(), toMirror, toMySQL)
			load := func(numbers string) {
				t.Helper()
				run(j)
				var rows []string
				for _, table := range tables {
					j.assertMySQL("SELECT group_concat(n ORDER BY n) FROM "+table, numbers)
					rows = append(rows, "SELECT t::text FROM "+table+" t")
				}
				query := strings.Join(rows, " UNION ALL ") + " ORDER BY 1"
				if got, want := j.mirror.value(query), j.source.value(query); got != want {
					t.Errorf("PostgreSQL has\n%s\nwant\n%s", got, want)
				}
			}
			load("0,1,2")

			var changes string
			for _, table := range tables {
				changes += fmt.Sprintf("DELETE FROM %s WHERE n = 0; UPDATE %[1]s SET n = 10 WHERE n = 1;", table)
			}
			for _, k := range keyTypes {
				changes += fmt.Sprintf("UPDATE k_%s SET id = '%s' WHERE n = 2;", k.name, k.values[0])
			}
			j.source.exec(changes)
			load("2,10")
			for _, k := range keyTypes {
				j.assertMySQL("SELECT id FROM k_"+k.name+" WHERE n = 10", cmp.Or(k.inMySQL, k.values[1]))
			}
		})
	}
}

// No collation merges two UUIDs, but text in the same column can differ in case alone.
func TestKeyColumnThatIgnoresCase(t *testing.T) {
	j := newJob(t, "CREATE TABLE t (id uuid PRIMARY KEY); INSERT INTO t VALUES (gen_random_uuid())", toMySQL)
	j.execMySQL("CREATE TABLE t (id char(36) PRIMARY KEY) CHARACTER SET utf8mb4")
	j.sync()
	j.source.exec("ALTER TABLE t ALTER id TYPE text", "INSERT INTO t VALUES ('a'), ('A')")
	j.run().Exits(64, "").Says("can merge rows")
}
