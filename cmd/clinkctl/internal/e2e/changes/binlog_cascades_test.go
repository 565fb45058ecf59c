//go:build integration

package changes_test

import (
	"strings"
	"testing"
)

// unlessLogged returns some tables, or none if the server logs what foreign keys do.
func (j *job) unlessLogged(tables ...string) []string {
	if len(j.binlog.query("SHOW VARIABLES LIKE 'innodb_native_foreign_keys'")) > 0 {
		return nil
	}
	return tables
}

// The tables have a key of each type that can be searched, and a parent that is not captured.
const cascadingTables = `CREATE TABLE skip_users (id bigint unsigned PRIMARY KEY, mail varchar(20) UNIQUE);
	CREATE TABLE orders (id binary(2) PRIMARY KEY, u bigint unsigned, note text NOT NULL, FOREIGN KEY (u) REFERENCES skip_users (id) ON DELETE CASCADE ON UPDATE CASCADE);
	CREATE TABLE items (o binary(2), at datetime(3), PRIMARY KEY (o, at), FOREIGN KEY (o) REFERENCES orders (id) ON DELETE CASCADE ON UPDATE CASCADE);
	CREATE TABLE notes (at timestamp DEFAULT '2026-01-02 03:04:05', n decimal(5, 2), o binary(2), item datetime(3), body text, PRIMARY KEY (at, n),
		FOREIGN KEY (o, item) REFERENCES items (o, at) ON DELETE SET NULL ON UPDATE CASCADE);
	CREATE TABLE letters (id char(3) PRIMARY KEY, mail varchar(20), CONSTRAINT k FOREIGN KEY (mail) REFERENCES skip_users (mail) ON DELETE CASCADE ON UPDATE SET NULL);
	CREATE TABLE tree (id int PRIMARY KEY, up int, FOREIGN KEY (up) REFERENCES tree (id) ON DELETE CASCADE);
	INSERT INTO skip_users VALUES (1, 'Ann'), (2, 'bob'), (3, 'cy'), (4, 'di'), (18446744073709551615, '');
	INSERT INTO orders VALUES ('a', 1, 'x'), ('b', 1, 'y'), ('c', 2, 'z'), ('d', 3, ''), (x'ff5c', 18446744073709551615, '');
	INSERT INTO items SELECT id, '2026-01-01 00:00:00.5' FROM orders;
	INSERT INTO notes (n, o, item, body) SELECT ascii(o) / 2, o, at, 'kept' FROM items;
	INSERT INTO letters VALUES ('l1', 'ANN'), ('l2', 'ann'), ('l3', 'bob'), ('l4', 'di'), ('l5', '');
	INSERT INTO tree VALUES (1, NULL), (2, 1), (3, 2), (4, 1), (5, 5)`

func TestBinlogCascades(t *testing.T) {
	t.Run("PostgreSQL", func(t *testing.T) { testCascades(newBinlogJob(t, cascadingTables, toMirror)) })
	t.Run("MySQL", func(t *testing.T) { // which makes a TIMESTAMP key a DATETIME
		testCascades(newBinlogJob(t, strings.Replace(cascadingTables, "timestamp", "datetime", 1), toMySQL))
	})
}

func testCascades(j *job) {
	j.writeAll(following)
	if r := j.run().Exits(0, ""); strings.Contains(r.Err, "need a new copy") {
		j.T.Errorf("the first run warns of copies: %s", r.Err)
	}
	// Rows move and come back within the window. Until the run, their keys are no difference.
	j.change(`UPDATE orders SET u = 2 WHERE note = 'y'; UPDATE orders SET u = 1 WHERE note = 'z'; UPDATE notes SET body = 'edited';
		DELETE FROM skip_users WHERE id IN (1, 18446744073709551615); INSERT INTO skip_users VALUES (1, 'ann'); INSERT INTO orders VALUES ('a', 1, 'again');
		UPDATE skip_users SET id = id + 1 WHERE id > 1 ORDER BY id DESC; UPDATE skip_users SET mail = 'rob' WHERE mail = 'bob'; UPDATE orders SET id = 'e' WHERE note = 'y';
		SET foreign_key_checks = 0; DELETE FROM skip_users WHERE mail = 'cy'; SET foreign_key_checks = 1;
		UPDATE tree SET up = NULL WHERE id = 4; DELETE FROM tree WHERE id IN (1, 5)`)
	if r := j.verify().Exits(0, ""); strings.Contains(r.Out, "cascaded") {
		j.T.Errorf("verify has skipped a table: %s", r.Out)
	}
	j.night("DO 0")

	// The source takes these for equal, and a mirror need not.
	j.night("INSERT INTO letters VALUES ('l6', 'dí')")
	j.night("DELETE FROM skip_users WHERE mail = 'di'", j.unlessLogged("letters")...)

	// The key is missing while its parent is replaced.
	j.night(`INSERT INTO letters VALUES ('l7', 'rob'); ALTER TABLE letters DROP FOREIGN KEY k; UPDATE skip_users SET mail = 'x' WHERE mail = 'rob';
		UPDATE skip_users SET mail = 'rob' WHERE mail = 'x';
		ALTER TABLE letters ADD CONSTRAINT k FOREIGN KEY (mail) REFERENCES skip_users (mail) ON DELETE CASCADE ON UPDATE SET NULL`, j.unlessLogged("letters")...)
	// The mirror's index does not keep its column from getting another type.
	j.night("ALTER TABLE letters DROP FOREIGN KEY k, DROP INDEX k; UPDATE letters SET mail = NULL; ALTER TABLE letters MODIFY mail blob", "letters")
}

func TestBinlogCascadesThatNeedCopies(t *testing.T) {
	j := newBinlogJob(t, `CREATE TABLE skip_users (id int PRIMARY KEY, n int);
		CREATE TABLE skip_orders (id int PRIMARY KEY, u int, FOREIGN KEY (u) REFERENCES skip_users (id) ON DELETE CASCADE ON UPDATE CASCADE);
		CREATE TABLE items (id int PRIMARY KEY, o int, FOREIGN KEY (o) REFERENCES skip_orders (id) ON DELETE SET NULL ON UPDATE CASCADE);
		CREATE TABLE tree (id int PRIMARY KEY, up int, CONSTRAINT k FOREIGN KEY (up) REFERENCES tree (id) ON DELETE CASCADE);
		INSERT INTO skip_users VALUES (1, 1), (2, 2); INSERT INTO skip_orders VALUES (1, 1), (2, 2); INSERT INTO items VALUES (1, 1), (2, 2);
		INSERT INTO tree VALUES (1, NULL), (2, 1), (3, NULL), (4, 3)`, toMirror)
	j.sync()
	items := j.unlessLogged("items")
	if items != nil {
		j.call("doctor").Prints("these tables need a new copy")
	}
	j.night("UPDATE skip_users SET n = 0, id = id + 10; ALTER TABLE skip_users ADD vip int DEFAULT 0; UPDATE skip_orders SET id = 5 WHERE id = 2")
	j.night("DELETE FROM skip_users WHERE id = 11", items...)
	j.night("DELETE FROM tree WHERE id = 1; ALTER TABLE tree DROP FOREIGN KEY k", j.unlessLogged("tree")...)
	// Neither run sees this key.
	j.night("ALTER TABLE tree ADD CONSTRAINT k FOREIGN KEY (up) REFERENCES tree (id) ON DELETE CASCADE; DELETE FROM tree WHERE id = 3; ALTER TABLE tree DROP FOREIGN KEY k", "tree")
}

// The job does not alter a table of the user's.
func TestBinlogCascadesAskForAnIndex(t *testing.T) {
	j := newBinlogJob(t, `CREATE TABLE p (id int PRIMARY KEY); CREATE TABLE c (id int PRIMARY KEY, p int, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE)`, toMirror)
	j.run().Exits(0, "")
	j.sinks = []string{strings.Replace(toMirror, "create_table: true", "create_table: false", 1)}
	j.writeAll()
	deletes := strings.Repeat("INSERT INTO p VALUES (1); INSERT INTO c VALUES (1, 1); DELETE FROM p; ", 21) + "DO 0"
	if j.unlessLogged("c") != nil {
		j.change(deletes)
		_, statement, _ := strings.Cut(j.run().Exits(0, "").Says("have its owner run: ").Err, "run: ")
		statement, _, _ = strings.Cut(statement, ";")
		j.mirror.exec(strings.ReplaceAll(statement, `\"`, `"`))
	}
	j.night(deletes)
}

func TestBinlogCascadePostponesALockedMirror(t *testing.T) {
	j := newBinlogJob(t, `CREATE TABLE p (id int PRIMARY KEY); CREATE TABLE c (id int PRIMARY KEY, p int, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE);
		INSERT INTO p VALUES (1); INSERT INTO c VALUES (1, 1)`, strings.Replace(toMirror, "}\", ", "}\", postgres: {lock_timeout: 100ms}, ", 1))
	j.writeAll(following, "on_table_error: postpone")
	j.run().Exits(0, "")
	j.change("DELETE FROM p")
	j.mirror.exec("BEGIN; LOCK TABLE c IN EXCLUSIVE MODE; PREPARE TRANSACTION '" + j.mirror.name + "'")
	r := j.run()
	j.mirror.exec("ROLLBACK PREPARED '" + j.mirror.name + "'")
	r.Says("postponed")
	if got := j.mirror.value("SELECT count(*) FROM p"); got != "0" {
		t.Errorf("the parent's mirror has %s rows", got)
	}
	j.night("DO 0", "c")
}
