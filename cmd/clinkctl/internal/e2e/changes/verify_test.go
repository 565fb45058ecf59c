//go:build integration

package changes_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline/command/verify"
)

func (j *job) hasMirror() bool { return j.Env["MIRROR"]+j.Env["MYSQL"] != "" }

func (j *job) verify(flags ...string) harness.Result {
	return j.call("verify", append([]string{"--source", "--json"}, flags...)...)
}

func (c *copier) verify() harness.Result {
	return c.Call(production.Wiring(), c.arguments("verify --source --json")...)
}

func verification(t *testing.T, r harness.Result) (v verify.Verification) {
	t.Helper()
	if err := json.Unmarshal([]byte(r.Out), &v); err != nil || len(v.Tables) == 0 {
		t.Fatalf("no tables were compared: %s%s", r.Out, r.Err)
	}
	return v
}

// assertNoDifference checks a comparison before a run. It may skip the tables that the run is going to
// alter or copy, which makes it exit 4.
func assertNoDifference(t *testing.T, r harness.Result) {
	t.Helper()
	if r.Code == 0 {
		return
	}

	var report struct{ Verdict health.Verdict }
	must(t, json.Unmarshal([]byte(r.Exits(4, "").Out), &report))

	findings := report.Verdict.Findings
	isProblem := func(f health.Finding) bool { return f.Kind != health.Unverified }
	if len(findings) == 0 || slices.ContainsFunc(findings, isProblem) {
		t.Fatalf("verify has found more than skipped tables: %s%s", r.Out, r.Err)
	}
}

// assertSettled checks that a comparison right after a run has left nothing out.
func assertSettled(t *testing.T, r harness.Result) {
	t.Helper()
	for _, table := range verification(t, r).Tables {
		permanent := slices.ContainsFunc([]string{"not an upserted table", "cursor", "it is frozen"}, func(s string) bool { return strings.Contains(table.Skipped, s) })
		if table.SetAside > 0 || table.Skipped != "" && !permanent {
			t.Errorf("the comparison is incomplete: %+v", table)
		}
	}
}

// assertCounts compares a table's equal, missing, extra, altered, set-aside and kept rows at every destination.
func assertCounts(t *testing.T, r harness.Result, name string, want ...int64) {
	t.Helper()
	tables := slices.DeleteFunc(verification(t, r).Tables, func(c verify.ComparedTable) bool { return !strings.HasSuffix(c.Table, name) })
	if len(tables) == 0 {
		t.Errorf("%s was not compared", name)
	}
	if differs := want[1]+want[2]+want[3] > 0; differs != (r.Code == 4) {
		t.Errorf("exit %d: %s", r.Code, r.Err)
	}
	for _, c := range tables {
		if got := []int64{c.Equal, c.Missing.Rows, c.Extra.Rows, c.Altered.Rows, c.SetAside, c.Kept}; !slices.Equal(got, want) {
			t.Errorf("%s: counts %v, want %v: %s", c.To, got, want, r.Out)
		}
	}
}

func (j *job) damage(statements string) {
	j.mirror.exec(statements)
	j.execMySQL(statements)
}

const stock = `CREATE TABLE items (id int PRIMARY KEY, name text, price numeric(8,2), weight float8, sold date, details jsonb);
	INSERT INTO items SELECT i, 'item', i, i / 3.0, '2026-01-01', '{"a": 1}' FROM generate_series(1, 300) i;
	CREATE TABLE shelves (id int PRIMARY KEY); INSERT INTO shelves VALUES (1);`

func TestVerifyFindsRandomDamage(t *testing.T) {
	j := newJob(t, stock, toMirror, toMySQL)
	j.run().Exits(0, "")
	edits := []string{"name = 'Item'", "name = 'item '", "name = NULL", "price = price + 0.01", "weight = weight + 1e-12", "sold = '2026-01-02'", `details = '{"a": 2}'`}
	random := rand.New(rand.NewPCG(1, 2))
	for range 3 {
		ids := random.Perm(300)
		var missing, extra, altered int64
		for _, i := range ids[:30] {
			switch kind := random.IntN(len(edits) + 2); kind {
			case 0:
				j.damage(fmt.Sprint("DELETE FROM items WHERE id = ", i+1))
				missing++
			case 1:
				j.damage(fmt.Sprintf("INSERT INTO items (id) VALUES (%d)", -i))
				extra++
			default:
				j.damage(fmt.Sprintf("UPDATE items SET %s WHERE id = %d", edits[kind-2], i+1))
				altered++
			}
		}
		j.source.exec(fmt.Sprint("UPDATE items SET price = price + 1 WHERE id = ", ids[30]+1))
		r := j.verify()
		assertCounts(t, r, "items", 299-missing-altered, missing, extra, altered, 1, 0)
		repair := j.suggestion(r, 4)
		if strings.Contains(repair, "shelves") {
			t.Errorf("a right table is copied again: %s", repair)
		}
		j.shell(repair).Exits(0, "")
		assertCounts(t, j.verify(), "items", 300, 0, 0, 0, 0, 0)
	}
}

func TestVerifyReportsAndChangesNothing(t *testing.T) {
	j := newJob(t, stock, toMirror)
	j.verify().Exits(4, "").Says("no position")
	j.sync()
	j.source.exec("UPDATE items SET id = 1000 WHERE id = 1; DELETE FROM items WHERE id = 2")
	j.mirror.exec("DELETE FROM items WHERE id = 7")
	state := func() string {
		return j.source.value("SELECT slot_name, confirmed_flush_lsn FROM pg_replication_slots WHERE database = current_database() AND NOT temporary") +
			j.mirror.value("SELECT xmin FROM items UNION ALL SELECT xmin FROM clinkctl_metadata")
	}
	before := state()
	r := j.call("verify", "--source", "--metrics-file", j.Path("{job}.prom"))
	metrics, err := os.ReadFile(j.Path("shop.verify.prom"))
	must(t, err)
	for _, want := range []string{`1 missing (7)`, `result="missing"} 1`, `result="set_aside"} 3`, `clinkctl_job="shop"} 4`} {
		if !strings.Contains(r.Out+string(metrics), want) {
			t.Errorf("want %s in\n%s%s", want, r.Out, metrics)
		}
	}
	if state() != before {
		t.Error("verify has moved the slot, or written to the mirror")
	}
	byName := j.Call(production.Wiring(), "verify", "shop", "--source")
	_, next, _ := strings.Cut(byName.Err, "\nnext: ")
	j.shell(next).Says("--resync")
}

func TestVerifyComparesRowsWithoutAKey(t *testing.T) {
	j := newJob(t, `CREATE TABLE log (n int, note text, details jsonb); ALTER TABLE log REPLICA IDENTITY FULL;
		INSERT INTO log VALUES (1, 'a', '{"b": 1, "aa": 2}'), (1, 'a', '{"b": 1, "aa": 2}'), (2, NULL, NULL), (3, '', '[]')`, toMirror, toMySQL)
	j.run().Exits(0, "")
	j.source.exec("INSERT INTO log SELECT * FROM log WHERE n < 3")
	assertCounts(t, j.verify().Exits(0, ""), "log", 4, 0, 0, 0, 3, 0)
	j.damage("UPDATE log SET note = '' WHERE n = 2")
	assertCounts(t, j.verify(), "log", 3, 1, 1, 0, 3, 0)
}

func TestVerifyFollowsTheJobsExpressions(t *testing.T) {
	j := newJob(t, stock+"ALTER TABLE items REPLICA IDENTITY FULL", toMirror, toMySQL)
	j.write("tables: items", "where: price <= 100", `select: "id, upper(name) AS name, {run} AS loaded_by"`)
	j.run().Exits(0, "")
	j.source.exec("UPDATE items SET price = 301 - price WHERE id IN (1, 150, 300)")
	assertCounts(t, j.verify().Exits(0, ""), "items", 99, 0, 0, 0, 2, 0)
	j.damage("UPDATE items SET name = 'item' WHERE id = 5")
	assertCounts(t, j.verify(), "items", 98, 0, 0, 1, 2, 0)
}

func TestVerifyUnderPgbench(t *testing.T) {
	j := newJob(t, "SELECT", toMirror, toMySQL)
	pgbench, url := filepath.Join(filepath.Dir(os.Getenv("CLINKCTL_TEST_POSTGRES_CLIENT")), "pgbench"), j.source.url("clink")
	j.Wait(j.Start(pgbench, "-i", "-I", "dtGp", url)).Exits(0, "")
	j.source.exec("ALTER TABLE pgbench_history REPLICA IDENTITY FULL; DELETE FROM pgbench_accounts WHERE aid > 10000")
	load := exec.CommandContext(t.Context(), pgbench, "-n", "-c", "2", "-R", "200", "-T", "600", url)
	must(t, load.Start())
	t.Cleanup(func() { _ = load.Wait() }) // it is killed
	var setAside int64
	for range 3 {
		j.run().Exits(0, "")
		for _, table := range verification(t, j.verify().Exits(0, "")).Tables {
			setAside += table.SetAside
			if table.Skipped != "" {
				t.Errorf("%s was skipped: %s", table.Table, table.Skipped)
			}
		}
	}
	if setAside == 0 {
		t.Error("the source was idle")
	}
}

func TestVerifyKilledWhileItWaitsLeavesNoSlot(t *testing.T) {
	j := newJobOn(t, os.Getenv("CLINKCTL_TEST_POSTGRES"), stock, toMirror) // an open transaction holds up every test's slots
	j.sync()
	writer, err := pgconn.Connect(t.Context(), j.source.url("clink"))
	must(t, err)
	defer writer.Close(t.Context())
	must(t, writer.Exec(t.Context(), "BEGIN; DELETE FROM shelves").Close())
	slots := func(want string) func() (bool, string) {
		return func() (bool, string) {
			return j.source.value("SELECT count(*) FROM pg_replication_slots WHERE database = current_database()") == want, "the number of slots is not " + want
		}
	}
	p := j.Start("clinkctl", "verify", j.file, "--source")
	harness.Eventually(t, slots("2"))
	j.verify().Exits(5, "")
	j.run().Exits(5, "")
	must(t, p.Cmd.Process.Kill())
	must(t, writer.Exec(t.Context(), "COMMIT").Close())
	harness.Eventually(t, slots("1"))
	assertCounts(t, j.verify("--wait", "1m").Exits(0, ""), "shelves", 0, 0, 0, 0, 1, 0)
}

func TestVerifyChecksACursor(t *testing.T) {
	for _, c := range []struct{ from, to, only string }{{onPostgres, onMariaDB, ""}, {onPostgres, onPostgres, "t"}, {onMariaDB, onPostgres, "t"}, {onMariaDB, onMariaDB, ""}} {
		t.Run(c.from+"-"+c.to, func(t *testing.T) {
			j := newCopier(t, c.from, c.to, byCursor+" --start-from 1", `CREATE TABLE t (id int PRIMARY KEY, name text, version int NOT NULL UNIQUE);
				INSERT INTO t VALUES (1, 'a', 1), (2, 'b', 2), (3, 'c', 3), (4, 'd', 4), (5, 'e', 5), (6, 'f', 6)`)
			if c.only != "" {
				j.only(c.only, "")
			}
			j.run().Exits(0, "")
			j.from.query("UPDATE t SET name = 'B', version = 7 WHERE id = 2; INSERT INTO t VALUES (8, 'h', 8); DELETE FROM t WHERE id = 3")
			assertCounts(t, j.verify().Exits(0, ""), "t", 3, 0, 0, 0, 2, 1)
			j.from.query("UPDATE t SET name = 'the cursor stays' WHERE id = 4")
			j.to.query("DELETE FROM t WHERE id = 5")
			r := j.verify().Says("--move-to 1")
			assertCounts(t, r, "t", 1, 1, 0, 1, 2, 1)
			j.Wait(j.Start("sh", "-c", verification(t, r).Next)).Exits(0, "")
			j.run().Exits(0, "")
			assertCounts(t, j.verify().Exits(0, ""), "t", 5, 0, 0, 0, 0, 1)
		})
	}
}

func TestVerifyComparesEveryType(t *testing.T) {
	columns, values := everyType()
	for name, key := range map[string]string{"with a key": "PRIMARY KEY", "without one": ""} {
		t.Run(name, func(t *testing.T) {
			j := newJob(t, fmt.Sprintf("%s CREATE TABLE t (id int %s, %s); ALTER TABLE t REPLICA IDENTITY FULL", customTypes, key, strings.Join(columns, ", ")), toMirror, toMySQL)
			n := int64(len(columns))
			insert := func(from, to int64, row []string) {
				j.source.exec(fmt.Sprintf("INSERT INTO t SELECT i, %s FROM generate_series(%d, %d) i", strings.Join(row, ", "), from, to))
			}
			insert(0, n-1, values[0])
			j.run().Exits(0, "")
			insert(-1, -1, values[1])
			insert(-2, -2, values[2])
			j.source.exec("INSERT INTO t (id) VALUES (-3)")
			assertCounts(t, j.verify(), "t", n, 0, 0, 0, 3, 0)
			j.run().Exits(0, "")
			assertCounts(t, j.verify(), "t", n+3, 0, 0, 0, 0, 0)
			if key == "" {
				return
			}
			for i := range columns {
				j.damage(fmt.Sprintf("UPDATE t SET c%[1]d = (SELECT c%[1]d FROM (SELECT * FROM t WHERE id = -1 LIMIT 1) other) WHERE id = %[1]d", i))
			}
			assertCounts(t, j.verify(), "t", 3, 0, 0, n, 0, 0)
		})
	}
}

func TestVerifyRepairsDroppedTablesAndColumns(t *testing.T) {
	j := newJob(t, stock, toMirror)
	j.write(`tables: "public.*"`, "on_schema_change: follow")
	j.sync()
	j.mirror.exec("ALTER TABLE items DROP name; DROP TABLE shelves")
	j.shell(j.suggestion(j.verify().Says("--resync public.items --resync public.shelves"), 4)).Exits(0, "")
	j.assertEqual()
}

func TestVerifyContinuesAfterABadValue(t *testing.T) {
	j := newJob(t, stock, toMySQL)
	j.run().Exits(0, "")
	j.source.exec("UPDATE items SET price = 'NaN' WHERE id = 1; INSERT INTO items SELECT i, repeat('x', 1000) FROM generate_series(301, 20000) i")
	v := verification(t, j.verify().Exits(4, ""))
	if len(v.Problems) != 1 || len(v.Tables) != 2 || v.Tables[1].Equal != 1 {
		t.Errorf("want a problem only with the first table: %+v", v)
	}
}

// Only the destination can validate an enum's labels, and is asked while the table still occupies the source.
func TestVerifyValidatesValuesWhileItReads(t *testing.T) {
	c := newCopier(t, onPostgres, onPostgres, mirroring+" --set keep_definitions=true", "CREATE TYPE mood AS ENUM ('ok');"+
		forTables(2, `CREATE TABLE TABLE_NAME (id int PRIMARY KEY, m mood, s text);
			INSERT INTO TABLE_NAME SELECT i, 'ok', repeat('x', 50000) FROM generate_series(1, 300) i`))
	c.run().Exits(0, "")
	assertSettled(t, c.verify().Exits(0, ""))
}
