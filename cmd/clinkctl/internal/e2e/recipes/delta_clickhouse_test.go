//go:build integration && long

package recipes_test

import "testing"

var (
	delta = loader{
		script: "configs/loaders/to-delta.py",
		target: "delta",
		read: `import deltalake, duckdb
directory = "".join(f"~{ord(c):x}~" if c in " '\"" else c for c in table)
t = deltalake.DeltaTable(f"{target}/{directory}").to_pyarrow_dataset().to_table()
rows = duckdb.sql(query).fetchall()`,
	}

	clickHouse = loader{
		script: "configs/loaders/to-clickhouse.py",
		target: "clickhouse",
		read: `from chdb.session import Session
name = ".".join('"' + part.replace('"', '""') + '"' for part in table.split("."))
query = f"WITH t AS (SELECT * FROM {name}) {query} SETTINGS output_format_json_quote_64bit_integers = 0"
rows = json.loads(Session(target).query(query, "JSONCompact").bytes())["data"]`,
	}
)

func TestDelta(t *testing.T)      { testLoader(t, delta) }
func TestClickHouse(t *testing.T) { testLoader(t, clickHouse) }

func TestDeltaConvertsTypesThatItLacks(t *testing.T) {
	w := warehouse{newFixture(t), delta}
	const columns = "n:uint64,id:uuid,clock:time,moment:timestamp_ns"
	const row = "n,id,clock,moment\n18446744073709551615,f81d4fae-7dec-11d0-a765-00a0c91e6bf6,23:59:59.5,2026-11-30 01:02:03.123456"

	w.export("1", row+"\n", "--columns", columns)
	w.export("2", row+"789\n", "--columns", columns)
	w.exec(1, w.load()...).Says("would lose data")
	w.equal(w.query("sales", "SELECT n, id, clock, moment FROM t"),
		`[["18446744073709551615", "f81d4fae-7dec-11d0-a765-00a0c91e6bf6", "23:59:59.500000", "2026-11-30 01:02:03.123456"]]`)
}

func TestDeltaReceiptSurvivesMaintenance(t *testing.T) {
	w := warehouse{newFixture(t), delta}
	w.export("1", "id,n\n1,1\n")
	first := w.handover()
	w.export("2", "id,n\n2,2\n")
	w.exec(0, w.load()...)

	w.python(`import deltalake
table = deltalake.DeltaTable("delta/sales")
table.optimize.compact()
table.create_checkpoint()`)
	w.deliver(0, first, nil)
	w.export("2", "id,n\n3,3\n", "--overwrite")
	w.exec(0, w.load()...)
	w.equal(w.query("sales", "SELECT id FROM t ORDER BY id"), "[[1], [3]]")
}

func TestChangedTypeIsRefused(t *testing.T) {
	for want, l := range map[string]loader{"Cannot merge": delta, "MODIFY COLUMN": clickHouse} {
		t.Run(l.target, func(t *testing.T) {
			w := warehouse{newFixture(t), l}
			w.export("1", "id,n\n1,1\n")
			w.export("2", "id,n\n2,1.5\n", "--type", "n:float64", "--on-schema-change", "evolve")
			w.exec(1, w.load()...).Says(want)
			w.equal(w.query("sales", "SELECT id, n FROM t"), "[[1, 1]]")
		})
	}
}
