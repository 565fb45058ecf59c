package databases

import "testing"

func TestSQLiteTypeMap(t *testing.T) {
	t.Parallel()
	db := newSQLite(t)
	db.exec("CREATE TABLE t (id INTEGER, n NUMERIC, price DECIMAL(10,2), r REAL)", "INSERT INTO t VALUES (1, 1.5, 2.5, 0.125)")

	equal(t, db.export("--from-table", "t", "--set=source.type_map.numeric=decimal(9,3)", "--set=source.type_map.int=string"),
		`{"id":"1","n":1.500,"price":2.50,"r":0.125}`)

	const floats = "--set=source.type_map.float64=decimal(9,2)"
	equal(t, db.export("--query", "SELECT r / 3 AS third FROM t", floats), `{"third":0.04}`)

	stored := []string{"--query", "SELECT r FROM t", floats}
	r := db.call(65, db.command(stored...)...)
	equal(t, db.export(append(stored, r.FlagsAfter("decimal places")...)...), `{"r":0.12}`)
}

func TestSQLiteTypeMapOfConvertedNames(t *testing.T) {
	t.Parallel()
	db := newSQLite(t)
	db.exec(`CREATE TABLE t ("Order ID" INTEGER, "NetAmount" NUMERIC)`, "INSERT INTO t VALUES (1, 1.125)")
	job := []string{"--from-table", "t", "--set=source.column_names=snake_case"}

	equal(t, db.export(append(job, "--set=source.type_map.numeric=decimal(9,4)")...), `{"order_id":1,"net_amount":1.1250}`)

	job = append(job, "--set=source.type_map.numeric=decimal(9,2)")
	r := db.call(65, db.command(job...)...)
	equal(t, db.export(append(job, r.FlagsAfter("decimal places")...)...), `{"order_id":1,"net_amount":1.12}`)
}
