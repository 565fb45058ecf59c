//go:build linux && generate_fixtures && !slim

package compat

// defaultsRecorders builds the fixtures of defaults_test.go.
func defaultsRecorders() map[string]recorder {
	return map[string]recorder{
		"appended":               recordAppended,
		"respelled-committed":    recordRespelled(committed),
		"respelled-undecided":    recordRespelled(undecided),
		"respelled-half-visible": recordRespelled(halfPublished),
		"respelled-keyless":      recordRespelledWithoutKey,
		"respelled-files":        recordRespelledFiles,
		"s3-dotted-directory":    recordDottedDirectory,
	}
}

func recordAppended(w *workspace) bool {
	w.write("orders.yaml", fixture{sinks: localCSV}.job())
	for id := 1; id <= 3; id++ {
		w.write("in.csv", ids(id, id))
		w.ok("run orders.yaml")
	}
	return true
}

func recordRespelled(until phase) recorder {
	return func(w *workspace) bool {
		w.write("orders.yaml", respelledJob)
		w.write("in.csv", ids(1, 8))
		return w.runUntil(keyedArgs, until)
	}
}

func recordRespelledWithoutKey(w *workspace) bool {
	w.write("in.csv", ids(1, 8))
	w.ok(respelledArgs)
	return true
}

func recordRespelledFiles(w *workspace) bool {
	w.write("orders.yaml", filesJob+"where: id > 0\n")
	w.write("in/1.csv", ids(1, 2))
	w.ok("run orders.yaml")
	w.write("in/2.csv", ids(3, 8))
	return w.runUntil("run orders.yaml", undecided)
}

func recordDottedDirectory(w *workspace) bool {
	w.write("in.csv", ids(1, 8))
	w.ok(dottedArgs)
	return true
}
