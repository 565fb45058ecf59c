//go:build integration && long && unix

package changes_test

import "testing"

func TestBinlogBeyond4GiB(t *testing.T) {
	j := newBinlogJobOn(t, newMySQLServer(t).host, twoTables+"; CREATE TABLE skip_void (b longblob) ENGINE = BLACKHOLE", toFiles)
	j.sync()
	j.change(`UPDATE t SET n = 7;
		INSERT INTO skip_void WITH RECURSIVE s (i) AS (SELECT 1 UNION SELECT i + 1 FROM s WHERE i < 520) SELECT REPEAT('x', 8 << 20) FROM s;
		UPDATE t SET n = 8`)
	j.sync("--step-bytes", "1")
	j.night(everyChange)
}
