//go:build linux && !slim

package compat

import (
	"database/sql"
	"path/filepath"
	"strings"
	"testing"

	icebergio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"
)

// icebergTable loads the table that the SQLite catalog points to.
func (w *workspace) icebergTable() *table.Table {
	db, err := sql.Open("sqlite", filepath.Join(w.dir, "lake/catalog.db"))
	check(w.t, err)
	defer db.Close()
	var location string
	check(w.t, db.QueryRow("SELECT metadata_location FROM iceberg_tables").Scan(&location))
	loaded, err := table.NewFromLocation(w.t.Context(), table.Identifier{"shop", "orders"}, location, icebergio.LoadFSFunc(nil, location), nil)
	check(w.t, err)
	return loaded
}

// requireTable checks the table's rows, as iceberg-go reads them, and its number of snapshots.
func (w *workspace) requireTable(low, high, snapshots int) {
	w.t.Helper()
	loaded := w.icebergTable()
	_, batches, err := loaded.Scan().ToArrowRecords(w.t.Context())
	check(w.t, err)
	var got []string
	for batch, err := range batches {
		check(w.t, err)
		for i := range int(batch.NumRows()) {
			got = append(got, batch.Column(0).ValueStr(i))
		}
	}
	w.requireRange(got, low, high)
	if n := len(loaded.Metadata().Snapshots()); n != snapshots {
		w.t.Errorf("the table has %d snapshots, want %d", n, snapshots)
	}
}

// In iceberg-receipt, the catalog has the commit, and only its receipt says so.
func TestIceberg(t *testing.T) {
	eachRelease(t, second, func(t *testing.T, release string) {
		for _, name := range []string{"iceberg-committed", "iceberg-undecided", "iceberg-decided", "iceberg-receipt"} {
			ways := map[string]string{"resume": "resume"}
			if !strings.HasSuffix(name, "undecided") {
				ways["lost state"] = retryWithLostState
			}
			finishing(t, release, name, ways, func(w *workspace, finish string) {
				w.ok(finish)
				w.ok("run orders.yaml --key k")
				w.requireTable(1, 8, 1)
				w.ok("gc orders.yaml --yes")
				w.ok("verify orders.yaml --source")
				w.write("in.csv", ids(9, 10))
				w.ok("run orders.yaml --key next")
				w.requireTable(1, 10, 2)
			})
		}
	})
}
