//go:build integration

package changes_test

import "testing"

// A transaction that does not fit in memory is spooled in staging, also if the job writes only files.
func TestStagingTakesLargeTransactions(t *testing.T) {
	for name, sink := range map[string]string{"mirror": toMirror, "files": toFiles} {
		t.Run(name, func(t *testing.T) {
			j := newJob(t, "CREATE TABLE t (id int PRIMARY KEY, note text); ALTER TABLE t REPLICA IDENTITY FULL", sink)
			staging := []string{"--staging", j.Path("large/volume")}
			j.sync(staging...)
			j.WriteFile("state/.spool", "") // so that nothing can be spooled there
			j.source.exec("INSERT INTO t SELECT i, repeat('x', 256) FROM generate_series(1, 1000) i")
			j.run().Exits(1, "").Says("spool the changes", "staging to a writable local directory")
			j.run(staging...).Exits(0, "")
			j.compareSnapshots()
		})
	}
}
