//go:build integration

package upserts

import (
	"fmt"
	"testing"
)

func TestPostgresUpsertTakesSourceKey(t *testing.T) {
	m := newMirror(t, postgres, "CREATE TABLE t (line int, ord int, v int, PRIMARY KEY (ord, line))", "INSERT INTO t VALUES (1, 1, 1), (2, 1, 2)")
	m.WriteFile("job.yaml", fmt.Sprintf("source: {path: 'env:SOURCE', table: %s.t}\nsinks: [{to: 'env:TARGET', table: %s.t, mode: upsert}]\n", m.source.schema, m.schema))
	job := m.Path("job.yaml")
	m.exits(0, "doctor", job)
	m.exits(0, "run", job, "--key", "a", "--primary-key", "ord,line")
	m.source.sql("UPDATE t SET v = 7 WHERE line = 2")

	// Without the flag it is the same job, so the key is committed.
	m.exits(0, "run", job, "--key", "a")
	m.assert("SELECT sum(v) FROM t", "3")
	m.exits(0, "run", job, "--key", "b")
	m.assert("SELECT sum(v) FROM t", "8")
	m.exits(0, "verify", job, "--key", "b")
	m.exits(0, "status", job, "--check")
}
