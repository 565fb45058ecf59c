//go:build integration

package changes_test

import (
	"strings"
	"testing"
)

func TestViewDefersWidenings(t *testing.T) {
	const (
		table = `CREATE TABLE t (id int PRIMARY KEY, s varchar(2), n int, price numeric(4,2), rate numeric(4,2), at timestamp(0), free varchar(2));
			INSERT INTO t VALUES (1, 'a', 1, 1, 1, '2020-01-01', 'a')`
		widen = `ALTER TABLE t ALTER id TYPE bigint, ALTER s TYPE varchar(9), ALTER n TYPE bigint, ALTER price TYPE numeric(9,4),
			ALTER rate TYPE numeric, ALTER at TYPE timestamp(6), ALTER free TYPE text`
		fitting = "UPDATE t SET s = 'éé', n = 2, price = 2.5, rate = 2.25, at = '2021-01-01', free = 'longer'"
		loaded  = "1 éé 2 2.50 2.25 2021-01-01 00:00:00 longer"
	)
	// The server would round or trim several of these without an error.
	misfits := []string{"s = 'abc'", "s = 'ab '", "n = 5000000000", "price = 1.005", "price = 100", "rate = 1.005", "at = '2021-01-01 00:00:00.4'"}

	for name, mode := range map[string]string{"mirror": mirroring, "replace": replacing} {
		t.Run(name, func(t *testing.T) {
			c := newCopier(t, onPostgres, onPostgres, mode, table)
			c.run().Exits(0, "")
			c.to.query("CREATE VIEW report AS SELECT id, s, n, price, rate, at FROM t; CREATE MATERIALIZED VIEW sums AS SELECT sum(n) FROM t")
			c.from.query(widen + "; " + fitting)
			c.run().Exits(0, "").Says("column n stays integer instead of bigint while it is used by 2 views (report, sums)")
			c.from.query(fitting)
			assertNoCopy(t, c.run())

			for _, misfit := range misfits {
				column, _, _ := strings.Cut(misfit, " ")
				c.from.query(fitting + "; UPDATE t SET " + misfit)
				c.run().Exits(65, "").Says("The column "+column+" stays", "drop each view")
				c.to.expect("TABLE t", loaded)
			}

			c.to.query("DROP VIEW report; DROP MATERIALIZED VIEW sums")
			c.run().Exits(0, "")
			c.assertFollowed()
		})
	}
}

func TestLeftoverColumnCanBeDroppedByHand(t *testing.T) {
	c := newCopier(t, onPostgres, onPostgres, mirroring, withSecrets)
	c.run().Exits(0, "")
	c.to.query("CREATE VIEW report AS SELECT ssn FROM t")
	c.from.query("ALTER TABLE t DROP ssn")
	if r := c.run().Exits(4, ""); !strings.Contains(r.Out+r.Err, "these views: report") {
		t.Errorf("the finding does not name the view: %s%s", r.Out, r.Err)
	}

	c.to.query("DROP VIEW report; ALTER TABLE t DROP ssn")
	assertNoWarning(t, c.run())
	c.from.query("UPDATE t SET n = 3")
	assertNoWarning(t, c.run())
	c.assertFollowed()
}
