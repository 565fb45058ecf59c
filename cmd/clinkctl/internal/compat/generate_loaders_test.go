//go:build linux && generate_fixtures && !slim

package compat

// checksRecorders builds the fixtures of checks_test.go.
func checksRecorders() map[string]recorder {
	record := func(rows string, until phase) recorder {
		return func(w *workspace) bool {
			w.write("orders.yaml", checkedJob)
			w.write("in.csv", rows)
			return w.runUntil(keyedArgs, until)
		}
	}
	return map[string]recorder{
		"checked-committed":      record(ids(1, 8), committed),
		"checked-undecided":      record(ids(1, 8), undecided),
		"checked-half-published": record(ids(1, 8), halfPublished),
		"checked-failing":        record(ids(0, 7), undecided),
	}
}

// loaderRecorders builds the fixtures of loaders_test.go.
func loaderRecorders() map[string]recorder {
	return map[string]recorder{
		"loader-failed": recordFailedLoader,
		"loader-tables": recordLoaderOfTables,
	}
}

func recordFailedLoader(w *workspace) bool {
	export := func(key string, id int) {
		w.write("in.csv", ids(id, id))
		w.ok("run orders.yaml --key " + key)
	}

	w.write("orders.yaml", fixture{sinks: localCSV}.job())
	export("a", 1)
	export("b", 2)
	w.ok(loadArgs + "tee -a loaded.json")

	export("a --overwrite", 3)
	export("c", 4)
	w.run(1, loadArgs+"false")
	return true
}

func recordLoaderOfTables(w *workspace) bool {
	w.write("orders.yaml", keyedTables)
	w.insertIntoTables(1, 8)
	w.ok(keyedArgs)

	w.write("once.sh", "test ! -e loaded.json && cat >loaded.json\n")
	w.run(1, loadArgs+"sh once.sh")
	return true
}
