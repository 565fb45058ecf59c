//go:build integration

package databases

import "testing"

const snakeCase = "--set=source.column_names=snake_case"

func newPostgresWithMixedCase(t *testing.T) *database {
	db := newPostgres(t)
	db.exec(`CREATE TABLE "Orders" ("OrderID" int PRIMARY KEY, "updatedAt" timestamptz NOT NULL, "Total Sum" numeric, "eMail" varchar(20))`,
		`INSERT INTO "Orders" VALUES (1, '2026-01-01Z', 9.5, 'ada@example.com'), (2, '2026-01-02Z', 100.25, 'bob@example.com')`,
		`CREATE TABLE people ("Id" int PRIMARY KEY, "EMAIL" text)`, `INSERT INTO people VALUES (1, 'cy@example.com')`)
	return db
}

func TestPostgresColumnNames(t *testing.T) {
	t.Parallel()
	db := newPostgresWithMixedCase(t)

	// The filter must still know that total_sum is a number.
	equal(t, db.export("--from-table", "Orders", "--where", "total_sum > 10", snakeCase),
		`{"order_id":2,"updated_at":"2026-01-02T00:00:00Z","total_sum":100.250000000,"e_mail":"bob@example.com"}`)
	equal(t, db.export("--query", `SELECT 1 AS "Row Count"`, snakeCase), `{"row_count":1}`)

	twins := []string{"--query", `SELECT 1 AS "a b", 2 AS "aB"`, snakeCase}
	db.fails(64, "add: --type 'a_b_2:int32 from=aB'", twins...)
	equal(t, db.export(append(twins, "--type", "a_b_2:int32 from=aB")...), `{"a_b":1,"a_b_2":2}`)

	db.call(0, "run", "--from", db.url, "--from-tables", "*", "--to", db.Path("all/{table}")+"/", "--format", "ndjson", "--select", "* EXCLUDE (email)", snakeCase)
	contains(t, db.glob(db.Path("all/Orders/*.ndjson")), `{"order_id":1,"updated_at":"2026-01-01T00:00:00Z","total_sum":9.500000000}`)
	equal(t, db.glob(db.Path("all/people/*.ndjson")), `{"id":1}`)
}

func TestPostgresColumnNamesInCursorUpsert(t *testing.T) {
	t.Parallel()
	db, target := newPostgresWithMixedCase(t), newPostgres(t)
	job := []string{"--name", "copy", "--from", db.url, "--from-table", "Orders", "--cursor", "updatedAt", "--lag", "0",
		"--to", target.url, "--table", "orders", "--create-table", "--mode", "upsert", snakeCase}

	db.call(0, append([]string{"run"}, job...)...)
	db.exec(`UPDATE "Orders" SET "Total Sum" = 1, "updatedAt" = now() WHERE "OrderID" = 1`)
	db.call(0, append([]string{"run"}, job...)...)

	equal(t, target.export("--query", "SELECT count(*) AS n, sum(total_sum) AS total, pg_typeof(min(total_sum))::text AS type FROM orders"),
		`{"n":2,"total":101.250000000,"type":"numeric"}`)
	db.call(0, append([]string{"verify", "--source"}, job...)...)
}

func TestPostgresMirrorRefusesWhatItCannotFollow(t *testing.T) {
	t.Parallel()
	db, target := newPostgresWithMixedCase(t), newPostgres(t)
	mirror := []string{"run", "--from", db.url, "--from-tables", "*", "--to", target.url, "--mirror"}

	db.call(64, append(mirror, snakeCase)...).Says("cannot be used with change capture")
	db.call(64, append(mirror, "--select", "*, {row} AS n")...).Says("cannot use {row}")
}
