//go:build linux && generate_fixtures && !slim

package compat

import "strings"

// sourceRecorders builds the fixtures of sources_test.go, and that of TestStaleKey.
func sourceRecorders() map[string]recorder {
	return map[string]recorder{
		"workbook-chain": func(w *workspace) bool {
			w.writeWorkbook("in.xlsx")
			return w.recordTwoCheckpoints("{path: in.xlsx}")
		},
		"json-chain": func(w *workspace) bool {
			values := strings.Fields(ids(1, 8))[1:]
			w.write("in.json", `{"total": 8, "items": [{"id": `+strings.Join(values, `}, {"id": `)+`}]}`)
			return w.recordTwoCheckpoints("{path: in.json, ndjson: {records: items}}")
		},
		"workbook-half-published": func(w *workspace) bool {
			w.writeWorkbook("in.xlsx")
			w.write("orders.yaml", "source: {path: in.xlsx}\nsinks: ["+localTable+"]\ncheckpoint: {rows: 2}\n")
			return w.runUntil(keyedArgs, halfPublished)
		},
		"stale-key": func(w *workspace) bool {
			w.write("orders.yaml", fixture{sinks: localCSV}.job())
			w.write("in.csv", ids(1, 2))
			w.ok(keyedArgs)
			w.write("in.csv", ids(1, 4))
			w.ok(keyedArgs)
			return true
		},
	}
}

func (w *workspace) recordTwoCheckpoints(source string) bool {
	w.write("orders.yaml", "source: "+source+"\nselect: id\nsinks: [{to: out/, format: csv}]\ncheckpoint: {rows: 2}\ncommit: checkpoint\n")
	return w.killWhen(keyedArgs, func() bool { return len(w.glob("out/_manifest-*")) == 2 })
}
