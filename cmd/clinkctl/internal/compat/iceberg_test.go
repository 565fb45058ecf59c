//go:build linux && !slim

package compat

import (
	"database/sql"
	"fmt"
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

// requireTable checks the table's rows and its number of snapshots.
func (w *workspace) requireTable(low, high, snapshots int) {
	w.t.Helper()
	w.requireTableRows(low, high)
	if n := len(w.icebergTable().Metadata().Snapshots()); n != snapshots {
		w.t.Errorf("the table has %d snapshots, want %d", n, snapshots)
	}
}

// requireTableRows checks the table's rows, as iceberg-go reads them.
func (w *workspace) requireTableRows(low, high int) {
	w.t.Helper()
	_, batches, err := w.icebergTable().Scan().ToArrowRecords(w.t.Context())
	check(w.t, err)
	var got []string
	for batch, err := range batches {
		check(w.t, err)
		for i := range int(batch.NumRows()) {
			got = append(got, batch.Column(0).ValueStr(i))
		}
	}
	w.requireRange(got, low, high)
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

const icebergUpserts = "source: {path: in.csv}\ncheckpoint: {rows: 2}\n" +
	"sinks: [{to: 'iceberg+sqlite://lake/catalog.db', table: shop.orders, create_table: true, mode: upsert, primary_key: id}]\n"

// changelog returns a CSV file that upserts the IDs from low to high, and deletes others.
func changelog(low, high int, deleted ...int) string {
	text := "id,__row_kind\n"
	for id := low; id <= high; id++ {
		text += fmt.Sprintf("%d,update_after\n", id)
	}
	for _, id := range deleted {
		text += fmt.Sprintf("%d,delete\n", id)
	}
	return text
}

// The release upserted the IDs 1 to 4 as the key old. Its key k upserts 3 to 8, and deletes 1 and 2.
// In iceberg-upsert-decided, only the staged key files hold those deletes.
func TestIcebergUpserts(t *testing.T) {
	eachRelease(t, fourth, func(t *testing.T, release string) {
		ways := map[string]string{"resume": "resume", "lost state": retryWithLostState}
		for _, name := range []string{"iceberg-upsert-committed", "iceberg-upsert-decided"} {
			finishing(t, release, name, ways, func(w *workspace, finish string) {
				w.write("in.csv", changelog(1, 1))
				w.run(codeAfterSourceChange(finish), finish)
				w.run(4, "run orders.yaml --key old --state stale")
				w.requireTableRows(3, 8)
				w.write("in.csv", changelog(8, 9, 3))
				w.ok("run orders.yaml --key next")
				w.requireTableRows(4, 9)
				w.ok("gc orders.yaml --maintain --yes")
				w.ok("verify orders.yaml --deep")
			})
		}
	})
}
