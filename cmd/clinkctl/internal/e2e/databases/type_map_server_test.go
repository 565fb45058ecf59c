//go:build integration

package databases

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

const (
	asText     = "are exported as text"
	toDecimals = "--set=source.type_map.numeric=decimal(38,9)" // the default in files that have types
	toStrings  = "--set=source.type_map.numeric=string"
)

func TestPostgresNumbers(t *testing.T) { numberSuite(t, newPostgres) }
func TestMySQLNumbers(t *testing.T)    { numberSuite(t, newMySQL) }

// numberSuite tests the numbers that no decimal type is sure to hold. Each test starts with a table t.
func numberSuite(t *testing.T, create func(*testing.T) *database) {
	for name, test := range map[string]func(*testing.T, *database){
		"QuietFormats": testQuietFormats, "ManyTables": testNumbersOfManyTables, "Rounding": testRounding,
		"RunningJob": testMapOfRunningJob, "Cursor": testMapWithCursor, "RetypedSource": testMapOfRetypedSource,
		"CSVOptions": testNumbersInCSV, "Resume": testNumbersAfterResume, "SevenDigits": testSevenDigits,
		"ConvertedNames": testNumbersWithConvertedNames,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := create(t)
			db.exec("CREATE TABLE t (id bigint PRIMARY KEY, wide numeric(65,12), price numeric(10,2))", "INSERT INTO t VALUES (1, -1.5, 2.5)")
			test(t, db)
		})
	}
}

// night runs a command of a job that exports to a directory for each key.
func (db *database) night(code int, command, key string, flags ...string) harness.Result {
	db.T.Helper()
	job := []string{command, "--from", db.url, "--key", key}
	to := "lake/{table}/dt={key}"
	if !slices.Contains(flags, "--from-tables") {
		to = "lake/{key}"
		job = append(job, "--from-table", "t")
	}

	if !slices.Contains(flags, "--to") {
		job = append(job, "--to", db.Path(to)+"/")
	}
	if !slices.Contains(flags, "--format") {
		job = append(job, "--format", "ndjson")
	}
	return db.call(code, append(job, flags...)...)
}

func testNumbersWithConvertedNames(t *testing.T, db *database) {
	name := "NetAmount"
	if db.isPostgres() {
		name = `"NetAmount"`
	}
	db.exec("ALTER TABLE t RENAME COLUMN wide TO " + name)

	equal(t, db.export("--from-table", "t", snakeCase), `{"id":1,"net_amount":-1.500000000,"price":2.50}`)

	if db.isPostgres() {
		db.exec(`ALTER TABLE t ADD "GrossAmount" money`)
		db.night(0, "run", "1", snakeCase).Says(asText + " (gross_amount)")
	}
}

func TestPostgresWarnsOnceAboutMoney(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	db.exec("CREATE TABLE t (id bigint PRIMARY KEY, wide money, price numeric(10,2))", "INSERT INTO t VALUES (1, -1.5, 2.5)")

	run := func(key string) string {
		return db.night(0, "run", key, "-q", "--format", "parquet").Err
	}
	contains(t, run("1"), asText+" (wide)")
	equal(t, run("2"), "")
	db.LoseState()
	equal(t, run("3"), "")

	db.exec("ALTER TABLE t ADD more money")
	contains(t, run("4"), asText+" (wide, more)")
	equal(t, run("5"), "")

	for _, command := range []string{"plan", "doctor"} {
		flags := db.night(0, command, "6", "--format", "parquet").Prints(asText).FlagsAfter("for decimals")
		equal(t, db.export(append(flags, "--from-table", "t")...), `{"id":1,"wide":-1.500000000,"price":2.50,"more":null}`)
	}

	// Standard output has no previous export, so it gets only a notice.
	printed := []string{"run", "--from", db.url, "--from-table", "t", "--to", "-", "--format", "ndjson"}
	contains(t, db.call(0, printed...).Err, asText)
	equal(t, db.call(0, append(printed, "-q")...).Err, "")
}

func testQuietFormats(t *testing.T, db *database) {
	for i, flags := range [][]string{
		{"--format", "csv"},
		{"--format", "xlsx"},
		{"--format", "parquet"},
		{"--format", "parquet", "--select", "id, price"},
		{"--format", "parquet", "--type", "wide:string"},
		{"--format", "parquet", toStrings},
	} {
		to := db.Path(fmt.Sprint("quiet", i)) + "/"
		equal(t, db.call(0, append([]string{"run", "-q", "--from", db.url, "--from-table", "t", "--to", to}, flags...)...).Err, "")
	}

	// A job that has written only CSV must accept the decimals of a format that has types.
	db.night(0, "run", "1", "--name", "j", "--format", "csv")
	typed := []string{"--name", "j", "--select", "wide AS w, wide > 0 AS positive"}
	r := db.night(64, "run", "2", typed...).Says("wide is now decimal(38,9), but was string")
	db.night(0, "run", "2", append(typed, r.FlagsAfter("to accept the change")...)...)
	equal(t, db.glob(db.Path("lake/2/*.ndjson")), `{"w":-1.500000000,"positive":false}`)
}

func testNumbersOfManyTables(t *testing.T, db *database) {
	for i := range 8 {
		db.exec(fmt.Sprintf("CREATE TABLE u%d (n%[1]d numeric(60,2), dt date)", i), fmt.Sprintf("INSERT INTO u%d VALUES (1, NULL)", i))
	}
	textWarnings := 0
	if db.isPostgres() { // only its money is exported as text
		textWarnings = 1
		db.exec("ALTER TABLE t ADD fee money")
		for i := range 8 {
			db.exec(fmt.Sprintf("ALTER TABLE u%d ADD fee%[1]d money DEFAULT 2", i))
		}
	}

	const hidden = "name=value directory"
	job := []string{"--from-tables", "*", "--name", "j"}

	// The column dt does not have the value of its directory.
	renaming := db.night(65, "run", "0", "--from-tables", "*", "--name", "hiding").FlagsAfter(hidden)
	job = append(job, "--to", db.Path("first/{table}/{key}")+"/")

	r := db.night(0, "run", "1", append(job, "-q")...)
	equal(t, strings.Count(r.Err, asText), textWarnings)
	equal(t, db.night(0, "run", "2", append(job, "-q")...).Err, "")
	db.LoseState()
	equal(t, db.night(0, "run", "3", append(job, "-q")...).Err, "")

	report := db.night(0, "doctor", "4", job...).Out
	equal(t, strings.Count(report, asText), textWarnings)
	planned := db.night(0, "plan", "4", job...)

	fixed := append([]string{"--from-tables", "*", "--name", "fixed"}, renaming...)
	want := `{"n7":1.000000000,"dt":null}`
	if db.isPostgres() {
		planned.Prints(asText)
		fixed = append(fixed, r.Says("9 tables").FlagsAfter(asText)...)
		want = `{"n7":1.000000000,"dt":null,"fee7":2.000000000}`
	}
	r = db.night(0, "run", "4", fixed...)
	equal(t, strings.Count(r.Err, asText)+strings.Count(r.Err, hidden), 0)
	equal(t, db.glob(db.Path("lake/u7/dt_dir=4/*.ndjson")), want)

	// The flags for a value that does not fit serve all tables too.
	db.exec("UPDATE t SET wide = 0.0000000016")
	r = db.night(65, "run", "5", fixed...)
	db.night(0, "run", "5", append(fixed, r.FlagsAfter("decimal places")...)...)
	contains(t, db.glob(db.Path("lake/t/dt_dir=5/*.ndjson")), `"wide":0.000000002`)

	// Text is another type than the earlier files have.
	fixed = append(fixed, r.FlagsAfter("to round it")...)
	r = db.night(64, "run", "6", fixed...).Says("wide is now string, but was decimal(38,9)")
	db.night(0, "run", "6", append(fixed, r.FlagsAfter("to accept the change")...)...)
	contains(t, db.glob(db.Path("lake/t/dt_dir=6/*.ndjson")), `"wide":"0.000000001600"`)

	// A flag with this path would fix the variable's value.
	db.exec("UPDATE t SET wide = 1")
	r = db.night(65, "run", "7", "--from-tables", "*", "--name", "regional", "--var", "r=eu", "--to", db.Path("{r}/{table}/dt={key}")+"/")
	r.Says("rename the directory to dt_dir=")
}

func testRounding(t *testing.T, db *database) {
	db.exec("UPDATE t SET wide = 0.0000000026")
	const computed = "SELECT id, wide * 2 + 1 AS n FROM t"
	db.call(0, db.command("--query", computed)...).Prints("rounded the query's computed columns: n to decimal(38,9)")
	equal(t, db.published(), `{"id":1,"n":1.000000005}`)

	strict := []string{"--query", computed, "--type", "n:decimal(38,9)"}
	r := db.call(65, db.command(strict...)...)
	equal(t, db.export(append(strict, r.FlagsAfter("decimal places")...)...), `{"id":1,"n":1.000000005}`)

	for _, query := range []string{
		"SELECT wide AS n FROM t",
		"SELECT * FROM (SELECT wide AS n, id + 1 AS next FROM t) inner_t",
		"SELECT wide AS n FROM t UNION SELECT wide FROM t",
	} {
		stored := []string{"--query", query, "--select", "n"}
		r := db.call(65, db.command(stored...)...)
		equal(t, db.export(append(stored, r.FlagsAfter("decimal places")...)...), `{"n":0.000000003}`)
		equal(t, db.export(append(stored, r.FlagsAfter("to round it")...)...), `{"n":"0.000000002600"}`)
	}

	db.exec("UPDATE t SET wide = 1" + strings.Repeat("0", 30))
	large := []string{"--from-table", "t", "--columns", "wide", toDecimals + " cast=lossy"}
	r = db.call(65, db.command(large...)...)
	contains(t, db.export(append(large, r.FlagsAfter("column wide")...)...), `{"wide":"1000`)

	narrowed := []string{"--from-table", "t", "--select", "id", "--type", "id:int8"}
	r = db.call(64, db.command(narrowed...)...)
	equal(t, db.export(append(narrowed, r.FlagsAfter("as in")...)...), `{"id":1}`)
}

func testMapOfRunningJob(t *testing.T, db *database) {
	mapped := []string{"--format", "parquet"}
	text := append(mapped, toStrings)
	db.night(0, "run", "1", text...)
	db.night(0, "run", "1", mapped...).Prints("already exported")

	const change = "wide is now decimal(38,9), but was string"
	r := db.night(64, "run", "2", mapped...).Says(change)
	db.night(0, "run", "2", append(mapped, r.FlagsAfter("to accept the change")...)...).Says(change)
	equal(t, db.night(0, "run", "3", append(mapped, "-q")...).Err, "")
	db.night(0, "run", "1", append(mapped, "--overwrite")...)
	contains(t, db.glob(db.Path("lake/1/_manifest*")), "decimal(38,9)")

	db.night(64, "run", "4", text...).Says("wide is now string, but was decimal(38,9)")
}

func testMapWithCursor(t *testing.T, db *database) {
	job := db.command("--from-table", "t", "--cursor", "id", "--lag", "0s", "--select", "id, wide", "--set=source.type_map.bigint=string")
	db.call(0, job...)
	db.call(0, job...)
	db.exec("INSERT INTO t VALUES (10, 2, 2)")
	db.call(0, job...)

	rows := strings.Fields(db.published())
	slices.Sort(rows)
	equal(t, strings.Join(rows, ""), `{"id":"1","wide":-1.500000000}{"id":"10","wide":2.000000000}`)
}

func testMapOfRetypedSource(t *testing.T, db *database) {
	job := []string{"--format", "parquet"}
	db.night(0, "run", "1", job...)

	db.exec("DROP TABLE t", "CREATE TABLE t (id bigint, wide numeric(65,12), price numeric(50,2))", "INSERT INTO t VALUES (1, 1, 1)")
	r := db.night(64, "run", "2", job...).Says("price is now decimal(38,9), but was decimal(10,2)")
	db.night(0, "run", "2", append(job, r.FlagsAfter("to accept the change")...)...)
}

var germanExcel = []string{"--set=sinks.0.csv={decimal: \",\", delimiter: \";\", excel: true}"}

// asCSV returns an export command with the format of a German spreadsheet.
func asCSV(command []string) []string {
	command[slices.Index(command, "ndjson")] = "csv"
	return append(command, germanExcel...)
}

func testNumbersInCSV(t *testing.T, db *database) {
	const row = "1;-1,500000000000;2,50"
	job := asCSV(db.command("--from-table", "t"))
	for _, key := range []string{"1", "2"} {
		db.call(0, append(job, "--key", key)...)
	}
	equal(t, strings.Count(db.glob(db.out()+"*.csv"), row), 2)

	printed := append([]string{"run", "--from", db.url, "--from-table", "t", "--to", "-"}, germanExcel...)
	db.call(0, printed...).Prints(row)
	db.call(0, append(printed, "--select", "wide AS w, wide < 0 AS negative")...).Prints("\n-1,500000000000;true")
	db.call(0, append(printed, "--type", "wide:string")...).Prints("1;'-1.500000000000;2,50")

	// Only a number cell is read back without the zeros that pad it.
	db.call(0, "run", "--from", db.url, "--from-table", "t", "--to", db.Path("t.xlsx"), "--format", "xlsx")
	contains(t, db.call(0, "run", "--from", db.Path("t.xlsx"), "--to", "-", "--format", "ndjson").Out, `"wide":-1.5`)
}

// fillWide leaves n rows in the table of numberSuite.
func (db *database) fillWide(n int) {
	for id := 2; id <= n; id++ {
		db.exec(fmt.Sprintf("INSERT INTO t VALUES (%d, -1.5, 2.5)", id))
	}
}

func testNumbersAfterResume(t *testing.T, db *database) {
	db.fillWide(30)
	db.Env["SOURCE"] = db.url
	db.killAt(2, asCSV(db.rangeCommand("--from-table", "t", "--key", "k"))...)
	db.call(0, "resume")
	equal(t, strings.Count(db.glob(db.out()+"*.csv"), ";-1,500000000000;"), 30)
}

// A run that 0.6.0 has begun goes on writing such numbers as text.
func TestPostgresUpgradeKeepsNumbersAsText(t *testing.T) {
	t.Parallel()
	harness.OnlyRelease(t, harness.Version060, harness.Slim, func(t *testing.T, release harness.Release) {
		const rows = 100
		db := newPostgres(t)
		db.exec("CREATE TABLE t (id bigint PRIMARY KEY, wide numeric, price numeric(10,2))", "INSERT INTO t VALUES (1, -1.5, 2.5)")
		db.fillWide(rows)

		db.killReleaseAfter(2, release, asCSV(db.rangeCommand("--from-table", "t", "--key", "k", "--subtasks", "1"))...)
		db.call(0, "resume", db.Token())
		equal(t, strings.Count(db.glob(db.out()+"*.csv"), ";'-1.5;"), rows)
	})
}

func testSevenDigits(t *testing.T, db *database) {
	db.WriteFile("m.csv", "id,ts\n1,2024-11-19 10:00:00.1234567\n")
	for table, flags := range map[string][]string{
		"appended": nil,
		"upserted": {"--mode", "upsert", "--primary-key", "id"},
		"renamed":  {"--select", "id, ts AS seen"},
	} {
		job := append([]string{"run", "--from", db.Path("m.csv"), "--to", db.url, "--table", table, "--create-table"}, flags...)
		db.call(65, job...)
		r := db.call(65, job...) // the table exists now
		db.call(0, append(job, r.FlagsAfter("to declare it")...)...)
		equal(t, db.client("SELECT * FROM "+table), "1\t2024-11-19 10:00:00.123456")
	}
}

func TestPostgresTypeMapNames(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	db.exec(`CREATE DOMAIN amount AS numeric`, `CREATE TABLE t AS SELECT 1.5 AS n, 1.5::amount AS d, 1.5::numeric(10,2) AS p, '{1.5}'::numeric[] AS l,
		1.5::money AS m, 'f81d4fae-7dec-11d0-a765-00a0c91e6bf6'::uuid AS u, 7::int8 AS i, '[1]'::jsonb AS j`)
	export := func(columns string, entries ...string) string {
		args := []string{"--from-table", "t", "--columns", columns}
		for _, entry := range entries {
			args = append(args, "--set=source.type_map."+entry)
		}
		return db.export(args...)
	}

	equal(t, export("n,d,p,l", "decimal=decimal(9,3)"), `{"n":1.500,"d":1.500,"p":1.50,"l":[1.500]}`)
	equal(t, export("n,p", "NUMERIC(10, 2)=float64"), `{"n":1.500000000,"p":1.5}`)
	equal(t, export("i,j", "int8=string", "jsonb=string"), `{"i":"7","j":"[1]"}`)
	equal(t, export("i,u", "int64=int8", "uuid=binary"), `{"i":7,"u":"+B1Prn3sEdCnZQCgyR5r9g=="}`)

	// Money and arrays are text in CSV too.
	r := db.call(0, "run", "-q", "--from", db.url, "--from-table", "t", "--to", db.Path("t.csv")).Says(asText+" (m)", asText+" (l)")
	equal(t, db.export(append(r.FlagsAfter("type money"), "--from-table", "t", "--select", "m")...), `{"m":1.500000000}`)

	equal(t, db.export("--query", "SELECT 10::numeric/3 AS third, avg(p) FROM t"), `{"third":3.333333333,"avg":1.500000000}`)

	db.fails(64, "for the names, see", "--from-table", "t", "--set=source.type_map.numerik=string")
	db.fails(64, "no column of a postgres source", "--from-table", "t", "--set=source.type_map.uint8=string")
	db.fails(64, "is the same type as decimal", "--from-table", "t", toDecimals, "--set=source.type_map.decimal=string")
	db.fails(64, "--type u:uuid to export it unchanged", "--from-table", "t", "--set=source.type_map.uuid=int64")
}

func TestMySQLTypeMapNames(t *testing.T) {
	t.Parallel()
	db := newMySQL(t)
	db.exec("SET time_zone = '+00:00'", "CREATE TABLE t (f tinyint(1), s tinyint, u bigint unsigned, b bigint, d datetime, ts timestamp NULL)",
		"INSERT INTO t VALUES (1, 1, 2, 2, '2026-01-01', '2026-01-01')")

	const typeMap = `--set=source.type_map={boolean: bool, bigint unsigned: string, timestamp: date}`
	equal(t, db.export("--from-table", "t", typeMap), `{"f":true,"s":1,"u":"2","b":2,"d":"2026-01-01T00:00:00","ts":"2026-01-01"}`)
	equal(t, db.export("--query", "SELECT u, b, d FROM t", typeMap), `{"u":"2","b":2,"d":"2026-01-01T00:00:00"}`)
}
