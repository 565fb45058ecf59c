//go:build linux

package compat

// These fixtures export all tables of a SQLite database, whose journals have format 5.

import (
	"database/sql"
	"fmt"
	"path"
	"path/filepath"
	"strings"
	"testing"
)

// itemOffset separates the IDs of the table items from those of orders.
const itemOffset = 100

// insertIntoTables adds the IDs from low to high to orders and items. The table unused stays empty.
func (w *workspace) insertIntoTables(low, high int) {
	w.insertOrders(low, high, 0)
	w.execShop("CREATE TABLE IF NOT EXISTS items (id INTEGER PRIMARY KEY)")
	w.execShop("CREATE TABLE IF NOT EXISTS unused (id INTEGER PRIMARY KEY)")
	w.execShop(fmt.Sprintf("INSERT INTO items SELECT id + %d FROM orders WHERE id BETWEEN %d AND %d", itemOffset, low, high))
}

func (w *workspace) execShop(statement string) {
	w.t.Helper()
	db, err := sql.Open("sqlite", filepath.Join(w.dir, "shop.db"))
	check(w.t, err)
	defer db.Close()
	_, err = db.Exec(statement)
	check(w.t, err)
}

// requireTables checks that each table's files hold its rows from low to high once, and no others.
func (w *workspace) requireTables(low, high int) {
	w.t.Helper()
	rows := map[string][]string{}
	for name, data := range w.visible() {
		if strings.HasPrefix(path.Base(name), "sub") {
			table := strings.Split(name, "/")[1]
			rows[table] = append(rows[table], strings.Fields(data)[1:]...)
		}
	}
	w.requireRange(rows["orders"], low, high)
	w.requireRange(rows["items"], itemOffset+low, itemOffset+high)
	if len(rows["unused"]) > 0 {
		w.t.Errorf("the empty table has the rows %v", rows["unused"])
	}
}

const (
	tablesSource = "source: {path: 'sqlite://shop.db', tables: ['*']}\nselect: id\ncheckpoint: {rows: 2}\n"
	keyedTables  = tablesSource + "sinks: [{to: 'out/{table}/dt={key}/', format: csv, marker: _SUCCESS}]\n"
	s3Tables     = tablesSource + "sinks: [{to: 's3://" + bucket + "/out/{table}/', format: csv}]\n"
	cursorTables = tablesSource + "sinks: [{to: 'out/{table}/', format: csv}]\nlag: 0s\ntables: [{match: '*', cursor: id}]\n"

	keyedArgs = "run orders.yaml --key k"
)

// The release exported the IDs 1 to 8 of each table as the key k.
func TestManyTables(t *testing.T) {
	eachRelease(t, third, func(t *testing.T, release string) {
		ways := map[string]string{"resume": "resume", "lost state": retryWithLostState}
		for _, name := range []string{"tables-committed", "tables-half-published"} {
			finishing(t, release, name, ways, func(w *workspace, finish string) {
				before := w.visible()
				w.insertIntoTables(9, 10) // not in the release's snapshot
				w.ok(finish)
				w.ok(keyedArgs)
				w.requireTables(1, 8)
				w.requireKept(before)
				if markers := w.glob("out/*/dt=k/_SUCCESS"); len(markers) != 3 {
					w.t.Errorf("got the markers %v, want one for each table", markers)
				}
				w.ok("verify orders.yaml --state absent")
				w.ok(overwriteArgs + " --state another-state")
				w.requireTables(1, 10)
			})
		}
	})
}

func TestManyTablesOnS3(t *testing.T) {
	eachRelease(t, third, func(t *testing.T, release string) {
		w := restore(t, release, "s3-tables-half-published")
		before := w.visible()
		w.remove("shop.db")
		w.ok("resume --state " + s3State)
		w.requireTables(1, 8)
		w.requireKept(before)
	})
}

// The snapshot of an undecided run is gone, so its files are discarded and all tables are read again.
func TestUndecidedTables(t *testing.T) {
	eachRelease(t, third, func(t *testing.T, release string) {
		for name, args := range map[string]string{"tables-undecided": keyedArgs, "tables-cursor-undecided": "run orders.yaml"} {
			t.Run(name, func(t *testing.T) {
				w := restore(t, release, name)
				w.insertIntoTables(9, 10)
				w.ok(args)
				w.requireTables(1, 10)
				w.ok("status --check")
				for file := range w.contents("out/") {
					if strings.Contains(file, "/.clinkctl/") && strings.HasPrefix(path.Base(file), "sub") {
						t.Errorf("the staged file %s remains", file)
					}
				}
			})
		}
	})
}

// The key holds at each table's destination, and forget finds the tables from the root's manifest.
func TestKeyOfManyTables(t *testing.T) {
	eachRelease(t, third, func(t *testing.T, release string) {
		w := restore(t, release, "tables-committed")
		w.remove("state")
		w.run(64, "run --from sqlite://shop.db --from-table orders --select id --to out/orders/dt={key}/ --format csv --key k")
		w.requireTables(1, 8)
		w.ok(forgetArgs)
		w.ok(retryWithLostState)
		for file := range w.visible() {
			t.Errorf("%s remains", file)
		}
	})
}

// The release exported the IDs 1 and 2 in one run, and 3 to 8 in a second one.
func TestCursorsOfManyTables(t *testing.T) {
	eachRelease(t, third, func(t *testing.T, release string) {
		for _, name := range []string{"tables-cursor-committed", "tables-cursor-half-published"} {
			finishing(t, release, name, incrementalWays, func(w *workspace, finish string) {
				before := w.visible()
				w.insertIntoTables(9, 10)
				w.ok(finish)
				w.ok(finish)
				w.requireTables(1, 10)
				w.requireKept(before)
				w.ok("verify orders.yaml --state absent")
			})
		}
	})
}
