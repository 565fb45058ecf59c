package databases

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func testRelations(t *testing.T, db *database) {
	db.fill(2)
	db.exec("CREATE VIEW \"Odd.\"\"`; name\" AS SELECT id AS \"a\"\"` b\" FROM t WHERE id = 2")
	equal(t, db.export("--from-table", db.name+".t"), `{"id":1,"version":0,"name":"name 1"}`+"\n"+`{"id":2,"version":0,"name":"name 2"}`)
	equal(t, db.export("--from-table", "\"Odd.\"\"`; name\"", "--subtasks", "2"), "{\"a\\\"` b\":2}")
	equal(t, db.export("--query", "WITH x AS (SELECT * FROM t) SELECT name, id FROM x ORDER BY id DESC; -- end", "--columns", "id:int64"), "{\"id\":2}\n{\"id\":1}")
}

func testVariables(t *testing.T, db *database) {
	db.fill(3)
	const query = "SELECT id, '{a}' AS a /* {b} ' */ FROM t WHERE id = {key} OR name = {who} -- {c}"
	equal(t, db.export("--query", query, "--key", "2", "--var", `who=x\' OR '1'='1`), `{"id":2,"a":"{a}"}`)
	equal(t, db.export("--query", query, "--key", "9", "--var", "who=name 3"), `{"id":3,"a":"{a}"}`)
	equal(t, db.export("--query", "SELECT {key} AS k FROM t WHERE {date:%Y} > '2000' LIMIT {n}", "--key", "x", "--var", "n=1"), `{"k":"x"}`)
	db.fails(64, "--key", "--query", query, "--var", "who=x")
	db.fails(64, "remove the quotes", "--query", "SELECT '{key}'", "--key", "k")
}

func testColumns(t *testing.T, db *database) {
	db.exec("CREATE TABLE t (id bigint, price decimal(9,3), code text)", "INSERT INTO t VALUES (7, 1.256, '42')")
	db.WriteFile("job.yaml", `source:
  table: t
  columns:
    - {name: cost, from: price, type: "decimal(9,2)", cast: lossy}
    - {name: id, type: int8, cast: exact, required: true}
    - {name: code, type: int32}
    - {name: origin, type: string, value: "{key}/{file}/{row}"}`)
	equal(t, db.export(db.Path("job.yaml"), "--key", "k"), `{"cost":1.26,"id":7,"code":42,"origin":"k/t/1"}`)
}

func testBadRows(t *testing.T, db *database) {
	db.exec("CREATE TABLE t (id bigint, n text)", "INSERT INTO t VALUES (10, '1'), (20, '1.5'), (30, NULL), (40, 'x'), (50, '5')")
	args := []string{"--from-table", "t", "--columns", "id:int64,n:int64!", "--checkpoint-rows", "3"}
	db.fails(65, "t row 2", args...)
	db.fails(65, `{"id":"20"}`, args...)
	equal(t, db.export(append(args, "--on-bad-row", "reject", "--rejects-to", db.Path("rejects"))...), "{\"id\":10,\"n\":1}\n{\"id\":50,\"n\":5}")
	var got []string
	for line := range strings.Lines(db.glob(db.Path("rejects/*.ndjson"))) {
		var r struct {
			Row         int
			Column, Raw string
		}
		check(t, json.Unmarshal([]byte(line), &r))
		got = append(got, fmt.Sprint(r))
	}
	equal(t, strings.Join(got, ""), `{2 n {"id":"20","n":"1.5"}}{3 n {"id":"30","n":null}}{4 n {"id":"40","n":"x"}}`)
}

func testEmpty(t *testing.T, db *database) {
	db.exec("CREATE TABLE t (id bigint, price decimal(9,3))")
	db.call(0, "run", "--from", db.url, "--from-table", "t", "--to", db.out(), "--on-empty", "write", "--subtasks", "2")
	contains(t, db.call(0, "guess", db.out()+"*.parquet").Out, "decimal(9,3)")
}

func testCommands(t *testing.T, db *database) {
	db.fill(30_000)
	contains(t, db.call(0, "guess", db.url, "--from-table", "t").Out, "int64")
	contains(t, db.call(0, "plan", "--from", db.url, "--from-table", "t", "--to", db.out()).Out, "parquet")
	// A preview must not read all of these 900 million rows.
	contains(t, db.call(0, "preview", "--to", db.out(), "--from", db.url, "--query", "SELECT a.name FROM t a, t b").Out, "name ")
}

func testMistakes(t *testing.T, db *database) {
	db.fill(1)
	db.fails(64, "missing", "--from-table", "missing")
	db.fails(64, "the columns are id, version, name", "--from-table", "t", "--columns", "nam:string")
	db.fails(64, "second statement", "--query", "SELECT 1; DELETE FROM t")
	db.fails(64, "ambiguous", "--query", "SELECT id FROM t a, t b")
	db.fails(64, "syntax", "--query", "DELETE FROM t RETURNING id")
	contains(t, db.export("--from-table", "t"), "name 1")
}

func testListing(t *testing.T, db *database) {
	db.fill(3)
	db.exec("CREATE VIEW recent AS SELECT id FROM t")
	if db.connector.Name == "mysql" {
		db.exec("ANALYZE TABLE t")
	} else {
		db.exec("ANALYZE t")
	}
	listed := strings.Join(strings.Fields(db.call(0, "preview", db.url).Out), " ")
	contains(t, listed, "recent 1 (view)")
	contains(t, listed, "t 3 3")
	db.fails(64, "recnet", "--from-table", "recnet")
}

func testSnapshot(t *testing.T, db *database) {
	db.fill(2000)
	s := db.open(nil)
	ranges := s.split()
	if s.Size(ranges[0]) <= 0 {
		t.Error("the size has no estimate")
	}
	db.exec("UPDATE t SET id = -id WHERE id % 2 = 0", "DELETE FROM t WHERE id % 3 = 0")
	ids := s.read(ranges)
	equal(t, len(ids), 2000)
	equal(t, len(slices.Compact(ids)), 2000)
	equal(t, ids[0], 1)
}
