//go:build integration

package databases

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// loadCSV exports a CSV text to a table.
func (db *database) loadCSV(code int, table, text string, flags ...string) harness.Result {
	db.T.Helper()
	name := db.Path(uniqueName() + ".csv")
	db.WriteFile(strings.TrimPrefix(name, db.Dir), text)
	return db.call(code, append([]string{"export", name, db.url, "--table", table}, flags...)...)
}

func TestPostgresParsesDatesAndMoney(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	db.exec("CREATE TABLE times (v timestamptz)", "CREATE TABLE fees (v money)", "CREATE TABLE days (v date)")

	db.loadCSV(0, "times", "v\n2026-03-05 09:00:00 GMT+2\nThu Mar 05 2026 09:00:00 GMT+0100\n2026-03-05 09:00:00 UTC+05:30\n")
	equal(t, db.client("SELECT v AT TIME ZONE 'UTC' FROM times ORDER BY v"), "2026-03-05 03:30:00\n2026-03-05 07:00:00\n2026-03-05 08:00:00")

	db.exec("CREATE TABLE keyed (id int PRIMARY KEY, v timestamptz, fee money)")
	db.loadCSV(0, "keyed", "id,v\n1,2026-03-05 09:00:00 GMT+2\n", "--mode", "upsert")
	db.loadCSV(65, "keyed", "id,fee\n1,\"12,50\"\n2,\"1,000.25\"\n", "--mode", "upsert")
	equal(t, db.client("SELECT v AT TIME ZONE 'UTC' FROM keyed"), "2026-03-05 07:00:00")

	db.loadCSV(0, "fees", "v\n\"12,50\"\n")
	equal(t, db.client("SELECT v::numeric FROM fees"), "12.50")

	refused := db.loadCSV(65, "days", "v\n03/02/2026\n").Says("if the month comes first")
	db.loadCSV(0, "days", "v\n03/02/2026\n", refused.FlagsAfter("if the day comes first")...)
	db.loadCSV(0, "days", "v\n02/28/2026\n02/04/2026\n", "--mode", "append")
	equal(t, db.client("SELECT v FROM days ORDER BY v"), "2026-02-03\n2026-02-04\n2026-02-28")
}

func TestPostgresKeepsJSON(t *testing.T) {
	t.Parallel()
	db, target := newPostgres(t), newPostgres(t)
	db.exec("CREATE TABLE t (v json)", `INSERT INTO t VALUES ('{"b": 1,  "a": 2, "a": 3}')`)

	db.call(0, "export", db.url, target.url, "--table", "t")
	equal(t, target.client("SELECT pg_typeof(v), v FROM t"), "json\t"+`{"b": 1,  "a": 2, "a": 3}`)
}

func TestMySQLRefusesFoldedKeys(t *testing.T) {
	t.Parallel()
	db := newMySQL(t)
	db.exec("CREATE TABLE t (code varchar(20) COLLATE utf8mb4_general_ci PRIMARY KEY, n int)")

	db.loadCSV(65, "t", "code,n\naB3x,1\nother,2\nAb3X,3\n", "--mode", "upsert", "--set", "sinks.0.mysql.batch_rows=1").Says("utf8mb4_general_ci", "Ab3X")
	equal(t, db.client("SELECT count(*) FROM t"), "0")

	db.loadCSV(0, "t", "code,n\naB3x,1\nAb3X,3\n", "--mode", "upsert", "--select", "lower(code) AS code, n")
	db.loadCSV(0, "t", "code,n\nAB3X,4\nAB3X,5\n", "--mode", "upsert")
	equal(t, db.client("SELECT * FROM t"), "AB3X\t5")
}

func TestPostgresValues(t *testing.T) { valueSuite(t, newPostgres, "bytea", postgresColumns) }
func TestMySQLValues(t *testing.T)    { valueSuite(t, newMySQL, "varbinary(64)", mysqlColumns) }

func valueSuite(t *testing.T, create func(*testing.T) *database, binary string, columns []randomColumn) {
	for name, test := range map[string]func(*database){
		"Versions":    testVersions,
		"SmallSum":    testSmallSum,
		"BinaryText":  func(db *database) { testBinaryText(db, binary) },
		"RoundTrip":   func(db *database) { testRoundTrip(db, columns) },
		"FractionKey": testFractionKey,
		"Codes":       testCodes,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(create(t))
		})
	}
}

func testVersions(db *database) {
	db.exec("CREATE TABLE t (id int PRIMARY KEY, v text, ver text)")
	db.loadCSV(64, "t", "id,v,ver\n1,old,9\n1,new,10\n", "--mode", "upsert", "--version-column", "ver").Says("letter by letter")

	upsert := []string{"--mode", "upsert", "--primary-key", "id", "--version-column", "ver"}
	declared := db.loadCSV(64, "w", "id,ver\n1,b\n1,aa\n", upsert...).FlagsAfter("do sort as text")
	db.loadCSV(0, "w", "id,ver\n1,b\n1,aa\n", append(upsert, declared...)...)
	equal(db.T, db.client("SELECT ver FROM w"), "b")

	db.loadCSV(0, "u", "id,v,day\n1,new,01/03/2026\n1,old,28/02/2026\n", "--mode", "upsert", "--primary-key", "id", "--version-column", "day")
	equal(db.T, db.client("SELECT v FROM u"), "new")
}

func testCodes(db *database) {
	db.exec("CREATE TABLE t (zip int)")
	db.loadCSV(65, "t", "zip\n80331\n01067\n", "--select", "trim(zip) AS zip").Says("leading zeros", "cast it")
	db.loadCSV(65, "t", "zip\n"+strings.Repeat("80331\n", 50_000)+"01067\n").Says("leading zeros")
	flags := db.loadCSV(65, "t", "zip\n80331\n01067\n").FlagsAfter("leading zeros")
	db.loadCSV(0, "t", "zip\n80331\n01067\n", flags...)
	equal(db.T, db.client("SELECT zip FROM t ORDER BY zip"), "1067\n80331")
}

func testFractionKey(db *database) {
	db.loadCSV(0, "t", "code,v\n3.1,a\n3.10,b\n3.2,c\n", "--mode", "upsert", "--primary-key", "code")
	equal(db.T, db.client("SELECT code FROM t ORDER BY v"), "3.1\n3.10\n3.2")
}

func testSmallSum(db *database) {
	db.exec("CREATE TABLE coin (v numeric(40,18))", "INSERT INTO coin VALUES (0.000000000123456789)")
	query := []string{"export", db.url, "-", "--format", "ndjson", "--query", "SELECT sum(v) AS total FROM coin"}

	flags := db.call(65, query...).FlagsAfter("too small")
	db.call(0, append(query, flags...)...).Prints(`{"total":1.23456789e-10}`)

	db.exec("INSERT INTO coin VALUES (0.000001)")
	db.call(0, query...).Prints(`{"total":0.000001000}`)
}

func testBinaryText(db *database, binary string) {
	for i, c := range []struct{ text, choice, want string }{
		{"aGVsbG8=", "", "hello"},
		{`\x6869`, "", "hi"},
		{"plain text", "", "plain text"},
		{"c0ffee00", "", "c0ffee00"},
		{"Mary", "the bytes themselves", "Mary"},
		{"Zm9v", "they are base64", "foo"},
	} {
		table := fmt.Sprint("t", i)
		db.exec("CREATE TABLE " + table + " (v " + binary + ")")

		var flags []string
		if c.choice != "" {
			flags = db.loadCSV(65, table, "v\n"+c.text+"\n").FlagsAfter(c.choice)
		}
		db.loadCSV(0, table, "v\n"+c.text+"\n", flags...)
		equal(db.T, db.client("SELECT count(*) FROM "+table+" WHERE v = '"+c.want+"'"), "1")
	}
}

// randomColumn is a SQL type, and a generator of its literals.
type randomColumn struct {
	declared string
	literal  func(*rand.Rand) string
}

func oneOf(literals ...string) func(*rand.Rand) string {
	return func(r *rand.Rand) string { return literals[r.IntN(len(literals))] }
}

func randomInteger(bits int) func(*rand.Rand) string {
	return func(r *rand.Rand) string { return fmt.Sprint(int64(r.Uint64()) >> (64 - bits)) }
}

func randomDecimal(r *rand.Rand) string {
	return fmt.Sprintf("%d.%03d", r.IntN(2000)-1000, r.IntN(1000))
}
func randomWide(r *rand.Rand) string  { return fmt.Sprintf("%d.%09d", r.Uint64(), r.IntN(1e9)) }
func randomFloat(r *rand.Rand) string { return fmt.Sprintf("%.10e", r.NormFloat64()*1e5) }

// randomTime has milliseconds, as a workbook does.
func randomTime(layout string) func(*rand.Rand) string {
	return func(r *rand.Rand) string {
		return time.UnixMilli(1e11 + r.Int64N(2e12)).UTC().Format("'" + layout + "'")
	}
}

func randomBytes(format string) func(*rand.Rand) string {
	return func(r *rand.Rand) string {
		return fmt.Sprintf(format, fmt.Sprintf("%016x", r.Uint64())[:2+2*r.IntN(8)])
	}
}

func randomUUID(r *rand.Rand) string {
	return fmt.Sprintf("'%08x-0000-4000-8000-%012x'", r.Uint32(), r.Uint64()>>16)
}

var (
	randomText = oneOf("'007'", "'1,250'", "'03/04/2026'", "'é😀'", `'a "b", c'`, "'two\nlines'", "'NULL'", "' padded '", "'=1+1'", "'aGk='")
	randomJSON = oneOf(`'{"k": 1}'`, `'[1, "a"]'`, `'{"a": {"b": null}}'`)

	commonColumns = []randomColumn{
		{"smallint", randomInteger(16)},
		{"int", randomInteger(32)},
		{"bigint", randomInteger(64)},
		{"boolean", oneOf("true", "false")},
		{"numeric(7,3)", randomDecimal},
		{"numeric(38,9)", randomWide},
		{"double precision", randomFloat},
		{"date", randomTime(time.DateOnly)},
		{"time(3)", randomTime("15:04:05.000")},
		{"text", randomText},
		{"varchar(20)", randomText},
		{"json", randomJSON},
	}
	postgresColumns = append([]randomColumn{
		{"real", randomDecimal},
		{"numeric", randomWide},
		{"money", oneOf("1234.5", "-0.25", "12")},
		{"timestamp", randomTime("2006-01-02 15:04:05.000")},
		{"timestamptz", randomTime("2006-01-02 15:04:05.000Z")},
		{"interval", oneOf("'1 year 2 days'", "'-3 seconds'")},
		{"bytea", randomBytes(`'\x%s'`)},
		{"uuid", randomUUID},
		{"jsonb", randomJSON},
		{"inet", oneOf("'192.168.100.200'", "'::1'")},
		{"int[]", oneOf("'{1,NULL}'", "'{}'")},
		{"text[]", oneOf(`'{a,"b c"}'`, "'{}'")},
	}, commonColumns...)
	mysqlColumns = append([]randomColumn{
		{"float", randomDecimal},
		{"bigint unsigned", oneOf("18446744073709551615", "0")},
		{"year", oneOf("1901", "2155")},
		{"datetime(3)", randomTime("2006-01-02 15:04:05.000")},
		{"timestamp(3)", randomTime("2006-01-02 15:04:05.000")},
		{"varbinary(8)", randomBytes("0x%s")},
		{"blob", randomBytes("0x%s")},
		{"bit(8)", oneOf("0", "49", "255")},
		{"enum('a','1,2')", oneOf("'a'", "'1,2'")},
		{"set('a','b')", oneOf("'a'", "'a,b'")},
	}, commonColumns...)
)

// testRoundTrip exports random rows to each format, and loads them into a table of the same definition.
func testRoundTrip(db *database, columns []randomColumn) {
	random := rand.New(rand.NewPCG(1, 2))
	definition := "id int PRIMARY KEY"
	for i, c := range columns {
		definition += fmt.Sprintf(", c%d %s NULL", i, c.declared)
	}

	var rows []string
	for id := range 40 {
		row := fmt.Sprint(id)
		for _, c := range columns {
			row += ", " + oneOf("NULL", c.literal(random), c.literal(random), c.literal(random))(random)
		}
		rows = append(rows, "("+row+")")
	}
	db.exec("CREATE TABLE original ("+definition+")", "INSERT INTO original VALUES "+strings.Join(rows, ", "))
	if db.isPostgres() {
		db.exec("ALTER DATABASE " + db.client("SELECT current_database()") + " SET TimeZone = 'America/Chicago'")
	}

	for _, format := range []string{"csv", "tsv", "ndjson", "json", "parquet", "xlsx"} {
		table, file := "from_"+format, db.Path("copy."+format)
		db.exec("CREATE TABLE " + table + " (" + definition + ")")
		db.call(0, "export", db.url, file, "--table", "original")
		db.call(0, "export", file, db.url, "--table", table)

		for i, c := range columns {
			shown := fmt.Sprint("c", i)
			if c.declared == "json" { // JSON files have no spaces between tokens
				shown = "replace(concat(" + shown + "), ' ', '')"
			}
			dump := func(table string) string { return db.client("SELECT " + shown + " FROM " + table + " ORDER BY id") }
			if got, want := dump(table), dump("original"); got != want {
				db.T.Errorf("%s through %s:\n got %q\nwant %q", c.declared, format, got, want)
			}
		}
	}
}
