//go:build integration

package upserts

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// declaredKeys has, for each column type, two JSON values that are easy to confuse.
var declaredKeys = map[string][2]string{
	"bool":              {"false", "true"},
	"int8":              {"-128", "127"},
	"int16":             {"-32768", "32767"},
	"int32":             {"-2147483648", "2147483647"},
	"int64":             {"9007199254740992", "9007199254740993"},
	"uint8":             {"0", "255"},
	"uint16":            {"0", "65535"},
	"uint32":            {"0", "4294967295"},
	"uint64":            {"18446744073709551614", "18446744073709551615"},
	"float32":           {"0.1", "0.10000001"},
	"float64":           {"0.3", "0.30000000000000004"},
	"decimal(38,2)":     {"9007199254740992.01", "9007199254740992.10"},
	"string":            {`"a"`, `"A"`},
	"binary":            {`"/w=="`, `"/wA="`},
	"uuid":              {`"00000000-0000-0000-0000-00000000000A"`, `"00000000-0000-0000-0000-0000000000aa"`},
	"date":              {`"1969-12-31"`, `"9999-12-31"`},
	"time":              {`"01:02:03"`, `"01:02:03.000001"`},
	"time_ns":           {`"01:02:03"`, `"01:02:03.000001"`},
	"timestamp":         {`"2050-01-02 00:00:00"`, `"2050-01-02 00:00:00.001"`},
	"timestamp_ns":      {`"2050-01-02 00:00:00"`, `"2050-01-02 00:00:00.001"`},
	"timestamptz":       {`"2050-01-02T00:00:00Z"`, `"2050-01-02T00:00:00+01:00"`},
	"timestamptz_ns":    {`"2050-01-02T00:00:00Z"`, `"2050-01-02T00:00:00+01:00"`},
	"json":              {`{"a":1}`, `{"A":1}`},
	"list<string>":      {`["a"]`, `["A"]`},
	"struct<a:string>":  {`{"a":"a"}`, `{"a":"A"}`},
	"map<string,int32>": {`{"a":1}`, `{"A":1}`},
}

// createdKeys loads a new table whose key has columns of the given types, and then updates, moves and deletes its rows.
func createdKeys(t *testing.T, at target, types ...string) {
	f := newFixture(t, at)
	var key, columns []string
	var fields [2]string
	for i, declared := range types {
		name := fmt.Sprint("k", i)
		key = append(key, name)
		columns = append(columns, name+":"+declared)
		for row, value := range declaredKeys[declared] {
			fields[row] += fmt.Sprintf("%q:%s,", name, value)
		}
	}

	creation := ", create_table: true"
	if at.backend == "redis" {
		creation = ", redis: {value: hash}"
	}
	f.WriteFile("job.yaml", fmt.Sprintf(`source: {path: %q, columns: "%s,id:int64"}
sinks: [{to: %q, table: %q, mode: upsert, primary_key: [%s]%s, delete_missing: true}]`,
		f.Path("in.ndjson"), strings.Join(columns, ","), f.url(f.address), f.names[0], strings.Join(key, ","), creation))
	for run, ids := range [][]int64{{1, 2}, {3}} {
		var text string
		for row, id := range ids {
			text += fmt.Sprintf("{%s\"id\":%d}\n", fields[row], id)
		}
		f.WriteFile("in.ndjson", text)
		f.Call(production.Wiring(), "run", f.Path("job.yaml"), "--key", fmt.Sprint(run)).Exits(0, "")
		assertEqual(t, ids, slices.Sorted(slices.Values(f.ids())))
	}
	f.Verify(f.Path("job.yaml"), "--source", "--key", "1")

	changelog := strings.NewReplacer(", delete_missing: true", "", "id:int64", "id:int64,__row_kind:string")
	f.WriteFile("job.yaml", changelog.Replace(f.ReadFile("job.yaml")))
	change := func(kind string, row, id int) string {
		return fmt.Sprintf("{%s\"id\":%d,\"__row_kind\":%q}\n", fields[row], id, kind)
	}
	for run, step := range []struct {
		changes string
		want    []int64
	}{
		{change("update_before", 0, 3) + change("update_after", 1, 4), []int64{4}},
		{change("insert", 0, 5), []int64{4, 5}},
		{change("delete", 0, 5) + change("delete", 1, 4), nil},
	} {
		f.WriteFile("in.ndjson", step.changes)
		f.Call(production.Wiring(), "run", f.Path("job.yaml"), "--key", fmt.Sprint(2+run)).Exits(0, "")
		assertEqual(t, step.want, slices.Sorted(slices.Values(f.ids())))
	}
}

func everyKeyType(t *testing.T, newTarget func(*testing.T) target) {
	t.Parallel()
	keys := [][]string{{"uuid", "string", "binary", "date", "int64", "decimal(38,2)", "json"}}
	for declared := range declaredKeys {
		keys = append(keys, []string{declared})
	}
	for _, types := range keys {
		t.Run(strings.Join(types, " "), func(t *testing.T) {
			t.Parallel()
			createdKeys(t, newTarget(t), types...)
		})
	}
}

func TestPostgresKeyTypes(t *testing.T) {
	everyKeyType(t, func(t *testing.T) target { return postgres(t).target })
}

func TestMySQLKeyTypes(t *testing.T) {
	everyKeyType(t, func(t *testing.T) target { return mysql(t).target })
}

func TestCassandraKeyTypes(t *testing.T) {
	everyKeyType(t, func(t *testing.T) target { return newCassandraTable(t).target() })
}

func TestRedisKeyTypes(t *testing.T) {
	everyKeyType(t, func(t *testing.T) target {
		r := newRedisTable(t)
		at := r.target("hash")
		at.ids = func() (ids []int64) {
			for _, key := range r.Keys(t.Context(), r.id+"*").Val() {
				ids = append(ids, integers(t, []string{r.do("HGET", key, "id")})...)
			}
			return ids
		}
		return at
	})
}

func TestPostgresCountsTheKeysThatItDeletes(t *testing.T) {
	d := newDatabase(t, postgres, `CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2), (3), (4);
		CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
		CREATE TRIGGER keep BEFORE DELETE ON t FOR EACH ROW WHEN (OLD.id = 2) EXECUTE FUNCTION keep()`)
	d.exits(0, d.job("t", "id", "id\n1\n", "--delete-missing")...).Prints("deleted 2 rows")
}

// A copy of a MySQL table has the types of its source.
func TestMySQLOwnKeyTypes(t *testing.T) {
	d, source := newDatabase(t, mysql, "SELECT 1"), mysql(t)
	keys := map[string][2]string{
		"char(3)": {"'a'", "'b'"}, "varchar(768) CHARACTER SET utf8mb4": {"'a'", "'b'"}, "varchar(3000) CHARACTER SET latin1": {"'a'", "'b'"},
		"binary(16)": {"'a'", "x'ff'"}, "varbinary(9)": {"'a'", "x'6100'"}, "enum('a','b')": {"'a'", "'b'"}, "set('a','b')": {"''", "'a,b'"},
		"boolean": {"0", "2"}, "mediumint unsigned": {"0", "16777215"}, "int(5) zerofill": {"1", "2"}, "bit(64)": {"0", "x'ffffffffffffffff'"},
		"float": {"0.1", "0.2"}, "double(9,2)": {"0.11", "0.12"}, "decimal(65,30)": {"1", "1.000000000000000000000000000001"},
		"year": {"1901", "2155"}, "date": {"'2026-01-01'", "'2026-01-02'"}, "time(3)": {"'-100:00:00'", "'00:00:00.001'"},
		"datetime(3)": {"'2026-01-01'", "'2026-01-01 00:00:00.001'"}, "timestamp": {"'2026-01-01'", "'2026-01-02'"},
	}
	if strings.Contains(d.sql("SELECT version()"), "MariaDB") {
		keys["uuid"] = [2]string{"'f81d4fae-7dec-11d0-a765-00a0c91e6bf6'", "'00000000-0000-0000-0000-000000000001'"}
		keys["inet4"] = [2]string{"'10.0.0.1'", "'10.0.0.2'"}
		keys["inet6"] = [2]string{"'::1'", "'::ffff:10.0.0.1'"}
	}
	const inUTC = "SET time_zone = '+00:00';"
	create := inUTC
	change := ""
	query := inUTC
	for declared, values := range keys {
		table := newSchemaName()
		create += fmt.Sprintf("CREATE TABLE %s (id %s PRIMARY KEY, n int); INSERT INTO %[1]s VALUES (%[3]s, 0), (%[4]s, 1);", table, declared, values[0], values[1])
		change += fmt.Sprintf("DELETE FROM %s WHERE n = 0; UPDATE %[1]s SET n = 2;", table)
		query += fmt.Sprintf("SELECT %q, hex(concat(id)), n FROM %s ORDER BY n;", declared, table)
	}
	for _, statements := range []string{create, change} {
		source.sql(statements)
		d.exits(0, "run", "--from", source.url(source.address), "--from-tables", "*", "--to", d.to, "--table", "{table}",
			"--mode", "upsert", "--delete-missing", "--create-table")
		d.assert(query, source.sql(query))
	}
}

func TestPostgresTypeThatCannotBeAKey(t *testing.T) {
	d := newDatabase(t, postgres, "SELECT 1")
	d.exits(64, "run", "--from", d.to, "--query", "SELECT point(1, 2) AS id", "--to", d.to, "--table", d.schema+".t",
		"--mode", "upsert", "--primary-key", "id", "--create-table").Says("point")
	d.assert("SELECT to_regclass('t')", "")
}
