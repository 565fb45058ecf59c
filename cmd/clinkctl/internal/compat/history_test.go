//go:build linux

package compat

// These fixtures hold several runs that depend on each other. All export rows of one column, id.

import (
	"database/sql"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	_ "modernc.org/sqlite"

	"github.com/clinkctl/clinkctl/stage/s3/s3test"
)

// ids returns a CSV file with the IDs from low to high.
func ids(low, high int) string {
	text := "id\n"
	for id := low; id <= high; id++ {
		text += fmt.Sprintln(id)
	}
	return text
}

// requireIDs checks that the visible files hold each ID from low to high once, and no other.
func (w *workspace) requireIDs(low, high int) {
	w.t.Helper()
	var got []string
	for name, data := range w.visible() {
		if strings.HasPrefix(path.Base(name), "sub") {
			got = append(got, strings.Fields(data)[1:]...)
		}
	}
	w.requireRange(got, low, high)
}

func (w *workspace) requireRange(got []string, low, high int) {
	w.t.Helper()
	want := strings.Fields(ids(low, high))[1:]
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		w.t.Fatalf("the destination holds %v, want %d to %d", got, low, high)
	}
}

// finishing runs a test for each way to continue a fixture, given as a command's arguments.
func finishing(t *testing.T, release, name string, ways map[string]string, test func(w *workspace, finish string)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		for way, args := range waysFor(release, ways) {
			t.Run(way, func(t *testing.T) { test(restore(t, release, name), args) })
		}
	})
}

// In a chain, undecided means that two checkpoints are published and the third is staged.
var chains = []fixture{
	{"chain-committed-key", committed, "k", "", localCSV, ""},
	{"chain-undecided-key", undecided, "k", "", localCSV, ""},
	{"chain-undecided", undecided, "", "", localCSV, ""},
	{"chain-half-published-key", halfPublished, "k", "", localCSV, ""},
	{"s3-chain-undecided-key", undecided, "k", "", s3CSV, s3State},
}

func TestChains(t *testing.T) {
	eachRelease(t, second, func(t *testing.T, release string) {
		for _, f := range chains {
			ways := map[string]string{"resume": "resume" + f.stateFlag(), "retry": f.runArgs()}
			if f.key != "" {
				ways["lost state"] = retryWithLostState
			}
			finishing(t, release, f.name, ways, func(w *workspace, finish string) {
				before := w.visible()
				w.ok(finish)
				w.requireIDs(1, 8)
				w.ok(f.runArgs())
				w.requireIDs(1, 8)
				w.requireKept(before)
				w.ok("verify orders.yaml --source --state absent")
			})
		}
	})
}

func TestAbandonedChain(t *testing.T) {
	eachRelease(t, second, func(t *testing.T, release string) {
		ways := map[string]string{"retry": "run orders.yaml --key k", "lost state": retryWithLostState}
		finishing(t, release, "chain-abandoned", ways, func(w *workspace, finish string) {
			w.run(4, finish)
			w.requireIDs(1, 4)
			w.ok(finish + " --overwrite --commit run")
			w.requireIDs(1, 8)
		})
	})
}

// manyRuns passes the hundredth commit record, which lists all files exported so far.
const manyRuns = 102

var incrementalWays = map[string]string{"retry": "run orders.yaml", "lost state": "run orders.yaml --state new-state"}

func TestIncrementalFiles(t *testing.T) {
	eachRelease(t, second, func(t *testing.T, release string) {
		for name, last := range map[string]int{"files-many": manyRuns, "files-half-published": 8} {
			finishing(t, release, name, incrementalWays, func(w *workspace, finish string) {
				before := w.visible()
				w.ok(finish)
				w.requireIDs(1, last)
				w.write("in/1.csv", w.read("in/1.csv")) // only the stored digest shows that it is unchanged
				w.write("in/new.csv", ids(last+1, last+2))
				w.ok(finish)
				w.requireIDs(1, last+2)
				w.requireKept(before)
				w.ok("verify orders.yaml --state absent")
				w.write("in/1.csv", ids(0, 0))
				w.run(4, finish)
			})
		}
	})
}

// insertOrders adds rows to shop.db that were created so many days ago.
func (w *workspace) insertOrders(low, high, days int) {
	db, err := sql.Open("sqlite", filepath.Join(w.dir, "shop.db"))
	check(w.t, err)
	defer db.Close()
	_, err = db.Exec("PRAGMA page_size = 512; CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY, at DATETIME)")
	for id := low; id <= high && err == nil; id++ {
		_, err = db.Exec("INSERT INTO orders VALUES (?, datetime('now', ?))", id, fmt.Sprint(-days, " days"))
	}
	check(w.t, err)
}

func TestIncrementalCursor(t *testing.T) {
	eachRelease(t, second, func(t *testing.T, release string) {
		for name, last := range map[string]int{"cursor-id": 4, "cursor-at": 4, "cursor-half-published": 8} {
			finishing(t, release, name, incrementalWays, func(w *workspace, finish string) {
				before := w.visible()
				w.insertOrders(last+1, last+2, 1)
				w.ok(finish + " --lag 0s")
				w.ok(finish + " --lag 0s")
				w.requireIDs(1, last+2)
				w.requireKept(before)
			})
		}
	})
}

// Only the position's text in the manifests shows that another URL may be the same table.
func TestCursorUnderAnotherURL(t *testing.T) {
	eachRelease(t, second, func(t *testing.T, release string) {
		w := restore(t, release, "cursor-id")
		w.write("moved.db", w.read("shop.db"))
		w.run(64, "run orders.yaml --name moved --from sqlite://moved.db --from-table orders --state new-state")
		w.requireIDs(1, 4)
	})
}

const overwriteArgs = "run orders.yaml --key k --overwrite"

// Each fixture replaces the IDs 1 to 8 by 11 to 18.
func TestOverwrites(t *testing.T) {
	eachRelease(t, second, func(t *testing.T, release string) {
		for _, name := range []string{
			"overwrite-committed", "overwrite-undecided", "overwrite-half-published", "overwrite-half-deleted",
			"overwrite-dir-committed", "overwrite-dir-undecided",
		} {
			ways := map[string]string{"resume": "resume", "retry": overwriteArgs}
			if !strings.HasSuffix(name, "undecided") {
				ways["lost state"] = retryWithLostState
			}
			finishing(t, release, name, ways, func(w *workspace, finish string) {
				w.ok(finish)
				w.requireIDs(11, 18)
				w.ok("verify orders.yaml --source --state absent")
				w.write("in.csv", ids(21, 22))
				w.ok(overwriteArgs + " --state another-state")
				w.requireIDs(21, 22)
			})
		}
	})
}

// The release exported IDs 1 and 2 as the key a, 3 and 4 as b, and then forgot a.
func TestForgottenKey(t *testing.T) {
	eachRelease(t, second, func(t *testing.T, release string) {
		w := restore(t, release, "forgotten")
		w.write("in.csv", ids(1, 2))
		w.ok("run orders.yaml --key a --state new-state")
		w.ok("verify orders.yaml")
		w.requireIDs(3, 4)
		w.ok("run orders.yaml --key a --overwrite")
		w.requireIDs(1, 4)
		w.ok("forget orders.yaml --keep-last 1 --yes")
		w.requireIDs(1, 2)
	})
}

// indexedRuns is enough for the first runs to have left the index's working set.
const indexedRuns = 40

// The release exported in/N.csv for each N without a key, and was killed during one more run. Only
// the state records these exports.
func TestRunIndex(t *testing.T) {
	eachRelease(t, second, func(t *testing.T, release string) {
		w := restore(t, release, "index")
		if len(w.glob("state/orders/index/exports/*/*")) == 0 {
			t.Fatal("the fixture has no index")
		}
		w.remove("state/*/*/progress.json") // its age decides whether the run counts as active
		w.run(3, "status --check")
		w.ok("run orders.yaml --from in/last.csv")
		w.ok("run orders.yaml --from in/1.csv")
		w.requireIDs(1, indexedRuns+8)
		w.write("in/new.csv", ids(0, 0))
		w.run(64, "run orders.yaml --from in/new.csv")
		w.ok("run orders.yaml --from in/new.csv --mode append")
		w.requireIDs(0, indexedRuns+8)
		w.ok("status --check")
	})
}

var expiry = s3test.LifecycleRule{ID: "expire", ExpireAfter: 30, AbortIncompleteAfter: 7}

// gc searches the journaled guarantee to learn that a commit record may expire, in which case only
// the journal keeps the key committed.
func TestJournalsOfExpiringKeysStay(t *testing.T) {
	eachRelease(t, second, func(t *testing.T, release string) {
		w := restore(t, release, "expiring")
		w.store.SetLifecycle(bucket, expiry)
		w.ok("run orders.yaml --key new" + sameFile())
		w.store.SetLifecycle(bucket)
		want := w.glob("state/orders/*/journal")
		w.ok("run orders.yaml --key collected" + sameFile())
		w.ok("run orders.yaml --key latest" + sameFile())
		w.ok("gc orders.yaml --keep-journals 0 --yes")
		left := w.glob("state/orders/*/journal")
		if len(left) != len(want)+1 || slices.ContainsFunc(want, func(name string) bool { return !slices.Contains(left, name) }) {
			t.Errorf("gc left %v, want %v and the latest run", left, want)
		}
	})
}
