//go:build integration

package changes_test

import "testing"

func TestTextFitsAFormerNumberColumnOnlyUnchanged(t *testing.T) {
	for _, c := range []struct{ to, mode string }{{onPostgres, replacing}, {onMariaDB, mirroring}} {
		t.Run(c.to, func(t *testing.T) {
			j := newCopier(t, onPostgres, c.to, c.mode, "CREATE TABLE t (id int PRIMARY KEY, price numeric(6,2), share float8); INSERT INTO t VALUES (1, 7.5, 0.5)")
			j.under("evolve")
			j.run().Exits(0, "")
			j.from.query("ALTER TABLE t ALTER price TYPE text, ALTER share TYPE text")
			j.run().Exits(0, "")
			j.from.query("UPDATE t SET price = '7.500'")
			j.run().Exits(65, "").Says(`"7.500"`, "would not keep")
			j.under("follow")
			j.repeat().Exits(0, "")
			j.to.expect("SELECT price, share FROM t", "7.500 0.5")
		})
	}
}
