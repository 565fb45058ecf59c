//go:build integration && !slim

package iceberg

import (
	"fmt"
	"strings"
	"testing"
)

const rollBack = "t.manage_snapshots().rollback_to_snapshot(t.current_snapshot().parent_snapshot_id).commit()"

func TestRollbackStopsIncrementalJob(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "sqlite")
	job := f.Path("job.yaml")
	f.WriteFile("job.yaml", fmt.Sprintf("source: {path: '%s'}\nsinks: [{to: '%s', table: %s, create_table: true}]\nincremental: files\n", f.Path("in*.csv"), f.to, f.name))
	for id := range 2 {
		f.WriteFile(fmt.Sprint("in", id, ".csv"), fmt.Sprintf("id\n%d\n", id))
		f.call(0, "run", job)
	}
	f.python(rollBack)
	f.call(4, "verify", job)
	_, next, _ := strings.Cut(f.call(4, "run", job).Says("was rolled back").Err, "next: clinkctl ")
	f.call(0, strings.Fields(next)...)
	f.call(0, "run", job)
	f.expect(ids, "[0, 1]")
	f.call(0, "verify", job)
}

func TestKeyAfterRollbackAndDrop(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "sqlite")
	f.run(0, f.other(9)...)
	f.run(0)
	f.python(rollBack)
	f.run(0).Says("stays committed", "--overwrite")
	f.expect(ids, "[9]")
	f.run(0, "--overwrite")
	f.expect(ids, "[0, 1, 2, 3, 4, 5, 9]")

	f.python("catalog.drop_table(name)")
	f.run(0).Says("WARN")
	f.run(0)
	f.expect(ids, allIDs)
}
