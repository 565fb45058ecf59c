//go:build integration

package changes_test

import "testing"

func TestPlanCountsStoredColumns(t *testing.T) {
	t.Parallel()
	j := newManyTables(t, onPostgres, 1)

	j.call("plan", "--summary").Exits(0, "").Prints(" 3 columns ")
	j.call("plan", "--summary", "--select", "*, __commit_time AS synced_at").Exits(0, "").Prints(" 4 columns ")
	j.call("plan", "--json").Exits(0, "").Prints("__row_kind")
}
