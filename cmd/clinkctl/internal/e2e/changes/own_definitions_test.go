//go:build integration

package changes_test

import (
	"fmt"
	"strings"
	"testing"
)

// The definitions that a job has given its mirror must never stop it.

func TestObsoleteIndexRejectsNoRow(t *testing.T) {
	const longValue = "(SELECT string_agg(md5(i::text), '') FROM generate_series(1, 200) i)"
	for _, job := range []struct{ name, mode, columnType string }{
		{"many", mirroring, "varchar(255)"}, {"one", mirroring, "text"}, {"replace", replacing, "text"},
	} {
		t.Run(job.name, func(t *testing.T) {
			c := newCopier(t, onPostgres, onPostgres, job.mode+" --set keep_definitions=true", "CREATE TABLE t (id int PRIMARY KEY, n int, url "+job.columnType+`);
				ALTER TABLE t REPLICA IDENTITY FULL; CREATE INDEX by_url ON t (url); CREATE INDEX ON t (n); INSERT INTO t VALUES (1, 1, 'a')`)
			if job.name != "many" {
				c.only("t", "")
			}
			c.run().Exits(0, "")

			c.from.query("DROP INDEX by_url; ALTER TABLE t ALTER url TYPE text; INSERT INTO t VALUES (2, 2, " + longValue + ")")
			assertNoCopy(t, c.run())
			c.assertFollowed()
			c.to.expect("SELECT count(*) FROM pg_indexes WHERE indexname LIKE 'clinkctl_index%'", "1")
		})
	}
}

func TestBinlogKeyGetsANoPadCollation(t *testing.T) {
	for _, collation := range strings.Fields(forServer("utf8mb4_0900_ai_ci utf8mb4_0900_bin", "utf8mb4_general_nopad_ci utf8mb4_nopad_bin")) {
		for _, flags := range []string{"", " --set keep_definitions=true"} {
			t.Run(collation+flags, func(t *testing.T) {
				c := newCopier(t, onMariaDB, onMariaDB, mirroringFrom(onMariaDB)+flags,
					"CREATE TABLE t (id varchar(20) PRIMARY KEY) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin; INSERT INTO t VALUES ('a')")
				c.run().Exits(0, "")

				c.from.query(fmt.Sprintf("ALTER TABLE t CONVERT TO CHARACTER SET utf8mb4 COLLATE %s; INSERT INTO t VALUES ('a ')", collation))
				c.run().Exits(0, "")
				c.to.expect("SELECT length(id) FROM t ORDER BY 1", "1", "2")
				assertNoCopy(t, c.run())
			})
		}
	}
}

func renameInCase(t *testing.T, from string) {
	eachServer(t, func(t *testing.T, to string) {
		c := newCopier(t, from, to, mirroringFrom(from), "CREATE TABLE t (id int PRIMARY KEY, userid int); INSERT INTO t VALUES (1, 1)")
		if to == onMariaDB {
			c.only("t", "")
		}
		c.run().Exits(0, "")

		quoted := c.from.choose(`"userId"`, "userId")
		c.from.query("INSERT INTO t VALUES (2, 2); ALTER TABLE t RENAME COLUMN userid TO " + quoted + "; INSERT INTO t VALUES (3, 3)")
		assertNoCopy(t, c.run())
		c.from.query("INSERT INTO t VALUES (4, 4)")
		assertNoCopy(t, c.run())
		c.to.expect("SELECT * FROM t ORDER BY id", "1 1", "2 2", "3 3", "4 4")
		if columns := strings.Join(c.to.definitions(), "\n"); !strings.Contains(columns, "userId") {
			t.Errorf("the column has its former name:\n%s", columns)
		}
	})
}

func TestRenameThatChangesOnlyTheCase(t *testing.T)       { renameInCase(t, onPostgres) }
func TestBinlogRenameThatChangesOnlyTheCase(t *testing.T) { renameInCase(t, onMariaDB) }
