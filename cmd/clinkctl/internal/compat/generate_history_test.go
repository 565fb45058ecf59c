//go:build linux && generate_fixtures && !slim

package compat

import "fmt"

// historyRecorders builds the fixtures of history_test.go and output_test.go.
func historyRecorders() map[string]recorder {
	const dir = "{to: out/, layout: dir}"
	staged := func(w *workspace) bool { return w.journaled("prepared") == checkpoints+2 }
	all := map[string]recorder{
		"chain-abandoned":       recordAbandonedChain,
		"files-many":            recordManyFiles,
		"files-half-published":  recordInterruptedFiles,
		"cursor-id":             recordIDCursor(false),
		"cursor-at":             recordTimeCursor,
		"cursor-half-published": recordIDCursor(true),
		"forgotten":             recordForgotten,
		"index":                 recordIndex,
		"expiring":              recordExpiring,
		"expiring-uploads":      recordExpiringUploads,

		"overwrite-committed":     recordOverwrite(localCSV, nil),
		"overwrite-dir-committed": recordOverwrite(dir, nil),
		"overwrite-undecided":     recordOverwrite(localCSV, staged),
		"overwrite-dir-undecided": recordOverwrite(dir, staged),
		"overwrite-half-published": recordOverwrite(localCSV, func(w *workspace) bool {
			return len(w.glob("out/.clinkctl/forg*")) == 0 && w.filesBetween(checkpoints, 2*checkpoints)
		}),
		"overwrite-half-deleted": recordOverwrite(localCSV, func(w *workspace) bool {
			return len(w.glob("out/_manifest-*")) == 0 && w.filesBetween(checkpoints, 2*checkpoints+1)
		}),
	}
	for _, f := range chains {
		all[f.name] = f.generateChain
	}
	return all
}

// filesBetween reports whether more than low and fewer than high files are visible.
func (w *workspace) filesBetween(low, high int) bool {
	n := len(w.glob("out/sub*"))
	return low < n && n < high
}

func (f fixture) generateChain(w *workspace) bool {
	w.write("in.csv", ids(1, 8))
	w.write("orders.yaml", f.job()+"commit: checkpoint\n")
	switch f.phase {
	case undecided:
		return w.killWhen(f.runArgs(), func() bool {
			return w.journaled("prepared") == 3 && len(w.contents("out/.clinkctl/key-")) == 2
		})
	case halfPublished:
		return w.killWhen(f.runArgs(), func() bool { return w.filesBetween(1, 3) && len(w.glob("out/_manifest-*")) == 1 })
	}
	w.ok(f.runArgs())
	return true
}

func recordAbandonedChain(w *workspace) bool {
	if !(fixture{phase: undecided, key: "k", sinks: localCSV}).generateChain(w) {
		return false
	}
	w.ok("abandon " + runID.FindString(w.ok("status --json")))
	return true
}

const filesJob = "source: {path: 'in/*.csv'}\nsinks: [{to: out/}]\nincremental: files\ncheckpoint: {rows: 2}\n"

func recordManyFiles(w *workspace) bool {
	w.write("orders.yaml", filesJob)
	for id := 1; id <= manyRuns; id++ {
		w.write(fmt.Sprintf("in/%d.csv", id), ids(id, id))
		w.ok("run orders.yaml")
	}
	w.ok("gc orders.yaml --keep-journals 0 --yes") // keeps the fixture small
	return true
}

func recordInterruptedFiles(w *workspace) bool {
	w.write("orders.yaml", filesJob)
	w.write("in/1.csv", ids(1, 2))
	w.ok("run orders.yaml")
	w.write("in/2.csv", ids(3, 8))
	return w.killWhen("run orders.yaml", func() bool { return w.filesBetween(1, checkpoints) })
}

const cursorJob = "source: {path: 'sqlite://shop.db', table: orders}\nselect: id\nsinks: [{to: out/, format: csv}]\n" +
	"checkpoint: {rows: 2}\nincremental: cursor\n"

func recordIDCursor(interrupted bool) recorder {
	return func(w *workspace) bool {
		w.write("orders.yaml", cursorJob+"cursor: id\nlag: 0s\n")
		w.insertOrders(1, 2, 0)
		w.ok("run orders.yaml")
		if interrupted {
			w.insertOrders(3, 8, 0)
			return w.killWhen("run orders.yaml", func() bool { return w.filesBetween(1, checkpoints) })
		}
		w.insertOrders(3, 4, 0)
		w.ok("run orders.yaml")
		return true
	}
}

// The position is the time of the run less the lag, which leaves room for the test's rows after it.
func recordTimeCursor(w *workspace) bool {
	w.write("orders.yaml", cursorJob+"cursor: at\ncursor_zone: UTC\nlag: 8760h\n")
	w.insertOrders(1, 4, 400)
	w.ok("run orders.yaml")
	return true
}

// recordOverwrite kills the overwrite when stop holds, or lets it finish if that is nil.
func recordOverwrite(sink string, stop func(*workspace) bool) recorder {
	return func(w *workspace) bool {
		w.write("orders.yaml", fixture{sinks: sink}.job())
		w.write("in.csv", ids(1, 8))
		w.ok("run orders.yaml --key k")
		w.write("in.csv", ids(11, 18))
		if stop != nil {
			return w.killWhen(overwriteArgs, func() bool { return stop(w) })
		}
		w.ok(overwriteArgs)
		return true
	}
}

func recordForgotten(w *workspace) bool {
	w.write("orders.yaml", fixture{sinks: localCSV}.job())
	w.write("in.csv", ids(1, 2))
	w.ok("run orders.yaml --key a")
	w.write("in.csv", ids(3, 4))
	w.ok("run orders.yaml --key b")
	w.ok("forget orders.yaml --key a --yes")
	return true
}

func recordIndex(w *workspace) bool {
	w.write("orders.yaml", fixture{sinks: localCSV}.job())
	for id := 1; id <= indexedRuns; id++ {
		name := fmt.Sprintf("in/%d.csv", id)
		w.write(name, ids(id, id))
		w.ok("run orders.yaml --from " + name)
	}
	w.write("in/last.csv", ids(indexedRuns+1, indexedRuns+8))
	return w.killWhen("run orders.yaml --from in/last.csv", func() bool { return w.filesBetween(indexedRuns, indexedRuns+checkpoints) })
}

func recordExpiring(w *workspace) bool {
	w.store.SetLifecycle(bucket, expiry)
	w.write("orders.yaml", fixture{sinks: s3CSV}.job())
	w.write("in.csv", ids(1, 2))
	w.ok("run orders.yaml --key k")
	return true
}

func recordExpiringUploads(w *workspace) bool {
	w.store.SetLifecycle(bucket, uploadExpiry)
	return fixture{phase: undecided, sinks: s3CSV}.generate(w)
}
