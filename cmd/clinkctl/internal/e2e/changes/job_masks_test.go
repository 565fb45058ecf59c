//go:build integration && unix

package changes_test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

const (
	maskedUsers = `CREATE TABLE users (id int PRIMARY KEY, password varchar(20), name varchar(20));
		INSERT INTO users VALUES (1, 'hunter2', 'ada')`
	reuseMaskedName = `ALTER TABLE users RENAME COLUMN password TO password_old; ALTER TABLE users ADD password varchar(20);
		ALTER TABLE users ADD city varchar(20); INSERT INTO users VALUES (2, 'hunter2', 'bob', 'hunter2', 'Oslo')`
)

// exportMasked runs a command into the mirror or out/, and fails if either gets a password. It returns their rows.
func (j *job) exportMasked(args ...string) (harness.Result, string) {
	j.T.Helper()
	r := j.command(args...)

	rows, _ := j.mirror.try("SELECT users::text FROM users") // the table may not exist
	for _, pattern := range []string{"out/*.csv", "out/*/*.csv"} {
		files, err := filepath.Glob(j.Path(pattern))
		must(j.T, err)
		for _, file := range files {
			text, err := os.ReadFile(file)
			must(j.T, err)
			rows = append(rows, string(text))
		}
	}

	all := strings.Join(rows, "\n")
	if strings.Contains(all, "hunter2") {
		j.T.Fatalf("%v has published a password: %s", args, all)
	}
	return r, all
}

// eachMaskedExport calls test with the arguments of each kind of command, for a key.
func eachMaskedExport(t *testing.T, create jobConstructor, test func(j *job, args func(key string) []string)) {
	t.Parallel()
	for name, command := range map[string]string{
		"mirror":        "mirror env:SOURCE env:MIRROR --from-tables * --table {table}",
		"one mirror":    "mirror env:SOURCE env:MIRROR --from-table users",
		"table":         "export env:SOURCE env:MIRROR --from-table users --table users --overwrite",
		"cursor":        "export env:SOURCE OUT --from-table users --format csv --cursor id --lag 0s",
		"files":         "export env:SOURCE OUT --from-table users --format csv --key KEY",
		"files of many": "export env:SOURCE OUT{table}/ --from-tables * --format csv --key KEY",
	} {
		for _, mask := range []string{"* EXCLUDE (password)", "* REPLACE (md5(password) AS password)"} {
			t.Run(name+mask[1:9], func(t *testing.T) {
				j := create(t, maskedUsers, toMirror)
				test(j, func(key string) []string {
					line := strings.NewReplacer("OUT", j.Path("out")+"/", "KEY", key).Replace(command)
					return append(strings.Fields(line), "--name", "masked", "--select", mask)
				})
			})
		}
	}
}

func TestMaskFollowsItsColumn(t *testing.T) {
	eachMaskedExport(t, newJob, func(j *job, args func(string) []string) {
		j.command(args("1")...).Exits(0, "")

		j.execSource(reuseMaskedName)
		r, rows := j.exportMasked(args("2")...)
		r.Exits(0, "").Says("the masked column password is now password_old")
		if !strings.Contains(rows, "Oslo") {
			j.T.Errorf("the new column is missing: %s", rows)
		}

		j.execSource("INSERT INTO users VALUES (3, 'hunter2', 'eve', 'hunter2', 'Rome')")
		j.LoseState()
		r, rows = j.exportMasked(args("3")...)
		r.Exits(0, "")
		if !strings.Contains(rows, "Rome") {
			j.T.Errorf("the new row is missing: %s", rows)
		}
	})
}

func TestBinlogMaskStopsAtARename(t *testing.T) {
	eachMaskedExport(t, newBinlogJob, func(j *job, args func(string) []string) {
		j.command(args("1")...).Exits(0, "")

		j.execSource(reuseMaskedName)
		r, _ := j.exportMasked(args("2")...)
		r.Exits(64, "").Says("the masked column password follows a new one", "password_old may have its values")

		// The same is true without the state. The last column is an ordinary new one.
		j.LoseState()
		r, _ = j.exportMasked(args("2")...)
		r.Exits(64, "").Says("password_old may have its values")

		fixed := args("2")
		fixed[len(fixed)-1] = strings.NewReplacer("EXCLUDE (", "EXCLUDE (password_old, ", "REPLACE", "EXCLUDE (password_old) REPLACE").Replace(fixed[len(fixed)-1])
		r, rows := j.exportMasked(fixed...)
		r.Exits(0, "")
		if !strings.Contains(rows, "Oslo") {
			j.T.Errorf("the new column is missing: %s", rows)
		}
	})
}

func TestBinlogMaskStopsAtARenamedTable(t *testing.T) {
	j := newBinlogJob(t, maskedUsers+"; CREATE TABLE admins (n int PRIMARY KEY, password varchar(20))", toMirror)
	mirror := []string{"mirror", "env:SOURCE", "env:MIRROR", "--from-tables", "*", "--table", "{table}", "--select", "* EXCLUDE (password)"}
	j.command(mirror...).Exits(0, "")

	j.execSource("ALTER TABLE users RENAME COLUMN password TO pw; ALTER TABLE users RENAME TO members")
	for range 2 {
		j.command(mirror...).Exits(4, "").Says("members: the masked column password is missing")
	}
	if table := j.mirror.value("SELECT to_regclass('members')"); table != "" {
		t.Errorf("the mirror has the table %s", table)
	}
}

// The release stored only a digest of a table's unmasked columns, and no numbers.
func TestUpgradeKeepsMasks(t *testing.T) {
	t.Parallel()
	harness.OnlyRelease(t, harness.Version070, harness.Slim, func(t *testing.T, release harness.Release) {
		for migration, code := range map[string]int{"ALTER TABLE users ADD city text": 0, reuseMaskedName: 64} {
			t.Run(strconv.Itoa(code), func(t *testing.T) {
				j := newJob(t, maskedUsers, toMirror)
				j.write(allTables, following, `select: "* EXCLUDE (password)"`)
				j.Using(release, func() { j.Wait(j.Start("clinkctl", "run", j.file, "--create-slot")).Exits(0, "") })

				j.execSource(migration)
				r, _ := j.exportMasked("run", j.file)
				r.Exits(code, "")
			})
		}
	})
}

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

		j.write(allTables, following, `select: "* EXCLUDE (pw, secret)"`)
		j.run().Exits(0, "")
		j.run().Exits(0, "").Prints("up to date")
		j.verify().Exits(0, "")
		if rows := j.mirror.value("SELECT concat(users, admins, items) FROM users, admins, items"); rows != "(1)(2)(3)" {
			t.Errorf("the mirror has %s", rows)
		}
	})
}
