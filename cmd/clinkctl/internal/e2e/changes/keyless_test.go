//go:build integration

package changes_test

import "testing"

const keyless = `CREATE TABLE k (a int, b text); ALTER TABLE k REPLICA IDENTITY FULL; INSERT INTO k VALUES (1, 'x'), (1, 'x'), (NULL, NULL);`

func TestMirrorWithoutAKeyAppends(t *testing.T) {
	j := newJob(t, plain+keyless, toMirror, toMySQL)
	j.sync()
	j.source.exec("INSERT INTO k VALUES (1, 'x'), (NULL, NULL), (NULL, NULL); UPDATE t SET n = 0")
	j.sync().Prints("8 rows")
	j.source.exec("INSERT INTO k VALUES (2, 'y'); TRUNCATE k; INSERT INTO k VALUES (3, 'z'), (3, 'z')")
	j.sync()
	j.sync("--resync", "k")
}

func TestMirrorWithoutAKeyIsCopiedAfterAnUpdate(t *testing.T) {
	j := newJob(t, keyless+"CREATE TABLE l (LIKE k); ALTER TABLE l REPLICA IDENTITY FULL; INSERT INTO l TABLE k", toMirror, toMySQL)
	j.sync()
	j.source.exec("INSERT INTO k VALUES (2, 'y'); UPDATE k SET a = 5 WHERE ctid = '(0,1)'", "DELETE FROM l WHERE ctid = '(0,1)'")
	j.sync().Says("it has no key by which", "table=public.k", "table=public.l")
	j.source.exec("INSERT INTO k VALUES (2, 'y')")
	j.sync().Prints("1 row")
}

func TestOnlyTableWithoutAKey(t *testing.T) {
	j := newJob(t, plain+keyless, `{to: "env:MIRROR", table: copy, mode: upsert, create_table: true}`)
	j.write("table: k", "where: a IS DISTINCT FROM 2")
	for _, statement := range []string{"SELECT 1", "INSERT INTO k VALUES (1, 'x'), (2, 'y'), (1, 'x')", "DELETE FROM k WHERE a IS NULL"} {
		j.source.exec(statement)
		j.run().Exits(0, "")
		if got, want := j.mirror.value("TABLE copy ORDER BY a"), j.source.value("SELECT * FROM k WHERE a IS DISTINCT FROM 2 ORDER BY a"); got != want {
			t.Errorf("after %s, the mirror has %q, want %q", statement, got, want)
		}
	}
}

func TestMirrorTakesTheKeyThatItsTableHas(t *testing.T) {
	j := newJob(t, plain, `{to: "env:MIRROR", table: t, mode: upsert, create_table: true}`)
	j.write("table: t")
	j.run("--select", "n").Exits(64, "").Says("export the columns id and name them in primary_key")
	j.run("--primary-key", "id").Exits(0, "")
	j.source.exec("UPDATE t SET n = 77 WHERE id = 1")
	j.run().Exits(0, "").Prints("exported 1 row")
	if got := j.mirror.value("SELECT n FROM t WHERE id = 1"); got != "77" {
		t.Errorf("the mirror has %q", got)
	}
}

func TestReplicaIdentityIndexIsAKey(t *testing.T) {
	j := newJob(t, `CREATE TABLE roles_users (role int NOT NULL, member int NOT NULL, n int); CREATE UNIQUE INDEX pair ON roles_users (member, role) INCLUDE (n);
		ALTER TABLE roles_users REPLICA IDENTITY USING INDEX pair; INSERT INTO roles_users VALUES (1, 1, 0), (1, 2, 0), (2, 1, 0)`, toMirror, toMySQL)
	j.sync()
	j.source.exec("UPDATE roles_users SET role = 3 WHERE member = 2; UPDATE roles_users SET n = 1; DELETE FROM roles_users WHERE role = 2")
	j.syncWithoutCopy()
	if key := j.mirror.value("SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'roles_users'::regclass AND contype = 'p'"); key != "PRIMARY KEY (member, role)" {
		t.Errorf("the mirror has %q", key)
	}
}
