package upserts

import (
	"fmt"
	"testing"
)

func TestRespelledHeader(t *testing.T) {
	d := newDatabase(t, sqlite, "CREATE TABLE t (id int, first_name text, last_login date)")
	job := d.job("t", "", "id,First Name,LastLogin\n1,Ada,2026-01-02\n")
	d.with(d.exits(64, job...), "to accept the change, add: (.*)", job)
	d.assert("SELECT id, first_name, CAST(last_login AS text) FROM t", "1|Ada|2026-01-02")
}

const people = "CREATE TABLE t (id int PRIMARY KEY, first_name text, city text, zip text)"

func TestExtendRefusesRespelledHeader(t *testing.T) {
	d := newDatabase(t, sqlite, people)
	job := d.job("t", "", "id,First Name,city\n1,Ada,Oslo\n", extend)
	d.with(d.exits(64, job...), `to accept the change, add: (.*)`, job)
	d.assert("SELECT first_name FROM t", "Ada")
}

func TestExtendRefusesAnotherFile(t *testing.T) {
	d := newDatabase(t, sqlite, people)
	job := d.job("t", "", "id,sku,price\n1,a,2\n", "--mode=replace")
	d.with(d.exits(64, append(job, extend)...).Says("lacks most"), `to accept the change, add: (.*)`, job)
	d.assert("SELECT sku FROM t", "a")
}

func TestAbsentColumnKeepsItsDefault(t *testing.T) {
	d := newDatabase(t, sqlite, "CREATE TABLE orders (id int, status text DEFAULT 'new')")
	d.WriteFile("in1.csv", "id,status\n1,paid\n")
	d.WriteFile("in2.csv", "id\n2\n")
	job := func(source, key string) []string {
		return []string{"run", "--name=j", "--from", d.Path(source), "--to", d.to, "--table", d.schema + ".orders", "--on-schema-change=evolve", "--key", key}
	}
	d.exits(65, job("in?.csv", "1")...).Says("status")
	d.exits(0, job("in1.csv", "1")...)
	d.exits(0, job("in2.csv", "2")...).Says("the source lacks columns that the previous run had")
	d.assert("SELECT * FROM orders ORDER BY id", "1|paid\n2|new")
}

func TestSelectKeepsText(t *testing.T) {
	d := newDatabase(t, sqlite, "CREATE TABLE orders (id int, v text, t text)")
	d.WriteFile("in.csv", "id,v,at\n1,3.1,2026-01-01T10:00:00+02:00\n")
	d.WriteFile("in.ndjson", `{"id":2,"v":4.10,"at":"2026-01-01T11:00:00+02:00"}`+"\n")
	for i, name := range []string{"in.csv", "in.ndjson", "in.ndjson"} {
		d.load(0, name, fmt.Sprint(i), "--select=id, v, at AS t", "--where=id > 0", "--mode=append")
	}
	d.assert("SELECT DISTINCT * FROM orders ORDER BY id", "1|3.1|2026-01-01T10:00:00+02:00\n2|4.10|2026-01-01T11:00:00+02:00")
}
