//go:build integration

package pgsink

import "testing"

// TestCorrectingOneKey follows the advice that --overwrite gives for a table.
func TestCorrectingOneKey(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", "CREATE TABLE orders (id int, v text)")
	d.WriteFile("1.csv", "id,v\n1,a\n")
	d.WriteFile("2.csv", "id,v\n2,wrong\n")
	d.load(0, "1.csv", "1")
	d.load(0, "2.csv", "2")
	d.WriteFile("2.csv", "id,v\n2,b\n")
	refused := d.load(64, "2.csv", "2", "--overwrite")
	refused.Says("delete its rows from each destination, then use --again N")
	refused.Says("Do not switch to mode: replace, which deletes the rows of every other key")
	d.sql("DELETE FROM orders WHERE id = 2")
	d.load(0, "2.csv", "2", "--again", "1")
	d.assert("TABLE orders ORDER BY id", "1|a\n2|b")
}
