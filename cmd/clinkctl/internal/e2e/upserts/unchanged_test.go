//go:build integration

package upserts

import (
	"fmt"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

const (
	addresses = "CREATE TABLE t (id int PRIMARY KEY, state varchar(2) NOT NULL, price decimal(6,2)); INSERT INTO t VALUES (1, 'BY', 9.5)"
	widerRow  = "id,state,price,note\n9999999999,New York,19.999,x\n"
)

func TestPostgresOwnTables(t *testing.T) { ownTablesSuite(t, postgres) }
func TestMySQLOwnTables(t *testing.T)    { ownTablesSuite(t, mysql) }
func TestPostgresUndo(t *testing.T)      { undoSuite(t, postgres) }
func TestMySQLUndo(t *testing.T)         { undoSuite(t, mysql) }

func TestMySQLUndoKeepsCollation(t *testing.T) {
	d := newDatabase(t, mysql, `CREATE TABLE s (id int, s varchar(30) COLLATE utf8mb4_bin); INSERT INTO s VALUES (1, 'longer');
		CREATE TABLE t (id int PRIMARY KEY, s char(3) CHARACTER SET latin1 NOT NULL DEFAULT 'a'); INSERT INTO t VALUES (1, 'b')`)
	before := d.sql("SHOW CREATE TABLE t")
	d.exits(65, "export", d.to, d.to, "--from-table", d.schema+".s", "--table", d.schema+".t", "--mode=append", extend).Says("restored the table")
	assertEqual(t, before, d.sql("SHOW CREATE TABLE t"))
}

// The function is slow only for the original scale, and so stands for the rewrite of a large table.
func TestPostgresUndoLocksBriefly(t *testing.T) {
	d := newDatabase(t, postgres, addresses+`; CREATE FUNCTION slow(n numeric) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 1';
		CREATE INDEX ON t (slow(price));
		CREATE OR REPLACE FUNCTION slow(n numeric) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 1 FROM pg_sleep(600 * (3 - scale(n)))'`)
	d.exits(65, d.job("t", "id", widerRow, extend, "--check=count(*) > 5")...).Says("the table keeps the columns", "statement timeout")
	d.assert("SELECT price FROM t", "9.500")
}

func TestMySQLUndoLocksBriefly(t *testing.T) {
	d := newDatabase(t, mysql, `CREATE TABLE t (state varchar(2)); INSERT INTO t VALUES ('BY');`+strings.Repeat("INSERT INTO t SELECT * FROM t;", 20))
	d.exits(65, d.job("t", "", "state\nNew York\n", extend, "--check=count(*) > 5")...).Says("the table keeps the columns", "over 1000000 rows")
}

// definitionOfT describes the columns of the table t.
func (d *database) definitionOfT() string {
	return d.sql(`SELECT column_name, data_type, character_maximum_length, numeric_precision, numeric_scale, is_nullable
		FROM information_schema.columns WHERE table_schema = '` + d.schema + `' AND table_name = 't' ORDER BY ordinal_position`)
}

// keepsDefinition fails if steps changes the columns of t.
func (d *database) keepsDefinition(steps func()) {
	d.T.Helper()
	before := d.definitionOfT()
	steps()
	if after := d.definitionOfT(); after != before {
		d.T.Fatalf("the table has changed from\n%s\nto\n%s", before, after)
	}
}

func ownTablesSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Parallel()
	t.Run("UsersTable", func(t *testing.T) {
		d := newDatabase(t, server, addresses)
		d.keepsDefinition(func() {
			d.exits(0, d.job("t", "", "id,state,price\n2,BW,1\n")...)
			for _, key := range []string{"", "id"} {
				for _, row := range []string{"3,New York,1", "3,NY,19.999", "9999999999,NY,1"} {
					d.exits(65, d.job("t", key, "id,state,price\n"+row+"\n")...).Says("--on-schema-change")
				}
			}
		})

		job := d.job("t", "", "id,state,price,note\n3,NY,1,x\n")
		d.with(d.exits(64, job...).Says(`no column "note"`), `to accept the change, add: (.*)`, job)
		d.assert("SELECT id FROM t WHERE note = 'x'", "3")
	})
	t.Run("TypedSource", func(t *testing.T) {
		d := newDatabase(t, server, addresses)
		d.keepsDefinition(func() {
			d.exits(0, d.job("t", "", "id,state,price\n2,BW,1\n", "--columns=id:int64,state:string,price:decimal(18,4)")...)
		})
	})
	t.Run("ComputedColumns", func(t *testing.T) {
		d := newDatabase(t, server, addresses)
		const list = "--select=id + 1 AS id, state, price * 2 AS price"
		d.keepsDefinition(func() { d.exits(0, d.job("t", "id", "id,state,price\n2,BW,9.5\n", list, extend)...) })

		d.exits(0, d.job("t", "id", "id,state,price\n3,BW,1.0005\n", list, extend)...)
		d.assert("SELECT count(*) FROM t WHERE price = 2.001", "1")
		if definition := d.definitionOfT(); strings.Contains(definition, "bigint") {
			t.Errorf("a column was widened without need: %s", definition)
		}
	})
	t.Run("ComputedText", func(t *testing.T) {
		d := newDatabase(t, server, addresses)
		const list = "--select=id, upper(state) AS state"
		d.keepsDefinition(func() {
			d.exits(0, d.job("t", "", "id,state\n2,bw\n", list, extend)...)

			// A server would cut off the space.
			d.exits(65, d.job("t", "", "id,state\n3,ny \n", list)...)
			d.exits(65, d.job("t", "", "id,state\n3,ny \n")...)
		})

		d.exits(0, d.job("t", "", "id,state\n3,ny \n4,new york\n", list, extend)...).Says("varchar(8)")
		d.assert("SELECT sum(char_length(state)) FROM t WHERE id > 2", "11")
	})
	t.Run("DatabaseSource", func(t *testing.T) {
		d := newDatabase(t, server, addresses+`; CREATE TABLE s (id bigint, state varchar(30), price decimal(18,4));
			INSERT INTO s VALUES (2, 'BW', 1.25), (3, 'NY', NULL)`)
		job := []string{"export", d.to, d.to, "--from-table", d.schema + ".s", "--table", d.schema + ".t", "--mode=replace", extend}
		d.keepsDefinition(func() { d.exits(0, job...) })

		d.sql("INSERT INTO s VALUES (4, 'New York', 1.255)")
		d.exits(0, job...)
		d.assert("SELECT state FROM t WHERE price = 1.255", "New York")
		if definition := d.definitionOfT(); strings.Contains(definition, "bigint") {
			t.Errorf("a column was widened without need: %s", definition)
		}

		d.sql("INSERT INTO s VALUES (9999999999, 'BW', 1)")
		d.exits(0, job...)
		d.assert("SELECT max(id) FROM t", "9999999999")
	})
	t.Run("Select", func(t *testing.T) {
		d := newDatabase(t, server, addresses)
		const list = "--select=id, state, price"
		d.keepsDefinition(func() { d.exits(0, d.job("t", "", "id,state,price\n2,BW,9.50\n", list, extend)...) })

		// The value follows the sample.
		var csv strings.Builder
		for id := range 30000 {
			fmt.Fprintf(&csv, "%d,BW,1.25\n", 10+id)
		}
		r := d.exits(0, d.job("t", "", "id,state,price\n"+csv.String()+"3,BW,12345.67\n", list, extend)...).Says("(7,2)")
		if strings.Contains(r.Err, "bigint") {
			t.Error(r.Err)
		}
	})
	t.Run("CreatedTable", func(t *testing.T) {
		d := newDatabase(t, server, "SELECT 1")
		d.exits(0, d.job("t", "id", "id\n1\n")...)
		d.loseState()
		d.exits(0, d.job("t", "id", "id,note\n2,x\n")...).Says("ADD COLUMN")

		// A table of the same name is not the job's.
		d.sql("DROP TABLE t; CREATE TABLE t (id int PRIMARY KEY)")
		d.exits(64, d.job("t", "id", "id,note\n2,x\n")...).Says(`no column "note"`)
	})
	t.Run("WrittenByARelease", func(t *testing.T) {
		t.Parallel()
		harness.OnlyRelease(t, harness.Version070, harness.Slim, func(t *testing.T, release harness.Release) {
			d := newDatabase(t, server, addresses)
			d.Using(release, func() { d.exits(0, d.job("t", "id", "id,state\n2,BW\n")...) })
			d.exits(0, d.job("t", "id", "id,state\n3,BW\n")...)
			d.loseState()
			d.exits(0, d.job("t", "id", widerRow)...)
			d.assert("SELECT state FROM t WHERE note = 'x'", "New York")
		})
	})
}

func undoSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Parallel()
	for mode, key := range map[string]string{"append": "", "upsert": "id"} {
		t.Run("FailedCheck/"+mode, func(t *testing.T) {
			d := newDatabase(t, server, addresses)
			d.keepsDefinition(func() { d.exits(65, d.job("t", key, widerRow, extend, "--check=count(*) > 5")...).Says("ADD COLUMN") })
			d.assert("SELECT * FROM t", "1|BY|9.50")
			d.exits(0, d.job("t", key, widerRow, extend)...)
		})
		t.Run("Violation/"+mode, func(t *testing.T) {
			d := newDatabase(t, server, addresses+"; CREATE UNIQUE INDEX one_price ON t (price)")
			d.keepsDefinition(func() { d.exits(65, d.job("t", key, widerRow+"2,NY,9.5,y\n", extend)...).Says("ADD COLUMN") })
			d.assert("SELECT * FROM t", "1|BY|9.50")
		})
	}

	t.Run("RefusedAfterAltering", func(t *testing.T) {
		d := newDatabase(t, server, addresses)
		d.keepsDefinition(func() { d.exits(64, d.job("t", "state", widerRow, extend)...).Says("ADD COLUMN", "no unique index") })
	})
	for name, sink := range map[string]string{"Replaced": "mode: replace", "Upserted": mirrored} {
		t.Run("ManyTables/"+name, func(t *testing.T) {
			m := newOwnedCopy(t, server, addresses+"; CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1)")
			m.exits(0, m.command("1", sink, "")...)
			m.sql("ALTER TABLE u ADD CHECK (id < 100)")
			m.source.sql("ALTER TABLE t ADD note text; ALTER TABLE u ADD n int; INSERT INTO u VALUES (100, 1)")

			command := m.command("2", sink, "")
			if sink == mirrored { // upserts of many tables meet a constraint only after their commit
				command = append(command, "--check=count(*) < 2")
			}
			m.keepsDefinition(func() { m.exits(65, command...).Says("restored the table") })
			m.assert("SELECT * FROM u", "1")
		})
	}
	t.Run("ConvertedToText", func(t *testing.T) {
		d := newDatabase(t, server, "SELECT 1")
		d.exits(0, d.job("t", "", "sku,day\n101,2026-01-01\n")...)
		d.keepsDefinition(func() {
			d.exits(65, d.job("t", "", "sku,day\n007,x\n", "--type=sku:string", "--type=day:string", "--check=count(*) > 5")...).Says("altered")
		})
		d.assert("SELECT * FROM t", "101|2026-01-01")
	})

	// Each case is what the application writes between the crash and abandon, and what must stay.
	for name, row := range map[string]string{"Abandon": "", "KeepsAValue": "2|NY|1.000|mine", "KeepsDigits": "2|NY|1.125|none"} {
		t.Run(name, func(t *testing.T) {
			d := newDatabase(t, server, addresses)
			before := d.definitionOfT()
			d.job("t", "", "")
			d.Env["TARGET"] = d.url(d.proxy.Addr)
			d.WriteFile("in.csv", strings.Replace(widerRow, ",x", ",last-value", 1))
			d.killAt("last-value", "run", "--name=job", "--from", d.Path("in.csv"), "--to=env:TARGET", "--table", d.schema+".t", "--key=1", extend)

			if row == "" {
				d.exits(0, "abandon", d.Token())
				assertEqual(t, before, d.definitionOfT())
				return
			}

			fields := strings.Split(row, "|")
			d.sql("INSERT INTO t VALUES (2, 'NY', " + fields[2] + ", nullif('" + fields[3] + "', 'none'))")
			d.exits(0, "abandon", d.Token()).Says("the table keeps the columns")
			d.assert("SELECT id, state, price, coalesce(note, 'none') FROM t WHERE id = 2", row)
		})
	}
}
