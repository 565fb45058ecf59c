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
