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
	f.WriteFile("job.yaml", fmt.Sprintf("source: {path: '%s'}\nsinks: [{to: '%s', table: %s}]\nincremental: files\n", f.Path("in*.csv"), f.to, f.name))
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
	f.run(4).Says("stays committed", "--overwrite")
	f.expect(ids, "[9]")
	f.run(0, "--overwrite")
	f.expect(ids, "[0, 1, 2, 3, 4, 5, 9]")

	f.python("catalog.drop_table(name)")
	f.run(0).Says("WARN")
	f.run(0)
	f.expect(ids, allIDs)
}

func TestRollbackOfBackfillStopsIncrementalJob(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "sqlite")
	for name, source := range map[string]string{"job.yaml": "in*.csv'}\nincremental: files", "backfill.yaml": "in{key}.csv'}"} {
		f.WriteFile(name, fmt.Sprintf("name: j\nsource: {path: '%s/%s\nsinks: [{to: '%s', table: %s}]\n", f.Dir, source, f.to, f.name))
	}
	job := f.Path("job.yaml")
	f.WriteFile("in0.csv", "id\n0\n")
	f.call(0, "run", job)
	f.WriteFile("in1.csv", "id\n1\n")
	f.call(0, "run", f.Path("backfill.yaml"), "--key", "1")
	f.call(0, "run", job)
	f.expect(ids, "[0, 1]")
	for range 2 { // the key's snapshot, and then the one that replaced it
		f.python(rollBack)
		_, next, _ := strings.Cut(f.call(4, "run", job).Says("was rolled back").Err, "next: clinkctl ")
		f.call(0, strings.Fields(next)...)
		f.call(0, "run", job)
		f.expect(ids, "[0, 1]")
	}
}

func TestBadFileInFirstIncrementalRun(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "sqlite")
	job := f.Path("job.yaml")
	f.WriteFile("job.yaml", fmt.Sprintf("source: {path: '%s'}\nsinks: [{to: '%s', table: %s}]\nincremental: files\n", f.Path("in?.csv"), f.to, f.name))
	f.WriteFile("in0.csv", "id\n0\n")
	f.WriteFile("in1.csv", "id\n1\n\"")
	f.call(65, "run", job).Says("--skip-file")
	f.call(0, "position", job, "--skip-file", f.Path("in1.csv"), "--yes")
	f.call(0, "run", job)
	f.expect(ids, "[0]")
}
