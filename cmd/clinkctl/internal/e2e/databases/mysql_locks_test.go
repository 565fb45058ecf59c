//go:build integration

package databases

import (
	"strings"
	"testing"
)

// A job that waits for one table must not keep a migration from another.
func TestMySQLWaitsWithoutLocks(t *testing.T) {
	for name, args := range map[string][]string{
		"Tables": {"--from-tables", "*", "--to", "OUT/{table}/"},
		"View":   {"--from-table", "v", "--to", "OUT/"},
		"Query":  {"--query", "SELECT t.id FROM t, u", "--to", "OUT/"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := newMySQL(t)
			db.fill(1)
			db.exec("CREATE TABLE u SELECT 1 AS n", "CREATE VIEW v AS SELECT t.id FROM t, u", "SET lock_wait_timeout = 10")
			blocker := db.connect(db.url)
			check(t, blocker("LOCK TABLES u WRITE"))
			args[3] = strings.Replace(args[3], "OUT", db.Path("out"), 1)
			job := db.Start("clinkctl", append([]string{"run", "--from", db.url, "--format", "ndjson"}, args...)...)
			// On MariaDB, the job does not wait for a view, but pauses. It is then the third idle session.
			paused := "SELECT 0 /*M! OR sum(command = 'Sleep' AND time_ms > 50) = 3 FROM information_schema.processlist WHERE db = database() */"
			eventually(t, func() bool { return db.mysqlSession("Waiting for table") != "" || db.client(paused) == "1" })
			db.exec("LOCK TABLES t WRITE", "UNLOCK TABLES") // on MySQL, ALTER TABLE would itself need the view's other table
			check(t, blocker("UNLOCK TABLES"))
			db.Wait(job).Exits(0, "").Prints("row")
		})
	}
}
