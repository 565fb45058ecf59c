//go:build integration

package changes_test

import (
	"regexp"
	"testing"
)

const (
	chainTables = `CREATE TABLE a (id int PRIMARY KEY);
		CREATE TABLE b (id int PRIMARY KEY, a int, CONSTRAINT to_a FOREIGN KEY (a) REFERENCES a (id) ON DELETE CASCADE ON UPDATE CASCADE);
		CREATE TABLE c (id int PRIMARY KEY, b int, CONSTRAINT to_b FOREIGN KEY (b) REFERENCES b (id) ON DELETE CASCADE ON UPDATE CASCADE);`
	chainRows = "INSERT INTO a VALUES (1), (2), (3); INSERT INTO b SELECT id, id FROM a; INSERT INTO c SELECT id, id FROM a"
)

// eachDumpedMirror runs a test on each kind of mirror, which is created from the schema of its source.
func eachDumpedMirror(t *testing.T, schema, rows string, test func(*copier)) {
	t.Parallel()
	for _, kind := range []string{onPostgres, onMariaDB} {
		t.Run(kind, func(t *testing.T) {
			c := newCopier(t, onPostgres, kind, mirroring, schema+rows)
			c.under("add")
			c.to.query(schema)
			c.run().Exits(0, "")
			test(c)
		})
	}
}

func TestMirrorKeysKeepWhatTheSourceKeeps(t *testing.T) {
	eachDumpedMirror(t, chainTables, chainRows, func(c *copier) {
		c.under("follow")
		for _, statements := range []string{
			"SET session_replication_role = replica; DELETE FROM a; INSERT INTO a VALUES (1), (2), (3)",
			"SET session_replication_role = replica; UPDATE a SET id = 9 WHERE id = 3; INSERT INTO a VALUES (3); INSERT INTO b VALUES (4, 3)",
			"ALTER TABLE b DROP CONSTRAINT to_a, ADD FOREIGN KEY (a) REFERENCES a ON DELETE SET NULL; DELETE FROM a WHERE id = 1",
		} {
			c.from.query(statements)
			c.run().Exits(0, "").Says("that the source keeps")
			c.assertRows()
		}
	})
}

func TestMirrorKeyThatTheSourceHasDropped(t *testing.T) {
	eachDumpedMirror(t, chainTables, chainRows, func(c *copier) {
		c.from.query("ALTER TABLE b DROP CONSTRAINT to_a; DELETE FROM a WHERE id = 1")
		c.run().Exits(65, "").Says("that the source keeps")

		// No copy can satisfy the key, and it must not reach the tables that are then postponed.
		c.under("follow")
		c.flags += " --set on_table_error=postpone"
		refusal := c.run().Exits(4, "")
		c.to.expect("SELECT count(*) FROM b JOIN c USING (id)", "3")

		c.to.query(regexp.MustCompile(`(?m)ALTER TABLE \S+ DROP [^;]*;$`).FindString(refusal.Err))
		c.run().Exits(0, "")
		c.assertRows()
	})
}

func TestMirrorKeysThatRepeatTheSource(t *testing.T) {
	const schema = `CREATE TABLE shops (tenant int, id int, code int UNIQUE, PRIMARY KEY (tenant, id));
		CREATE TABLE orders (tenant int, id int, shop int, PRIMARY KEY (tenant, id),
			FOREIGN KEY (tenant, shop) REFERENCES shops (tenant, id) ON DELETE CASCADE ON UPDATE CASCADE);
		CREATE TABLE items (tenant int, o int, due date, PRIMARY KEY (tenant, o, due),
			FOREIGN KEY (tenant, o) REFERENCES orders (tenant, id) ON DELETE CASCADE ON UPDATE CASCADE);
		CREATE TABLE signs (id decimal(5, 2) PRIMARY KEY, code int, FOREIGN KEY (code) REFERENCES shops (code) ON DELETE SET NULL ON UPDATE CASCADE);
		CREATE TABLE tree (id int PRIMARY KEY, up int, FOREIGN KEY (up) REFERENCES tree (id) ON DELETE CASCADE);`
	const rows = `INSERT INTO shops SELECT 1, i, i FROM generate_series(1, 4) i; INSERT INTO orders SELECT 1, id, id FROM shops;
		INSERT INTO items SELECT 1, id, '2026-01-02' FROM orders; INSERT INTO signs SELECT id / 2.0, code FROM shops;
		INSERT INTO tree VALUES (1, 1), (2, 1), (3, 2), (4, NULL)`

	eachDumpedMirror(t, schema, rows, func(c *copier) {
		c.to.query("CREATE TABLE remarks (node int, FOREIGN KEY (node) REFERENCES tree (id) ON DELETE CASCADE); INSERT INTO remarks VALUES (3), (4)")
		for _, statements := range []string{
			"UPDATE shops SET id = 10 WHERE id = 1; UPDATE shops SET code = code WHERE id = 2",
			"UPDATE orders SET id = 20 WHERE id = 2; DELETE FROM items WHERE o = 20; UPDATE shops SET code = 30 WHERE id = 3",
			"DELETE FROM shops WHERE id IN (3, 4); INSERT INTO tree VALUES (5, 3); DELETE FROM tree WHERE id = 1",
			"TRUNCATE shops CASCADE",
		} {
			c.from.query(statements)
			c.run().Exits(0, "")
			assertSettled(c.T, c.verify().Exits(0, ""))
		}
		c.to.expect("SELECT node FROM remarks", "4") // a table that is not a mirror keeps its action
	})
}

func TestMirrorKeysOfPartitionsAndColumnLists(t *testing.T) {
	const schema = `CREATE TABLE a (tenant int, id int, PRIMARY KEY (tenant, id));
		CREATE TABLE b (tenant int, id uuid, a int, PRIMARY KEY (tenant, id), FOREIGN KEY (tenant, a) REFERENCES a ON DELETE SET NULL (a)) PARTITION BY LIST (tenant);
		CREATE TABLE b_rest PARTITION OF b DEFAULT;`
	c := newCopier(t, onPostgres, onPostgres, mirroring, schema+"INSERT INTO a VALUES (1, 1), (1, 2); INSERT INTO b SELECT 1, gen_random_uuid(), id FROM a")
	c.under("add")
	c.to.query(schema)
	c.run().Exits(0, "")

	c.from.query("DELETE FROM a WHERE id = 1")
	c.run().Exits(0, "")

	c.from.query("SET session_replication_role = replica; DELETE FROM a")
	c.run().Exits(65, "").Says("ALTER TABLE public.b DROP CONSTRAINT")
	c.to.expect("SELECT count(a) FROM b", "1")
}

func TestBinlogMirrorKeysKeepWhatTheSourceKeeps(t *testing.T) {
	j := newBinlogJob(t, chainTables+chainRows, toMySQL)
	j.execMySQL(chainTables)
	j.writeAll(following)
	j.sync()

	j.night("DELETE FROM a WHERE id = 3")
	for _, statements := range []string{"TRUNCATE a; INSERT INTO a VALUES (1), (2)", "REPLACE INTO a VALUES (1)"} {
		j.change("SET foreign_key_checks = 0; " + statements + "; SET foreign_key_checks = 1")
		j.run().Exits(0, "")
		j.compareSnapshots()
	}
}
