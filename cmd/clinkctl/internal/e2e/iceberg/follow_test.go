//go:build integration && !slim

package iceberg

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// mirror is a job that loads the SQLite table addr, alone or as one of many, under a new key each night.
type mirror struct {
	*fixture
	args  []string
	night int
}

func newMirror(t *testing.T, kind string, many bool, flags ...string) *mirror {
	f := newFixture(t, kind)
	namespace := strings.TrimPrefix(f.name, "shop.")
	f.name = namespace + ".addr"
	tables := []string{"--from-table", "addr", "--table", f.name}
	if many {
		tables = []string{"--from-tables", "*", "--table", namespace + ".{table}"}
	}
	common := []string{"run", "--from", "sqlite://" + f.Path("shop.db"), "--to", f.to, "--commit-wait=0s"}
	return &mirror{fixture: f, args: slices.Concat(common, tables, f.flags, flags)}
}

const follow, replace = "--on-schema-change=follow", "--mode=replace"

// migrate gives the source table other columns and rows, and begins the next night.
func (m *mirror) migrate(columns, rows string) *mirror {
	m.night++
	m.ExecShop("drop table if exists addr; create table addr(" + columns + ")")
	if rows != "" {
		m.ExecShop("insert into addr values " + rows)
	}
	return m
}

func (m *mirror) command(flags ...string) []string {
	return slices.Concat(m.args, []string{"--key", strconv.Itoa(m.night)}, flags)
}

func (m *mirror) run(code int, flags ...string) harness.Result {
	m.T.Helper()
	return m.call(code, m.command(flags...)...)
}

// interrupt leaves the night's run decided but not committed.
func (m *mirror) interrupt() {
	m.T.Helper()
	m.onCommit(func(w http.ResponseWriter, _ func() int) { w.WriteHeader(http.StatusGatewayTimeout) })
	m.run(3)
}

// contents shows the columns, with ! if required and * if an identifier, and then the rows.
const contents = `*[f"{f.name}:{f.field_type}".replace(" ", "") + "!" * f.required + "*" * (f.field_id in t.schema().identifier_field_ids) for f in t.schema().fields], ` +
	`*sorted("|".join(map(str, r.values())) for r in t.scan().to_arrow().to_pylist())`

const (
	intZip, textZip       = "id int, zip int", "id int, zip text"
	intRow, textRow       = "(1, 10115)", "(2, '01067')"
	intTable, textTable   = "id:long zip:long 1|10115", "id:long zip:string 2|01067"
	addNote, appendOldRow = `t.update_schema().add_column("note", types.StringType(), doc="mine").commit()`, `t.append(pa.table({"id": [8], "zip": [8]}))`
)

func TestFollowReplace(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		kind, version string
		many          bool
	}{{"sqlite", "2", true}, {"rest", "3", false}, {"rest", "1", true}} {
		t.Run(c.kind+c.version, func(t *testing.T) {
			t.Parallel()
			m := newMirror(t, c.kind, c.many, follow, replace, "--set", "sinks.0.iceberg.properties=[format-version="+c.version+"]")
			m.migrate("id int, zip int, price decimal(8,2), fee decimal(8,2), tax decimal(4,1), qty text, old text, gone int", "(1, 10115, 1.25, 2.25, 1.5, '7', 'x', 1)").run(0)
			m.python(addNote + `; t.update_schema().update_column("zip", doc="postal").commit(); t.transaction().set_properties(owner="me").commit_transaction()`)

			m.migrate("id int, zip text, price decimal(12,4), fee text, tax decimal(6,1), qty int, new text", "(1, '01067', 1.2345, 'n/a', 12345.5, 7, 'x')").run(0)
			m.expect(contents, "id:long zip:string price:decimal(12,4) fee:string tax:decimal(6,1) qty:long note:string new:string 1|01067|1.2345|n/a|12345.5|7|None|x")
			m.expect(`[f.doc for f in t.schema().fields if f.doc], t.properties["owner"], t.schema().find_field("tax").field_id, check_files(t)`, "['postal', 'mine'] me 5 1")
			m.expect(`t.current_snapshot().schema_id == t.schema().schema_id, *t.scan(snapshot_id=t.history()[0].snapshot_id).to_arrow().to_pylist()[0].values()`,
				"True 1 10115 1.25 2.25 1.5 7 x 1")
			m.run(0, "--checkpoint-rows=5").Prints("already")
		})
	}
}

func TestFollowConstraints(t *testing.T) {
	t.Parallel()
	m := newMirror(t, "rest", true, follow, replace, "--on-empty=write")
	for _, night := range [][3]string{
		{"id int not null primary key, a text not null, b text", "(1, 'a', null)", "id:long!* a:string! b:string 1|a|None"},
		{"id text not null primary key, a text, b text not null", "('01', null, 'b')", "id:string!* a:string b:string! 01|None|b"},
		{"id text not null, a text, c int not null, primary key (c, id)", "('01', 'a', 1), ('01', 'a', 2)", "id:string!* a:string c:long!* 01|a|1 01|a|2"},
		{"id text not null primary key, a text", "", "id:string!* a:string"},
		{"id real not null primary key, a int", "(0.5, 1)", "id:double! a:long 0.5|1"},
	} {
		m.migrate(night[0], night[1]).run(0)
		m.expect(contents, night[2])
	}

	// Iceberg has no floating-point identifiers, which must not cost anything on later nights.
	var requests atomic.Int64
	m.intercept.Store(new(interceptor(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		requests.Add(1)
		next.ServeHTTP(w, r)
	})))
	m.night++
	m.run(0)
	following := requests.Swap(0)
	m.night++
	m.args[slices.Index(m.args, follow)] = "--on-schema-change=evolve"
	m.run(0)
	if evolving := requests.Load(); following > evolving {
		t.Errorf("follow made %d requests, and evolve %d", following, evolving)
	}
}

func TestFollowBackToAnEarlierSchema(t *testing.T) {
	t.Parallel()
	m := newMirror(t, "rest", true, follow, replace)
	m.migrate("id int not null primary key, n int", "(1, 1)").run(0)
	m.migrate("id int not null primary key, n int not null", "(1, 1)").run(0)
	m.args[slices.Index(m.args, replace)] = "--mode=upsert"
	m.migrate("id int not null primary key, n int", "(2, null)").run(0)
	m.expect(contents, "id:long!* n:long 1|1 2|None")
}

func TestCursorUpsertFollowsWithoutItsState(t *testing.T) {
	t.Parallel()
	m := newMirror(t, "sqlite", true, follow, "--mode=upsert", "--name=job", "--cursor=id", "--lag=0s")
	for _, night := range []string{
		"create table addr(id int not null primary key, price int not null); insert into addr values (1, 5); create table busy(id integer primary key)",
		"insert into busy values (1)",
		"alter table addr rename price to cost",
		"insert into busy values (2)",
		"insert into addr values (2, 6)",
	} {
		m.ExecShop(night)
		m.call(0, m.args...)
		m.LoseState()
	}
	m.expect(contents, "id:long!* price:long cost:long 1|None|5 2|None|6")
}

func TestFollowAfterInterruption(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		many      bool
		meanwhile func(m *mirror)
		want      string
	}{
		"repeated":   {true, func(*mirror) {}, textTable},
		"lost state": {false, func(m *mirror) { m.LoseState() }, textTable},
		"lost state and next night": {true, func(m *mirror) {
			m.LoseState()
			m.migrate(textZip, "(3, '007')")
		}, "id:long zip:string 3|007"},
		"added column": {false, func(m *mirror) { m.python(addNote) }, "id:long zip:string note:string 2|01067|None"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMirror(t, "rest", c.many, follow, replace)
			m.migrate(intZip, intRow).run(0)
			m.migrate(textZip, textRow).interrupt()
			m.expect(contents, intTable)
			c.meanwhile(m)
			m.run(0)
			m.expect(contents, c.want)
			m.expect(`t.schema().find_field("zip").field_id`, "3")
		})
	}
}

var nextCommand = regexp.MustCompile(`next: clinkctl (resolve \S+ --all --as lost --reason)`)

// giveUp follows the advice of a run that can no longer commit.
func (m *mirror) giveUp(r harness.Result) {
	m.T.Helper()
	next := nextCommand.FindStringSubmatch(r.Err)
	if next == nil {
		m.T.Fatal(r.Err)
	}
	m.call(0, append(strings.Fields(next[1]), "outdated")...)
}

func TestFollowRefusesLateCommit(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ meanwhile, says, kept, want string }{
		"appended rows":  {appendOldRow, "do not fit", intTable + " 8|8", textTable},
		"renamed column": {`t.update_schema().rename_column("zip", "code").commit()`, "renamed", "id:long code:long 1|10115", "id:long code:long zip:string 2|None|01067"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMirror(t, "rest", false, follow, replace)
			m.migrate(intZip, intRow).run(0)
			m.migrate(textZip, textRow).interrupt()
			m.python(c.meanwhile)
			m.giveUp(m.run(4).Says(c.says))
			m.expect(contents, c.kept)
			m.run(0, "--again", "1")
			m.expect(contents, c.want)
		})
	}
}

// The files of another job have a field ID that the conversion has retired.
func TestAppendAfterConversion(t *testing.T) {
	t.Parallel()
	m := newMirror(t, "rest", false)
	m.migrate(intZip, intRow).interrupt()
	run := m.Token()
	m.python(`t.update_schema().delete_column("zip").commit(); t.update_schema().add_column("zip", types.StringType()).commit()`)
	m.giveUp(m.call(4, "resume", run).Says(`column "zip" was replaced`))
	m.expect(contents, "id:long zip:string")
}

func TestFollowRaces(t *testing.T) {
	t.Parallel()
	m := newMirror(t, "rest", false, follow, replace)
	m.migrate(intZip, intRow).run(0)
	// Another writer takes the next field ID, a reply is lost, and the schema changes during the commit.
	var reservations, commits atomic.Int64
	m.intercept.Store(new(interceptor(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		addColumn := func(name string) {
			_, _ = harness.PyIceberg(m.properties, m.name, fmt.Sprintf(`t.update_schema().add_column(%q, types.LongType()).commit()`, name)) // the columns show a failure
		}
		if bytes.Contains(peek(r), []byte("add-schema")) {
			switch reservations.Add(1) {
			case 1:
				addColumn("a")
			case 2:
				next.ServeHTTP(httptest.NewRecorder(), r)
				w.WriteHeader(http.StatusBadGateway)
				return
			}
		}
		if bytes.Contains(peek(r), []byte("add-snapshot")) && commits.Add(1) == 1 {
			addColumn("b")
		}
		next.ServeHTTP(w, r)
	})))
	m.migrate(textZip, textRow).run(0)
	m.expect(contents+", t.metadata.last_column_id", "id:long zip:string a:long b:long 2|01067|None|None 5")
}

func TestFollowKills(t *testing.T) {
	t.Parallel()
	m := newMirror(t, "sqlite", false, follow, replace)
	nights := [][3]string{{intZip, intRow, intTable}, {textZip, textRow, textTable}}
	m.migrate(intZip, intRow).run(0)
	// The first process counts the steps.
	steps := 0
	for round := 0; round <= *kills; round++ {
		before, after := nights[round%2], nights[(round+1)%2]
		m.migrate(after[0], after[1])
		m.Env["KILL_AT"] = strconv.Itoa(steps * round / (*kills + 1))
		if r := m.Wait(m.Start("clinkctl-killed", m.command()...)); r.Code != -1 {
			steps, _ = strconv.Atoi(m.exits(0, r).Out)
		}
		if got := m.python("print(" + contents + ")"); got != before[2] && got != after[2] {
			t.Fatalf("a kill at step %s left %s", m.Env["KILL_AT"], got)
		}
		if round%3 == 2 {
			m.LoseState()
		}
		m.run(0)
		m.expect(contents, after[2])
	}
}

// pythonFor translates the Spark SQL of a remedy.
var pythonFor = map[string]string{
	"RENAME COLUMN `zip` TO `zip_1`": `t.update_schema().rename_column("zip", "zip_1").commit()`,
	"ADD COLUMN `zip` string":        `t.update_schema().add_column("zip", types.StringType()).commit()`,
	"WRITE UNORDERED":                `t.update_sort_order().commit()`,
}

var alterStatement = regexp.MustCompile("ALTER TABLE `([^`]+)`.`([^`]+)` ([^;]+);")

// paste runs the statements that a failure prints.
func (m *mirror) paste(r harness.Result) {
	m.T.Helper()
	for _, s := range alterStatement.FindAllStringSubmatch(r.Err, -1) {
		if s[1]+"."+s[2] != m.name || pythonFor[s[3]] == "" {
			m.T.Fatalf("unexpected statement %s", s[0])
		}
		m.python(pythonFor[s[3]])
	}
}

func TestFollowAppends(t *testing.T) {
	t.Parallel()
	quoted := func(m *mirror, r harness.Result, pattern string) string {
		found := regexp.MustCompile("to accept the change, add: " + pattern).FindStringSubmatch(r.Err)
		if found == nil {
			m.T.Fatal(r.Err)
		}
		return found[1]
	}
	const newColumn = "zip:long tax:decimal(6,1) zip_2:string"
	for name, c := range map[string]struct {
		many    bool
		remedy  func(*mirror, harness.Result)
		columns string
	}{
		"statements": {true, (*mirror).paste, "zip_1:long tax:decimal(6,1) zip:string"},
		"flag":       {false, func(m *mirror, r harness.Result) { m.args = append(m.args, "--type", quoted(m, r, "--type '(.*)'")) }, newColumn},
		"job file": {true, func(m *mirror, r harness.Result) {
			m.WriteFile("job.yaml", "tables:\n  - match: addr\n    "+quoted(m, r, "`(.*)` in this table's entry"))
			m.args = append(m.args, m.Path("job.yaml"))
		}, newColumn},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMirror(t, "sqlite", c.many, follow, "--name=job")
			m.migrate("id int, zip int, tax decimal(4,1)", "(1, 10115, 1.5)").run(0)
			c.remedy(m, m.migrate("id int, zip text, tax decimal(4,1)", "(2, '01067', 2.5)").run(64).Says("a new table"))
			m.run(0)
			m.migrate("id int, zip text, tax decimal(6,1)", "(3, '007', 12345.5)").run(0).Says("ALTER COLUMN `tax` TYPE decimal(6, 1)")
			m.expect(contents, "id:long "+c.columns+" 1|10115|1.5|None 2|None|2.5|01067 3|None|12345.5|007")
		})
	}
}

func TestEvolveKeepsSpellings(t *testing.T) {
	t.Parallel()
	m := newMirror(t, "sqlite", true, replace, "--on-schema-change=evolve")
	m.migrate(intZip, intRow).run(0)
	m.migrate(textZip, "(1, '10115')").run(0)
	failure := m.migrate(textZip, textRow).run(65).Says("01067", "--on-schema-change follow")
	m.expect(contents, intTable)
	m.paste(failure)
	m.run(0)
	m.expect(contents, "id:long zip_1:long zip:string 2|None|01067")
}

func TestFollowPartitionedAndSorted(t *testing.T) {
	t.Parallel()
	m := newMirror(t, "rest", false, follow, replace, "--partition-by=id")
	m.migrate(intZip, intRow).run(0)
	m.python(`t.update_sort_order().asc("zip", transforms.IdentityTransform()).commit()`)
	m.paste(m.migrate(textZip, textRow).run(64).Says("sorted by it"))
	m.run(0)
	m.expect(contents, textTable)

	m.migrate("id text, zip text", "('01', 'a')").run(64).Says("partitions by it", "if its catalog can, rename it", "--create-table")
	m.python(`catalog.rename_table(name, name + "_old")`)
	m.run(0)
	m.expect(contents, "id:string zip:string 01|a")

	m.migrate("zip text", "('b')").run(0)
	m.expect(contents, "id:string zip:string None|b")
}

func TestFollowInferredTypes(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "sqlite")
	f.load(0, "a.csv", "id,zip,fee\n1,10115,2\n", follow, replace)
	f.load(0, "b.csv", "id,zip,fee\n2,01067,n/a\n", follow, replace)
	f.expect(contents, "id:long zip:string fee:string 2|01067|n/a")
	f.load(0, "c.csv", "id,zip,fee\n3,10115,2\n", follow, replace)
	f.expect(contents, "id:long zip:string fee:string 3|10115|2")
}

func TestFollowNestedTypes(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "rest")
	for i, night := range [][2]string{{"[1]", "[[1]] 2"}, {"['01']", "[['01']] 4"}, {"['02']", "[['02']] 4"}} {
		f.python(fmt.Sprintf(`pq.write_table(pa.table({"id": [1], "tags": [%s]}), %q)`, night[0], f.Path("a.parquet")))
		f.run(0, "--from", f.Path("a.parquet"), "--key", strconv.Itoa(i), follow, replace)
		f.expect(`t.scan().to_arrow()["tags"].to_pylist(), t.schema().find_field("tags").field_id`, night[1])
	}
}
