//go:build integration

package upserts

import (
	"strings"
	"testing"
)

func TestPostgresExtend(t *testing.T) { extendSuite(t, postgres) }
func TestMySQLExtend(t *testing.T)    { extendSuite(t, mysql) }

func extendSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Parallel()
	t.Run("AddsAndWidens", func(t *testing.T) {
		d := newDatabase(t, server, people)
		job := d.job("t", "id", "id,city\n1,Oslo\n")
		d.exits(0, job...)
		d.exits(0, append(job, extend)...).Prints("already")

		d.exits(0, d.job("t", "id", "id,city,note\n9999999999,Bern,x\n", extend)...).Says("note", "bigint")
		d.assert("SELECT id FROM t WHERE note = 'x'", "9999999999")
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
