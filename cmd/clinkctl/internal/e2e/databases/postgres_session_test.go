//go:build integration

package databases

import (
	"slices"
	"strings"
	"testing"
)

// setDefaults changes the defaults of a PostgreSQL database.
func (db *database) setDefaults(settings ...string) {
	for _, s := range settings {
		db.exec("ALTER DATABASE " + db.url[strings.LastIndexByte(db.url, '/')+1:] + " SET " + s)
	}
}

func TestPostgresUnusedColumns(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	role, url := db.newRole()
	db.exec("CREATE TABLE t (id int, v timestamptz, at int)", "INSERT INTO t VALUES (1, 'infinity', 1), (2, now(), NULL)", "GRANT SELECT (id) ON t TO "+role)
	db.checkUnusedColumns()
	db.url = url
	equal(t, db.export("--from-table", "t", "--select", "id", "--where", "id = 1", "--subtasks", "2"), `{"id":1}`)
	equal(t, db.export("--from-table", "t", "--columns", "id", "--where", "id = 1"), `{"id":1}`)
	db.fails(64, "permission denied", "--from-table", "t", "--select", "id", "--where", "at = 1")
	db.fails(64, "permission denied", "--from-table", "t")
}

func TestPostgresOutputSettings(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	db.setDefaults("IntervalStyle = sql_standard", "bytea_output = escape", "DateStyle = 'German, DMY'", "extra_float_digits = -5")
	db.exec("CREATE TYPE mixed AS (b bytea, d date, f float8)", "CREATE TABLE t (d interval, ds interval[], m mixed)", "CREATE TABLE copy (LIKE t)",
		`INSERT INTO t SELECT d, ARRAY[d, d + '1 month'], ('\x00ff', '2026-01-02', 0.1::float8 + 0.2)::mixed
			FROM generate_series(1, 300), (SELECT -interval '1 day 2 hours' d) v`)
	const row = `{"d":"-1 days -02:00:00","ds":["-1 days -02:00:00","1 mon -1 days -02:00:00"],"m":"(\"\\\\x00ff\",2026-01-02,0.30000000000000004)"}`
	equal(t, strings.Count(db.export("--from-table", "t", "--subtasks", "3"), row), 300)
	db.call(0, "run", "--from", db.url, "--from-table", "t", "--to", db.url, "--table", "copy")
	equal(t, db.client("SELECT count(*) FROM copy WHERE copy = (SELECT ROW(t.*)::copy FROM t LIMIT 1)"), "300")

	plain := db.url
	for style, want := range map[string]string{"iso_8601": "P-1DT-2H", "sql_standard": "-1 days -02:00:00"} {
		db.url = plain + "?options=-c%20IntervalStyle=" + style
		equal(t, db.export("--query", "SELECT d FROM t LIMIT 1"), `{"d":"`+want+`"}`)
	}
}

func TestPostgresUncheckedEncoding(t *testing.T) {
	t.Parallel()
	db, name := newPostgres(t), uniqueName()
	admin := db.session
	check(t, admin("CREATE DATABASE "+name+" ENCODING SQL_ASCII TEMPLATE template0"))
	t.Cleanup(func() { check(t, admin("DROP DATABASE "+name+" WITH (FORCE)")) })
	db.url = db.url[:strings.LastIndexByte(db.url, '/')+1] + name
	db.session = db.connect(db.url)
	db.exec("CREATE TABLE t (id int, v text)", `INSERT INTO t VALUES (1, E'caf\xe9'), (2, 'café')`)

	db.fails(65, "t row 1", "--from-table", "t")
	db.fails(65, "not valid UTF-8", "--query", "SELECT ARRAY[v] AS v FROM t")
	db.fails(65, "not valid UTF-8", "--query", "SELECT to_json(v) AS v FROM t")
	db.call(65, "run", "--from", db.url, "--from-table", "t", "--to", db.url, "--table", "copied").Says("not valid UTF-8")
	contains(t, db.export("--from-table", "t", "--type", "v:binary"), `{"id":1,"v":"Y2Fm6Q=="}`)
	equal(t, db.export("--from-table", "t", "--on-bad-row", "reject", "--rejects-to", db.Path("rejects")), `{"id":2,"v":"café"}`)
	equal(t, db.export("--query", "SELECT convert_from(convert(convert_to(v, 'SQL_ASCII'), 'LATIN1', 'UTF8'), 'SQL_ASCII') AS v FROM t WHERE id = 1"), `{"v":"café"}`)
}

func TestPostgresSinkTimeZone(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	db.exec("CREATE TABLE t (id int, at timestamptz, ats timestamptz[])", "CREATE TABLE local (id int PRIMARY KEY, at timestamp, ats timestamp[])",
		"INSERT INTO t SELECT 1, at, ARRAY[at + '180 days', NULL] FROM (SELECT timestamptz '2026-01-02 11:00:00.5Z' at) v")
	const refusal, utc, berlin = "has no time zone", `2026-01-02 11:00:00.5	{"2026-07-01 11:00:00.5",NULL}`, `2026-01-02 12:00:00.5	{"2026-07-01 13:00:00.5",NULL}`
	job := []string{"run", "--from", db.url, "--from-table", "t", "--to", db.url, "--table", "local"}
	zone := func(name string) []string { return []string{"--set", "sinks.0.postgres.time_zone=" + name} }
	stored := func() string { return db.client("SELECT at, ats FROM local") }
	lacks(t, db.call(0, job...), refusal)
	db.setDefaults("timezone = 'Europe/Berlin'")
	for _, mode := range [][]string{{"--mode", "replace"}, {"--mode", "upsert", "--primary-key", "id"}} {
		db.call(64, slices.Concat(job, mode)...).Says(refusal, "ats", "Europe/Berlin")
		db.call(0, slices.Concat(job, mode, zone("UTC"))...)
		equal(t, stored(), utc)
		lacks(t, db.call(0, slices.Concat(job, mode, zone("Europe/Berlin"))...), refusal)
		equal(t, stored(), berlin)
	}
	keyed := append(job, "--mode", "replace", "--key", "k")
	lacks(t, db.call(0, slices.Concat(keyed, zone("UTC"))...), refusal)
	db.call(0, slices.Concat(keyed, zone("Europe/Berlin"))...) // the key stays committed
	equal(t, stored(), utc)
	db.call(64, slices.Concat(job, zone("Mars"))...).Says("must be UTC or a zone")
}

func TestSQLiteFullTextTable(t *testing.T) {
	t.Parallel()
	db := newSQLite(t)
	db.client("CREATE VIRTUAL TABLE docs USING fts4(body); INSERT INTO docs VALUES ('text')")
	db.fails(64, "ends in _content", "--from-table", "docs")
	equal(t, db.export("--from-table", "docs_content"), `{"docid":1,"c0body":"text"}`)
}

func TestPostgresDoctorChecksColumnGrants(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	role, url := db.newRole()
	db.fill(1)
	db.exec("GRANT SELECT (id) ON t TO " + role)
	db.url = url
	db.call(4, asDoctor(db.command("--from-table", "t"))...).Prints("--columns")
	db.fails(64, "--columns", "--from-table", "t")
	equal(t, db.export("--from-table", "t", "--columns", "id"), `{"id":1}`)
}
