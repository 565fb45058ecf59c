//go:build integration

package pgsink

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

func TestReplaceChangesColumns(t *testing.T) {
	bothServers(t, orders, func(t *testing.T, d *database, _ bool) {
		d.load(0, "orders.csv", "a")
		d.WriteFile("b.csv", "id,name,n\n5000000000,x,1\n")
		d.load(0, "b.csv", "b", "--mode=replace", "--on-schema-change=evolve")
		d.assert("SELECT * FROM orders", "5000000000|x|1")
	})
}

func TestAlterBesideStagedLoad(t *testing.T) {
	bothServers(t, orders, func(t *testing.T, d *database, twoPhase bool) {
		staged, action := d.pause(beforeDecision(), d.args("orders.csv", "a")...)
		d.WriteFile("b.csv", "id,name,n\n5000000000,x,1\n")
		const evolve = "--on-schema-change=evolve"
		d.load(5, "b.csv", "b", evolve, "--set=sinks.0.postgres.lock_timeout=1ms").Says(map[bool]string{true: "prepared transaction", false: "process"}[twoPhase])
		action <- tcpproxy.Forward
		d.Wait(staged).Exits(0, "")
		d.load(0, "b.csv", "b", evolve)
		d.assertRows(7)
	})
}

// The open transaction ends with its process, so its spool is replayed into the altered table.
func TestSpoolSurvivesAlter(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES_STOCK", orders)
	d.killAt(afterDecision(), d.args("orders.csv", "a")...)
	at, err := backend().Expand(d.url(), map[string]any{"table": d.schema + ".orders"}, 0)
	if err == nil {
		_, err = backend().Tables.Alter(t.Context(), at, harness.Changes(t, "id:decimal(2,1)", "n:date"), false)
	}
	if err = errors.Join(err, os.Remove(d.Path("orders.csv"))); err != nil {
		t.Fatal(err)
	}
	d.exits(0, "resume")
	d.assert("SELECT count(*), sum(id), count(n) FROM orders", "6|15.0|0")
}

func TestCreatedTableHoldsLateRows(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES_STOCK", "SELECT")
	d.WriteFile("late.csv", "price\n"+strings.Repeat("20\n", 25_000)+"19.99\n")
	d.load(0, "late.csv", "a", "--create-table")
	d.assert("SELECT count(*), min(price) = 19.99 FROM orders", "25001|t")
}
