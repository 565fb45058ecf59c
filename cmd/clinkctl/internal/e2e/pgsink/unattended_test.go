//go:build integration

package pgsink

import (
	"testing"
)

func TestHealthyLoadIsQuiet(t *testing.T) {
	bothServers(t, orders, func(t *testing.T, d *database, _ bool) {
		if r := d.load(0, "orders.csv", "a", "--quiet"); r.Out+r.Err != "" {
			t.Errorf("printed %s%s", r.Out, r.Err)
		}
	})
}

func TestRotatedUserFinishesLoad(t *testing.T) {
	bothServers(t, unconstrained, func(_ *testing.T, d *database, twoPhase bool) {
		first, second := d.schema+"_a", d.schema+"_b"
		login := " LOGIN PASSWORD '" + password + "'"
		d.sql("CREATE ROLE " + first + login + "; GRANT ALL ON SCHEMA " + d.schema + " TO " + first + "; GRANT ALL ON orders TO " + first)
		d.user = first
		d.killAt(afterDecision(), d.args("orders.csv", "a", "--commit-wait", "1s")...)
		d.sql("CREATE ROLE " + second + login + " IN ROLE " + first + "; ALTER ROLE " + first + " NOLOGIN")
		d.user = second
		if twoPhase {
			d.load(3, "orders.csv", "a").Says("SET role")
			d.sql("ALTER ROLE " + second + " SET role = " + first)
		}
		d.load(0, "orders.csv", "a")
		d.assertRows(6)
	})
}
