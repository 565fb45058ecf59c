//go:build integration && long && unix

package changes_test

import (
	"slices"
	"strings"
	"testing"
)

func TestBinlogBeyond4GiB(t *testing.T) {
	j := newBinlogJobOn(t, newMySQLServer(t).host, twoTables+"; CREATE TABLE skip_void (b longblob) ENGINE = BLACKHOLE", toFiles)
	j.sync()
	j.change(`UPDATE t SET n = 7;
		INSERT INTO skip_void WITH RECURSIVE s (i) AS (SELECT 1 UNION SELECT i + 1 FROM s WHERE i < 520) SELECT REPEAT('x', 8 << 20) FROM s;
		UPDATE t SET n = 8`)
	j.sync("--step-bytes", "1")
	j.night(everyChange)
}

const cascadingShop = `;
	CREATE TABLE shops (id int PRIMARY KEY, code varchar(9) UNIQUE, kind enum('a'));
	CREATE TABLE orders (id int PRIMARY KEY, shop int, note varchar(9), FOREIGN KEY (shop) REFERENCES shops (id) ON DELETE CASCADE ON UPDATE CASCADE);
	CREATE TABLE items (o int, n int, price decimal(5, 2), PRIMARY KEY (o, n), FOREIGN KEY (o) REFERENCES orders (id) ON DELETE CASCADE ON UPDATE CASCADE);
	CREATE TABLE notes (id int PRIMARY KEY, o int, n int, body text, FOREIGN KEY (o, n) REFERENCES items (o, n) ON DELETE SET NULL ON UPDATE CASCADE);
	CREATE TABLE signs (id int PRIMARY KEY, code varchar(9), FOREIGN KEY (code) REFERENCES shops (code) ON DELETE CASCADE ON UPDATE SET NULL);
	CREATE TABLE tree (id int PRIMARY KEY, up int, FOREIGN KEY (up) REFERENCES tree (id) ON DELETE CASCADE)`

// The keys are few, so that rows come back, move, and lose their parents within one window.
var cascadingWorkloads = []string{
	`INSERT IGNORE INTO shops (id, code) VALUES (# % 7, 's#'); INSERT IGNORE INTO orders (id, shop) VALUES (# % 31, # % 7);
		INSERT IGNORE INTO items VALUES (# % 31, # % 3, #); REPLACE INTO notes VALUES (# % 50, # % 31, # % 3, 'n#');
		REPLACE INTO signs SELECT # % 20, IF(# % 2, upper(code), code) FROM shops WHERE id = # % 7`,
	`UPDATE IGNORE orders SET shop = # % 7 WHERE id = # % 29; UPDATE IGNORE orders SET id = # % 37 WHERE id = # DIV 3;
		UPDATE IGNORE shops SET id = # % 9 WHERE id = # DIV 5; UPDATE IGNORE shops SET code = 'r#' WHERE id = # - 20;
		DELETE FROM orders WHERE id IN (#, # - 1); DELETE FROM shops WHERE id = # - 40; REPLACE INTO shops (id, code) SELECT # - 60, 's#' FROM DUAL WHERE # BETWEEN 60 AND 66;
		SET foreign_key_checks = 0; DELETE FROM shops WHERE id = # - 80; SET foreign_key_checks = 1`,
	`INSERT IGNORE INTO tree (id, up) VALUES (# % 40, NULLIF(# % 40 DIV 3, 0)); UPDATE IGNORE tree SET up = NULLIF(id DIV 4, 0) WHERE id = # DIV 2; DELETE FROM tree WHERE id = # - 100`,
}

var harmlessDDL = []string{
	"ALTER TABLE orders MODIFY note varchar(200) COMMENT 'round #'",
	"ALTER TABLE items MODIFY price decimal(9, 2) DEFAULT #",
	"ALTER TABLE transfers MODIFY amount bigint, STATS_PERSISTENT = 1",
	"ALTER TABLE shops CHANGE kind kind enum('a', 'b') NULL",
	"ALTER TABLE scratch ADD CONSTRAINT k# CHECK (n > -9); ALTER TABLE scratch DROP CONSTRAINT k#",
}

// TestBinlogFaultsOfMirrors is the life of a job that has only mirrors, and so follows foreign keys without copies.
func TestBinlogFaultsOfMirrors(t *testing.T) {
	t.Parallel()
	life := binlogLife{
		primary:   newPeer(t, 1, groupCommits()),
		standby:   newPeer(t, 2, groupCommits()),
		workloads: slices.Concat(mysqlWorkloads, cascadingWorkloads),
		ddl:       slices.Concat(mysqlDDL, harmlessDDL, []string{"ALTER TABLE notes MODIFY body tinytext; ALTER TABLE notes MODIFY body text"}),
		faults:    append(slices.Clone(binlogFaults), "kill and fail over"),
		step:      "128KiB",
	}
	life.job = newBinlogJobOn(t, life.primary.host, mysqlBank+cascadingShop, toMirror, toMySQL)
	// These cascades stop the server's own replication on 9.6.0, with errors 1452 and 1032.
	if strings.HasPrefix(life.binlog.query("SELECT version()")[0], "9.6.0") {
		life.faults = binlogFaults
	}
	defer func() {
		if t.Failed() { // the workloads leave none of these, so the server has skipped a cascade
			t.Log("items without an order at the source:", life.binlog.query("SELECT o, n FROM items WHERE o NOT IN (SELECT id FROM orders)"))
		}
	}()
	t.Log("the rounds with copies:\n" + strings.Join(life.live(), "\n"))
}
