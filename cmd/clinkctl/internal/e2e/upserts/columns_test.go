package upserts

import "testing"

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
