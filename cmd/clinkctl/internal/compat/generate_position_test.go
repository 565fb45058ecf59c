//go:build linux && generate_fixtures && !slim

package compat

import (
	"fmt"
	"regexp"
	"strings"
)

// positionRecorders builds the fixtures of position_test.go.
func positionRecorders() map[string]recorder {
	return map[string]recorder{
		"position-moved":      recordMove(committed),
		"position-half-moved": recordMove(undecided),
		"position-skipped":    recordSkippedFile,
		"cursor-ranges":       recordRanges,
		"cursor-losses":       recordLosses,
		"failed-attempt":      recordFailedAttempt,
		"index-notes":         recordIndexNotes,
		"restored-sink":       recordRestoredSink,
	}
}

func recordMove(until phase) recorder {
	return func(w *workspace) bool {
		w.write("orders.yaml", filesJob)
		w.write("in/1.csv", ids(1, 1))
		w.ok("run orders.yaml")
		w.write("orders.yaml", strings.Replace(filesJob, "in/*.csv", "in*/*.csv", 1))
		w.write("in-late/2.csv", ids(2, 8))
		return w.runUntil("run orders.yaml", until) && w.hasClosingSlot()
	}
}

func recordSkippedFile(w *workspace) bool {
	w.write("orders.yaml", filesJob)
	w.write("in/1.csv", ids(1, 2))
	w.ok("run orders.yaml")
	w.write("in/skipped.csv", ids(99, 99))
	w.ok("position orders.yaml --skip-file in/skipped.csv --yes")
	return true
}

const idCursorJob = cursorJob + "cursor: id\nlag: 0s\n"

func recordRanges(w *workspace) bool {
	w.write("orders.yaml", idCursorJob+"commit: checkpoint\n")
	w.insertOrders(1, 8, 0)
	return w.killWhen("run orders.yaml", func() bool { return len(w.glob("out/_manifest-*")) == 2 })
}

func recordLosses(w *workspace) bool {
	w.write("orders.yaml", idCursorJob)
	w.insertOrders(1, 1, 0)
	w.insertOrders(3, 3, 0)
	w.ok("run orders.yaml")
	w.insertOrders(2, 2, 0)
	w.ok("run orders.yaml")
	return true
}

func recordFailedAttempt(w *workspace) bool {
	w.write("orders.yaml", fixture{sinks: localCSV}.job())
	w.run(1, keyedArgs)
	return true
}

func recordIndexNotes(w *workspace) bool {
	w.write("orders.yaml", fixture{sinks: "{to: 'out/dt={key}/'}"}.job())
	w.write("in.csv", ids(1, 8))
	return w.runUntil("run orders.yaml --key a", halfPublished)
}

func recordRestoredSink(w *workspace) bool {
	w.write("orders.yaml", strings.Replace(filesJob, localCSV, localCSV+", {to: out2/}", 1))
	w.write("in/1.csv", ids(1, 2))
	w.ok("run orders.yaml")
	backup := w.contents("out")
	w.write("in/2.csv", ids(3, 4))
	w.ok("run orders.yaml")
	home, _, _ := strings.Cut(w.glob("out*/.clinkctl/key-*-000001.json")[0], "/")
	for name := range w.contents(home + "/") {
		if _, existed := backup[name]; !existed {
			w.remove(name)
		}
	}
	return true
}

// recordLargePages builds the fixture of parquet_test.go.
func recordLargePages(w *workspace) bool {
	w.write("in.csv", notes())
	w.write("orders.yaml", fmt.Sprintf("source: {path: in.csv}\nsinks: [%s]\ncheckpoint: {rows: %d}\n", localTable, notesPerFile))
	return w.runUntil(keyedArgs, halfPublished)
}

// bookmarkRecorders builds the fixtures of bookmarks_test.go.
func bookmarkRecorders() map[string]recorder {
	record := func(until phase) recorder {
		return func(w *workspace) bool {
			w.write("orders.yaml", bookmarkJob)
			w.write("after-.csv", ids(1, 8))
			return w.runUntil("run orders.yaml", until)
		}
	}
	return map[string]recorder{"bookmark-committed": record(committed), "bookmark-half-published": record(halfPublished)}
}

// recordFindings builds the fixture of findings_test.go.
func recordFindings(w *workspace) bool {
	w.write("orders.yaml", "source: {path: '{key}.csv'}\nsinks: [{to: 'out/{key}/'}]\non_incomplete: fail\n")
	for _, key := range []string{"accepted", "open"} {
		w.write(key+".csv", ids(1, 2))
		w.ok("run orders.yaml --key " + key)

		w.write(key+".csv", ids(1, 4))
		_, advice := w.run(4, "run orders.yaml --key "+key)
		if key == "accepted" {
			w.ok(regexp.MustCompile(`abandon \w+`).FindString(advice))
		}
	}
	return true
}
