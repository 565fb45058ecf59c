//go:build integration && long && !slim

package changes_test

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

func TestToIcebergMirrorOfEveryType(t *testing.T) {
	columns, values := everyType()
	c := newIcebergCopier(t, mirroringWholeRows+" "+numbersAsText, customTypes+"CREATE TABLE t (id int PRIMARY KEY, "+strings.Join(columns, ", ")+")")
	c.sync()
	for n, row := range values {
		c.from.query(fmt.Sprintf("INSERT INTO t VALUES (%d, %s)", n, strings.Join(row, ", ")))
	}
	c.apply("INSERT INTO t (id, c4, c5) VALUES (9, 'NaN', 'NaN')")
	c.apply("UPDATE t SET id = id + 10", "DELETE FROM t WHERE id = 11")
}

func TestToIcebergMirrorByEveryKey(t *testing.T) {
	columns, values := everyType()
	schema, changes := customTypes, ""
	for i, column := range columns {
		name, declared, _ := strings.Cut(column, " ")
		if declared == "json" || declared == "point" || strings.HasSuffix(declared, "[]") || strings.HasPrefix(declared, "float") {
			continue
		}
		schema += fmt.Sprintf("CREATE TABLE %[1]s (id %s PRIMARY KEY, n int); INSERT INTO %[1]s VALUES (%[3]s, 0), (%s, 1);", name, declared, values[0][i], values[1][i])
		changes += fmt.Sprintf("DELETE FROM %[1]s WHERE n = 1; UPDATE %[1]s SET n = 2;", name)
	}
	c := newIcebergCopier(t, mirroringWholeRows+" "+numbersAsText, schema)
	c.run().Exits(0, "")
	c.apply(changes)
}

func TestToIcebergMirrorKeepsLargeValues(t *testing.T) {
	c := newIcebergCopier(t, mirroringWholeRows, notes+"CREATE TABLE u (id int PRIMARY KEY, n int); INSERT INTO u VALUES (1, 1)")
	c.sync()
	c.sync("ALTER TABLE t REPLICA IDENTITY DEFAULT", "UPDATE t SET n = 0", "ALTER TABLE t REPLICA IDENTITY FULL").Says("lacks a large value")
	c.sync("ALTER TABLE u ADD note text", "UPDATE u SET note = "+large, "UPDATE u SET n = 2")
	c.apply("UPDATE u SET n = 3", "UPDATE t SET id = -id")
}

func TestToIcebergMirrorTakesTheSourcesDefinition(t *testing.T) {
	schema, migration := migrations(onPostgres)
	c := newIcebergCopier(t, mirroringWholeRows, schema)
	c.sync()
	c.LoseState()
	c.sync(migration)
	c.apply("UPDATE types SET id = 3; UPDATE names SET lax = 7; UPDATE moved SET n = 3; DELETE FROM wider WHERE n = 1; UPDATE narrower SET n = 9")
}

func TestToIcebergMirrorFollows(t *testing.T) {
	for name, migration := range map[string]string{
		"added":       "ALTER TABLE t ADD more text; UPDATE t SET more = 'x' WHERE id = 1",
		"default":     "ALTER TABLE t ADD more int NOT NULL DEFAULT 4",
		"renamed":     "ALTER TABLE t RENAME code TO sku",
		"readded":     "ALTER TABLE t DROP code; ALTER TABLE t ADD code date",
		"precision":   "ALTER TABLE t ALTER price TYPE numeric(30, 2); UPDATE t SET price = 1e25 WHERE id = 1",
		"scale":       "ALTER TABLE t ALTER price TYPE numeric(9, 3)",
		"unbounded":   "ALTER TABLE t ALTER price TYPE numeric; UPDATE t SET price = 1.23456 WHERE id = 1",
		"nullable":    "ALTER TABLE t ALTER code DROP NOT NULL; UPDATE t SET code = NULL WHERE id = 1",
		"emptied":     "DELETE FROM t; ALTER TABLE t ALTER price TYPE text",
		"widened key": "ALTER TABLE t ALTER id TYPE bigint",
		"retyped key": "ALTER TABLE t ALTER id TYPE text",
		"renamed key": "ALTER TABLE t RENAME id TO number",
		"other key":   "ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (code)",
		"lost key":    "ALTER TABLE t DROP CONSTRAINT t_pkey, REPLICA IDENTITY FULL; INSERT INTO t TABLE t",
		"new tables":  "CREATE TABLE keyed (id int PRIMARY KEY, s text); CREATE TABLE keyless AS TABLE t",
	} {
		t.Run(name, func(t *testing.T) {
			c := newIcebergCopier(t, mirroringWholeRows, `CREATE TABLE t (id int PRIMARY KEY, n int, code varchar(3) NOT NULL, price numeric(8, 2));
				INSERT INTO t SELECT i, i, i, i FROM generate_series(1, 20) i`)
			c.run().Exits(0, "")
			c.sync("UPDATE t SET price = 9 WHERE n = 4", migration)
			c.sync("UPDATE t SET n = 0 WHERE n = 2; DELETE FROM t WHERE n = 3")
		})
	}
}

func TestToIcebergMirrorDropsAColumnAtTheNextCopy(t *testing.T) {
	c := newIcebergCopier(t, mirroringWholeRows, notes)
	c.sync()
	for _, statement := range []string{"ALTER TABLE t DROP n; INSERT INTO t VALUES (7)", "UPDATE t SET note = '' WHERE id = 1"} {
		c.from.query(statement)
		c.run().Exits(0, "")
		assertCounts(t, c.verify(), "t", 7, 0, 0, 0, 0, 0)
	}
	c.Call(production.Wiring(), c.arguments("run --resync t")...).Exits(0, "")
	c.assertFollowed()
}

func TestToIcebergMirrorWithoutAKey(t *testing.T) {
	c := newIcebergCopier(t, mirroringWholeRows, "CREATE TABLE t (n int, s text); INSERT INTO t VALUES (1, 'a'), (1, 'a'), (2, NULL)")
	c.sync()
	c.apply("INSERT INTO t VALUES (1, 'a')")
	c.sync("UPDATE t SET s = 'b' WHERE n = 2")
	c.python("t", `t.delete("n = 1"); t.append(t.scan().to_arrow())`)
	r := c.verify()
	assertCounts(t, r, "t", 1, 3, 1, 0, 0, 0)
	c.repair(r, 4)
	c.apply("INSERT INTO t VALUES (3); TRUNCATE t; INSERT INTO t VALUES (4)")
	c.sync("ALTER TABLE t ADD PRIMARY KEY (n)")
	c.apply("UPDATE t SET s = 'c'")
}

func TestToIcebergMirrorRecovers(t *testing.T) {
	for name, tables := range map[string]string{"many": "--from-tables public.* --table shop.{table}", "one": "--from-table t --table shop.t"} {
		t.Run(name, func(t *testing.T) {
			c := newIcebergCopier(t, mirroringWholeRows, notes)
			c.flags = strings.Replace(c.flags, "--from-tables public.* --table shop.{table}", tables, 1)
			c.sync()
			c.apply("TRUNCATE t")
			c.apply("INSERT INTO t VALUES (1, 1); TRUNCATE t; INSERT INTO t SELECT i, i FROM generate_series(1, 20) i")
			c.LoseState()
			c.sync().Prints("up to date")
			before := c.python("t", "print(t.current_snapshot().snapshot_id)")
			c.apply("DELETE FROM t WHERE id = 1")
			for _, damage := range []string{"t.manage_snapshots().rollback_to_snapshot(" + before + ").commit()", "catalog.drop_table(name)"} {
				c.python("t", damage)
				c.from.query("UPDATE t SET n = n + 1 WHERE id = 2")
				if name == "one" && strings.Contains(damage, "rollback") { // the job's only position is in doubt
					c.repair(c.run(), 4)
				} else {
					c.run().Exits(0, "")
					c.assertFollowed()
				}
				c.apply("UPDATE t SET n = n + 1 WHERE id = 3")
				c.Call(production.Wiring(), "verify", "copy").Exits(0, "")
			}
			c.apply("DELETE FROM t")
			c.Call(production.Wiring(), "verify", "copy").Exits(0, "")
		})
	}
}

func TestToIcebergMirrorBesideADatabase(t *testing.T) {
	j := newJob(t, ledger, toMirror, `{to: "iceberg+sqlite://LAKE/catalog.db", table: "shop.{table}", mode: upsert, create_table: true,
    partition_by: ["bucket(2, n)"], iceberg: {properties: [format-version=3]}}`)
	j.write(`tables: "public.*"`, "where: n < 100", `select: "id, n, upper(note) AS loud"`)
	j.run().Exits(0, "")
	j.source.exec("UPDATE t SET n = n + 1", "UPDATE t SET n = 100 WHERE id = 1", "DELETE FROM t WHERE id = 2")
	for _, flags := range [][]string{nil, {"--resync", "t"}} {
		j.run(flags...).Exits(0, "")
		assertCounts(t, j.verify(), "t", 3, 0, 0, 0, 0, 0)
		got, err := harness.PyIceberg(map[string]string{"uri": "sqlite:///" + j.Path("lake/catalog.db")}, "shop.t",
			`for r in t.scan().to_arrow().sort_by("id").to_pylist(): print(*r.values())`)
		if got != j.source.value("SELECT id, n, upper(note) FROM t WHERE n < 100 ORDER BY id") || err != nil {
			t.Errorf("the table has %.200s: %v", got, err)
		}
	}
}

func TestToIcebergByCursor(t *testing.T) {
	c := newIcebergCopier(t, byCursor, `CREATE TABLE t (id int PRIMARY KEY, version serial, n int NOT NULL, old int NOT NULL DEFAULT 1);
		INSERT INTO t (id, n) SELECT i, i FROM generate_series(1, 5) i`)
	c.sync()
	c.apply("UPDATE t SET n = 0, version = DEFAULT WHERE id < 3")
	c.sync("ALTER TABLE t ALTER id TYPE bigint, ALTER n DROP NOT NULL, ADD s text", "UPDATE t SET n = NULL, s = 'x', version = DEFAULT WHERE id = 1")
	for _, migration := range []string{"RENAME s TO label", "DROP old", "ALTER n TYPE numeric(20, 2)", "ALTER n TYPE text", "ADD old date"} {
		c.from.query("ALTER TABLE t " + migration + "; UPDATE t SET version = DEFAULT WHERE id = 2")
		c.run().Exits(0, "")
		assertCounts(t, c.verify(), "t", 5, 0, 0, 0, 0, 0)
	}
	c.from.query("DELETE FROM t WHERE id = 5; UPDATE t SET n = 7 WHERE id = 4; UPDATE t SET version = DEFAULT WHERE id = 3")
	assertCounts(t, c.verify(), "t", 2, 0, 0, 1, 1, 1)

	c.from.query("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, version)")
	c.run().Exits(64, "").Says("identifier fields")
	c.python("t", `u = t.update_schema(); u.set_identifier_fields("id", "version"); u.commit()`)
	c.run().Exits(0, "")
	c.from.query("ALTER TABLE t ALTER id TYPE numeric(30); UPDATE t SET version = DEFAULT")
	c.run().Exits(64, "").Says("the key column id")
}

func TestToIcebergFromAChangelog(t *testing.T) {
	c := newIcebergCopier(t, "", "SELECT")
	call := func(command, key string) harness.Result {
		return c.Call(production.Wiring(), append(strings.Fields(command), c.Path("log.yaml"), "--key", key)...)
	}
	c.WriteFile("log.yaml", `source: {path: "`+c.Path("{key}.ndjson")+`"}
sinks: [{to: "env:COPY", table: shop.t, create_table: true, mode: upsert, primary_key: id}]`)
	c.WriteFile("a.ndjson", `{"id": 1, "s": "a", "o": {"x": [1]}}
{"id": 2, "s": "b"}
{"id": 3, "s": "c"}
`)
	c.WriteFile("b.ndjson", `{"id": 1, "s": "x"}
{"id": 2, "__row_kind": "delete"}
{"id": 1, "__row_kind": "update_before"}
{"id": 1, "s": "y", "o": {"x": [2, null]}, "__row_kind": "update_after"}
`)
	call("run", "a").Exits(0, "")
	call("run", "b").Exits(0, "")
	call("verify --source", "a").Exits(0, "")
	call("verify --source", "b").Exits(0, "").Prints("source rows")
	c.python("t", `t.append(pa.Table.from_pylist([{"id": 2}], t.schema().as_arrow()))`)
	if r := call("verify --source", "b"); r.Code != 4 || !strings.Contains(r.Out+r.Err, "key 2 should have been deleted") {
		t.Errorf("exit %d: %s%s", r.Code, r.Out, r.Err)
	}
}

var growthRuns = flag.Int("growth-runs", 200, "runs of TestIcebergGrowth")

// TestIcebergGrowth reports the size of a mirror with the default settings, of which each run changes a few rows.
func TestIcebergGrowth(t *testing.T) {
	c := newIcebergCopier(t, mirroringWholeRows, `CREATE TABLE t (id int PRIMARY KEY, n int, note text);
		INSERT INTO t SELECT i, i, md5(i::text) FROM generate_series(1, 10000) i`)
	c.run().Exits(0, "")
	for n := 1; n <= *growthRuns; n++ {
		start := time.Now()
		c.change()
		if n%200 == 0 {
			t.Log(n, "runs; the last took", time.Since(start).Round(time.Millisecond), "{files bytes}:", c.usage())
		}
	}
	if n := c.usage()["json"].files; n != 11 {
		t.Errorf("the table has %d metadata files", n)
	}
	c.assertFollowed()
}
