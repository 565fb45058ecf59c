//go:build integration

package pgsink

import (
	"fmt"
	"strings"
	"testing"
)

const shop = `CREATE TABLE customer (id serial PRIMARY KEY, name text NOT NULL, referrer int REFERENCES customer);
	CREATE TABLE "Order" (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, customer int NOT NULL REFERENCES customer, placed timestamptz, tags text[]);
	CREATE TABLE basket (id int PRIMARY KEY, "order" bigint REFERENCES "Order" ON DELETE CASCADE, price numeric(8, 2) CHECK (price > 0));`

// newShops returns a source with rows and an empty destination, whose user owns nothing.
func newShops(t *testing.T) (from, to *database) {
	t.Parallel()
	from = newDatabase(t, "POSTGRES_STOCK", shop+`INSERT INTO customer VALUES (1, E'a\tb\\', 2), (2, 'é', NULL);
		INSERT INTO "Order" (customer, placed, tags) VALUES (2, now(), '{"x y",NULL}'); INSERT INTO basket VALUES (1, 1, 9.99)`)
	to = newSetDatabase(t, shop)
	to.sql("GRANT USAGE ON ALL SEQUENCES IN SCHEMA " + to.schema + " TO " + to.user)
	return from, to
}

func (d *database) mirrorArgs(from *database, mode, key string, flags ...string) []string {
	return append([]string{"run", "--from", from.url(), "--from-tables", from.schema + ".*", "--to", d.url(), "--table", d.schema + ".{table}",
		"--mode", mode, "--name", "shop", "--key", key}, flags...)
}

const shopRows = `SELECT ARRAY(SELECT t FROM customer t ORDER BY id), ARRAY(SELECT t FROM "Order" t ORDER BY id), ARRAY(SELECT t FROM basket t ORDER BY id)`

func TestMirrorSurvivesKills(t *testing.T) {
	from, d := newShops(t)
	d.exits(0, d.mirrorArgs(from, "replace", "first")...)
	d.assert(shopRows, from.sql(shopRows))
	const commit = "Q\x00\x00\x00\x0bCOMMIT"
	// Before the decision, between it and the commit, and before the sequences are advanced.
	for i, steps := range [][]string{{lastStatement}, {lastStatement, markContent, commit, commit}, {lastStatement, "pg_sequence"}} {
		old := from.sql(shopRows)
		from.sql(`DELETE FROM "Order"; INSERT INTO customer VALUES (` + fmt.Sprint(10+i) + `, 'new', 1); INSERT INTO "Order" (customer) SELECT max(id) FROM customer`)
		args := d.mirrorArgs(from, "replace", fmt.Sprint(i))
		d.killAt(after(steps...), args...)
		want := from.sql(shopRows)
		d.assert(shopRows, []string{old, old, want}[i])
		d.exits(0, args...)
		d.assert(shopRows, want)
		d.assert("SELECT last_value FROM customer_id_seq", fmt.Sprint(10+i))
	}
	d.assertNothingOpen()
}

func TestMirrorByUpserts(t *testing.T) {
	from, d := newShops(t)
	d.exits(0, d.mirrorArgs(from, "upsert", "a")...)
	d.assert(shopRows, from.sql(shopRows))
	d.assert(`INSERT INTO customer (name) VALUES ('next') RETURNING id`, "3")
	from.sql(`DELETE FROM "Order"; UPDATE customer SET referrer = NULL; DELETE FROM customer WHERE id = 2`)
	d.exits(0, d.mirrorArgs(from, "upsert", "b", "--delete-missing")...)
	d.assert(shopRows, from.sql(shopRows))
}

func TestMirrorIsOverwritten(t *testing.T) {
	from, d := newShops(t)
	args := d.mirrorArgs(from, "replace", "a")
	d.exits(0, args...)
	from.sql("UPDATE basket SET price = 1")
	d.exits(0, append(args, "--overwrite")...)
	d.assert(shopRows, from.sql(shopRows))
}

func TestStoppedUpsertsAreCorrectedWithoutState(t *testing.T) {
	from, d := newShops(t)
	d.sql("ALTER TABLE basket ADD CONSTRAINT cheap CHECK (price < 5)")
	args := d.mirrorArgs(from, "upsert", "a")
	d.exits(4, args...).Says("cheap")
	d.loseState()
	d.exits(0, append(args, "--exclude-tables", "basket")...)
	from.sql("DELETE FROM basket")
	d.assert(shopRows, from.sql(shopRows))
}

func TestMirrorFailsAsAWhole(t *testing.T) {
	from, d := newShops(t)
	d.sql("ALTER TABLE basket ADD CONSTRAINT cheap CHECK (price < 5)")
	args := d.mirrorArgs(from, "append", "a")
	d.exits(65, args...).Says(d.schema+".basket", "cheap")
	d.assert(shopRows, "{}|{}|{}")
	d.exits(64, append(args, "--set", "sinks.0.postgres.two_phase=on")...).Says("two_phase: on cannot be used")
	d.exits(64, append(args, "--on-constraint", "reject", "--rejects-to", d.Path("rejects"))...).Says("reject is not supported")
	d.sql("ALTER TABLE basket DROP CONSTRAINT cheap; ALTER TABLE customer ADD CONSTRAINT back FOREIGN KEY (referrer) REFERENCES basket")
	d.exits(64, args...).Says("back of "+d.schema+".customer", "form a cycle")
}

func TestManySinksShareConnections(t *testing.T) {
	t.Parallel()
	const sinks = 10
	d := newSetDatabase(t, "")
	d.sql(fmt.Sprint("ALTER ROLE ", d.user, " CONNECTION LIMIT ", sinks+8))
	var job strings.Builder
	fmt.Fprintf(&job, "source: {path: %q}\nsinks:\n", d.Path("orders.csv"))
	for i := range sinks {
		fmt.Fprintf(&job, "  - {to: %q, table: t%d, create_table: true, postgres: {two_phase: 'off'}}\n", d.url(), i)
	}
	d.WriteFile("job.yaml", job.String())
	d.exits(0, "run", d.Path("job.yaml"), "--key", "a")
	d.assert("SELECT count(*) FROM clinkctl_commits WHERE row_count > 0", fmt.Sprint(sinks))
}
