//go:build linux && generate_fixtures && !slim

package compat

import "strings"

// icebergRecorders builds the fixtures of iceberg_test.go.
func icebergRecorders() map[string]recorder {
	const args = "run orders.yaml --key k"
	// record kills the run when stop holds. The table must then have this many snapshots.
	record := func(snapshots int, stop func(*workspace) bool) recorder {
		return func(w *workspace) bool {
			w.write("in.csv", ids(1, 8))
			w.write("orders.yaml", fixture{sinks: "{to: 'iceberg+sqlite://lake/catalog.db', table: shop.orders, create_table: true}"}.job())
			if stop == nil {
				w.ok(args)
			} else if !w.killWhen(args, func() bool { return stop(w) }) {
				return false
			}
			return len(w.icebergTable().Metadata().Snapshots()) == snapshots
		}
	}
	return map[string]recorder{
		"iceberg-committed": record(1, nil),
		"iceberg-undecided": record(0, func(w *workspace) bool { return w.journaled("prepared") == 2 }),
		"iceberg-decided":   record(0, func(w *workspace) bool { return w.journaled("decided") == 1 }),
		"iceberg-receipt": record(1, func(w *workspace) bool {
			return w.catalogCommitted() && w.journaled("finished") == 0
		}),
	}
}

// icebergUpsertRecorders builds the fixtures of TestIcebergUpserts.
func icebergUpsertRecorders() map[string]recorder {
	record := func(stop func(*workspace) bool) recorder {
		return func(w *workspace) bool {
			w.write("orders.yaml", icebergUpserts)
			w.write("in.csv", changelog(1, 4))
			w.ok("run orders.yaml --key old")
			w.write("in.csv", changelog(3, 8, 1, 2))
			if stop == nil {
				w.ok(keyedArgs)
				return true
			}
			return w.killWhen(keyedArgs, func() bool { return stop(w) }) && len(w.icebergTable().Metadata().Snapshots()) == 1
		}
	}
	return map[string]recorder{
		"iceberg-upsert-committed": record(nil),
		"iceberg-upsert-decided":   record(func(w *workspace) bool { return w.journaled("decided") == 2 }),
	}
}

// catalogCommitted reports whether the catalog names metadata that has a receipt. It reads the
// database as a plain file, because a query would block the writer.
func (w *workspace) catalogCommitted() bool {
	for _, name := range w.glob("lake/shop/orders/metadata/*.metadata.json") {
		if strings.Contains(w.read(name), `"clinkctl.run.`) && strings.Contains(w.read("lake/catalog.db"), name) {
			return len(w.glob("lake/catalog.db-*")) == 0
		}
	}
	return false
}
