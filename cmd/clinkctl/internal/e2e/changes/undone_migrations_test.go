//go:build integration

package changes_test

import (
	"strings"
	"testing"
)

// failAfterAltering runs the job so that it alters its mirror, but cannot commit. The state is then lost.
func (c *copier) failAfterAltering() {
	c.T.Helper()
	c.to.query("ALTER TABLE t ADD CONSTRAINT small CHECK (id < 100)")
	c.from.query("INSERT INTO t (id) VALUES (100)")
	if r := c.run(); r.Code == 0 || !strings.Contains(r.Err, "altered the table") {
		c.T.Fatalf("exit %d, want a failure after an ALTER TABLE: %s", r.Code, r.Err)
	}

	c.to.query("ALTER TABLE t DROP CONSTRAINT small")
	c.from.query("DELETE FROM t WHERE id = 100")
	c.LoseState()
}

func undoMigrations(t *testing.T, from, to, mode string) {
	c := newCopier(t, from, to, mode, strings.ReplaceAll(smallTable, "T_", "t"))
	c.only("t", "")
	c.run().Exits(0, "")
	c.to.query("ALTER TABLE t ADD own int")

	for migration, undo := range map[string]string{"ADD w int NOT NULL DEFAULT 5": "DROP w", "RENAME COLUMN a TO x": "RENAME COLUMN x TO a"} {
		c.from.query("ALTER TABLE t " + migration)
		c.failAfterAltering()
		c.from.query("ALTER TABLE t " + undo)
		c.run().Exits(0, "")
	}

	c.from.query("UPDATE t SET b = 1")
	c.run().Exits(0, "")

	// Columns that the user adds later are not the job's, even under those names.
	c.to.query("ALTER TABLE t ADD w int, ADD x int")
	c.from.query("UPDATE t SET b = 0")
	c.run().Exits(0, "")
	c.to.query("ALTER TABLE t DROP own, DROP w, DROP x")
	c.assertFollowed()
}

func TestUndoneMigrationLeavesNoColumn(t *testing.T) {
	eachServer(t, func(t *testing.T, to string) { undoMigrations(t, onPostgres, to, mirroring) })
}

func TestUndoneMigrationLeavesNoColumnInAReplacedTable(t *testing.T) {
	undoMigrations(t, onPostgres, onPostgres, replacing)
}

func TestBinlogUndoneMigrationLeavesNoColumn(t *testing.T) {
	undoMigrations(t, onMariaDB, onPostgres, mirroringFrom(onMariaDB))
}

func TestBinlogColumnsGainASign(t *testing.T) {
	const create = "CREATE TABLE t (id int PRIMARY KEY, n decimal(8,2) unsigned, f double unsigned); INSERT INTO t VALUES (1, 1, 1)"
	const upserting = "--mode upsert --key NIGHT"
	for name, job := range map[string][2]string{
		"mirror": {mirroringFrom(onMariaDB), "follow"}, "follow": {upserting, "follow"}, "evolve": {upserting, "evolve"}, "replace": {replacing, "follow"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCopier(t, onMariaDB, onMariaDB, job[0], create)
			c.under(job[1])
			c.run().Exits(0, "")

			c.from.query("ALTER TABLE t MODIFY n decimal(8,2), MODIFY f double; INSERT INTO t VALUES (2, -1, -1)")
			c.run().Exits(0, "")
			c.assertFollowed()
		})
	}
}

func TestDomainOverJSONIsKept(t *testing.T) {
	const create = "CREATE DOMAIN doc AS json; CREATE TABLE t (id int, v doc)"
	for _, mode := range []string{"--key NIGHT", replacing} {
		t.Run(mode, func(t *testing.T) {
			c := newCopier(t, onPostgres, onPostgres, mode, create+`; INSERT INTO t VALUES (1, '{"a": 1}')`)
			c.to.query(create)
			c.run().Exits(0, "")
			c.to.expect("SELECT pg_typeof(v), v FROM t", `doc {"a": 1}`)
		})
	}
}

// The record is what a run leaves that is killed while the server adds the key again.
func TestSavedForeignKeyDoesNotReturn(t *testing.T) {
	c := newCopier(t, onMariaDB, onMariaDB, replacing,
		"CREATE TABLE p (id int PRIMARY KEY); CREATE TABLE t (id int PRIMARY KEY, parent int, n int); INSERT INTO t VALUES (1, NULL, 1)")
	c.run().Exits(0, "")
	c.to.query("INSERT INTO clinkctl_metadata (target, name, data) VALUES ('t', 'saved_foreign_keys', " +
		"'{\"k\": \"CONSTRAINT `k` FOREIGN KEY (`parent`) REFERENCES `p` (`id`)\"}')")

	c.from.query("ALTER TABLE t MODIFY n bigint; INSERT INTO t VALUES (2, 7, 2)")
	c.run().Exits(0, "")
	c.assertFollowed()
	c.to.expect("SELECT data FROM clinkctl_metadata WHERE name = 'saved_foreign_keys'", "null")
}
