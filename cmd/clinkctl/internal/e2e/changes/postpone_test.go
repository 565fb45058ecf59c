//go:build integration

package changes_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

const postponing = "--set on_table_error=postpone"

// obstacle is a failure of one table (id, n), with the statements that cause and repair it at either end.
// TABLE_ stands for its name.
type obstacle struct {
	table                string
	source, mirror       string
	fixSource, fixMirror string
}

type obstacles []obstacle

// create returns the schema of their tables and of the table fine.
func (all obstacles) create() (schema string) {
	for _, f := range append(all, obstacle{table: "fine"}) {
		schema += fmt.Sprintf("CREATE TABLE %s (id int PRIMARY KEY, n int); INSERT INTO %[1]s VALUES (1, 1), (2, 2);", f.table)
	}
	return schema
}

func (all obstacles) apply(at side, choose func(obstacle) string) {
	at.t.Helper()
	for _, f := range all {
		if statements := choose(f); statements != "" {
			at.query(strings.ReplaceAll(statements, "TABLE_", f.table))
		}
	}
}

func (all obstacles) cause(from, to side) {
	from.t.Helper()
	all.apply(to, func(f obstacle) string { return f.mirror })
	all.apply(from, func(f obstacle) string { return f.source })
}

func (all obstacles) fix(from, to side) {
	from.t.Helper()
	all.apply(from, func(f obstacle) string { return f.fixSource })
	all.apply(to, func(f obstacle) string { return f.fixMirror })
}

var staleSince = regexp.MustCompile(`(\w+) has (?:been stale|not been exported) since`)

// assertPostponed checks that a run has left out exactly their tables.
func (all obstacles) assertPostponed(t *testing.T, r harness.Result) {
	t.Helper()
	var got, want []string
	for _, match := range staleSince.FindAllStringSubmatch(r.Exits(4, "").Err, -1) {
		got = append(got, match[1])
	}
	for _, f := range all {
		want = append(want, f.table)
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Fatalf("postponed %v, want %v: %s", got, want, r.Err)
	}
}

// constraintObstacles are those of any SQL destination. The child waits for its parent's new row.
var constraintObstacles = obstacles{
	{table: "duplicate", mirror: "CREATE UNIQUE INDEX one ON TABLE_ (n)", source: "INSERT INTO TABLE_ VALUES (3, 1)", fixSource: "UPDATE TABLE_ SET n = id"},
	{table: "parent", mirror: "ALTER TABLE TABLE_ ADD CONSTRAINT small CHECK (n < 3)", source: "INSERT INTO TABLE_ VALUES (3, 3)", fixMirror: "ALTER TABLE TABLE_ DROP CONSTRAINT small"},
	{table: "child", mirror: "ALTER TABLE TABLE_ ADD FOREIGN KEY (n) REFERENCES parent (id)", source: "INSERT INTO TABLE_ VALUES (3, 3)"},
}

var postgresObstacles = slices.Concat(constraintObstacles, obstacles{
	{table: "viewed", mirror: "CREATE VIEW v AS TABLE TABLE_", source: "ALTER TABLE TABLE_ ALTER n TYPE bigint; INSERT INTO TABLE_ VALUES (3, 5000000000)", fixMirror: "DROP VIEW v"},
	{table: "late", mirror: "ALTER TABLE TABLE_ ADD UNIQUE (n) INITIALLY DEFERRED", source: "INSERT INTO TABLE_ VALUES (3, 1)", fixSource: "UPDATE TABLE_ SET n = id"},
	{table: "secret", source: "REVOKE ALL ON TABLE_ FROM ROLE_", fixSource: "GRANT ALL ON TABLE_ TO ROLE_"},
	{table: "bare", source: "ALTER TABLE TABLE_ DROP id, DROP n", fixSource: "DROP TABLE TABLE_; CREATE TABLE TABLE_ (id int PRIMARY KEY, n int); ALTER TABLE TABLE_ OWNER TO ROLE_"},
})

var logObstacles = obstacles{
	{table: "keyless", source: "ALTER TABLE TABLE_ DROP CONSTRAINT keyless_pkey", fixSource: "UPDATE TABLE_ SET n = 5; ALTER TABLE TABLE_ ADD PRIMARY KEY (id)"},
	{table: "deferred", source: "ALTER TABLE TABLE_ DROP CONSTRAINT deferred_pkey, ADD PRIMARY KEY (id) DEFERRABLE",
		fixSource: "UPDATE TABLE_ SET n = 5; ALTER TABLE TABLE_ DROP CONSTRAINT deferred_pkey, ADD PRIMARY KEY (id)"},
	{table: "secured", source: "ALTER TABLE TABLE_ ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY", fixSource: "ALTER TABLE TABLE_ DISABLE ROW LEVEL SECURITY"},
	{table: "parted", source: "DROP TABLE TABLE_; CREATE TABLE TABLE_ (id int PRIMARY KEY, n int) PARTITION BY HASH (id); " +
		"CREATE UNLOGGED TABLE leaf PARTITION OF TABLE_ FOR VALUES WITH (MODULUS 1, REMAINDER 0); ALTER TABLE TABLE_ OWNER TO ROLE_",
		fixSource: "DROP TABLE TABLE_; CREATE TABLE TABLE_ (id int PRIMARY KEY, n int); ALTER TABLE TABLE_ OWNER TO ROLE_"},
	{table: "reserved", source: "ALTER TABLE TABLE_ ADD __row_kind int", fixSource: "ALTER TABLE TABLE_ RENAME __row_kind TO kind"},
	{table: "foreign_owned", source: "DROP TABLE TABLE_; CREATE TABLE TABLE_ (id int PRIMARY KEY, n int); GRANT SELECT ON TABLE_ TO ROLE_", fixSource: "ALTER TABLE TABLE_ OWNER TO ROLE_"},
	{table: "triggered", mirror: "CREATE TRIGGER quiet BEFORE UPDATE ON TABLE_ FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()",
		source: "UPDATE TABLE_ SET n = 5", fixMirror: "DROP TRIGGER quiet ON TABLE_"},
	// Its deleted row is still in use at the mirror of a postponed table.
	{table: "referred", mirror: "ALTER TABLE reserved ADD FOREIGN KEY (n) REFERENCES TABLE_ INITIALLY DEFERRED", source: "DELETE FROM TABLE_ WHERE id = 2; DELETE FROM reserved WHERE n = 2"},
}

// useOwner makes the job connect as a role that owns the tables, and returns the obstacles with it for ROLE_.
func (c *copier) useOwner(all obstacles) (named obstacles) {
	role := c.from.pg.name
	c.from.query(fmt.Sprintf("CREATE ROLE %s LOGIN REPLICATION PASSWORD 'test-secret'; GRANT CREATE ON DATABASE %[1]s TO %[1]s; ALTER TABLE fine OWNER TO %[1]s", role))
	c.Env["SOURCE"] = c.from.pg.url(role)
	for _, f := range all {
		c.from.query("ALTER TABLE " + f.table + " OWNER TO " + role)
		f.source, f.fixSource = strings.ReplaceAll(f.source, "ROLE_", role), strings.ReplaceAll(f.fixSource, "ROLE_", role)
		named = append(named, f)
	}
	return named
}

// survive causes the obstacles, and checks that only their tables wait, until they are repaired.
func (c *copier) survive(all obstacles) {
	c.T.Helper()
	c.run().Exits(0, "")
	all.cause(c.from, c.to)
	c.run().Says(postponing)
	c.flags += " " + postponing
	for id := 3; id < 5; id++ {
		c.from.query(fmt.Sprintf("INSERT INTO fine VALUES (%d, %[1]d)", id))
		all.assertPostponed(c.T, c.run())
		c.to.expect("SELECT max(id) FROM fine", fmt.Sprint(id))
		c.to.expect("SELECT count(*) FROM duplicate", "2")
	}
	all.fix(c.from, c.to)
	c.run().Exits(0, "")
	c.assertRows()
}

func TestFailingTablesArePostponed(t *testing.T) {
	t.Run("log", func(t *testing.T) {
		all := slices.Concat(postgresObstacles, logObstacles)
		c := newCopier(t, onPostgres, onPostgres, mirroring, all.create())
		all = c.useOwner(all)
		all[0].source += "; ALTER TABLE TABLE_ OWNER TO clink; GRANT SELECT ON TABLE_ TO PUBLIC" // the job could not publish it again
		c.survive(all)
	})
	t.Run("replace", func(t *testing.T) {
		c := newCopier(t, onPostgres, onPostgres, replacing, postgresObstacles.create())
		c.survive(c.useOwner(postgresObstacles))
	})
	t.Run("cursor", func(t *testing.T) {
		// A cursor follows only new rows, so the repairs delete the bad ones and recreate no table.
		all := slices.DeleteFunc(slices.Clone(postgresObstacles), func(o obstacle) bool { return o.table == "bare" })
		all[0].fixSource, all[4].fixSource = "DELETE FROM TABLE_ WHERE id = 3", "DELETE FROM TABLE_ WHERE id = 3"
		c := newCopier(t, onPostgres, onPostgres, "--mode upsert --incremental cursor --cursor id --lag 0s", all.create())
		c.survive(c.useOwner(all))
	})
	t.Run("replace in MySQL", func(t *testing.T) {
		newCopier(t, onMariaDB, onMariaDB, replacing, constraintObstacles.create()).survive(constraintObstacles)
	})
}

func TestBinlogFailingTablesArePostponed(t *testing.T) {
	all := slices.Concat(constraintObstacles, obstacles{
		{table: "untransacted", source: "ALTER TABLE TABLE_ ENGINE = MyISAM", fixSource: "ALTER TABLE TABLE_ ENGINE = InnoDB"},
		{table: "reserved", source: "ALTER TABLE TABLE_ ADD __row_kind int", fixSource: "ALTER TABLE TABLE_ DROP __row_kind"},
	})
	newCopier(t, onMariaDB, onMariaDB, "--mode upsert --incremental changes", all.create()).survive(all)
}

func TestPostponedTableFreesTheSlot(t *testing.T) {
	all := obstacles{
		{table: "wide", source: "ALTER TABLE TABLE_ ADD note text", fixSource: "UPDATE TABLE_ SET n = 5; ALTER TABLE TABLE_ REPLICA IDENTITY FULL"},
		{table: "endless", source: "ALTER TABLE TABLE_ ADD until date; UPDATE TABLE_ SET until = 'infinity'", fixSource: "UPDATE TABLE_ SET until = NULL"},
	}
	j := newJob(t, all.create(), toFiles)
	source := side{t: t, kind: onPostgres, pg: j.source}
	j.write(allTables, following, "on_table_error: postpone")
	j.sync()
	all.cause(source, side{t: t})
	end := j.source.value("SELECT pg_current_wal_insert_lsn()")
	all.assertPostponed(t, j.run())
	source.expect("SELECT confirmed_flush_lsn >= '"+end+"' FROM pg_replication_slots WHERE database = current_database() AND NOT temporary", "t")
	all.fix(source, side{t: t})
	j.sync()
}

func TestLockedTablesArePostponed(t *testing.T) {
	all := obstacles{{table: "migrated"}, {table: "indexed"}}
	c := newCopier(t, onPostgres, onPostgres, mirroring+" "+postponing+" --set sinks.0.postgres.lock_timeout=1s", all.create())
	c.run().Exits(0, "")
	c.from.query("UPDATE fine SET n = 7; UPDATE indexed SET n = 7; UPDATE migrated SET n = 7; ALTER DATABASE " + c.from.pg.name + " SET lock_timeout = '2s'")
	migration, analyst := c.from.session(), c.to.session()
	migration.run("BEGIN; LOCK TABLE migrated")
	analyst.run("BEGIN; LOCK TABLE indexed IN SHARE MODE")
	all.assertPostponed(t, c.run())
	c.to.expect("SELECT max(n) FROM fine", "7")
	migration.run("COMMIT")
	all[1:].assertPostponed(t, c.run()) // this run copies, and so has a snapshot
	analyst.run("COMMIT")
	c.run().Exits(0, "")
	c.assertRows()
}
