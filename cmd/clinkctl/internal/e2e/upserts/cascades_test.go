package upserts

import (
	"strings"
	"testing"
)

const (
	cascadeRefusal = "would also delete or change rows of"
	allowCascades  = "--set=sinks.0.on_cascade=allow"
)

// Customer 1 has an order. Customer 4 has one too, and reports to 3, who reports to 2. Customer 5 has none.
const cascadingTables = `CREATE TABLE customers (id int PRIMARY KEY, boss int, v int, FOREIGN KEY (boss) REFERENCES customers (id) ON DELETE CASCADE);
	CREATE TABLE orders (id int PRIMARY KEY, customer int, FOREIGN KEY (customer) REFERENCES customers (id) ON DELETE CASCADE);
	CREATE TABLE items (id int PRIMARY KEY, owner int, FOREIGN KEY (owner) REFERENCES orders (id) ON DELETE SET NULL);
	INSERT INTO customers VALUES (1, NULL, 5), (2, NULL, 5), (3, 2, 5), (4, 3, 5), (5, NULL, 5);
	INSERT INTO orders VALUES (1, 1), (4, 4)`

const cascadingRows = "SELECT (SELECT sum(id) FROM customers), (SELECT sum(customer) FROM orders)"

func TestCascades(t *testing.T) { cascadesSuite(t, sqlite) }

func cascadesSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Run("Refused", func(t *testing.T) {
		d := newDatabase(t, server, cascadingTables)
		d.exits(64, d.job("customers", "id", "id\n2\n3\n4\n5\n6\n", "--delete-missing")...).Says(cascadeRefusal, "orders")
		d.exits(64, d.job("customers", "", "id\n1\n", "--mode=replace")...).Says(cascadeRefusal, "orders")
		d.exits(64, d.job("customers", "", "id\n1\n", "--replace-where=id = 1")...).Says(cascadeRefusal, "orders")

		// The first batch would be harmless.
		for _, changes := range []string{"1,delete\n", "2,delete\n", "1,update_before\n7,update_after\n"} {
			job := d.job("customers", "id", "id,__row_kind\n6,insert\n"+changes, d.batchRows(1))
			d.exits(64, job...).Says(cascadeRefusal, "orders")
		}
		d.assert(cascadingRows, "15|5")
	})

	t.Run("Unaffected", func(t *testing.T) {
		d := newDatabase(t, server, cascadingTables)
		d.exits(0, d.job("customers", "id", "id,__row_kind\n1,update_before\n1,update_after\n5,update_before\n6,update_after\n7,insert\n")...)
		d.exits(0, d.job("customers", "id", "id,v,__row_kind\n1,4,delete\n7,9,delete\n", "--version-column=v")...)
		d.exits(0, d.job("customers", "id", "id\n1\n2\n3\n4\n8\n", "--delete-missing")...)
		d.exits(0, d.job("customers", "", "id\n8\n", "--replace-where=id = 8")...)
		d.assert(cascadingRows, "18|5")

		d.exits(0, d.job("orders", "", "id,customer\n1,2\n", "--mode=replace")...)
		d.assert(cascadingRows, "18|2")
	})

	t.Run("Allowed", func(t *testing.T) {
		d := newDatabase(t, server, cascadingTables)
		job := d.job("customers", "id", "id\n2\n3\n4\n", "--delete-missing")
		d.with(d.exits(64, job...), `intended for this sink, use (--set \S+)`, job)
		d.assert(cascadingRows, "9|4")

		job = d.job("customers", "", "id\n1\n", "--mode=replace")
		d.with(d.exits(64, job...), `intended for this sink, use (--set \S+)`, job)
		d.assert("SELECT count(*) FROM orders", "0")
	})

	t.Run("ReferencedValue", func(t *testing.T) {
		d := newDatabase(t, server, `CREATE TABLE t (id int PRIMARY KEY, code int UNIQUE); INSERT INTO t VALUES (1, 10), (2, 20);
			CREATE TABLE child (code int, FOREIGN KEY (code) REFERENCES t (code) ON UPDATE CASCADE); INSERT INTO child VALUES (10)`)
		d.exits(0, d.job("t", "id", "id,code\n1,10\n2,21\n")...)
		d.exits(64, d.job("t", "id", "id,code\n1,11\n")...).Says(cascadeRefusal, "child")
		d.assert("SELECT code FROM child", "10")
	})

	t.Run("OwnTables", func(t *testing.T) {
		d := newDatabase(t, server, cascadingTables+"; INSERT INTO items VALUES (1, 1)")
		source := server(t)
		source.sql(cascadingTables + "; DELETE FROM customers WHERE id = 1")
		job := func(tables ...string) []string {
			return []string{"run", "--from", source.url(source.address), "--from-tables", source.schema + "." + strings.Join(tables, ","+source.schema+"."),
				"--to", d.to, "--table", d.schema + ".{table}", "--mode", "upsert", "--delete-missing"}
		}

		d.exits(64, job("customers", "orders")...).Says(cascadeRefusal, "items")
		d.assert(cascadingRows, "15|5")
		d.sql("DELETE FROM items")
		d.exits(0, job("customers", "orders")...)
		d.assert(cascadingRows, "14|4")
	})
}

func TestReplaceOfReferencedRows(t *testing.T) {
	d := newDatabase(t, sqlite, `CREATE TABLE t (id int PRIMARY KEY, parent int REFERENCES t ON DELETE CASCADE); CREATE TABLE child (id int REFERENCES t);
		INSERT INTO t VALUES (1, NULL), (2, 1), (3, NULL); INSERT INTO child VALUES (3)`)
	d.exits(64, d.job("t", "", "id\n3\n", "--mode=replace")...).Says("child", "--mode upsert", "--delete-missing")
	d.exits(64, d.job("t", "", "id\n1\n", "--replace-where=id = 1")...).Says(cascadeRefusal)
	d.assert("SELECT id FROM t ORDER BY id", "1\n2\n3")

	// The table's own references go with its rows.
	d.sql("DELETE FROM child")
	d.exits(0, d.job("t", "", "id\n4\n", "--mode=replace")...)
	d.assert("SELECT id FROM t", "4")
}
