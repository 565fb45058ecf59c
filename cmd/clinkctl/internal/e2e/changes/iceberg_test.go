//go:build integration && !slim

package changes_test

import (
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

const mirroringWholeRows = mirroring + " --set set_replica_identity=true"

// icebergCopier is a copier from PostgreSQL to the namespace shop of an Iceberg catalog.
type icebergCopier struct{ *copier }

func newIcebergCopier(t *testing.T, mode, schema string) icebergCopier {
	if os.Getenv("CLINKCTL_TEST_PYTHON") == "" {
		t.Skip("needs pyiceberg; see scripts/test.d/stages/iceberg.sh")
	}
	t.Parallel()
	c := &copier{Workspace: harness.NewWorkspace(t), from: newSide(t, onPostgres)}
	c.flags = "--from-tables public.* --table shop.{table} --create-table --on-schema-change follow " + mode
	c.Env["SOURCE"], c.Env["COPY"] = c.from.url, "iceberg+sqlite://"+c.Path("lake/catalog.db")
	c.from.query(schema)
	return icebergCopier{c}
}

func (c icebergCopier) pythonIn(w *harness.Workspace, table, code string) string {
	c.T.Helper()
	out, err := harness.PyIceberg(map[string]string{"uri": "sqlite:///" + w.Path("lake/catalog.db")}, "shop."+table, code)
	must(c.T, err)
	return out
}

func (c icebergCopier) python(table, code string) string {
	c.T.Helper()
	return c.pythonIn(c.Workspace, table, code)
}

// printTables prints the definition and the rows of every table. It hashes long values.
const printTables = `
for name in sorted(catalog.list_tables("shop")):
    t = catalog.load_table(name)
    print(name, "key", sorted(t.schema().identifier_field_names()))
    for f in sorted(t.schema().fields, key=lambda f: f.name):
        print(name, f.name, f.field_type, f.required)
    rows = [sorted((k, repr(v) if len(repr(v)) < 200 else hash(repr(v))) for k, v in r.items()) for r in t.scan().to_arrow().to_pylist()]
    print(*sorted(map(str, rows)), sep="\n")
`

// assertFollowed checks that pyiceberg finds the tables equal to a first copy, and that verify agrees.
func (c icebergCopier) assertFollowed() {
	c.T.Helper()
	w := harness.NewWorkspace(c.T)
	firstCopy := []string{"run", "--from", c.from.url, "--from-tables", "*", "--to", "iceberg+sqlite://" + w.Path("lake/catalog.db"),
		"--table", "shop.{table}", "--mode", "replace"}
	if strings.Contains(c.flags, numbersAsText) {
		firstCopy = append(firstCopy, numbersAsText)
	}
	w.Call(production.Wiring(), firstCopy...).Exits(0, "")
	if diff := cmp.Diff(c.pythonIn(w, "t", printTables), c.python("t", printTables)); diff != "" {
		c.T.Fatalf("tables (-first copy +followed):\n%s", diff)
	}
	assertSettled(c.T, c.verify().Exits(0, ""))
}

// sync changes the source, which must not count as a difference, runs the job and checks the tables.
func (c icebergCopier) sync(statements ...string) harness.Result {
	c.T.Helper()
	c.from.pg.exec(statements...)
	if c.night > 0 {
		assertNoDifference(c.T, c.verify())
	}
	r := c.run().Exits(0, "")
	c.assertFollowed()
	return r
}

// apply is sync for changes that must need neither a copy nor an altered table.
func (c icebergCopier) apply(statements ...string) {
	c.T.Helper()
	if r := c.sync(statements...); strings.Contains(r.Err, "level=WARN") {
		c.T.Errorf("a night without a migration: %s", r.Err)
	}
}

// repair runs the command that a failure suggests.
func (c icebergCopier) repair(r harness.Result, code int) {
	c.T.Helper()
	j := &job{Workspace: c.Workspace}
	j.shell(j.suggestion(r, code)).Exits(0, "")
	c.assertFollowed()
}

const notes = `CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL, note text); INSERT INTO t SELECT i, i, ` + large + ` FROM generate_series(1, 6) i;`

func TestIcebergMirror(t *testing.T) {
	c := newIcebergCopier(t, mirroring, notes)
	c.run().Exits(64, "").Says("REPLICA IDENTITY FULL")
	c.flags += " --set set_replica_identity=true"
	c.run("--verbose").Exits(0, "").Prints("guarantee: exactly_once")
	c.apply("INSERT INTO t VALUES (7, 7)", "UPDATE t SET n = n + 1", "UPDATE t SET id = 10 WHERE id = 1", "DELETE FROM t WHERE id = 2")
	c.LoseState()
	c.sync("ALTER TABLE t RENAME note TO remark; ALTER TABLE t ALTER n TYPE text")

	c.python("t", `t.delete("id in (3, 4)"); t.append(t.scan("id = 5").to_arrow())
t.append(pa.Table.from_pylist([{"id": 4, "n": "5"}, {"id": 99, "n": ""}], t.schema().as_arrow()))`)
	c.from.query("UPDATE t SET n = 'pending' WHERE id = 6")
	r := c.verify()
	assertCounts(t, r, "t", 2, 1, 1, 2, 1, 0)
	c.repair(r, 4)
	c.Call(production.Wiring(), "verify", "copy", "--deep").Exits(0, "")
}

func TestIcebergMigrations(t *testing.T) {
	c := newIcebergCopier(t, mirroringWholeRows, mixedCase+`CREATE TABLE s (id int PRIMARY KEY, ssn int NOT NULL); INSERT INTO s VALUES (1, 1);
		CREATE TABLE b (id int PRIMARY KEY, until timestamptz, price numeric(8, 2), list int[]); INSERT INTO b VALUES (1)`)
	c.run().Exits(0, "")
	c.from.query(caseMigrations[0] + "; INSERT INTO b VALUES (2, 'infinity'); DELETE FROM b WHERE id = 2")
	c.run().Exits(0, "").Says("its log has a change that cannot be exported")
	c.from.query(caseMigrations[1] + "; ALTER TABLE s DROP ssn")
	assertNoCopy(t, c.run())
	c.from.query("INSERT INTO s VALUES (2); UPDATE u SET username = 3")
	assertNoWarning(t, c.run())

	c.flags += " " + postponing
	for _, change := range []string{"until = 'infinity'", "until = '12000-01-01'", "until = NULL, price = 'NaN'", "price = 1, list = '{{1}}'"} {
		c.from.query("UPDATE t SET username = username + 1; UPDATE b SET " + change)
		obstacles{{table: "b"}}.assertPostponed(t, c.run().Prints("exported"))
	}
	c.from.query("UPDATE b SET list = NULL")
	c.run().Exits(0, "")
	c.assertFollowed()
}

func TestIcebergKeys(t *testing.T) {
	c := newIcebergCopier(t, mirroringWholeRows, `CREATE TABLE t (id int NOT NULL, note text); CREATE UNIQUE INDEX i ON t (id); ALTER TABLE t REPLICA IDENTITY USING INDEX i;
		CREATE TABLE place (lat float8 PRIMARY KEY, id int NOT NULL UNIQUE); CREATE TABLE point (lat float8 PRIMARY KEY, id int NOT NULL);
		INSERT INTO t VALUES (1), (2); INSERT INTO place VALUES (1, 1), (2, 2); INSERT INTO point TABLE place`)
	c.run().Exits(0, "")
	c.from.query("DELETE FROM t WHERE id = 1; UPDATE place SET id = 3 WHERE id = 1; INSERT INTO point VALUES (3, 3)")
	assertNoCopy(t, c.run())
	c.from.query("DELETE FROM point WHERE id = 1")
	c.run().Exits(0, "").Says("it has no key by which")
	c.verify().Exits(0, "")
	c.under("fail")
	c.from.query("CREATE UNIQUE INDEX ON point (id)")
	c.run().Exits(0, "")
	c.from.query("DELETE FROM point WHERE id = 2")
	assertNoCopy(t, c.run())
	assertSettled(t, c.verify().Exits(0, ""))
}

func TestIcebergPostponesWithoutALog(t *testing.T) {
	for name, mode := range map[string]string{"replace": replacing, "cursor": "--mode upsert --incremental cursor --cursor id --lag 0s"} {
		t.Run(name, func(t *testing.T) {
			c := newIcebergCopier(t, mode+" "+postponing, `CREATE TABLE t (id int PRIMARY KEY, "userName" int); INSERT INTO t VALUES (1, 1);
				CREATE TABLE point (lat float8 PRIMARY KEY, id int NOT NULL); INSERT INTO point VALUES (1, 1);
				CREATE TABLE b (id int PRIMARY KEY, until date); INSERT INTO b VALUES (1, 'infinity')`)
			obstacles{{table: "b"}}.assertPostponed(t, c.run().Prints("exported"))
			c.from.query(`UPDATE b SET until = NULL; ALTER TABLE t RENAME "userName" TO username; INSERT INTO t VALUES (2, 2)`)
			c.run().Exits(0, "")
			if got := c.python("t", `print(sorted(t.scan().to_arrow()["username"].to_pylist()))`); strings.TrimSpace(got) != "[1, 2]" {
				t.Errorf("the renamed column has %s", got)
			}
		})
	}
}
