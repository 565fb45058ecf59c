//go:build integration

package pgsink

import (
	"fmt"
	"path/filepath"
	"testing"
)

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
	refused.Says("Do not switch to --mode replace, which deletes the rows of every other key")
	d.sql("DELETE FROM orders WHERE id = 2")
	d.load(0, "2.csv", "2", "--again", "1")
	d.assert("TABLE orders ORDER BY id", "1|a\n2|b")
	d.load(0, "2.csv", "2", "--again", "1").Says("already used, so nothing was exported")
	d.sql("DELETE FROM orders WHERE id = 2")
	d.load(0, "2.csv", "2", "--again", "2")
	d.assert("TABLE orders ORDER BY id", "1|a\n2|b")
}

func TestOverwritingOneDayOfAnAppendedTable(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", "CREATE TABLE orders (id int, at timestamptz)")
	const byDay = "--replace-where=day(at) = {key}"
	d.WriteFile("1.csv", "id,at\n1,2026-01-01 12:00:00Z\n")
	d.WriteFile("2.csv", "id,at\n2,2026-01-02 12:00:00Z\n")
	d.load(0, "1.csv", "2026-01-01")
	d.load(0, "2.csv", "2026-01-02")
	d.WriteFile("2.csv", "id,at\n3,2026-01-01 23:00:00-02\n4,2026-01-02 23:00:00-02\n")
	d.load(64, "2.csv", "2026-01-02", byDay).Says("use --overwrite")
	d.load(65, "2.csv", "2026-01-02", byDay, "--overwrite").Says("2.csv:3: column at", "is outside")
	d.load(0, "2.csv", "2026-01-02", byDay, "--overwrite", "--on-bad-row", "reject", "--rejects-to", d.Path("rejects")).Prints("replaced 1 row", "rejected 1 row")
	d.assert("SELECT id FROM orders ORDER BY id", "1\n3")
}

func TestForgetDeletesFilesAndKeepsRows(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", "CREATE TABLE orders (id int)")
	job := d.Path("job.yaml")
	d.WriteFile("job.yaml", fmt.Sprintf("source: {path: %q}\nsinks: [{to: %q, table: %s.orders}, {to: %q}]\n",
		d.Path("{key}.csv"), d.url(), d.schema, d.Path("out")))
	for _, key := range []string{"1", "2", "3"} {
		d.WriteFile(key+".csv", "id\n"+key+"\n")
		d.exits(0, "run", job, "--key", key)
	}
	for _, keep := range []int{2, 1} {
		d.exits(0, "forget", job, "--keep-last", fmt.Sprint(keep), "--yes")
		if files, _ := filepath.Glob(d.Path("out/sub*")); len(files) != keep {
			t.Errorf("forget left %v, want %d files", files, keep)
		}
		d.loseState()
	}
	d.exits(0, "run", job, "--key", "1")
	d.assert("TABLE orders ORDER BY id", "1\n2\n3")
}
