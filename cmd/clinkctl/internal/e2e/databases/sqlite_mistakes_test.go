package databases

import "testing"

func TestSQLiteMistakes(t *testing.T) {
	t.Parallel()
	db := newSQLite(t)
	db.fill(1)
	for _, parameter := range []string{":k", "@k", "$k", "$1", "?"} {
		db.fails(64, "parameter "+parameter+" has no value", "--query", "SELECT id FROM t WHERE id = "+parameter)
	}
	equal(t, db.export("--query", "SELECT ':k' AS a$b FROM t WHERE id = {k}", "--var", "k=1"), `{"a$b":":k"}`)

	db.call(0, db.command("--query", "SELECT * FROM t a, t b")...).Says("two columns are named", "id:1")
	equal(t, db.export("--query", "SELECT * FROM t a, t b", "--columns", "id"), `{"id":1}`)
	equal(t, db.export("--query", `SELECT id, 2 AS "id:1" FROM t`), `{"id":1,"id:1":2}`)

	db.fails(64, "does not apply to a database", "--from-table", "t", "--encoding", "latin1")
	db.fails(64, "applies only to a PostgreSQL source", "--from-table", "t", "--accept-row-security")
}
