//go:build integration

package pgsink

import (
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func (d *database) doctor(flags ...string) []string {
	return append([]string{"doctor"}, d.args("orders.csv", "a", flags...)[1:]...)
}

func TestDoctor(t *testing.T) {
	bothServers(t, "", func(t *testing.T, d *database, twoPhase bool) {
		d.exits(4, d.doctor("--create-table=false")...).Prints("orders does not exist")
		d.exits(0, d.doctor()...).Prints("guarantee: exactly_once", "max_prepared_transactions")
		d.assert("SELECT count(*) FROM pg_tables WHERE schemaname = current_schema()", "0")
		d.load(0, "orders.csv", "first")
		if !twoPhase {
			d.exits(4, d.doctor("--set", "sinks.0.postgres.two_phase=on")...).Prints("0, but two_phase is on")
		}

		// The suggested fixes are all that a load needs.
		d.user = d.schema
		d.sql("CREATE ROLE " + d.user + " LOGIN PASSWORD '" + password + "'; GRANT USAGE ON SCHEMA " + d.schema + " TO " + d.user)
		for line := range strings.Lines(d.exits(4, d.doctor("--mode", "replace")...).Says("found 8 problems").Out) {
			if _, grant, ok := strings.Cut(line, "fix: GRANT"); ok {
				d.sql("GRANT" + grant)
			}
		}
		d.exits(0, d.doctor("--mode", "replace")...)
		d.load(0, "orders.csv", "a", "--mode", "replace")
		d.sql("ALTER ROLE " + d.user + " SET default_transaction_read_only = on")
		d.exits(4, d.doctor("--mode", "replace")...).Prints("transactions are read-only")
		d.exits(0, "verify", d.url(), "--table", d.schema+".orders")
	})
}

func TestStaleTransactionAndLostReceipt(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", orders)
	table := []string{d.url(), "--table", d.schema + ".orders", "--state", d.Path("none")}
	d.killAt(afterDecision(), d.args("orders.csv", "a")...)
	for start := time.Now(); d.Wait(d.Start("clinkctl", d.doctor()...)).Code == 0 && time.Since(start) < harness.Timeout; {
		time.Sleep(300 * time.Millisecond) // until the heartbeat expires
	}
	d.exits(0, append([]string{"gc", "--yes"}, table...)...).Prints("kept: the run is committed")
	d.exits(4, d.doctor()...).Prints("fail  stale transaction", d.gid())
	d.load(0, "orders.csv", "a")

	verify := append([]string{"verify", "--source"}, table...)
	d.exits(0, verify...).Prints("ok: receipts, source row count", "not its current contents")
	d.sql("UPDATE clinkctl_commits SET artifact = 'other'")
	d.exits(4, verify...).Prints("there is no receipt for its 6 rows", "unlisted: other")
}
