package databases

import "testing"

// checkUnusedColumns takes a table t whose row 1 has a bad value in v, and whose row 2 has NULL in at.
func (db *database) checkUnusedColumns(args ...string) {
	with := func(more ...string) []string { return append(append([]string{"--from-table", "t"}, args...), more...) }
	equal(db.T, db.export(with("--select", "ID AS n", "--where", "at IS NOT NULL")...), `{"n":1}`)
	equal(db.T, db.export(with("--select", "7 AS n")...), `{"n":7}`+"\n"+`{"n":7}`)
	db.fails(65, "put the condition in --query", with("--where", "id <> 1")...)
	contains(db.T, db.export(append(args, "--query", "SELECT * FROM t WHERE id <> 1")...), `{"id":2,`)
	db.fails(65, "NULL", "--from-table", "t", "--columns", "id:int64,at:int64!", "--select", "id")

	byCursor := []string{"--select", "id", "--incremental", "cursor", "--cursor", "at", "--lag", "1ms"}
	db.fails(65, "exclude them in --query", with(append(byCursor, "--where", "at IS NOT NULL")...)...)
	equal(db.T, db.export(append(byCursor, "--query", "SELECT * FROM t WHERE at IS NOT NULL")...), `{"id":1}`)
}

func TestSQLiteUnusedColumns(t *testing.T) {
	t.Parallel()
	db := newSQLite(t)
	db.exec("CREATE TABLE t (id integer, v date, at integer)", "INSERT INTO t VALUES (1, 'never', 1), (2, '2026-01-02', NULL)")
	db.checkUnusedColumns("--type", "v:date")
}

func TestSQLiteGeneratedColumns(t *testing.T) {
	t.Parallel()
	db := newSQLite(t)
	db.exec("CREATE TABLE t (id integer, a integer AS (id + 1) VIRTUAL, b integer AS (id + 2) STORED)", "INSERT INTO t VALUES (1)")
	equal(t, db.export("--from-table", "t"), `{"id":1,"a":2,"b":3}`)
}
