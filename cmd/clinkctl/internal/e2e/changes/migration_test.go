//go:build integration

package changes_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func assertNoCopy(t *testing.T, r harness.Result) {
	t.Helper()
	if strings.Contains(r.Exits(0, "").Err, " table again, because") {
		t.Errorf("a table was copied: %s", r.Err)
	}
}

func assertNoWarning(t *testing.T, r harness.Result) {
	t.Helper()
	if strings.Contains(r.Exits(0, "").Err, "level=WARN") {
		t.Errorf("unexpected warning: %s", r.Err)
	}
}

const withSecrets = `CREATE TABLE t (id int PRIMARY KEY, n int, ssn int NOT NULL); INSERT INTO t VALUES (1, 1, 1), (2, 2, 2);
	CREATE TABLE u (id int PRIMARY KEY, n int, ssn int); INSERT INTO u VALUES (1, 1, 1);`

func TestDroppedColumnLeavesTheMirror(t *testing.T) {
	c := newCopier(t, onPostgres, onPostgres, mirroring, withSecrets)
	c.run().Exits(0, "")
	c.from.query("UPDATE u SET n = 2")
	c.run().Exits(0, "")
	c.to.query("CREATE VIEW v AS SELECT ssn FROM u")
	c.from.query("ALTER TABLE t DROP ssn")
	c.under("fail")
	c.run().Exits(64, "").Says("ssn")
	c.under("follow")
	c.from.query("ALTER TABLE u DROP ssn")
	c.run().Exits(4, "").Says("keeps a column that its source has lost")
	c.to.expect("TABLE t ORDER BY id", "1 1", "2 2")
	c.to.query("DROP VIEW v")
	c.from.query("UPDATE u SET n = 3")
	assertNoCopy(t, c.run())
	c.assertFollowed()
	c.from.query("UPDATE t SET n = 4; UPDATE u SET n = 4")
	assertNoWarning(t, c.run())
}

func TestBinlogDroppedColumnAndUniqueKey(t *testing.T) {
	c := newCopier(t, onMariaDB, onMariaDB, "--mode upsert --incremental changes", withSecrets+
		"CREATE TABLE l (a int NOT NULL, b int NOT NULL, c int, UNIQUE nullable (c), UNIQUE pair (a, b)); INSERT INTO l VALUES (1, 1, 1), (1, 2, 2)")
	c.run().Exits(0, "")
	c.from.query("UPDATE t SET n = 3; ALTER TABLE t DROP ssn; DELETE FROM t WHERE id = 2; ALTER TABLE u DROP COLUMN ssn; DELETE FROM l WHERE b = 1")
	assertNoCopy(t, c.run())
	c.to.expect("SELECT * FROM t UNION ALL SELECT * FROM u", "1 3", "1 1")
	c.from.query(`ALTER TABLE t DROP n; ALTER TABLE t ADD n int;
		DROP INDEX pair ON l; INSERT INTO l VALUES (1, 2, 3); DELETE FROM l WHERE c = 3; CREATE UNIQUE INDEX pair ON l (a, b)`)
	c.run().Exits(0, "")
	c.assertRows()
}

const mixedCase = `CREATE TABLE t (id int PRIMARY KEY, "userName" int NOT NULL); INSERT INTO t VALUES (1, 1);
	CREATE TABLE u (id int PRIMARY KEY, "userName" int); INSERT INTO u VALUES (1, 1); CREATE TABLE k ("ID" int PRIMARY KEY); INSERT INTO k VALUES (1);`

var caseMigrations = []string{
	`ALTER TABLE t RENAME "userName" TO username; ALTER TABLE k RENAME "ID" TO id; ALTER TABLE u ADD username int; UPDATE u SET username = 2`,
	`ALTER TABLE u DROP "userName"`,
}

func TestColumnsThatDifferInCase(t *testing.T) {
	for name, mode := range map[string]string{"log": mirroring, "replace": replacing} {
		t.Run(name, func(t *testing.T) {
			c := newCopier(t, onPostgres, onPostgres, mode, mixedCase)
			c.run().Exits(0, "")
			c.from.query(caseMigrations[0])
			c.run().Exits(0, "")
			c.to.expect(`SELECT "userName", username FROM u`, "1 2")
			c.from.query(caseMigrations[1])
			c.run().Exits(0, "")
			c.assertFollowed()
		})
	}
}

func TestRenamedTableAndSchema(t *testing.T) {
	c := newCopier(t, onPostgres, onPostgres, mirroring, "CREATE SCHEMA a; SET search_path = a; "+withSecrets)
	c.flags = strings.Replace(c.flags, "--from-tables *", "--from-tables *.*", 1)
	c.run().Exits(0, "")
	c.from.query("UPDATE a.t SET n = 5; ALTER TABLE a.t RENAME TO t2")
	c.run().Exits(4, "").Says("a.t: it was renamed to a.t2")
	c.from.query("UPDATE a.u SET n = 6; ALTER SCHEMA a RENAME TO b")
	c.run().Exits(4, "").Says("a.u was renamed to b.u")
	c.to.expect("SELECT max(n) FROM t UNION ALL SELECT max(n) FROM t2 UNION ALL SELECT n FROM u", "2", "5", "6")
	c.verify().Exits(4, "").Prints("a.t")
}

func TestPrintedResyncAcceptsANewType(t *testing.T) {
	j := newJob(t, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1); CREATE TABLE u (id int PRIMARY KEY)", `{to: "LAKE/{table}/", format: parquet}`)
	j.write(allTables, "on_schema_change: evolve")
	j.run().Exits(0, "")
	j.source.exec("ALTER TABLE t ALTER n TYPE bigint; INSERT INTO u VALUES (1)")
	j.shell(j.suggestion(j.run(), 4)).Exits(0, "")
	j.source.exec("UPDATE t SET n = 1e12")
	j.run().Exits(0, "")
}

func TestUniqueIndexIsAKey(t *testing.T) {
	c := newCopier(t, onPostgres, onPostgres, mirroring, `CREATE TABLE l (a int NOT NULL, b int NOT NULL, c int UNIQUE, UNIQUE (b) DEFERRABLE);
		CREATE UNIQUE INDEX part ON l (a) WHERE b > 9; CREATE UNIQUE INDEX pair ON l (a, b); INSERT INTO l VALUES (1, 1, 1), (1, 2, 2), (1, 3, 3);
		CREATE TABLE k (a int NOT NULL); INSERT INTO k VALUES (1), (2)`)
	const keys = "SELECT conrelid::regclass, pg_get_constraintdef(oid) FROM pg_constraint WHERE contype = 'p' AND conrelid IN ('k'::regclass, 'l'::regclass) ORDER BY conname"
	c.under("fail")
	c.run().Exits(64, "").Says("REPLICA IDENTITY USING INDEX pair")
	c.flags += " --set set_replica_identity=true"
	c.run().Exits(0, "")
	c.from.query("DELETE FROM l WHERE b = 1; UPDATE l SET a = 2 WHERE b = 2; CREATE UNIQUE INDEX ON k (a); INSERT INTO k VALUES (3)")
	assertNoCopy(t, c.run())
	c.to.expect(keys, "l PRIMARY KEY (a, b)") // only follow can give k its key

	c.under("follow")
	c.from.query("DROP INDEX pair; ALTER TABLE l DROP CONSTRAINT l_b_key; INSERT INTO l VALUES (1, 3, 4); DELETE FROM l WHERE c = 4; CREATE UNIQUE INDEX pair ON l (a, b)")
	c.run().Exits(0, "")
	c.to.expect(keys, "k PRIMARY KEY (a)", "l PRIMARY KEY (a, b)")
	c.assertRows()
}

func TestOnlyTableTakesAUniqueIndex(t *testing.T) {
	c := newCopier(t, onPostgres, onPostgres, mirroring, "CREATE TABLE l (a int NOT NULL UNIQUE); ALTER TABLE l REPLICA IDENTITY FULL; INSERT INTO l VALUES (1), (2), (3)")
	c.only("l", "")
	c.under("fail")
	c.run().Exits(0, "")
	c.under("follow")
	c.run().Exits(0, "")
	c.from.query("DELETE FROM l WHERE a = 1")
	assertNoCopy(t, c.run())
	c.assertRows()
}
