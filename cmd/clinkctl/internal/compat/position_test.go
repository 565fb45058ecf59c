//go:build linux

package compat

// These fixtures hold the positions, notes and failures that the third and fourth releases began to store.

import (
	"strings"
	"testing"
)

// The release exported in/1.csv, and then moved the position to a wider glob with a closing
// slot (mark format 3). In position-half-moved, it was killed before the successor's first commit.
func TestMovedPosition(t *testing.T) {
	eachRelease(t, third, func(t *testing.T, release string) {
		for _, name := range []string{"position-moved", "position-half-moved"} {
			finishing(t, release, name, incrementalWays, func(w *workspace, finish string) {
				if !w.hasClosingSlot() {
					w.t.Fatal("the fixture has no closing slot")
				}
				before := w.visible()
				w.ok(finish)
				w.requireIDs(1, 8)
				// Only the closing slot leads from the first glob to the later files.
				w.write("in/3.csv", ids(9, 10))
				w.ok(finish)
				w.ok("run orders.yaml --from in/*.csv --state another-state")
				w.requireIDs(1, 10)
				w.requireKept(before)
			})
		}
	})
}

func (w *workspace) hasClosingSlot() bool {
	for _, text := range w.contents("out/.clinkctl/key-") {
		if strings.Contains(text, `"successor"`) {
			return true
		}
	}
	return false
}

// The release exported in/1.csv, and an operator skipped in/skipped.csv.
func TestSkippedFile(t *testing.T) {
	eachRelease(t, third, func(t *testing.T, release string) {
		w := restore(t, release, "position-skipped")
		w.write("in/2.csv", ids(3, 4))
		w.ok("run orders.yaml --state new-state")
		w.requireIDs(1, 4)
	})
}

// The release was killed after it had committed some ranges of the IDs 1 to 8.
func TestRangesOfACursor(t *testing.T) {
	eachRelease(t, third, func(t *testing.T, release string) {
		finishing(t, release, "cursor-ranges", incrementalWays, func(w *workspace, finish string) {
			before := w.visible()
			w.ok(finish)
			w.requireIDs(1, 8)
			w.requireKept(before)
		})
	})
}

// The release found that the ID 2 had been committed after it had exported 3.
func TestKnownLosses(t *testing.T) {
	eachRelease(t, third, func(t *testing.T, release string) {
		w := restore(t, release, "cursor-losses")
		w.run(4, "status --check")
		w.remove("state")
		w.run(4, "run orders.yaml")
		w.run(4, "status --check")
		w.ok("position orders.yaml --move-to current --yes")
		w.ok("status --check")
	})
}

// The release's attempt to export the key k failed before it began a run.
func TestFailedAttempt(t *testing.T) {
	eachRelease(t, third, func(t *testing.T, release string) {
		w := restore(t, release, "failed-attempt")
		w.run(1, "status --check")
		w.write("in.csv", ids(1, 2))
		w.ok(keyedArgs)
		w.ok("status --check --failed-keys")
	})
}

// The release was killed while it published the key a in out/dt=a/. Without the state, only the
// index note in out/ leads the run of another key there.
func TestIndexNotes(t *testing.T) {
	eachRelease(t, third, func(t *testing.T, release string) {
		w := restore(t, release, "index-notes")
		w.write("in.csv", ids(9, 10))
		w.ok("run orders.yaml --key b --state new-state")
		w.requireIDs(1, 10)
	})
}

// The release committed two runs to two sinks. The one with the commit records was then restored to
// its first run, which only the notes at the other sink show.
func TestRestoredSink(t *testing.T) {
	eachRelease(t, third, func(t *testing.T, release string) {
		w := restore(t, release, "restored-sink")
		before := len(w.visible())
		w.run(4, "run orders.yaml --state new-state")
		if after := len(w.visible()); after != before {
			t.Errorf("the sinks had %d files, and now have %d", before, after)
		}
	})
}

// A cleanup has removed the oldest commit records, so only a position list has their files.
func TestPositionLists(t *testing.T) {
	eachRelease(t, fourth, func(t *testing.T, release string) {
		w := restore(t, release, "files-many")
		const early = "out/.clinkctl/key-*-0000[1-5]?.json"
		if len(w.glob(early)) != 50 {
			t.Fatalf("the fixture has the early commit records %v", w.glob(early))
		}
		w.remove(early)
		w.write("in/new.csv", ids(manyRuns+1, manyRuns+2))
		w.ok("run orders.yaml --state new-state")
		w.requireIDs(1, manyRuns+2)
		w.remove("out/.clinkctl/files-*")
		w.run(4, "run orders.yaml --state another-state")
	})
}

// The release repeated the key k after its source had changed.
func TestStaleKey(t *testing.T) {
	eachRelease(t, fourth, func(t *testing.T, release string) {
		w := restore(t, release, "stale-key")
		w.run(1, "status --check --failed-keys")
		w.ok(overwriteArgs)
		w.ok("status --check --failed-keys")
		w.requireIDs(1, 4)
	})
}
