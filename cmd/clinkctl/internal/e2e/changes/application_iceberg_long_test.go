//go:build integration && long && unix && !slim

package changes_test

import "testing"

func TestIcebergApplicationInManySteps(t *testing.T) {
	newSteppedIcebergJob(t, newPostgresArchive).copyOften()
}

// The log omits cascades, and an Iceberg mirror cannot be searched for their rows. So documents needs a
// whole copy again and again, beside which the other tables must still finish.
func TestBinlogIcebergApplicationInManySteps(t *testing.T) {
	newSteppedIcebergJob(t, newBinlogArchive).copyOften()
}

func TestIcebergMigratedApplicationInManySteps(t *testing.T) {
	migrateDuringCopies(t, postgresMigrations, func(t *testing.T) *steppedJob {
		return newSteppedIcebergJob(t, newPostgresArchive)
	})
}
