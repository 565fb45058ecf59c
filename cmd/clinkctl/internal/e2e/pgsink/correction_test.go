//go:build integration

package pgsink

import (
	"testing"
)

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
