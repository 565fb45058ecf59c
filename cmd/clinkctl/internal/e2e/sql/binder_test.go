package sql

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/job"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

const (
	orders = "CREATE TABLE o (id BIGINT, amount DECIMAL(18,2), day DATE, name TEXT) WITH (connector='file', path='in/*.csv');\n"
	files  = "connector='parquet', path='out/'"
	table  = "connector='postgres', path='postgres:///shop?host=/nonexistent'"
)

// script returns a job with the source o and the sink s.
func script(columns, options, query string) string {
	return fmt.Sprintf("%sCREATE TABLE s (%s) WITH (%s);\nINSERT INTO s %s;\n", orders, columns, options, query)
}

func withOptions(options string) string { return script("id BIGINT", options, "SELECT id FROM o") }
func withColumns(columns string) string { return script(columns, files, "SELECT id FROM o") }
func withQuery(query string) string     { return script("id BIGINT", files, query) }
func withFilter(where string) string    { return withQuery("SELECT id FROM o WHERE " + where) }

// invalidJobs marks the position of each expected error with ^. Their texts are separated by |.
var invalidJobs = []struct{ sql, want string }{
	{"^" + orders, "no INSERT"},
	{"^DROP TABLE o;\nCREATE TABLE t (a INT ^b);", `unsupported statement|unexpected "b"`},
	{"CREATE TABLE t (a INT)\n^INSERT INTO t SELECT 1", "missing semicolon"},
	{withOptions("path ^'postgres://u:secret@/db'"), "unexpected string"},
	{withOptions(`path=^"postgres://u:secret@/db"`), "single quotes"},
	{withFilter("name = ^'a"), "never closed"},
	{withFilter("^(id = 1"), "never closed"},
	{withFilter("id = 1^) OR (TRUE"), `unexpected ")"`},
	{withFilter("name = ^$${key}$$"), "not supported"},
	{withFilter("name = ^E'{key}'"), "not supported"},
	{withFilter(strings.Repeat("(", 64) + "^" + strings.Repeat("(", 100_000)), "nested more than 64"},
	{withFilter(strings.Repeat("NOT ", 1000) + "^TRUE"), "nested more than 64"},
	{withFilter("^TRUE" + strings.Repeat("::BOOL", 1000)), "nested more than 64"},
	{withColumns("id " + strings.Repeat("ARRAY<", 63) + "ARRAY^<" + strings.Repeat("ARRAY<", 1000)), "nested more than 64"},
	{"^" + withFilter(strings.Repeat(" ", job.MaxSQLBytes)), "larger than 256 KiB"},
	{"^\xff\xfeC\x00", "not UTF-8"},

	{withColumns("id ^BIGGINT"), "unsupported type"},
	{withColumns("id ^DECIMAL"), "needs a precision"},
	{withColumns("id BIGINT ^DEFAULT f(1, 2), ^UNIQUE (id)"), "DEFAULT is not supported|UNIQUE is not supported"},
	{withColumns("id BIGINT PRIMARY KEY, PRIMARY KEY (^id)"), "more than one primary key"},
	{withColumns("id BIGINT, PRIMARY KEY (^nope, id, ^id)"), "unknown column|listed twice"},
	{script("a BIGINT, ^A BIGINT", files, "SELECT id, id FROM o"), "declared twice"},
	{script("a BIGINT PRIMARY KEY, b BIGINT", files+", ^primary_key='b'", "SELECT id, id FROM o"), "differs from PRIMARY KEY (a)"},
	{withFilter("TRUE") + "CREATE TABLE ^O (a INT); CREATE TABLE IF NOT EXISTS s (a INT)", "already declared"},
	{withFilter("TRUE") + "CREATE TABLE ^u (a INT); CREATE TABLE ^v (a INT) WITH (connector='csv', ^pth='x')", "no connector|no path|unknown option \"pth\""},
	{withFilter("TRUE") + "SET ^subtask = 2; SET ^checkpoint.rows = 'x'", "unknown setting|integer"},

	{withOptions("^connector='parqet', path='out/'"), "unknown connector"},
	{strings.Replace(withFilter("TRUE"), "connector='file'", "^connector='kafka'", 1), "cannot be a source"},
	{withOptions("connector='s3', ^path='out/'"), "starts with s3://"},
	{withOptions("connector='file', ^path='postgres://u:secret@/db?host=/nonexistent'"), "is for files"},
	{withOptions(files + ", ^format='csv'"), "contradicts"},
	{withOptions(files + ", ^path='b/', ^url='c/'"), "already set on line|under another name"},
	{withOptions(files + ", ^delivery_guarante='exactly_once', ^delimiter=';', ^compression='zip'"), "unknown sink option|unknown sink option|s.parquet.compression"},
	{withOptions(files + ", ^delivery_guarantee='twice'"), "unknown delivery_guarantee"},
	{withOptions(files + ", ^commit_group='g'"), "needs delivery_guarantee"},
	{withOptions(files + ", ^partition_by='day(id)'"), "needs a date or timestamp"},
	{script("d DATE", files+", ^partition_by='hour(d)'", "SELECT day FROM o"), "needs a timestamp"},
	{script("d DATE", files+", ^partition_by='year(d) AS d'", "SELECT day FROM o"), "same name"},

	{withOptions("connector='redis', path='redis://db.invalid?table=s', ^delivery_guarantee='effectively_once'"), "does not provide effectively_once"},
	{withOptions(table + ", ^mode='merge'"), "s.mode"},
	{withOptions(table + ", ^mode='upsert'"), "needs a primary key"},
	{withOptions(files + ", ^mode='upsert', primary_key='id'"), "does not support mode='upsert'"},
	{withOptions(table + ", mode='upsert', primary_key='id', ^delivery_guarantee='exactly_once'"), "exclude each other"},
	{withOptions(table + ", mode='upsert', primary_key='id', ^delivery_guarantee='exactly_once_two_phase_commit'"), "exclude each other"},
	{script("id BIGINT PRIMARY KEY, name TEXT", table+", mode='upsert'", "SELECT ^^name FROM o"), "column count|does not project"},
	{script("id BIGINT PRIMARY KEY, name TEXT", table+", mode='upsert'", "SELECT ^NULL, name FROM o"), "does not project"},

	{withQuery("SELECT id FROM ^nope"), "unknown table"},
	{withQuery("SELECT id FROM ^s"), "cannot also read"},
	{orders + "INSERT INTO ^nope SELECT ^x FROM o", "unknown table|unknown column"},
	{withQuery("SELECT ^* FROM o"), "the SELECT has 4 and s has 1"},
	{withQuery("(id, ^id) SELECT id, id FROM o"), "listed twice"},
	{strings.Replace(script("a BIGINT, b INT", files, "(a) SELECT id FROM o"), "INTO s", "INTO ^s", 1), "omits b"},
	{script("a INT, b DOUBLE, c TEXT, d DATE, e TINYINT, f INT NOT NULL", files, "SELECT ^id, ^amount, ^day, ^name, ^300, ^NULL FROM o"),
		"add a CAST|add a CAST|add a CAST|add a CAST|300|NOT NULL"},
	{withFilter("TRUE") + "CREATE TABLE t (id BIGINT) WITH (connector='csv', path='t/'); INSERT INTO t ^SELECT id FROM o", "same SELECT"},
	{withOptions(files) + "CREATE TABLE t (n BIGINT) WITH (connector='csv', path='t/'); INSERT INTO ^t select ID from o", "same column names"},
	{withFilter("^amont > 1 AND ^name > 1 AND ^id LIKE 'a' AND ^id AND day > ^DATE '2026-02-30' AND ^x.id = 1 AND ^day::UUID IS NULL"),
		"the columns are id, amount|cannot compare|LIKE needs|must be BOOLEAN|2026-02-30|unknown table or struct column x|cannot cast"},
	{withFilter("name LIKE ^'a!' ESCAPE '!'"), "ends with the escape"},
	{withFilter("^name = '{kye}'"), "unknown variable"},
	{orders + "CREATE TABLE s WITH (" + files + "); INSERT INTO s (^a) SELECT id FROM o", "cannot be listed"},
	{withOptions(files) + "CREATE TABLE ^t WITH (connector='csv', path='t/') AS SELECT id FROM o", "or for neither"},
}

func TestBinderErrors(t *testing.T) {
	t.Parallel()
	for _, c := range invalidJobs {
		checkErrors(t, c.sql, c.want)
	}
}

func TestConnectorOptionCannotWeakenAGuarantee(t *testing.T) {
	t.Parallel()
	w := harness.NewWorkspace(t)
	w.WriteFile("job.sql", withOptions("connector='mysql', path='mysql://u@db.invalid/shop', atomic_append='false', delivery_guarantee='effectively_once'"))
	w.Call(production.Wiring(), "plan", w.Path("job.sql")).Exits(64, "").Says("effectively_once cannot be met")
}

// checkErrors expects exactly the marked errors. It only decodes the job, so nothing is opened.
func checkErrors(t *testing.T, marked, want string) {
	t.Helper()
	env := offline()
	env.Loose = false
	settings, places, err := job.FromSQL(strings.ReplaceAll(marked, "^", ""), env)
	if err == nil {
		_, err = job.Decode(settings, func(path string) job.Place { return places[path] }, env)
	}
	texts, pieces := strings.Split(want, "|"), strings.Split(marked, "^")
	problems, ok := errors.AsType[*job.Problems](err)
	if !ok || len(problems.List) != len(texts) || strings.Contains(err.Error(), "secret") {
		t.Errorf("%.400s\nwant %q, got:\n%v", marked, texts, err)
		return
	}
	for i, problem := range strings.Split(err.Error(), "\n") {
		before := strings.Join(pieces[:i+1], "")
		at := fmt.Sprintf("job.sql:%d:%d: ", 1+strings.Count(before, "\n"), len(before)-strings.LastIndexByte(before, '\n'))
		if !strings.HasPrefix(problem, at) || !strings.Contains(problem, texts[i]) {
			t.Errorf("got %s\nwant %s%s", problem, at, texts[i])
		}
	}
}

// offline returns an environment without files or DuckDB.
func offline() job.Env {
	w := production.Wiring()
	return job.Env{File: "job.sql", Key: "k", Loose: true, Now: time.Now, Kinds: w.Formats, Backends: w.Backends, Connectors: w.Connectors,
		Getwd: func() (string, error) { return "/jobs", nil },
		Real:  func(name string) (string, error) { return name, nil },
		Stat:  func(string) (vfs.Info, error) { return vfs.Info{}, fs.ErrNotExist },
	}
}

func planOf(settings map[string]any, places map[string]job.Place, err error) (plan.Plan, error) {
	if err != nil {
		return plan.Plan{}, err
	}
	j, err := job.Decode(settings, func(path string) job.Place { return places[path] }, offline())
	if err != nil {
		return plan.Plan{}, err
	}
	return j.Plan, nil
}

var equivalentJobs = []struct{ sql, yaml string }{
	{script("name TEXT, y BIGINT", "connector='file', path='out/'", "SELECT Lower(o.name), year(day) FROM o WHERE amount*2 > 1"),
		`{source: {path: in/*.csv, columns: "amount:decimal(18,2),day:date,name:string"}, select: "lower(name) AS name, year(day) AS y",
		 where: "amount * 2 > 1", sinks: [{to: out/, format: parquet}]}`},
	{"CREATE TABLE a WITH (connector='file', path='file:///jobs/a.csv'); CREATE TABLE b WITH (" + files + ") AS SELECT * EXCLUDE (x), a.y + 1 AS z FROM a",
		`{source: {path: a.csv}, select: "* EXCLUDE (x), y + 1 AS z", sinks: [{to: out/, format: parquet}]}`},
	{script("id BIGINT, amount NUMERIC(18,2)", files+", delivery_guarantee='exactly_once'", "SELECT x.ID, amount FROM o x WHERE (x.day>=date '2026-01-01') -- ;\n"),
		`{source: {path: in/*.csv, columns: "id:int64,amount:decimal(18,2),day:date"}, select: "id, amount",
		 where: "day >= DATE '2026-01-01'", sinks: [{to: out/, format: parquet}], guarantee: exactly_once}`},
	{script("n BIGINT NOT NULL, dt DATE, v INT", files+", partition_by='dt, v'", "(dt, n, v) SELECT {key}, id, 1 FROM o"),
		`{source: {path: in/*.csv, columns: [{name: n, from: id, type: int64, required: true}, {name: dt, type: date, value: "{key}"},
		 {name: v, type: int32, value: "1"}]}, sinks: [{to: out/, format: parquet, partition_by: [dt, v]}]}`},
	{script("id BIGINT, name STRING, PRIMARY KEY (id, name) NOT ENFORCED", table+", mode='upsert', lock_timeout='5s'", "SELECT id, name FROM o WHERE id != 1"),
		`{source: {path: in/*.csv, columns: "id:int64,name:string"}, where: id <> 1,
		 sinks: [{to: "postgres:///shop?host=/nonexistent", table: s, mode: upsert, primary_key: [id, name], postgres: {lock_timeout: 5s}}]}`},
	{"SET 'checkpoint.rows' = 10; /* a\ncomment */ create table `a b` (\"x y\" ARRAY<INT>, r ROW<a DOUBLE PRECISION>, t TIMESTAMP(3) WITH TIME ZONE, m MAP<TEXT, INT8>) " +
		`with ('connector'='filesystem', "path"='in.csv', header='false', csv.skip=2, 'csv.null'=('', 'NA'));
		create table s ("x y" INT[], r STRUCT(a DOUBLE), t TIMESTAMPTZ, m MAP(VARCHAR(9), BIGINT)) with (connector='s3_parquet', url='s3://bucket/p/', tags='a=1, b=2', compat=TRUE);
		insert into s select * from "a b"`,
		`{checkpoint: {rows: 10}, source: {path: in.csv, columns: '"x y":list<int32>,r:struct<a:float64>,t:timestamptz,m:map<string,int64>', csv: {header: false, skip: 2, "null": ["", NA]}},
		 sinks: [{to: "s3://bucket/p/", format: parquet, parquet: {compat: true}, s3: {tags: [a=1, b=2]}}]}`},
}

func TestSQLAndYAMLGiveTheSamePlan(t *testing.T) {
	for _, c := range equivalentJobs {
		var settings map[string]any
		err := yaml.Unmarshal([]byte(c.yaml), &settings)
		want, yamlErr := planOf(settings, nil, err)
		got, sqlErr := planOf(job.FromSQL(c.sql, offline()))
		a, _ := json.Marshal(got)
		b, _ := json.Marshal(want)
		if err := errors.Join(yamlErr, sqlErr); err != nil || string(a) != string(b) || got.Origin != want.Origin {
			t.Errorf("error %v\nSQL  %s\nYAML %s", err, a, b)
		}
	}
}

// The text is hashed into stored plan digests.
func TestCanonicalFilter(t *testing.T) {
	p, err := planOf(job.FromSQL(withFilter(`not (ID!=+1 or "day" is not null) and name not like 'it''s' escape '!' or id::int in (1, null) and amount between -.5 and 1e3`), offline()))
	const want = `NOT (id <> 1 OR NOT day IS NULL) AND NOT name LIKE 'it''s' ESCAPE '!' OR CAST(id AS INTEGER) IN (1,NULL) AND amount BETWEEN -.5 AND 1E3`
	if err != nil || p.Where != want {
		t.Errorf("got %s, %v", p.Where, err)
	}
}

// FuzzSQL checks that any text yields either problems or a plan whose expressions can be evaluated.
func FuzzSQL(f *testing.F) {
	for _, c := range equivalentJobs {
		f.Add(c.sql)
	}
	for _, c := range invalidJobs {
		f.Add(strings.ReplaceAll(c.sql[:min(len(c.sql), 1000)], "^", ""))
	}
	f.Add("id IN (1, 2.5, NULL) OR name NOT LIKE '{key}%' AND TRY_CAST(name AS DATE) BETWEEN day AND '2026-01-01'")
	f.Add("CASE id % 2 WHEN 1 THEN round(amount / id, 1) ELSE -length(name || day) END > coalesce(year(day + INTERVAL '1 day'), {key})")
	f.Add("TRUE GROUP BY id HAVING name LIKE '{key}' ESCAPE '!'")
	f.Fuzz(func(t *testing.T, text string) {
		for _, text := range []string{text, withFilter(text)} {
			p, err := planOf(job.FromSQL(text, offline()))
			if _, invalid := errors.AsType[*job.Problems](err); invalid {
				continue
			}
			if _, compileErr := p.Program(); err != nil || compileErr != nil {
				t.Fatal(err, compileErr)
			}
			p.Vars = map[string]string{"key": "1"}
			if program, _ := p.Program(); program != nil { // the key may not suit its type
				scope, _ := p.Scope()
				var in columnar.Batch
				in.Reset(scope.Columns)
				for i := range in.Columns {
					in.Columns[i].Null()
				}
				in.Rows = 1
				program.Apply(&in, &columnar.Batch{})
			}
		}
	})
}
