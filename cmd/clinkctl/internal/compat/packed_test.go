//go:build linux

package compat

// These fixtures have journals of format 7, whose first record is compressed.

import (
	"fmt"
	"strings"
	"testing"
)

// The numbers of tables from which an incremental job stores a base plan, and from which any job
// packs its first record.
const (
	tablesForBase    = 16
	tablesForPacking = 256
)

const sinkBases = "out/.clinkctl/base-"

// addEmptyTables adds to the three tables of insertIntoTables, until the database has the given number.
func (w *workspace) addEmptyTables(total int) {
	var statements strings.Builder
	for i := range total - 3 {
		fmt.Fprintf(&statements, "CREATE TABLE empty%d (id INTEGER PRIMARY KEY);", i)
	}
	w.execShop("BEGIN;" + statements.String() + "COMMIT")
}

// requirePacked checks that the fixture's commit records have format 7, and counts its base plans.
func (w *workspace) requirePacked(bases int) {
	w.t.Helper()
	records := w.contents("out/.clinkctl/key-")
	if len(records) == 0 {
		w.t.Fatal("the fixture has no commit record")
	}
	for name, text := range records {
		if !strings.Contains(text, `\"packed\":`) { // the journal is embedded as a string
			w.t.Fatalf("%s is not packed", name)
		}
	}

	if got := len(w.contents(sinkBases)); got != bases {
		w.t.Fatalf("the destination has %d base plans, want %d", got, bases)
	}
}

// The release exported the IDs 1 and 2 in a run that created a base plan. Its second run, of the IDs
// 3 to 8, stored only its differences from that base.
func TestBasePlans(t *testing.T) {
	eachRelease(t, sixth, func(t *testing.T, release string) {
		for _, name := range []string{"base-committed", "base-undecided", "base-half-published"} {
			finishing(t, release, name, incrementalWays, func(w *workspace, finish string) {
				w.requirePacked(1)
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

// Without the destination's copy of the base plan, only the one in the state can serve.
func TestBasePlanIsRestoredFromTheState(t *testing.T) {
	eachRelease(t, sixth, func(t *testing.T, release string) {
		w := restore(t, release, "base-committed")
		w.remove(sinkBases + "*")
		w.insertIntoTables(9, 10)

		w.ok("run orders.yaml")
		w.requireTables(1, 10)
		w.ok("verify orders.yaml --state absent")
	})
}

// The same job has its state and files in an object store. resume has no source to plan from.
func TestBasePlanOnS3(t *testing.T) {
	eachRelease(t, sixth, func(t *testing.T, release string) {
		w := restore(t, release, "s3-base-half-published")
		w.requirePacked(1)
		before := w.visible()
		w.remove("shop.db")

		w.ok("resume --state " + s3State)
		w.requireTables(1, 8)
		w.requireKept(before)
	})
}

// The release exported the IDs 1 to 8 as the key k, with enough tables to pack a record without a base.
func TestPackedRecordWithoutBase(t *testing.T) {
	eachRelease(t, sixth, func(t *testing.T, release string) {
		ways := map[string]string{"resume": "resume", "lost state": retryWithLostState}
		finishing(t, release, "packed-half-published", ways, func(w *workspace, finish string) {
			w.requirePacked(0)
			before := w.visible()
			w.insertIntoTables(9, 10) // not in the release's snapshot

			w.ok(finish)
			w.ok(keyedArgs)
			w.requireTables(1, 8)
			w.requireKept(before)
		})
	})
}
