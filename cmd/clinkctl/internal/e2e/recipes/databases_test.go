//go:build integration && long

package recipes_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// newDatabases returns a fixture in which SHOP has the sample tables, and REPORTS is empty.
func newDatabases(t *testing.T) *fixture {
	f := newFixture(t)
	server := "postgres://clink:test-secret@" + service(t, "POSTGRES") + "/"
	f.Env["POSTGRES"] = server + "postgres"

	for _, variable := range []string{"SHOP", "REPORTS"} {
		name := strings.ToLower(fmt.Sprint(variable, "_", t.Name(), "_", os.Getpid()))
		f.psql("POSTGRES", "CREATE DATABASE "+name)
		f.Env[variable] = server + name
	}
	f.psql("SHOP", `\i configs/data/shop-postgres.sql`)
	f.Env["DATABASE_URL"] = f.Env["SHOP"]
	return f
}

func service(t *testing.T, name string) string {
	value := os.Getenv("CLINKCTL_TEST_" + name)
	if value == "" {
		t.Skipf("needs CLINKCTL_TEST_%s; run scripts/test --release source-recipes", name)
	}
	return value
}

// psql runs a command in the database whose URL is in a variable.
func (f *fixture) psql(variable, command string) string {
	f.T.Helper()
	return strings.TrimSpace(f.exec(0, service(f.T, "POSTGRES_CLIENT"), "-XAtq", "-v", "ON_ERROR_STOP=1", f.Env[variable], "-c", command).Out)
}

// runThroughKills repeats a job. Each round changes the source, kills a run, and checks the next one.
func (f *fixture) runThroughKills(job string, change, check func()) {
	f.T.Helper()
	command := []string{"clinkctl", "run", job, "--wait", "1m"}
	killed, took := 0, time.Second

	for killed < *kills {
		change()
		if f.kill(f.within(took), command...) {
			killed++
		}

		change()
		began := time.Now()
		f.exec(0, command...)
		took = time.Since(began)
		check()
	}
	f.T.Log(killed, "kills")
}

func TestADBCThroughKills(t *testing.T) {
	f := newDatabases(t)
	const job, totals = "configs/sources/adbc.yaml", "SELECT concat_ws(' ', count(*), sum(id), sum(price)) FROM "

	f.runThroughKills(job,
		func() {
			f.psql("SHOP", fmt.Sprintf("INSERT INTO orders (user_id, item, price) SELECT 1, 'item-1', i / 7.0 FROM generate_series(1, %d) i", 1+f.random.IntN(900)))
		},
		func() {
			f.equal(f.duckdb(":memory:", totals+"'lake/orders/*.parquet'"), "[('"+f.psql("SHOP", totals+"orders")+"',)]")
		})
	f.exec(0, "clinkctl", "run", job).Prints("up to date")
}

// adbc returns a command that exports with the given arguments of the script.
func adbc(arguments string, flags ...string) []string {
	return append([]string{"clinkctl", "run", "--name", "adbc", "--from-command", "configs/sources/from-adbc.py " + arguments,
		"--from-format", "parquet", "--to", "lake/"}, flags...)
}

// The guide's condition keeps the bookmark behind a transaction that has not committed yet.
func TestADBCAllowsForLateCommits(t *testing.T) {
	f := newDatabases(t)
	f.psql("SHOP", `CREATE TABLE events (id int, note text, updated_at timestamptz);
		INSERT INTO events VALUES (1, '', now() - interval '1 hour'), (3, NULL, now() - interval '1 minute')`)
	behind := func(margin string) []string {
		query := `SELECT * FROM events WHERE updated_at > CAST(\$1 AS timestamptz) AND updated_at < now() - interval '` + margin + `'`
		return adbc(`postgresql "`+query+`" --cursor updated_at`, "--incremental", "bookmark", "--start-from", "2000-01-01")
	}

	f.exec(0, behind("10 minutes")...).Prints("1 row")
	f.psql("SHOP", "INSERT INTO events VALUES (2, 'late', now() - interval '5 minutes')")
	f.exec(0, behind("0 minutes")...).Prints("2 rows") // as if ten minutes had passed
	f.exec(0, behind("0 minutes")...).Prints("up to date")

	f.equal(f.duckdb(":memory:", "SELECT id, note FROM 'lake/*.parquet' ORDER BY id"), "[(1, ''), (2, 'late'), (3, None)]")
}

func TestADBCPublishesNothingAfterAnError(t *testing.T) {
	f := newDatabases(t)
	bookmark := []string{"--incremental", "bookmark", "--start-from", "0"}

	f.exec(1, adbc(`postgresql 'SELECT 1 / (3000000 - i) AS n FROM generate_series(1, 3000000) i'`)...).Says("division by zero")
	f.exec(1, adbc(`postgresql 'SELECT price FROM orders WHERE price > CAST($1 AS numeric)' --cursor price`, bookmark...)...).Says("cast it")
	f.exec(1, adbc(`postgresql 'SELECT 1' --cursor id`, "--incremental", "bookmark")...).Says("start_from")

	f.equal(f.duckdb(":memory:", "FROM glob('lake/*.parquet')"), "[]")
}

func TestADBCDriverByNameOrPath(t *testing.T) {
	f := newFixture(t)
	f.Env["DATABASE_URL"] = "file:configs/data/shop.db?mode=ro"
	library := f.python("import adbc_driver_sqlite as driver; print(driver._driver_path())")

	f.exec(0, adbc("sqlite 'SELECT * FROM orders'", "--key", "name")...).Prints("120 rows")
	f.exec(0, adbc(library+" 'SELECT * FROM orders'", "--key", "path")...).Prints("120 rows")
}

// The view must show each earlier state of the source as of its time.
func TestHistory(t *testing.T) {
	f := newDatabases(t)
	run := []string{"clinkctl", "run", "configs/sources/history.yaml"}
	const rows = "SELECT count(*), string_agg(concat_ws(':', id, price, paid), ' ' ORDER BY id) FROM "

	states := map[string]string{}
	remember := func() { states[f.psql("SHOP", "SELECT now()")] = f.psql("SHOP", rows+"orders") }

	f.exec(0, run...)
	f.psql("REPORTS", `\i configs/sources/history.sql`)
	remember()

	for i, change := range []string{
		"UPDATE orders SET paid = NOT paid WHERE id % 3 = 0",
		"DELETE FROM orders WHERE id % 5 = 0",
		"UPDATE orders SET price = 1 WHERE id = 1; UPDATE orders SET price = 2 WHERE id = 1",
		"UPDATE orders SET id = 5 WHERE id = 2",
		"TRUNCATE orders; INSERT INTO orders (id, user_id, item, price) VALUES (1, 1, 'item-1', 3), (500, 1, 'item-1', 4)",
		"UPDATE orders SET price = 5 WHERE id = 500",
	} {
		f.psql("SHOP", change)
		remember()
		if i%2 == 1 {
			f.exec(0, run...)
		}
	}
	f.exec(0, append(run, "--resync", "public.orders")...)
	remember()

	for at, want := range states {
		f.equal(f.psql("REPORTS", fmt.Sprintf("%sorders_history WHERE valid_from <= '%s' AND (valid_to > '%[2]s' OR valid_to IS NULL)", rows, at)), want)
	}
	f.equal(f.psql("REPORTS", "SELECT price FROM orders_history WHERE id = 500 ORDER BY valid_from"), "4.00\n5.00\n5.00")
}
