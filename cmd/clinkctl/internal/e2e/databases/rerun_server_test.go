//go:build integration

package databases

import "testing"

func TestPostgresRerun(t *testing.T) {
	testRerun(t, newPostgres(t), map[string]string{"PGPASSWORD": password})
}

func TestPostgresReplaceOfAFileThatWasEmptyAtFirst(t *testing.T) {
	db := newPostgres(t)
	db.exec("CREATE TABLE t (id int)", "INSERT INTO t VALUES (9)")
	args := []string{"run", "--from", db.Path("in.csv"), "--to", db.url, "--table", "t", "--mode", "replace", "--key", "k"}
	db.WriteFile("in.csv", "id\n")
	db.call(4, args...).Says("the old rows were kept")

	db.WriteFile("in.csv", "id\n1\n")
	db.call(4, args...).Says("in.csv). To replace all of the table's rows with this key's, use --again 1.")
	db.call(0, append(args, "--again", "1")...)
	equal(t, db.client("SELECT id FROM t"), "1")
}
