//go:build integration

package pgsink

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
	"github.com/clinkctl/clinkctl/stage/postgres"
)

const unconstrained = "CREATE TABLE orders (id bigint, name text);"

func TestLostCommit(t *testing.T) {
	bothServers(t, unconstrained, func(t *testing.T, d *database, twoPhase bool) {
		for _, action := range []tcpproxy.Action{tcpproxy.DropRequest, tcpproxy.DropReply} {
			match := after("COMMIT PREPARED")
			if !twoPhase { // the first COMMIT ends the lookup
				match = after(lastStatement, markContent, "pg_prepared_xacts", "COMMIT\x00", "COMMIT\x00")
			}
			fired := d.proxy.Once(action, match)
			// In this process, the heartbeat is too slow to add commits of its own.
			quiet := harness.Wiring(postgres.Backend(postgres.Env{Random: rand.Reader, Heartbeat: time.Hour}))
			d.Call(quiet, d.args("orders.csv", fmt.Sprint("k", action), "--mode", "append")...).Exits(0, "")
			d.assertRows(6)
			if !fired() {
				t.Error("nothing was dropped")
			}
			d.sql("TRUNCATE orders")
		}
	})
}

func TestLostPrepareReply(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", unconstrained)
	d.proxy.Once(tcpproxy.DropReply, after("PREPARE TRANSACTION"))
	d.load(3, "orders.csv", "a")
	d.assertNothingOpen()
	d.exits(0, "resume")
	d.assertRows(6)
}

func TestRebuild(t *testing.T) {
	bothServers(t, unconstrained, func(_ *testing.T, d *database, twoPhase bool) {
		d.killAt(afterDecision(), d.args("orders.csv", "a")...)
		d.loseState()
		if twoPhase {
			d.sql("ROLLBACK PREPARED '" + d.gid() + "'")
		}
		d.load(0, "orders.csv", "a").Says("rebuilding")
		d.assertRows(6)
	})
}

func TestRejectedAfterDecision(t *testing.T) {
	bothServers(t, orders, func(_ *testing.T, d *database, twoPhase bool) {
		d.killAt(afterDecision(), d.args("orders.csv", "a")...)
		if twoPhase {
			d.sql("ROLLBACK PREPARED '" + d.gid() + "'")
		}
		d.sql("INSERT INTO orders VALUES (3)")
		d.exits(4, "resume").Says("orders_pkey")
		d.sql("TRUNCATE orders; ALTER TABLE orders ALTER id TYPE real")
		d.exits(0, "resume")
		d.assert("SELECT sum(id) FROM orders", "15")
	})
}

func TestOrphans(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", orders)
	d.sql("BEGIN; INSERT INTO orders VALUES (-1); PREPARE TRANSACTION '" + d.schema + "'")
	d.killAt(beforeDecision(), d.args("orders.csv", "undecided")...)
	if r := d.exits(0, "status"); !strings.Contains(r.Out, d.gid()) || d.gid() == "" {
		t.Errorf("status lacks the transaction: %s%s", r.Out, r.Err)
	}
	d.loseState()
	d.killAt(afterDecision(), d.args("orders.csv", "decided")...)
	d.assertRows(0)
	d.loseState()
	d.WriteFile("next.csv", "id\n100\n")
	d.load(0, "next.csv", "next")
	d.assertRows(7)
	d.assertNothingOpen()
	d.sql("ROLLBACK PREPARED '" + d.schema + "'") // fails if clinkctl has touched it
}

func TestLiveRunIsLeftAlone(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", orders)
	p, action := d.pause(beforeDecision(), d.args("orders.csv", "a")...)
	patient := harness.Wiring(postgres.Backend(postgres.Env{Random: rand.Reader}))
	d.Call(patient, d.args("orders.csv", "b", "--set", "sinks.0.postgres.lock_timeout=200ms")...).Exits(5, "").Says("prepared transaction '" + d.gid() + "'")
	action <- tcpproxy.Forward
	d.Wait(p).Exits(0, "")
	d.assertRows(6)
}

// The second process violates the primary key only because the first has loaded the same key.
func TestSameKeyTwice(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", orders)
	p, action := d.pause(after("LOCK TABLE"), d.args("orders.csv", "a", "--state", d.Path("other"))...)
	d.load(0, "orders.csv", "a")
	action <- tcpproxy.Forward
	d.Wait(p).Exits(0, "")
	d.assertRows(6)
}

func TestOldReplaceKeepsNewerRows(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		killAt func() func([]byte) bool
		newer  string
		code   int
	}{
		"undecided": {func() func([]byte) bool { return after(lastStatement) }, "replace", 1},
		"replaced":  {afterDecision, "replace", 0},
		"appended":  {afterDecision, "append", 4},
	} {
		t.Run(name, func(t *testing.T) {
			bothServers(t, orders, func(_ *testing.T, d *database, _ bool) {
				d.killAt(c.killAt(), d.args("orders.csv", "old", "--mode", "replace")...)
				if gid := d.gid(); gid != "" {
					d.sql("ROLLBACK PREPARED '" + gid + "'")
				}
				d.WriteFile("new.csv", "id\n100\n")
				d.load(0, "new.csv", "new", "--mode", c.newer, "--state", d.Path("other"))
				d.exits(c.code, "resume")
				d.assert("SELECT id FROM orders", "100")
			})
		})
	}
}

func TestAbandonFromSink(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", orders)
	d.killAt(beforeDecision(), d.args("orders.csv", "a")...)
	run := d.Token()
	d.loseState()
	d.exits(0, "abandon", run, "--from-sink", d.url()+"&table="+d.schema+".orders")
	d.assertNothingOpen()
	d.assertRows(0)
}
