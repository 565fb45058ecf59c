//go:build integration

package databases

import (
	"fmt"
	"strings"
	"testing"
)

func TestPostgresRanges(t *testing.T) { rangeSuite(t, newPostgres) }

func TestMySQLRanges(t *testing.T) { rangeSuite(t, newMySQL) }

// The server prints these values with offsets, and the lowest cannot be a position.
func TestPostgresRangesOfInstants(t *testing.T) {
	db, role := newPostgres(t), uniqueName()
	db.exec("CREATE TABLE t (id int, at timestamptz, secret text)",
		"INSERT INTO t SELECT i, '0044-03-15 BC' FROM generate_series(1, 3) i",
		"INSERT INTO t SELECT i, timestamptz '2020-01-01Z' + i * interval '1 microsecond' FROM generate_series(4, 9) i",
		"CREATE ROLE "+role+" LOGIN PASSWORD '"+password+"'", "ALTER ROLE "+role+" SET TimeZone = 'Asia/Kathmandu'",
		"GRANT SELECT (id, at) ON t TO "+role)
	t.Cleanup(func() { db.exec("DROP OWNED BY "+role, "DROP ROLE "+role) })
	db.url = strings.Replace(db.url, "clink:", role+":", 1)
	db.call(0, db.load("at", "--checkpoint-rows", "2", "--columns", "id")...)
	equal(t, db.commits(), "[4 2 2 1]")
	db.hasOneTo("id", 9)
}

// The server prints these values in UTC without an offset, whatever the cursor's zone is.
func TestMySQLRangesOfInstants(t *testing.T) {
	db := newMySQL(t)
	db.exec("CREATE TABLE t (id int, at timestamp(6) NULL)")
	for id := 1; id <= 5; id++ {
		db.exec(fmt.Sprintf("INSERT INTO t VALUES (%d, '2020-01-01 00:00:00.00000%[1]d')", id))
	}
	db.call(0, db.load("at", "--checkpoint-rows", "2", "--cursor-zone", "America/New_York")...)
	equal(t, db.commits(), "[2 2 1]")
}

func TestPostgresRangesShareSubtasks(t *testing.T) {
	db := newPostgres(t)
	db.fill(4000)
	db.call(0, db.load("id", "--checkpoint-rows", "1000", "--subtasks", "2", "--verbose")...).Prints("4000 rows in 8 files")
	db.hasOneTo("id", 4000)
}

func TestPostgresRangesIntoTables(t *testing.T) {
	newPostgres(t).checkRangesIntoTables("append", "upsert")
}

func TestMySQLRangesIntoTables(t *testing.T) { newMySQL(t).checkRangesIntoTables("upsert") }

func (db *database) checkRangesIntoTables(modes ...string) {
	db.fill(10)
	for _, mode := range modes {
		args := []string{"run", "--name", mode, "--from", db.url, "--from-table", "t", "--incremental", "cursor", "--cursor", "id", "--lag", "1ms",
			"--commit", "checkpoint", "--checkpoint-rows", "4", "--to", db.url, "--table", mode + "ed", "--create-table", "--mode", mode}
		if mode == "upsert" {
			args = append(args, "--primary-key", "id")
		}
		r := db.results(0, args...)[0]
		equal(db.T, r.Rows, 10)
		if mode == "upsert" {
			equal(db.T, r.Changes[0].Upserts, 10)
		}
		equal(db.T, db.client("SELECT count(*), sum(id) FROM "+mode+"ed"), "10\t55")
	}
}
