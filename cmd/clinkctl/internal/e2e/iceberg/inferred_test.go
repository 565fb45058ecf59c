//go:build integration && !slim

package iceberg

import "testing"

func TestInferredTypes(t *testing.T) {
	for _, kind := range []string{"sqlite", "rest"} {
		f := newFixture(t, kind)
		f.load(0, "a.csv", "id,n\n123,1\n", "--type", "n:int64")
		f.load(0, "b.csv", "id,n,zip\n4.0,007,10001\n", "--type", "n:int64", "--on-schema-change", "add")
		f.LoseState()
		const codes = "id,zip\n5,10001\n6,02134\n"
		f.load(65, "c.csv", codes, "--sample-rows", "1").Says("a new table", "add: --type zip:string")
		f.load(65, "c.csv", "id,n,zip\n0123,1,10001\n", "--select", "id").Says("--type id:string")
		f.load(64, "c.csv", codes, "--type", "zip:string").Says("a new table")
		f.expect(rowsOf("'id', 'n', 'zip'"), "[('4', '7', '10001'), ('123', '1', 'None')]")
		f.name += "2"
		f.load(0, "c.csv", codes, "--type", "zip:string")
		f.expect(rowsOf("'zip'"), "[('10001',), ('02134',)]")
	}
}
