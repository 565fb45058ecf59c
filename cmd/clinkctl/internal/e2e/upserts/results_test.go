package upserts

import (
	"fmt"
	"testing"
)

const tree = `CREATE TABLE t (id int PRIMARY KEY, parent int, name int UNIQUE, kept int, FOREIGN KEY (parent) REFERENCES t (id) ON DELETE %s);
	INSERT INTO t VALUES (1, NULL, 1, 1), (2, NULL, 2, 2), (3, 1, 3, 3), (4, 3, 4, 4), (5, 1, 5, 5), (6, 5, 6, 6), (7, 6, 7, 7)`

// resultCases are changelogs for a table t, each with a query for its result.
type resultCases map[string]struct{ setUp, csv, query, want string }

func (cases resultCases) run(t *testing.T, server func(*testing.T) sqlServer) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			d := newDatabase(t, server, c.setUp)
			d.exits(0, d.job("t", "id", c.csv)...)
			d.assert(c.query, c.want)
		})
	}
}

// TestNetting tests the changelogs that repeat a key.
func TestNetting(t *testing.T) {
	t.Parallel()
	resultCases{
		"DeleteThenInsert": {"CREATE TABLE t (id int PRIMARY KEY, admin int DEFAULT 0); INSERT INTO t VALUES (1, 1)",
			"id,__row_kind\n1,delete\n1,insert\n", "SELECT admin FROM t", "0"},
		"FreedUniqueValue": {"CREATE TABLE t (id int PRIMARY KEY, email int UNIQUE); INSERT INTO t VALUES (1, 7)",
			"id,email\n1,8\n2,7\n1,8\n", "SELECT email FROM t ORDER BY id", "8\n7"},
		"ParentRepeated": {"CREATE TABLE t (id int PRIMARY KEY, parent int, FOREIGN KEY (parent) REFERENCES t (id))",
			"id,parent\n1,\n2,1\n1,\n", "SELECT count(*) FROM t", "2"},
		"OnlyNettedIsValid": {fmt.Sprintf(tree, "NO ACTION"), "id,parent,__row_kind\n2,99,\n1,,delete\n1,,\n2,1,\n", "SELECT kept FROM t WHERE id < 3 ORDER BY id", "1\n2"},
	}.run(t, sqlite)
}

func TestResults(t *testing.T) { resultSuite(t, sqlite) }

// resultSuite tests tables whose rows depend on each other.
func resultSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Parallel()
	resultCases{
		"MoveBeforeCascade": {fmt.Sprintf(tree, "CASCADE"), "id,parent,__row_kind\n3,2,\n1,,delete\n3,2,\n", "SELECT kept FROM t ORDER BY id", "2\n3\n4"},
		"MoveOntoExistingKey": {"CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1), (2, 2)",
			"id,v,__row_kind\n1,,update_before\n2,3,update_after\n", "SELECT id, v FROM t", "2|3"},
		"SubsetOfColumns": {"CREATE TABLE t (id int PRIMARY KEY, price int, name text NOT NULL); INSERT INTO t VALUES (1, 1, 'a'), (2, 2, 'b')",
			"id,price\n1,5\n2,6\n", "SELECT price, name FROM t ORDER BY id", "5|a\n6|b"},
	}.run(t, server)

	for _, action := range []string{"CASCADE", "NO ACTION"} {
		t.Run("DeleteMissing "+action, func(t *testing.T) {
			d := newDatabase(t, server, fmt.Sprintf(tree, action))
			d.exits(0, d.job("t", "id", "id,parent,name\n2,,7\n3,2,3\n4,3,4\n", "--delete-missing", d.batchRows(2))...).Prints("deleted 4 rows")
			d.assert("SELECT kept FROM t ORDER BY id", "2\n3\n4")
			d.exits(4, d.job("t", "id", "id\n2\n4\n", "--delete-missing")...).Says(`the key "3" is not in the export`)
			d.assert("SELECT kept FROM t ORDER BY id", "2\n3\n4")
		})
	}
	t.Run("Versions", func(t *testing.T) {
		d := newDatabase(t, server, "CREATE TABLE t (id int PRIMARY KEY, v int, s text); INSERT INTO t VALUES (1, 9, 'a'), (2, 5, 'b'), (3, NULL, 'c'), (4, 9, 'd'), (5, 9, 'e'), (7, 9, 'g')")
		const csv = "id,v,s,__row_kind\n1,8,old,\n2,5,tie,\n3,1,set,\n3,,null,\n4,8,,delete\n5,,,delete\n6,10,new,\n6,9,old,\n7,1,,update_before\n8,2,old,update_after\n"
		d.exits(64, d.job("t", "id", csv, "--version-column=id")...).Says("choose from: v, s")
		d.exits(0, d.job("t", "id", csv, "--version-column=v", d.batchRows(3), "--verbose")...).Prints("10 rows read: 3 upserts, 1 delete, 1 row netted away, 5 older rows skipped")
		d.assert("SELECT id, s FROM t ORDER BY id", "1|a\n2|tie\n3|set\n4|d\n6|new\n7|g")
		d.WriteFile("job.yaml", fmt.Sprintf("source: {path: %q}\nsinks: [{to: 'env:TARGET', table: %s.t, mode: upsert, primary_key: id, version_column: v}]", d.Path("in.csv"), d.schema))
		d.Verify(d.Path("job.yaml"), "--source")
		d.sql("UPDATE t SET s = 'changed' WHERE id = 6")
		d.exits(4, "verify", d.Path("job.yaml"), "--source").Prints(`"6" has other values`)
	})
}
