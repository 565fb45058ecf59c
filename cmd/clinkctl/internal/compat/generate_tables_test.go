//go:build linux && generate_fixtures && !slim

package compat

import (
	"path"
	"strings"
)

// tablesRecorders builds the fixtures of tables_test.go.
func tablesRecorders() map[string]recorder {
	return map[string]recorder{
		"tables-committed":             recordKeyedTables(keyedTables, keyedArgs, committed),
		"tables-undecided":             recordKeyedTables(keyedTables, keyedArgs, undecided),
		"tables-half-published":        recordKeyedTables(keyedTables, keyedArgs, halfPublished),
		"s3-tables-half-published":     recordKeyedTables(s3Tables, keyedArgs+" --state "+s3State, halfPublished),
		"tables-cursor-committed":      recordCursorTables(committed),
		"tables-cursor-undecided":      recordCursorTables(undecided),
		"tables-cursor-half-published": recordCursorTables(halfPublished),
	}
}

func recordKeyedTables(job, args string, until phase) recorder {
	return func(w *workspace) bool {
		w.write("orders.yaml", job)
		w.insertIntoTables(1, 8)
		return w.runUntil(args, until)
	}
}

func recordCursorTables(until phase) recorder {
	return func(w *workspace) bool {
		w.write("orders.yaml", cursorTables)
		w.insertIntoTables(1, 2)
		w.ok("run orders.yaml")
		w.insertIntoTables(3, 8)
		return w.runUntil("run orders.yaml", until)
	}
}

// packedRecorders builds the fixtures of packed_test.go.
func packedRecorders() map[string]recorder {
	onS3 := strings.Replace(cursorTables, "out/", "s3://"+bucket+"/out/", 1)
	return map[string]recorder{
		"base-committed":         recordBasePlan(cursorTables, "state", committed),
		"base-undecided":         recordBasePlan(cursorTables, "state", undecided),
		"base-half-published":    recordBasePlan(cursorTables, "state", halfPublished),
		"s3-base-half-published": recordBasePlan(onS3, s3State, halfPublished),
		"packed-half-published":  recordPackedTables,
	}
}

func recordBasePlan(job, state string, until phase) recorder {
	return func(w *workspace) bool {
		args := "run orders.yaml --state " + state
		w.write("orders.yaml", job)
		w.insertIntoTables(1, 2)
		w.addEmptyTables(tablesForBase)
		w.ok(args)

		w.insertIntoTables(3, 8)
		return w.runUntil(args, until)
	}
}

func recordPackedTables(w *workspace) bool {
	w.write("orders.yaml", tablesSource+"sinks: [{to: 'out/{table}/', format: csv}]\n")
	w.insertIntoTables(1, 8)
	w.addEmptyTables(tablesForPacking)
	return w.runUntil(keyedArgs, halfPublished)
}

// runUntil takes a run of at least four files to a phase, and reports whether the kill hit it.
func (w *workspace) runUntil(args string, until phase) bool {
	prepared := w.journaled("prepared")
	files := w.countDataFiles()
	switch until {
	case undecided:
		return w.killWhen(args, func() bool {
			added := w.journaled("prepared") - prepared
			return 0 < added && added < checkpoints
		})
	case halfPublished:
		return w.killWhen(args, func() bool {
			added := w.countDataFiles() - files
			return 0 < added && added < checkpoints
		})
	}
	w.ok(args)
	return true
}

// countDataFiles counts the visible data files up to two directories below out/.
func (w *workspace) countDataFiles() (n int) {
	names := w.store.Keys(bucket)
	for _, pattern := range []string{"out/sub*", "out/[^.]*/sub*", "out/[^.]*/[^.]*/sub*"} {
		names = append(names, w.glob(pattern)...)
	}
	for _, name := range names {
		isVisible := strings.HasPrefix(name, "out/") && !strings.Contains(name, "/.clinkctl/")
		if isVisible && strings.HasPrefix(path.Base(name), "sub") {
			n++
		}
	}
	return n
}
