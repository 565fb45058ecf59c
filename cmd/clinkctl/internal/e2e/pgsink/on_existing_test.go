//go:build integration

package pgsink

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

const keylessOrders = "CREATE TABLE orders (id int, name text);"

// guarded returns the arguments that load in.csv into orders without a key.
func (d *database) guarded(flags ...string) []string {
	d.Env["DB"] = d.url()
	return append([]string{"run", "--from", d.Path("in.csv"), "--to", "env:DB", "--table", d.schema + ".orders"}, flags...)
}

func TestRepeatedLoadAddsNothing(t *testing.T) {
	bothServers(t, keylessOrders, func(t *testing.T, d *database, _ bool) {
		d.WriteFile("in.csv", "id,name\n1,a\n")
		d.exits(0, d.guarded()...)
		d.WriteFile("in.csv", "id,name\n1,a\n")
		d.loseState()
		d.exits(0, d.guarded()...).Prints("nothing to do")

		d.WriteFile("in.csv", "id,name\n1,a\n2,b\n")
		d.exits(64, d.guarded("--key", "1", "--state", d.Path("other"))...) // where the failed key is no finding of later runs
		refusal := d.exits(64, d.guarded()...)
		d.assertRows(1)

		d.exits(0, d.Offered(refusal, "to replace")...)
		d.exits(0, d.guarded()...).Prints("nothing to do")
		d.assertRows(2)

		// The state knows this export, but an overwrite has since replaced its rows.
		d.exits(0, d.guarded("--overwrite", "--where", "id = 1")...)
		d.exits(64, d.guarded()...)

		d.sql("TRUNCATE orders")
		if r := d.exits(0, d.guarded()...); strings.Contains(r.Err, "duplicated") {
			t.Errorf("the table is empty, but the run says: %s", r.Err)
		}
		d.assertRows(2)

		d.exits(0, d.Offered(refusal, "to add the rows anyway")...)
		d.exits(0, d.guarded("--again", "1")...)
		d.assert("SELECT count(*) FROM orders", "4")
	})
}

func TestRefusalLetsInterruptedLoadFinish(t *testing.T) {
	bothServers(t, keylessOrders, func(t *testing.T, d *database, _ bool) {
		d.WriteFile("in.csv", "id,name\n1,a\n2,b\n")
		d.killAt(afterDecision(), d.guarded()...)
		d.exits(0, d.guarded()...)
		d.assertRows(2)

		// Without the state, the commit record still stops other rows.
		d.sql("TRUNCATE orders")
		d.killAt(afterDecision(), d.guarded()...)
		d.loseState()
		d.exits(64, d.guarded("--where", "id = 1")...)
		d.assertRows(2)
	})
}

func TestConcurrentLoadsOfEmptyTable(t *testing.T) {
	bothServers(t, keylessOrders, func(t *testing.T, d *database, _ bool) {
		d.WriteFile("in.csv", "id,name\n1,a\n2,b\n")
		slow, action := d.pause(beforeDecision(), d.guarded("--where", "id = 1", "--state", d.Path("elsewhere"))...)
		d.exits(0, d.guarded()...)

		action <- tcpproxy.Forward
		if r := d.Wait(slow); r.Code != 64 || !strings.Contains(r.Err, "already has an earlier export") {
			t.Errorf("exit %d: %s", r.Code, r.Err)
		}
		d.assertRows(2)
	})
}
