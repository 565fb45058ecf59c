//go:build integration

package changes_test

import (
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// 0.5.0 postponed both a table that never had a masked column and one that had lost it.
func TestUpgradeSkipsOnlyMasksThatATableNeverHad(t *testing.T) {
	t.Parallel()
	harness.OnlyRelease(t, harness.Version050, harness.Slim, func(t *testing.T, release harness.Release) {
		j := newJob(t, `CREATE TABLE users (id int PRIMARY KEY, pw int); INSERT INTO users VALUES (1, 123);
			CREATE TABLE admins (id int PRIMARY KEY, pw int); INSERT INTO admins VALUES (2, 123);
			CREATE TABLE items (id int PRIMARY KEY); INSERT INTO items VALUES (3)`, toMirror)
		j.write(allTables, following, "on_table_error: postpone", `select: "* EXCLUDE (pw)"`)
		j.Using(release, func() {
			j.Wait(j.Start("clinkctl", "run", j.file, "--create-slot")).Exits(4, "")
			j.source.exec("ALTER TABLE users RENAME pw TO secret")
			j.Wait(j.Start("clinkctl", "run", j.file, "--create-slot")).Exits(4, "")
		})

		j.LoseState()
		j.run().Exits(4, "").Says("1 table is postponed: public.users", "the masked column pw is missing").Prints(" 1 row")

		j.write(allTables, following, `select: "* EXCLUDE (pw, secret)"`, `tables: [{match: users, select: "* EXCLUDE (secret)"}]`)
		j.run().Exits(0, "")
		j.write(allTables, following, `select: "* EXCLUDE (pw, secret)"`)
		j.run().Exits(0, "").Prints("up to date")
		j.verify().Exits(0, "")
		if rows := j.mirror.value("SELECT concat(users, admins, items) FROM users, admins, items"); rows != "(1)(2)(3)" {
			t.Errorf("the mirror has %s", rows)
		}
	})
}
