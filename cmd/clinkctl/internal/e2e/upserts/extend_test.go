//go:build integration

package upserts

import (
	"strings"
	"testing"
)

const extend = "--on-schema-change=extend"

func TestPostgresExtend(t *testing.T) { extendSuite(t, postgres) }
func TestMySQLExtend(t *testing.T)    { extendSuite(t, mysql) }

func extendSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Parallel()
	const people = "CREATE TABLE t (id int PRIMARY KEY, first_name text, city text, zip text)"

	t.Run("AddsAndWidens", func(t *testing.T) {
		d := newDatabase(t, server, people)
		job := d.job("t", "id", "id,city\n1,Oslo\n")
		d.exits(0, job...)
		d.exits(0, append(job, extend)...).Prints("already")

		d.exits(0, d.job("t", "id", "id,city,note\n9999999999,Bern,x\n", extend)...).Says("note", "bigint")
		d.assert("SELECT id FROM t WHERE note = 'x'", "9999999999")
	})
	t.Run("RespelledHeader", func(t *testing.T) {
		d := newDatabase(t, server, people)
		job := d.job("t", "", "id,First Name,city\n1,Ada,Oslo\n", extend)
		d.with(d.exits(64, job...), `to accept the change, add: (.*)`, job)
		d.assert("SELECT first_name FROM t", "Ada")
	})
	t.Run("OtherFile", func(t *testing.T) {
		d := newDatabase(t, server, people)
		job := d.job("t", "", "id,sku,price\n1,a,2\n", "--mode=replace")
		d.with(d.exits(64, append(job, extend)...).Says("lacks most"), `to accept the change, add: (.*)`, job)
		d.assert("SELECT sku FROM t", "a")
	})
	t.Run("MaskedColumn", func(t *testing.T) {
		d := newDatabase(t, server, "CREATE TABLE s (id int PRIMARY KEY, email text); INSERT INTO s VALUES (1, 'secret')")
		job := []string{"run", "--from", d.to, "--from-table", d.schema + ".s", "--to", d.to, "--table", d.schema + ".t", "--create-table",
			"--select=* EXCLUDE (email)", extend}
		d.exits(0, append(job, "--key=1")...)
		d.sql("ALTER TABLE s RENAME COLUMN email TO contact")
		if strings.HasPrefix(d.to, "postgres") { // the mask follows the column
			d.exits(0, append(job, "--key=2")...).Says("email is now contact")
		} else {
			d.exits(64, append(job, "--key=2")...).Says("email is missing")
		}
		d.assert("SELECT DISTINCT * FROM t", "1")
	})
}
