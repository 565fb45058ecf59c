//go:build integration && !slim

package iceberg

import "testing"

func TestNewTableWaitsForRecords(t *testing.T) {
	f := newFixture(t, "sqlite")
	run := []string{"run", "--from", f.Path("in-*.csv"), "--incremental", "files", "--to", f.to, "--table", f.name}
	f.WriteFile("in-a.csv", "id\n")
	f.call(0, run...).Prints("up to date").Says("the table is not created")
	f.WriteFile("in-b.csv", "id,v\n1,a\n")
	f.call(0, run...).Prints("1 row")
}
