//go:build integration && !slim

package iceberg

import "testing"

const fieldTypes = `*[f"{f.name}:{f.field_type}" for f in t.schema().fields]`

func TestFailedRunKeepsTheSchema(t *testing.T) {
	for _, kind := range []string{"rest", "sqlite"} {
		f := newFixture(t, kind)
		f.WriteFile("a.csv", "id\n1\n")
		f.run(0, "--from", f.Path("a.csv"), "--type", "id:int32")

		f.WriteFile("b.csv", "id,note\n9999999999,x\n")
		wider := []string{"--from", f.Path("b.csv"), "--key", "b"}
		f.run(65, append(wider, "--check", "count(*) > 5")...).Says("ADD COLUMN", "DROP COLUMN")
		f.expect(fieldTypes+", "+ids, "id:int [1]")

		f.run(0, wider...)
		f.expect(fieldTypes+`, sorted(t.scan().to_arrow()["note"].drop_null().to_pylist())`, "id:long note:string ['x']")
	}
}

func TestComputedColumnIsWidenedForAValue(t *testing.T) {
	f := newFixture(t, "sqlite")
	f.WriteFile("a.csv", "id\n1\n")
	f.run(0, "--from", f.Path("a.csv"), "--type", "id:int32")

	f.run(0, "--from", f.Path("a.csv"), "--key", "b", "--select", "id::BIGINT + 1 AS id", "--mode", "append")
	f.expect(fieldTypes+", "+ids, "id:int [1, 2]")
	f.run(0, "--from", f.Path("a.csv"), "--key", "c", "--select", "id::BIGINT + 9999999999 AS id", "--mode", "append")
	f.expect(fieldTypes+", "+ids, "id:long [1, 2, 10000000000]")
}

func TestUsersTableIsNotAltered(t *testing.T) {
	f := newFixture(t, "sqlite")
	f.WriteFile("a.ndjson", `{"id":1,"s":{"a":1}}`)
	f.run(0, "--from", f.Path("a.ndjson"))
	f.python(`t.transaction().remove_properties("clinkctl.created").commit_transaction()`)

	for key, record := range map[string]string{"column": `{"id":2,"s":{"a":1},"note":"x"}`, "field": `{"id":3,"s":{"a":1,"b":2}}`} {
		f.WriteFile("b.ndjson", record)
		f.run(64, "--from", f.Path("b.ndjson"), "--key", key).Says("to accept the change, add: --on-schema-change")
		f.run(0, "--from", f.Path("b.ndjson"), "--key", key, "--on-schema-change", "extend")
	}
	f.expect(ids, "[1, 2, 3]")
}
