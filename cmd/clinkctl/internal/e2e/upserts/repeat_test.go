package upserts

import "testing"

func TestAppendedKeyStaysLostAfterALaterKey(t *testing.T) {
	d := newDatabase(t, sqlite, "CREATE TABLE t (id int)")
	d.WriteFile("1.csv", "id\n1\n")
	d.WriteFile("2.csv", "id\n2\n")
	job := []string{"export", d.Path("{key}.csv"), d.to, "--table=t"}
	d.exits(0, append(job, "--key=1")...)
	d.sql("DELETE FROM t")

	d.exits(4, append(job, "--keys=1,2")...).Says("was emptied")
	d.with(d.exits(4, append(job, "--key=1")...), `(--key 1 --again 1)`, job)
	d.assert("SELECT id FROM t ORDER BY id", "1\n2")
	d.exits(0, append(job, "--keys=1,2")...)
}

func TestRepeatedKeyFindsEmptiedTable(t *testing.T) {
	for _, mode := range []string{"upsert", "replace", "append"} {
		t.Run(mode, func(t *testing.T) {
			d := newDatabase(t, sqlite, "CREATE TABLE t (id int PRIMARY KEY)")
			args := d.job("t", "", "id\n1\n2\n", "--mode", mode)
			d.exits(0, args...)
			d.sql("DELETE FROM t")

			if mode == "append" { // a consumer may have taken the rows
				d.exits(0, args...).Prints("already exported")
				return
			}

			for range 2 {
				d.with(d.exits(4, args...).Says("was emptied"), `(--again \d)`, args)
				d.assert("SELECT count(*) FROM t", "2")
				d.exits(0, args...).Prints("already exported")
				d.sql("DELETE FROM t")
			}
		})
	}
}

func TestEmptiedTableLacksEveryUpsertedKey(t *testing.T) {
	d := newDatabase(t, sqlite, "CREATE TABLE t (id int PRIMARY KEY)")
	d.Env["TARGET"] = d.to
	d.WriteFile("1.csv", "id\n1\n")
	d.WriteFile("2.csv", "id\n2\n")
	job := []string{"export", d.Path("{key}.csv"), "env:TARGET", "--table", d.schema + ".t", "--mode=upsert"}
	d.exits(0, append(job, "--keys=1,2")...)
	d.sql("DELETE FROM t")

	d.with(d.exits(4, append(job, "--key=1")...), `(--keys=1,2 --again 1)`, job)
	d.assert("SELECT count(*) FROM t", "2")
	d.exits(0, append(job, "--keys=1,2")...)
}

func TestFirstIncrementRefusesFilledTable(t *testing.T) {
	m := newMirror(t, sqlite, "CREATE TABLE t (id int); CREATE TABLE s (id int PRIMARY KEY)", "INSERT INTO s VALUES (1), (2), (3)")
	m.sql("INSERT INTO t VALUES (1), (2)")
	m.WriteFile("in.csv", "id\n1\n2\n")

	files := []string{"export", m.Path("in.csv"), "env:TARGET", "--table", m.schema + ".t", "--incremental=files"}
	m.exits(64, files...).Says("already has rows")

	rows := []string{"export", "env:SOURCE", "env:TARGET", "--from-table", m.source.schema + ".s", "--table", m.schema + ".t", "--cursor=id", "--lag=0s"}
	m.exits(64, rows...).Says("already has rows", "--start-from")
	m.exits(0, append(rows, "--start-from=2")...)
	m.exits(0, rows...).Prints("up to date")
	m.assert("SELECT id FROM t ORDER BY id", "1\n2\n3")
}
