//go:build integration

package databases

import (
	"slices"
	"strings"
	"testing"
)

const halfCheck = "count(*) >= 0.5 * previous_count"

func TestPostgresChecks(t *testing.T) { checkSuite(t, newPostgres) }
func TestMySQLChecks(t *testing.T)    { checkSuite(t, newMySQL) }

func checkSuite(t *testing.T, create func(*testing.T) *database) {
	for name, test := range map[string]func(*testing.T, *database){
		"Replace":       func(t *testing.T, db *database) { testShrinking(t, db, "--mode", "replace") },
		"DeleteMissing": func(t *testing.T, db *database) { testShrinking(t, db, "--mode", "upsert", "--delete-missing") },
		"Changelog":     testChecksOfChangelog,
		"TextSource":    testChecksOfTextSource,
		"NativeTypes":   testChecksOfNativeTypes,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, create(t))
		})
	}
}

// testShrinking loads a table from a source that loses most of its rows.
func testShrinking(t *testing.T, db *database, mode ...string) {
	db.fill(200)
	db.exec("CREATE TABLE dst (id bigint PRIMARY KEY, version bigint, name text)")
	job := slices.Concat([]string{"run", "-q", "--name", "load", "--from", db.url, "--from-table", "t", "--to", db.url, "--table", "dst"}, mode)
	db.call(0, append(job, "--key", "1")...)

	db.exec("DELETE FROM t WHERE id > 10")
	db.LoseState()
	contains(t, db.call(65, append(job, "--key", "2", "--check", halfCheck)...).Err, "count(*) = 10, previous_count = 200")
	equal(t, db.client("SELECT count(*) FROM dst"), "200")

	// A database proves that it is whole, but a CSV file does not.
	db.WriteFile("few.csv", "id,version,name\n1,0,a\n")
	fromFile := slices.Concat([]string{"run", "--from", db.Path("few.csv"), "--to", db.url, "--table", "dst"}, mode)
	contains(t, db.call(65, fromFile...).Err, "replace 200 rows with only 1")
	db.call(0, append(job, "--key", "2")...)
	equal(t, db.client("SELECT count(*) FROM dst"), "10")
}

func testChecksOfChangelog(t *testing.T, db *database) {
	db.fill(3)
	db.WriteFile("changes.ndjson", strings.Join([]string{
		`{"id":1,"version":100,"name":"x","__row_kind":"delete"}`,
		`{"id":2,"version":100,"name":"x","__row_kind":"update_before"}`,
		`{"id":2,"version":5,"name":"x","__row_kind":"update_after"}`,
		`{"id":4,"version":6,"name":"x"}`,
	}, "\n"))
	job := []string{"run", "--from", db.Path("changes.ndjson"), "--to", db.url, "--table", "t", "--mode", "upsert", "--primary-key", "id"}

	contains(t, db.call(65, append(job, "--check", "count(*) = 4")...).Err, "count(*) = 2")
	equal(t, db.client("SELECT sum(id) FROM t"), "6")
	db.call(0, append(job, "--check", "sum(version) = 11")...)
	equal(t, db.client("SELECT sum(id) FROM t"), "9")
}

// testChecksOfTextSource checks columns whose text the table's server parses.
func testChecksOfTextSource(t *testing.T, db *database) {
	wide := "numeric(65,12)"
	if db.isPostgres() {
		wide = "numeric"
	}
	db.exec("CREATE TABLE t (id bigint, amount numeric(10,2), wide " + wide + ", email varchar(50), day date)")
	db.WriteFile("in.csv", "id,amount,wide,email,day\n9,0.1,9.5,b@x,2026-01-31\n10,0.20,10.25,,2026-02-01\n")
	db.WriteFile("in.ndjson", `{"id":9,"amount":"0.1","wide":9.5,"email":"b@x","day":"2026-01-31"}`+"\n"+
		`{"id":10,"amount":0.20,"wide":10.25,"email":null,"day":"2026-02-01"}`+"\n")

	for _, file := range []string{"in.csv", "in.ndjson"} {
		job := []string{"run", "--from", db.Path(file), "--to", db.url, "--table", "t", "--mode", "replace",
			"--check", "max(id) = 10 AND sum(wide) = 19.75 AND max(day) - min(day) = 1",
			"--check", "min(email) = 'b@x' AND count(*) FILTER (WHERE email IS NULL) = 1 AND count(day) = 2",
			"--check", "sum(amount) = {total}"}
		contains(t, db.call(65, append(job, "--var", "total=0.4")...).Err, "a check has failed:\n    sum(amount) = {total}\n      sum(amount) = 0.30,")
		db.call(0, append(job, "--var", "total=0.3")...)
		equal(t, db.client("SELECT sum(amount) FROM t"), "0.30")
	}
}

// testChecksOfNativeTypes checks columns that a copy between tables would otherwise pass on as text.
func testChecksOfNativeTypes(t *testing.T, db *database) {
	db.exec("CREATE TABLE t (id bigint PRIMARY KEY, wide numeric(65,2), price numeric(10,2), day date)",
		"INSERT INTO t VALUES (1, 9.5, 0.1, '2026-01-31'), (2, 10.25, 0.2, '2026-02-01')")
	db.call(0, "run", "--from", db.url, "--from-table", "t", "--to", db.url, "--table", "dst", "--create-table",
		"--check", "sum(wide) = 19.75 AND max(wide) = 10.25 AND sum(price) = 0.3 AND max(day) - min(day) = 1")
	equal(t, db.client("SELECT sum(wide) FROM dst"), "19.75")
}
