//go:build integration

package recipes_test

import "testing"

// The database's catalog has the name of a schema that the laws use.
var duckDB = loader{
	script: "configs/loaders/to-duckdb.py",
	target: "shop.duckdb",
	read: `import duckdb
name = ".".join('"' + part.replace('"', '""') + '"' for part in ["shop", "main", *table.split(".")][-2:])
rows = duckdb.connect(target).execute(f"WITH t AS (FROM shop.{name}) {query}").fetchall()`,
}

func TestDuckDB(t *testing.T) { testLoader(t, duckDB) }

func TestDuckDBReadsText(t *testing.T) {
	w := warehouse{newFixture(t), duckDB}
	const (
		columns = "id:int64,tiny:int8,name:string,price:decimal(38,10),data:binary,region:string"
		text    = "id,tiny,name,price,data,region\n1,-128,\"\",1234567890123456789012345678.0123456789,AP8=,007\n2,,,,,\n3,1,\"a;\"\"b\"\"\nc\",0.5,,eu\n"
	)

	w.export("1", text, "--columns", columns)
	w.export("2", text, "--mode", "append", "--columns", columns, "--format", "csv", "--partition-by", "region")
	w.export("3", text, "--mode", "append", "--columns", columns, "--format", "tsv", "--output-compression", "gzip")
	w.export("4", text, "--mode", "append", "--columns", columns, "--format", "ndjson", "--output-compression", "zstd")
	w.exec(0, w.load()...)

	w.equal(w.query("sales", "SELECT id, typeof(tiny), name, price, hex(data), region, count(*) FROM t GROUP BY ALL ORDER BY id"),
		`[[1, "TINYINT", "", "1234567890123456789012345678.0123456789", "00FF", "007", 4], [2, "TINYINT", null, null, null, null, 4], `+
			`[3, "TINYINT", "a;\"b\"\nc", "0.5000000000", null, "eu", 4]]`)
}

func TestDuckDBReadsUnparsedRecords(t *testing.T) {
	w := warehouse{newFixture(t), duckDB}
	w.WriteFile("events.ndjson", "{\"id\": 1}\n{\"id\": 2, \"day\": \"01-02-2026\"}\n")

	w.export("1", "zip;price\n007;1.5\n", "--format", "csv")
	w.exec(0, w.load()...)
	w.equal(w.query("sales", "SELECT zip, price FROM t"), `[["007", "1.5"]]`)

	w.exec(0, "clinkctl", "run", "--name", "events", "--from", "events.ndjson", "--to", "events/", "--format", "ndjson")
	w.exec(0, "clinkctl", "load", "events/", "--loader", "warehouse", "--", w.script, w.target)
	w.equal(w.query("events", "SELECT id, day FROM t ORDER BY id"), `[[1, null], [2, "01-02-2026"]]`)
}

func TestDuckDBWidensWithoutRounding(t *testing.T) {
	w := warehouse{newFixture(t), duckDB}
	export := func(key, kind, value string) {
		w.export(key, "id,n\n1,"+value+"\n", "--columns", "id:int64,n:"+kind, "--on-schema-change", "evolve")
	}

	export("1", "int32", "1")
	export("2", "decimal(12,2)", "1.25")
	export("3", "decimal(38,0)", "7")
	w.exec(1, w.load()...).Says("column n has DECIMAL(12,2) values that do not fit")
	w.equal(w.query("sales", "SELECT n FROM t ORDER BY n"), `[["1.00"], ["1.25"]]`)
}
