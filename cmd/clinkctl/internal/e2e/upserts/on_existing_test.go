package upserts

import (
	"fmt"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

const (
	keyedOrders   = "CREATE TABLE orders (id int PRIMARY KEY, name text);"
	keylessOrders = "CREATE TABLE orders (id int, name text);"
)

// guarded returns the arguments that load in.csv into orders without a key.
func (d *database) guarded(flags ...string) []string {
	d.Env["DB"] = d.to
	return append([]string{"run", "--from", d.Path("in.csv"), "--to", "env:DB", "--table", "orders"}, flags...)
}

// load loads a file into orders under a key, which also names the job.
func (d *database) load(code int, file, key string, flags ...string) harness.Result {
	d.T.Helper()
	return d.exits(code, append([]string{"run", "--from", d.Path(file), "--to", d.to, "--table", "orders", "--name", key, "--key", key}, flags...)...)
}

// assertOrders checks that the table orders holds n rows with different IDs.
func (d *database) assertOrders(n int) {
	d.T.Helper()
	d.assert("SELECT count(*), count(DISTINCT id) FROM orders", fmt.Sprintf("%d|%d", n, n))
}

func TestRepeatedReplaceAndUpsertAreAppliedAgain(t *testing.T) {
	d := newDatabase(t, sqlite, keyedOrders)
	d.WriteFile("in.csv", "id,name\n1,a\n2,b\n")
	for _, mode := range []string{"replace", "upsert"} {
		d.exits(0, d.guarded("--mode", mode)...)
		d.sql("DELETE FROM orders WHERE id = 2")
		d.exits(0, d.guarded("--mode", mode)...)
		d.assertOrders(2)
	}
}

func TestRedoHintOfGuardedLoad(t *testing.T) {
	d := newDatabase(t, sqlite, keylessOrders)
	d.WriteFile("in.csv", "id,name\n1,a\nx,b\n")
	rejecting := d.guarded("--type", "id:int32", "--on-bad-row", "reject", "--rejects-to", d.Path("rejects"))
	d.exits(0, rejecting...).Says("add --overwrite, which replaces all rows of the table")

	d.WriteFile("in.csv", "id,name\n1,a\n2,b\n")
	d.exits(0, append(rejecting, "--overwrite")...)
	d.assertOrders(2)
}

func TestRefusalLeavesAnotherTableUntouched(t *testing.T) {
	d := newDatabase(t, sqlite, keyedOrders+"INSERT INTO orders VALUES (7, 'theirs')")
	d.WriteFile("in.csv", "id,name\n1,a\n")

	d.exits(64, append([]string{"plan"}, d.guarded()[1:]...)...).Says("already has rows")
	refusal := d.exits(64, d.guarded()...).Says("already has rows")
	d.assert("SELECT count(*) FROM sqlite_schema WHERE type = 'table'", "1")

	d.exits(0, d.Offered(refusal, "to add this file once")...)
	d.exits(0, d.Offered(refusal, "to add this file once")...)
	d.exits(0, d.guarded("--mode", "upsert", "--primary-key", "id")...)
	d.assertOrders(2)

	d.exits(0, d.guarded("--mode", "replace")...)
	d.assertOrders(1)
}

func TestRepeatedExportOfManyTables(t *testing.T) {
	d := newDatabase(t, sqliteWithWAL, "CREATE TABLE a AS SELECT 1 AS id; CREATE TABLE b AS SELECT 2 AS id")
	d.Env["DB"] = d.to
	tables := func(names string, flags ...string) []string {
		patterns := d.schema + "." + strings.ReplaceAll(names, ",", ","+d.schema+".")
		return append([]string{"run", "--from", "env:DB", "--from-tables", patterns}, flags...)
	}

	toTables := []string{"--to", "env:DB", "--table", d.schema + ".copy_{table}", "--create-table"}
	d.exits(0, tables("a", toTables...)...)
	refusal := d.exits(64, tables("a,b", toTables...)...).Says("copy_a")
	d.assert("SELECT count(*) FROM sqlite_schema WHERE name = 'copy_b'", "0")
	d.exits(0, d.Offered(refusal, "to replace")...)
	d.exits(64, append([]string{"plan"}, tables("a,b", toTables...)[1:]...)...)
	d.assert("SELECT * FROM copy_a UNION ALL SELECT * FROM copy_b", "1\n2")

	toFiles := []string{"--to", d.Path("lake") + "/{table}/"}
	d.exits(0, tables("a", toFiles...)...)
	d.exits(0, tables("b", toFiles...)...)
	d.exits(0, d.Offered(d.exits(64, tables("a,b", toFiles...)...), "to replace")...)
	d.exits(0, tables("a,b", append(toFiles, "--overwrite", "--format", "csv")...)...)
	d.exits(0, "run", "--from", d.Path("lake")+"/*/sub*", "--to", "env:DB", "--table", d.schema+".back", "--create-table")
	d.assert("SELECT id FROM back ORDER BY id", "1\n2")
	d.exits(0, "verify", d.Path("lake"))
}

// A cursor that starts where an export without a key has ended adds only the later rows.
func TestCursorAfterRefusal(t *testing.T) {
	d := newDatabase(t, sqliteWithWAL, keylessOrders+"CREATE TABLE source (id int PRIMARY KEY, name text); INSERT INTO source VALUES (1, 'a')")
	load := d.guarded("--from-table", d.schema+".source")
	load[2] = "env:DB"

	d.exits(0, load...)
	d.sql("INSERT INTO source VALUES (2, 'b')")
	d.exits(64, load...).Says("--cursor COLUMN")
	d.exits(64, append(load, "--cursor", "id", "--lag", "0s")...)
	d.exits(0, append(load, "--cursor", "id", "--lag", "0s", "--start-from", "1")...)
	d.assertOrders(2)
}

// A job with a position would add some of the overwrite's rows again, and one with keys would lose its own.
func TestOverwriteKeepsRowsOfKeysAndPositions(t *testing.T) {
	for _, mode := range [][]string{{"--incremental", "files"}, {"--key", "1"}} {
		t.Run(mode[0], func(t *testing.T) {
			d := newDatabase(t, sqlite, keylessOrders)
			d.WriteFile("in.csv", "id,name\n1,a\n2,b\n")
			d.exits(0, d.guarded(mode...)...)

			if plain := d.exits(64, d.guarded("--where", "id = 1")...); strings.Contains(plain.Err, "--overwrite") {
				t.Errorf("the refusal offers an overwrite: %s", plain.Err)
			}
			refusal := d.exits(64, d.guarded("--where", "id=1", "--overwrite")...).Says("has a key or a position")
			d.assertOrders(2)

			d.exits(0, d.Offered(refusal, "to replace the table")...)
			d.assertOrders(1)
		})
	}
}

// TestCorrectingOneKey follows the advice that --overwrite gives for a table.
func TestCorrectingOneKey(t *testing.T) {
	d := newDatabase(t, sqlite, "CREATE TABLE orders (id int, v text)")
	d.WriteFile("1.csv", "id,v\n1,a\n")
	d.WriteFile("2.csv", "id,v\n2,wrong\n")
	d.load(0, "1.csv", "1")
	d.load(0, "2.csv", "2")
	d.WriteFile("2.csv", "id,v\n2,b\n")
	refused := d.load(64, "2.csv", "2", "--overwrite")
	refused.Says("delete its rows from each destination, then use --again N")
	refused.Says("Do not switch to --mode replace, which deletes the rows of every other key")
	d.sql("DELETE FROM orders WHERE id = 2")
	d.load(0, "2.csv", "2", "--again", "1")
	d.assert("SELECT * FROM orders ORDER BY id", "1|a\n2|b")
	d.load(0, "2.csv", "2", "--again", "1").Says("already used, so nothing was exported")
	d.sql("DELETE FROM orders WHERE id = 2")
	d.load(0, "2.csv", "2", "--again", "2")
	d.assert("SELECT * FROM orders ORDER BY id", "1|a\n2|b")
}
