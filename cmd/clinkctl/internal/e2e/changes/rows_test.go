//go:build integration

package changes_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

const (
	// plain needs no REPLICA IDENTITY FULL.
	plain = `CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT i, i FROM generate_series(1, 5) i;
		CREATE TABLE u (id int PRIMARY KEY, n int); INSERT INTO u VALUES (1, 1);`
	large = "(SELECT string_agg(md5(i::text || random()), '') FROM generate_series(1, 200) i)"
)

func TestEveryKindOfChange(t *testing.T) {
	j := newJob(t, plain+"CREATE TABLE empty (id int PRIMARY KEY)", toMirror, toMySQL, toFiles)
	j.sync("--verbose").Prints("guarantee: exactly_once")
	j.sync().Prints("up to date")
	j.source.exec("INSERT INTO t VALUES (6, 6)", "UPDATE t SET n = n + 1", "UPDATE t SET id = 10 WHERE id = 1; INSERT INTO t VALUES (1, NULL)",
		"DELETE FROM t WHERE id = 2", "BEGIN; DELETE FROM t; ROLLBACK", "INSERT INTO empty VALUES (1)")
	j.sync()
	j.LoseState()
	j.source.exec("INSERT INTO t VALUES (20, 1); TRUNCATE t, u; INSERT INTO t VALUES (20, 2)", "DELETE FROM empty")
	j.sync()
	j.sync().Prints("up to date")
}

func TestOneTable(t *testing.T) {
	j := newJob(t, `CREATE TABLE "a*" (id int PRIMARY KEY, n int); INSERT INTO "a*" VALUES (1, 1); CREATE TABLE a2 (n int)`,
		`{to: "env:MIRROR", table: copy, mode: upsert, primary_key: id, create_table: true}`, `{to: "LAKE/a/", format: ndjson}`)
	j.write(`table: "a*"`)
	for i, statement := range []string{"SELECT 1", `INSERT INTO "a*" VALUES (2, 2); UPDATE "a*" SET id = 3 WHERE id = 1`, `TRUNCATE "a*"; INSERT INTO "a*" VALUES (4, 4)`, `UPDATE "a*" SET n = 5`} {
		j.source.exec(statement)
		j.run([][]string{nil, {"--resync", "*"}}[i/3]...).Exits(0, "")
		if want := j.source.value(`TABLE "a*" ORDER BY id`); j.mirror.value("TABLE copy ORDER BY id") != want || len(j.replay("a")) != strings.Count(want, "\n")+1 {
			t.Errorf("after %s, the mirror has %q and the lake %q", statement, j.mirror.value("TABLE copy"), j.replay("a"))
		}
	}
}

const customTypes = "CREATE TYPE mood AS ENUM ('sad', 'a b'); CREATE DOMAIN positive AS int CHECK (VALUE > 0); CREATE TYPE pair AS (a int, b text);"

// everyType returns the definitions of the columns c0, c1 and so on, and three rows of literals.
func everyType() (columns []string, values [3][]string) {
	for i, c := range []struct {
		declared string
		values   [3]string
	}{
		{"bool", [3]string{"t", "f", "t"}}, {"int2", [3]string{"-32768", "0", "7"}}, {"int8", [3]string{"-9223372036854775808", "1", "9223372036854775807"}},
		{"oid", [3]string{"4294967295", "0", "1"}}, {"float4", [3]string{"1.17549435e-38", "-0", "0.1"}}, {"float8", [3]string{"0.30000000000000004", "5e-324", "-1.7976931348623157e308"}},
		{"numeric", [3]string{"-0.000012300", "100000000000000000000000000000000000000000", "NaN"}}, {"numeric(30,10)", [3]string{"-12345678901234567890.0123456789", "0", "10000"}},
		{"numeric(5,2)", [3]string{"0.01", "-999.99", "100"}}, {"money", [3]string{"-1234567.89", "0", "0.01"}},
		{"text", [3]string{"", "é\n\t\\\"😀", "NULL"}}, {"char(4)", [3]string{"a", "", "abcd"}}, {"varchar(5)", [3]string{"a ", "", "x"}}, {`"char"`, [3]string{"a", "", "z"}}, {"name", [3]string{"a", "", "z"}},
		{"bytea", [3]string{`\x00ff5c`, "", "abc"}}, {"uuid", [3]string{"00000000-0000-0000-0000-000000000000", "ffffffff-ffff-ffff-ffff-fffffffffffe", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"}},
		{"date", [3]string{"0001-01-01", "9999-12-31", "2026-02-03"}}, {"time", [3]string{"00:00", "23:59:59.999999", "01:02:03.5"}}, {"timetz", [3]string{"01:02+05:30", "00:00Z", "23:00-11"}},
		{"timestamp", [3]string{"0001-01-01", "1999-12-31 23:59:59.999999", "2026-03-29 02:30"}}, {"timestamptz", [3]string{"1880-01-01 00:00Z", "2026-10-25 02:30+02", "1969-12-31 23:59:59.5Z"}},
		{"interval", [3]string{"1 year -2 days 3.5 seconds", "0", "-100 hours"}}, {"json", [3]string{`{"a" : 1.0}`, "null", `"x"`}}, {"jsonb", [3]string{`{"b": [1, 2.50]}`, "[]", "1"}},
		{"inet", [3]string{"10.0.0.1", "::1/64", "10.0.0.0/8"}}, {"bit(3)", [3]string{"101", "000", "111"}}, {"int4range", [3]string{"[1,5)", "empty", "(,)"}}, {"point", [3]string{"(0.1,2)", "(0,0)", "(1e300,1)"}},
		{"mood", [3]string{"sad", "a b", "sad"}}, {"positive", [3]string{"1", "2", "3"}}, {"pair", [3]string{`(1,"a,b")`, "(,)", "(2,x)"}},
		{"int[]", [3]string{"{}", "{1,NULL,-3}", "{0}"}}, {"text[]", [3]string{`{"",NULL,"NULL","a,\"b\\"}`, "{}", "{x}"}}, {"bool[]", [3]string{"{t,f}", "{}", "{NULL}"}},
		{"timestamptz[]", [3]string{`{"2026-01-02 03:04:05+06"}`, "{}", "{NULL}"}}, {"numeric[]", [3]string{"{1.50,NULL}", "{}", "{-1}"}}, {"mood[]", [3]string{`{sad,"a b"}`, "{}", "{NULL}"}},
		{"inet[]", [3]string{"{10.0.0.1,::1,10.0.0.0/8}", "{}", "{NULL}"}}, {"bytea[]", [3]string{`{"\\x00"}`, "{}", `{""}`}}, {"box[]", [3]string{"{(1,1),(0,0);(2,2),(1,1)}", "{}", "{NULL}"}},
		{"char(3)[]", [3]string{`{a,""}`, "{}", "{abc}"}}, {"jsonb[]", [3]string{`{"{\"a\": 1}"}`, "{}", "{1}"}}, {"money[]", [3]string{"{1234.5}", "{}", "{-1}"}},
	} {
		columns = append(columns, fmt.Sprintf("c%d %s", i, c.declared))
		for n, value := range c.values {
			values[n] = append(values[n], "'"+value+"'")
		}
	}
	return columns, values
}

// numbersAsText is the flag for a test of numbers that no decimal holds.
const numbersAsText = "--set=source.type_map.numeric=string"

func TestValuesEqualASnapshot(t *testing.T) {
	columns, values := everyType()
	j := newJob(t, customTypes+"CREATE TABLE t (id int PRIMARY KEY, "+strings.Join(columns, ", ")+"); ALTER TABLE t REPLICA IDENTITY FULL", toFiles)
	j.reading = []string{numbersAsText}
	for _, setting := range []string{"DateStyle = 'SQL, DMY'", "extra_float_digits = 0", "TimeZone = 'Europe/Amsterdam'", "IntervalStyle = sql_standard", "bytea_output = escape"} {
		j.source.exec("ALTER DATABASE " + j.source.name + " SET " + setting)
	}
	j.sync(j.reading...)
	for n, row := range values {
		j.source.exec(fmt.Sprintf("INSERT INTO t VALUES (%d, %s)", n, strings.Join(row, ", ")))
	}
	j.source.exec("INSERT INTO t (id) VALUES (9)")
	j.sync(j.reading...)
}

func TestMirrorsKeepLargeValues(t *testing.T) {
	j := newJob(t, "CREATE TABLE t (id int PRIMARY KEY, n int, a text NOT NULL, b text); INSERT INTO t SELECT i, 0, "+large+", "+large+" FROM generate_series(1, 6) i", toMirror, toMySQL)
	j.sync()
	j.source.exec("UPDATE t SET n = 1", "UPDATE t SET a = 'short' WHERE id = 1", "UPDATE t SET id = 12 WHERE id = 2", "UPDATE t SET b = NULL WHERE id = 3",
		"DELETE FROM t WHERE id = 4; INSERT INTO t VALUES (4, 0, "+large+", "+large+")", "UPDATE t SET n = 2", "UPDATE t SET id = 2 WHERE id = 5", "UPDATE t SET b = "+large+" WHERE id = 2")
	j.sync()

	j.mirror.exec("DELETE FROM t WHERE id = 6")
	j.source.exec("UPDATE t SET n = 3")
	j.repair(65, "the log lacks its large values")
}

func TestWholeRowsNeedTheFullIdentity(t *testing.T) {
	j := newJob(t, "CREATE TABLE t (id int PRIMARY KEY, n int, b text); INSERT INTO t VALUES (1, 0, "+large+")", toFiles)
	_, statement, _ := strings.Cut(j.run().Exits(64, "").Err, "have its owner run: ")
	if j.slots() != "" {
		t.Errorf("the slot %s was created", j.slots())
	}
	j.source.exec(statement)
	j.sync()
	j.source.exec("UPDATE t SET n = 1", "UPDATE t SET id = 2")
	j.sync()

	j.source.exec("ALTER TABLE t REPLICA IDENTITY DEFAULT", "UPDATE t SET n = 2", statement)
	j.repair(4, "the log lacks a large value of column b")
}

func TestFilterAndSelect(t *testing.T) {
	j := newJob(t, "CREATE TABLE t (id int PRIMARY KEY, n int, secret text); INSERT INTO t SELECT i, i, 'x' FROM generate_series(1, 6) i", toMirror)
	write := func(where string) { j.write(`tables: t`, "where: "+where, `select: "id, n * 2 AS twice"`) }
	check := func(where string) {
		t.Helper()
		j.run().Exits(0, "")
		if got, want := j.mirror.value("TABLE t ORDER BY id"), j.source.value("SELECT id, n * 2 FROM t WHERE "+where+" ORDER BY id"); got != want {
			t.Errorf("the mirror has %q, want %q", got, want)
		}
	}
	write("n > 3")
	j.run().Exits(64, "").Says("previous value of column n")
	j.source.exec("ALTER TABLE t REPLICA IDENTITY FULL")
	for _, statement := range []string{"SELECT 1", "UPDATE t SET n = 7 - n", "UPDATE t SET id = id + 10; UPDATE t SET n = NULL WHERE id = 11; DELETE FROM t WHERE id = 12", "TRUNCATE t; INSERT INTO t VALUES (1, 9), (2, 0)"} {
		j.source.exec(statement)
		check("n > 3")
	}
	write("n < 3")
	check("n < 3")
}

func TestEditedFilterOfChangeFilesNeedsACopy(t *testing.T) {
	j := newJob(t, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2), (3)", toFiles)
	j.write(`tables: t`, "where: id > 2")
	j.run().Exits(0, "")

	j.write(`tables: t`, "where: id > 1")
	r := j.run().Says("its filter has changed", "--resync")
	if r.Code != 4 {
		t.Errorf("exit %d, want 4", r.Code)
	}
	j.run("--resync", "t").Exits(0, "")
	j.run().Exits(0, "")
}

const shop = `CREATE TABLE customers (id int PRIMARY KEY, email varchar(40) UNIQUE, boss int, FOREIGN KEY (boss) REFERENCES customers (id) ON DELETE SET NULL);
	CREATE TABLE a_orders (id int PRIMARY KEY, customer int NOT NULL, FOREIGN KEY (customer) REFERENCES customers (id) ON DELETE CASCADE ON UPDATE CASCADE);
	CREATE TABLE a_a_items (id int PRIMARY KEY, parent int NOT NULL, FOREIGN KEY (parent) REFERENCES a_orders (id) ON DELETE CASCADE);`

func TestForeignKeysAtTheMirrors(t *testing.T) {
	j := newJob(t, shop+`INSERT INTO customers VALUES (1, 'a', 3), (2, 'b', NULL), (3, 'c', NULL), (4, 'd', NULL);
		INSERT INTO a_orders VALUES (1, 1), (2, 2), (3, 3); INSERT INTO a_a_items VALUES (1, 1), (2, 2), (3, 3)`, toMirror, toMySQL)
	j.mirror.exec(shop)
	j.execMySQL(shop)
	j.sync()
	j.source.exec("UPDATE a_orders SET customer = 4 WHERE id = 2", "DELETE FROM customers WHERE id = 2", // the order and its item stay
		"UPDATE customers SET email = 'x' WHERE id = 1; UPDATE customers SET email = 'a' WHERE id = 4; UPDATE customers SET email = 'd' WHERE id = 1",
		"INSERT INTO customers VALUES (5, 'b', 1); INSERT INTO a_orders VALUES (5, 5); INSERT INTO a_a_items VALUES (5, 5)",
		"UPDATE customers SET id = 40 WHERE id = 4", "DELETE FROM customers WHERE id = 3")
	j.sync()

	j.source.exec("ALTER TABLE customers ADD note int DEFAULT 1 + 0 * random()")
	j.write(`tables: "public.*"`, "on_schema_change: add")
	j.sync().Says("has a foreign key to that of public.customers")
	j.source.exec("TRUNCATE customers CASCADE")
	j.sync()
}

func TestBacklogIsCommittedInSteps(t *testing.T) {
	j := newJob(t, plain, toMirror, toFiles)
	j.sync()
	for i := range 6 {
		j.source.exec(fmt.Sprintf("INSERT INTO t SELECT i, i FROM generate_series(%d, %[1]d + 39) i; UPDATE u SET n = n + 40", 100+40*i))
	}
	if r := j.sync("--step-bytes", "2KiB").Prints("246 rows"); strings.Count(r.Err, "committed a step") < 2 {
		t.Errorf("too few steps: %s", r.Err)
	}
}

func TestManualGivesTheCurrentRows(t *testing.T) {
	manual, err := os.ReadFile("../../../../../docs/guides/change-files.md")
	must(t, err)
	_, query, _ := strings.Cut(string(manual), "cat > current.sql <<'EOF'\n")
	query, _, _ = strings.Cut(query, "EOF\n")
	j := newJob(t, plain, `{to: "env:MIRROR", table: changes, create_table: true}`)
	j.write("table: t")
	for i, statement := range []string{"SELECT 1", "UPDATE t SET id = 9 WHERE id = 1; UPDATE t SET n = 0; DELETE FROM t WHERE id = 2", "DELETE FROM t WHERE id = 3",
		"INSERT INTO t VALUES (7, 7); TRUNCATE t; INSERT INTO t VALUES (4, 8)"} {
		j.source.exec(statement)
		j.run(map[int][]string{2: {"--resync", "t"}}[i]...).Exits(0, "")
		if got, want := j.mirror.value("SELECT id, q.n FROM ("+query+") q (id, n) ORDER BY id"), j.source.value("TABLE t ORDER BY id"); got != want {
			t.Errorf("after %s, the query returns %q, want %q", statement, got, want)
		}
	}
}

func TestMirrorsThatWouldDiverge(t *testing.T) {
	j := newJob(t, "CREATE TABLE t (id varchar(9) PRIMARY KEY, n int); INSERT INTO t VALUES ('a', 1), ('A', 2), ('a ', 3)", toMirror, toMySQL)
	j.mirror.exec(`CREATE TABLE t (id varchar(9) PRIMARY KEY, n int); CREATE FUNCTION bump() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.n = 0; RETURN NEW; END';
		CREATE TRIGGER bump BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION bump()`)
	j.execMySQL("CREATE TABLE t (id varchar(9) PRIMARY KEY, n int); CREATE TRIGGER bump BEFORE INSERT ON t FOR EACH ROW SET NEW.n = 0")
	_, statement, _ := strings.Cut(j.run().Exits(64, "").Err, "have its owner run: ")
	statement, _, _ = strings.Cut(statement, "\n")
	j.mirror.exec(statement)
	j.run().Exits(64, "").Says("can merge rows")
	j.execMySQL("ALTER TABLE t MODIFY id varchar(9) COLLATE utf8mb4_bin") // ignores trailing spaces
	j.run().Exits(64, "").Says("can merge rows")
	j.execMySQL("ALTER TABLE t MODIFY id varchar(9) COLLATE utf8mb4_nopad_bin")
	j.run().Exits(64, "").Says("has the trigger `bump`")
	j.execMySQL("DROP TRIGGER bump")
	j.sync()
	j.source.exec("ALTER TABLE t DROP CONSTRAINT t_pkey")
	j.run().Exits(64, "").Says("removed a table from the publication")
	j.source.exec("CREATE TABLE u (id int PRIMARY KEY)")
	j.run("--exclude-tables", "t").Exits(0, "")
	j.source.exec("UPDATE t SET n = 0")
}
