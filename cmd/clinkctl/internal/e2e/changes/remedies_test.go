//go:build integration

package changes_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func assertSilentOn(t *testing.T, r harness.Result, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if strings.Contains(r.Err, text) {
			t.Errorf("stderr has %q: %s", text, r.Err)
		}
	}
}

const chain = `CREATE TABLE users (id int PRIMARY KEY); CREATE TABLE orders (id int PRIMARY KEY, buyer int, FOREIGN KEY (buyer) REFERENCES users (id));
	CREATE TABLE items (id int PRIMARY KEY, parent int, FOREIGN KEY (parent) REFERENCES orders (id) ON DELETE CASCADE);
	CREATE TABLE notes (id int PRIMARY KEY, author int);`

func TestReferringTablesAreCopiedToo(t *testing.T) {
	const rows = "INSERT INTO users VALUES (1); INSERT INTO orders VALUES (1, 1); INSERT INTO items VALUES (1, 1); INSERT INTO notes VALUES (1, 1)"
	t.Run("PostgreSQL", func(t *testing.T) {
		j := newJob(t, chain+rows, toMirror)
		j.mirror.exec(chain + "ALTER TABLE notes ADD FOREIGN KEY (author) REFERENCES users DEFERRABLE")
		j.write(allTables, "on_schema_change: add")
		j.sync()
		j.source.exec("ALTER TABLE users ADD vip boolean NOT NULL DEFAULT random() < 0; INSERT INTO users VALUES (2); INSERT INTO notes VALUES (2, 2)")
		assertSilentOn(t, j.sync().Says("table=public.orders", "table=public.items"), "table=public.notes")
	})
	t.Run("MySQL and files", func(t *testing.T) {
		j := newJob(t, chain+rows, toMySQL, toFiles)
		j.execMySQL(chain)
		j.sync()
		r := j.run("--resync", "users")
		assertSilentOn(t, r, "notes")
		j.shell(j.suggestion(r, 4)).Exits(0, "")
		j.assertEqual()
	})
}

func TestEnumOfAMirrorLacksALabel(t *testing.T) {
	const moods = `CREATE TYPE "my mood" AS ENUM ('sad'); CREATE TABLE m (id int PRIMARY KEY, one "my mood", many "my mood"[]);`
	j := newJob(t, moods, toMirror)
	j.mirror.exec(moods)
	j.sync()
	j.source.exec(`ALTER TYPE "my mood" ADD VALUE 'it''s; \ok'; ALTER TYPE "my mood" ADD VALUE 'b'`)
	for _, values := range []string{`1, 'it''s; \ok', NULL`, `2, NULL, '{sad,b}'`} {
		j.source.exec("INSERT INTO m VALUES (" + values + ")")
		r := j.run().Exits(65, "").Says("ADD VALUE")
		assertSilentOn(t, r, "--resync")
		j.mirror.execSuggested(r.Err)
		j.sync()
	}
}

const days = plain + "CREATE TABLE d (id int PRIMARY KEY, day date); INSERT INTO d VALUES (1, '2026-01-01');"

func TestCopyIsSuggestedOnlyIfItCanPass(t *testing.T) {
	for name, sink := range map[string]string{"MySQL": toMySQL, "files": toFiles} {
		t.Run(name, func(t *testing.T) {
			j := newJob(t, days, sink)
			j.sync()
			j.source.exec("UPDATE d SET day = 'infinity'; UPDATE t SET n = 0")
			refused := map[string]string{toMySQL: "reject", toFiles: "create"}[sink]
			assertSilentOn(t, j.run().Exits(65, "").Says("still has the value"), "--resync", "query", refused)
			assertSilentOn(t, j.run("--resync", "d").Exits(65, ""), "--resync", "query", refused)
			j.source.exec("UPDATE d SET day = NULL")
			command := j.suggestion(j.run(), 65)
			if !strings.HasSuffix(command, " --resync public.d") || strings.Count(command, "--resync") != 1 {
				t.Errorf("the command is %s", command)
			}
			j.shell(command).Exits(0, "")
			j.assertEqual()
		})
	}
}

func TestValueThatTheSourceKeeps(t *testing.T) {
	stopped := func(t *testing.T, sink string) (*job, harness.Result) {
		j := newJob(t, days, sink)
		j.sync()
		j.source.exec("INSERT INTO d VALUES (2, 'infinity')")
		return j, j.run().Exits(65, "")
	}
	t.Run("as text in a mirror", func(t *testing.T) {
		j, r := stopped(t, toMySQL)
		j.execMySQL("ALTER TABLE d MODIFY day text")
		j.write(allTables, "tables: [{match: public.d, "+j.quoted(r, "types: ")+"}]")
		j.run().Exits(0, "").Prints("1 row")
	})
	t.Run("as text in files", func(t *testing.T) {
		j, r := stopped(t, toFiles)
		j.write(allTables, "tables: [{match: public.d, "+j.quoted(r, "types: ")+"}]")
		j.run().Exits(0, "").Prints("1 row")
	})
	t.Run("rejected", func(t *testing.T) {
		j, r := stopped(t, toFiles)
		r.Says("on_bad_row: reject and rejects_to: rejects")
		j.write(allTables, "on_bad_row: reject", "rejects_to: "+j.Path("rejects"))
		j.run().Exits(0, "").Prints("rejected 1 row")
	})
}

func TestMirrorThatCannotHoldACopyIsRenamed(t *testing.T) {
	j := newJob(t, plain, toMirror)
	j.write(allTables, "on_schema_change: fail") // the default would widen the column
	j.mirror.exec("CREATE TABLE u (id int PRIMARY KEY, n smallint)")
	j.sync()
	j.source.exec("UPDATE u SET n = 100000")
	j.run("--resync", "u").Exits(65, "").Says("rename that table")
	j.mirror.exec("ALTER TABLE u RENAME TO skip_u")
	j.sync("--resync", "u")
}
