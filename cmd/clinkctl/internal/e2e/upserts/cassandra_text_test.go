//go:build integration

package upserts

import (
	"strings"
	"testing"
)

func TestCassandraTextFitsAFormerNumberColumnOnlyUnchanged(t *testing.T) {
	c, f := cassandraFixture(t)
	run := func(code int, key, statements string) string {
		t.Helper()
		f.ExecShop(statements)
		return f.exits(code, "run", "--name", "j", "--from", "sqlite://"+f.Path("shop.db"), "--from-table", "t", "--to", f.url(f.address),
			"--table", c.name, "--create-table", "--mode", "upsert", "--primary-key", "id", "--key", key).Err
	}
	run(0, "1", "CREATE TABLE t (id INTEGER PRIMARY KEY, v REAL); INSERT INTO t VALUES (1, 1.5)")
	run(0, "2", "DROP TABLE t; CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT); INSERT INTO t VALUES (1, '7.5')")
	refusal := run(65, "3", "INSERT INTO t VALUES (2, '7.500')")
	assertEqual(t, true, strings.Contains(refusal, `"7.500" is text`))
	assertEqual(t, "7.5", c.cql("SELECT toJson(v) FROM @"))
}
