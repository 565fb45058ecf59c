//go:build integration

package changes_test

import "testing"

func TestPlanCountsStoredColumns(t *testing.T) {
	t.Parallel()
	j := newManyTables(t, onPostgres, 1)
	file := j.Path("shop.yaml")

	j.Wait(j.Start("clinkctl", "plan", file, "--summary")).Exits(0, "").Prints(" 3 columns ")
	j.Wait(j.Start("clinkctl", "plan", file, "--summary", "--select", "*, __commit_time AS synced_at")).Exits(0, "").Prints(" 4 columns ")
	j.Wait(j.Start("clinkctl", "plan", file, "--json")).Exits(0, "").Prints("__row_kind")
}
