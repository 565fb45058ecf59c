//go:build integration

package pgsink

import (
	"regexp"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

const keylessOrders = "CREATE TABLE orders (id int, name text);"

// guarded returns the arguments that load in.csv into orders without a key.
func (d *database) guarded(flags ...string) []string {
	d.Env["DB"] = d.url()
	return append([]string{"run", "--from", d.Path("in.csv"), "--to", "env:DB", "--table", d.schema + ".orders"}, flags...)
}

// takeOffer runs the command that a refusal offers for a purpose.
func (d *database) takeOffer(refusal harness.Result, purpose string) {
	d.T.Helper()
	offer := regexp.MustCompile(purpose + "[^`\n]*`clinkctl ([^`]*)`").FindStringSubmatch(refusal.Err)
	if offer == nil {
		d.T.Fatalf("no command follows %q: %s", purpose, refusal.Err)
	}
	d.exits(0, strings.Fields(strings.ReplaceAll(offer[1], "'", ""))...)
}

func TestRepeatedLoadAddsNothing(t *testing.T) {
	bothServers(t, keylessOrders, func(t *testing.T, d *database, _ bool) {
		d.WriteFile("in.csv", "id,name\n1,a\n")
		d.exits(0, d.guarded()...)
		d.WriteFile("in.csv", "id,name\n1,a\n")
		d.loseState()
		d.exits(0, d.guarded()...).Prints("nothing to do")

		d.WriteFile("in.csv", "id,name\n1,a\n2,b\n")
		d.exits(64, d.guarded("--key", "1", "--state", d.Path("other"))...) // where the failed key is no finding of later runs
		refusal := d.exits(64, d.guarded()...)
		d.assertRows(1)

		d.takeOffer(refusal, "to replace")
		d.exits(0, d.guarded()...).Prints("nothing to do")
		d.assertRows(2)

		// The state knows this export, but an overwrite has since replaced its rows.
		d.exits(0, d.guarded("--overwrite", "--where", "id = 1")...)
		d.exits(64, d.guarded()...)

		d.sql("TRUNCATE orders")
		if r := d.exits(0, d.guarded()...); strings.Contains(r.Err, "duplicated") {
			t.Errorf("the table is empty, but the run says: %s", r.Err)
		}
		d.assertRows(2)

		d.takeOffer(refusal, "to add the rows anyway")
		d.exits(0, d.guarded("--again", "1")...)
		d.assert("SELECT count(*) FROM orders", "4")
	})
}

func TestRepeatedReplaceAndUpsertAreAppliedAgain(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", orders)
	d.WriteFile("in.csv", "id,name\n1,a\n2,b\n")
	for _, mode := range []string{"replace", "upsert"} {
		d.exits(0, d.guarded("--mode", mode)...)
		d.sql("DELETE FROM orders WHERE id = 2")
		d.exits(0, d.guarded("--mode", mode)...)
		d.assertRows(2)
	}
}

func TestRedoHintOfGuardedLoad(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", keylessOrders)
	d.WriteFile("in.csv", "id,name\n1,a\nx,b\n")
	rejecting := d.guarded("--type", "id:int32", "--on-bad-row", "reject", "--rejects-to", d.Path("rejects"))
	d.exits(0, rejecting...).Says("add --overwrite, which replaces all rows of the table")

	d.WriteFile("in.csv", "id,name\n1,a\n2,b\n")
	d.exits(0, append(rejecting, "--overwrite")...)
	d.assertRows(2)
}

func TestRefusalLeavesAnotherTableUntouched(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", orders+"INSERT INTO orders VALUES (7, 'theirs')")
	d.WriteFile("in.csv", "id,name\n1,a\n")

	d.exits(64, append([]string{"plan"}, d.guarded()[1:]...)...).Says("already has rows")
	refusal := d.exits(64, d.guarded()...).Says("already has rows")
	d.assert("SELECT count(*) FROM pg_tables WHERE schemaname = current_schema()", "1")

	d.takeOffer(refusal, "to add this file once")
	d.takeOffer(refusal, "to add this file once")
	d.exits(0, d.guarded("--mode", "upsert", "--primary-key", "id")...)
	d.assertRows(2)

	d.exits(0, d.guarded("--mode", "replace")...)
	d.assertRows(1)
}

func TestRefusalLetsInterruptedLoadFinish(t *testing.T) {
	bothServers(t, keylessOrders, func(t *testing.T, d *database, _ bool) {
		d.WriteFile("in.csv", "id,name\n1,a\n2,b\n")
		d.killAt(afterDecision(), d.guarded()...)
		d.exits(0, d.guarded()...)
		d.assertRows(2)

		// Without the state, the commit record still stops other rows.
		d.sql("TRUNCATE orders")
		d.killAt(afterDecision(), d.guarded()...)
		d.loseState()
		d.exits(64, d.guarded("--where", "id = 1")...)
		d.assertRows(2)
	})
}

func TestConcurrentLoadsOfEmptyTable(t *testing.T) {
	bothServers(t, keylessOrders, func(t *testing.T, d *database, _ bool) {
		d.WriteFile("in.csv", "id,name\n1,a\n2,b\n")
		slow, action := d.pause(beforeDecision(), d.guarded("--where", "id = 1", "--state", d.Path("elsewhere"))...)
		d.exits(0, d.guarded()...)

		action <- tcpproxy.Forward
		if r := d.Wait(slow); r.Code != 64 || !strings.Contains(r.Err, "already has an earlier export") {
			t.Errorf("exit %d: %s", r.Code, r.Err)
		}
		d.assertRows(2)
	})
}

func TestRepeatedExportOfManyTables(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", "CREATE TABLE a AS SELECT 1 AS id; CREATE TABLE b AS SELECT 2 AS id")
	d.Env["DB"] = d.url()
	tables := func(names string, flags ...string) []string {
		patterns := d.schema + "." + strings.ReplaceAll(names, ",", ","+d.schema+".")
		return append([]string{"run", "--from", "env:DB", "--from-tables", patterns}, flags...)
	}

	toTables := []string{"--to", "env:DB", "--table", d.schema + ".copy_{table}", "--create-table"}
	d.exits(0, tables("a", toTables...)...)
	refusal := d.exits(64, tables("a,b", toTables...)...).Says("copy_a")
	d.assert("SELECT to_regclass('copy_b') IS NULL", "t")
	d.takeOffer(refusal, "to replace")
	d.exits(64, append([]string{"plan"}, tables("a,b", toTables...)[1:]...)...)
	d.assert("TABLE copy_a UNION ALL TABLE copy_b", "1\n2")

	toFiles := []string{"--to", d.Path("lake") + "/{table}/"}
	d.exits(0, tables("a", toFiles...)...)
	d.exits(0, tables("b", toFiles...)...)
	d.takeOffer(d.exits(64, tables("a,b", toFiles...)...), "to replace")
	d.exits(0, tables("a,b", append(toFiles, "--overwrite", "--format", "csv")...)...)
	d.exits(0, "run", "--from", d.Path("lake")+"/*/sub*", "--to", "env:DB", "--table", d.schema+".back", "--create-table")
	d.assert("SELECT id FROM back ORDER BY id", "1\n2")
	d.exits(0, "verify", d.Path("lake"))
}

// A cursor that starts where an export without a key has ended adds only the later rows.
func TestCursorAfterRefusal(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", keylessOrders+"CREATE TABLE source (id int PRIMARY KEY, name text); INSERT INTO source VALUES (1, 'a')")
	load := d.guarded("--from-table", d.schema+".source")
	load[2] = "env:DB"

	d.exits(0, load...)
	d.sql("INSERT INTO source VALUES (2, 'b')")
	d.exits(64, load...).Says("--cursor COLUMN")
	d.exits(64, append(load, "--cursor", "id", "--lag", "0s")...)
	d.exits(0, append(load, "--cursor", "id", "--lag", "0s", "--start-from", "1")...)
	d.assertRows(2)
}

// A job with a position would add some of the overwrite's rows again, and one with keys would lose its own.
func TestOverwriteKeepsRowsOfKeysAndPositions(t *testing.T) {
	for _, mode := range [][]string{{"--incremental", "files"}, {"--key", "1"}} {
		t.Run(mode[0], func(t *testing.T) {
			t.Parallel()
			d := newDatabase(t, "POSTGRES", keylessOrders)
			d.WriteFile("in.csv", "id,name\n1,a\n2,b\n")
			d.exits(0, d.guarded(mode...)...)

			if plain := d.exits(64, d.guarded("--where", "id = 1")...); strings.Contains(plain.Err, "--overwrite") {
				t.Errorf("the refusal offers an overwrite: %s", plain.Err)
			}
			refusal := d.exits(64, d.guarded("--where", "id=1", "--overwrite")...).Says("has a key or a position")
			d.assertRows(2)

			d.takeOffer(refusal, "to replace the table")
			d.assertRows(1)
		})
	}
}
