//go:build integration

package pgsink

import (
	"os"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// TestUpgrade continues loads of the released binaries. The table has no key that would hide a
// second copy.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(*database, harness.Release, bool){
		"committed": upgradeCommitted, "staged": upgradeStaged, "lost state": upgradeLostState,
		"receipt": upgradeReceipt, "orphan": upgradeOrphan, "chain": upgradeChain,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			harness.EachRelease(t, harness.Slim, func(t *testing.T, release harness.Release) {
				bothServers(t, unconstrained, func(_ *testing.T, d *database, twoPhase bool) {
					test(d, release, twoPhase)
					d.assert("SELECT count(*), count(DISTINCT id), sum(id) FROM orders", "6|6|15")
				})
			})
		})
	}
}

func upgradeCommitted(d *database, release harness.Release, _ bool) {
	d.Using(release, func() {
		d.load(0, "orders.csv", "a")
		d.load(0, "orders.csv", "b", "--mode", "replace")
	})
	d.loseState()
	d.load(0, "orders.csv", "a")
	d.sql("INSERT INTO orders VALUES (100)")
	d.load(0, "orders.csv", "b", "--mode", "replace")
	d.assert("DELETE FROM orders WHERE id = 100 RETURNING id", "100")
	d.Verify(d.url(), "--table", d.schema+".orders", "--source")
}

// Without the source, only the release's prepared transaction or spool has the rows.
func upgradeStaged(d *database, release harness.Release, twoPhase bool) {
	d.Using(release, func() { d.killAt(afterDecision(), d.args("orders.csv", "a")...) })
	d.assertRows(0)
	if (d.gid() != "") != twoPhase {
		d.T.Fatalf("the release left the prepared transaction %q", d.gid())
	}
	if err := os.Remove(d.Path("orders.csv")); err != nil {
		d.T.Fatal(err)
	}
	d.exits(0, "resume")
}

func upgradeLostState(d *database, release harness.Release, _ bool) {
	d.Using(release, func() { d.killAt(afterDecision(), d.args("orders.csv", "a")...) })
	d.loseState()
	d.load(0, "orders.csv", "a")
}

// Without the journal and the manifest, only the receipt proves the commit.
func upgradeReceipt(d *database, release harness.Release, _ bool) {
	manifest := `"clinkctl_manifest"`
	d.Using(release, func() {
		d.killAt(after(lastStatement, markContent, "pg_prepared_xacts", manifest), d.args("orders.csv", "a")...)
	})
	d.assertRows(6)
	d.loseState()
	d.load(0, "orders.csv", "a")
}

// The next run rolls back the transaction of an uncommitted run that it does not know.
func upgradeOrphan(d *database, release harness.Release, _ bool) {
	d.Using(release, func() { d.killAt(beforeDecision(), d.args("orders.csv", "a")...) })
	d.loseState()
	d.load(0, "orders.csv", "b")
}

func upgradeChain(d *database, release harness.Release, _ bool) {
	args := d.args("orders.csv", "a", "--commit", "checkpoint", "--checkpoint-rows", "2")
	d.Using(release, func() { d.killAt(after(lastStatement, lastStatement, markContent, "pg_prepared_xacts"), args...) })
	d.assertRows(2)
	d.exits(0, args...)
}

// TestUpgradeManyTables finishes a release's load of related tables, which is one transaction.
func TestUpgradeManyTables(t *testing.T) {
	t.Parallel()
	const commit = "Q\x00\x00\x00\x0bCOMMIT"
	harness.EachReleaseSince(t, harness.Version030, harness.Slim, func(t *testing.T, release harness.Release) {
		// interrupt kills a load, and changes the source, so that only the release's run has its rows.
		interrupt := func(from, d *database, mode string, requests ...string) (rows string) {
			d.Using(release, func() { d.killAt(after(requests...), d.mirrorArgs(from, mode, "old")...) })
			rows = from.sql(shopRows)
			from.sql("UPDATE basket SET price = 1")
			return rows
		}
		const empty = "{}|{}|{}"
		t.Run("undecided", func(t *testing.T) {
			from, d := newShops(t)
			interrupt(from, d, "append", lastStatement)
			d.assert(shopRows, empty)
			d.exits(0, d.mirrorArgs(from, "append", "old", "--on-pending", "abort")...)
			d.assert(shopRows, from.sql(shopRows))
			d.assertNothingOpen()
		})
		t.Run("spool", func(t *testing.T) {
			from, d := newShops(t)
			rows := interrupt(from, d, "replace", lastStatement, markContent, commit, commit)
			d.assert(shopRows, empty)
			d.exits(0, "resume")
			d.assert(shopRows, rows)
			d.exits(0, d.mirrorArgs(from, "replace", "new")...)
			d.assert(shopRows, from.sql(shopRows))
			d.assertNothingOpen()
		})
		t.Run("receipts", func(t *testing.T) { // without the state, only they prove the commit
			from, d := newShops(t)
			rows := interrupt(from, d, "append", lastStatement, "pg_sequence")
			d.assert(shopRows, rows)
			d.loseState()
			d.exits(0, d.mirrorArgs(from, "append", "old")...)
			d.assert(shopRows, rows)
			d.assertNothingOpen()
		})
	})
}
