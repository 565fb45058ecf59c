//go:build integration

package upserts

import (
	"slices"
	"strings"
	"testing"
)

// shopJob returns the command that exports the workspace's SQLite database under a key.
func (d *database) shopJob(key string, flags ...string) []string {
	d.Env["TARGET"] = d.to
	return slices.Concat([]string{"run", "--to=env:TARGET", "--table", d.schema + ".{table}", "--create-table", "--key", key}, d.ShopFlags(), flags)
}

func TestPostgresNUL(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"replace", "upsert"} {
		t.Run(mode, func(t *testing.T) {
			d := newDatabase(t, postgres, "SELECT 1")
			d.ExecShop("CREATE TABLE options (id integer PRIMARY KEY, v text, b blob); INSERT INTO options VALUES (1, 'a', x'00'), (7, 'a' || char(0) || 'b', NULL)")
			job := d.shopJob("1", "--mode", mode)
			r := d.exits(65, job...).Says("options", "column v", `{"id":"7"}`)
			d.exits(0, append(job, "--set", mirror{database: d}.quoted(r, `--set (\S+)`))...)
			d.assert("SELECT v, b FROM options ORDER BY id", "a|\\x00\na\uFFFDb|")
		})
	}
}

func TestPostgresNamesTheRowThatItRefuses(t *testing.T) {
	d := newDatabase(t, postgres, "CREATE TABLE events (id bigint, doc jsonb)")
	d.ExecShop(`CREATE TABLE events (id integer PRIMARY KEY, doc text); INSERT INTO events VALUES (1, '{}'), (7, '"\u0000"'), (9, '{}')`)
	d.exits(65, d.shopJob("1", "--mode=replace")...).Says("events", "column doc", `{"id":"7"}`)
}

func TestPostgresLongColumnName(t *testing.T) {
	d := newDatabase(t, postgres, "SELECT 1")
	first, second := strings.Repeat("a", 64), strings.Repeat("b", 62)+"é"
	d.ExecShop("CREATE TABLE t (" + first + " int); INSERT INTO t VALUES (1); CREATE TABLE other (id int)")
	var types []string
	paste := func(key string) {
		job := func() []string {
			args := d.shopJob(key, "--mode=replace", "--on-schema-change=add")
			if types != nil {
				args = append(args, "--set", "tables=[{match: t, types: ["+strings.Join(types, ", ")+"]}]")
			}
			return args
		}
		types = append(types, mirror{database: d}.quoted(d.exits(64, job()...), "`types: \\[(.*)\\]`"))
		d.exits(0, job()...)
	}
	paste("1")
	d.ExecShop("ALTER TABLE t ADD " + second + " text DEFAULT 'x'")
	paste("2")
	d.assert("TABLE t", "1|x")
}

func TestPostgresReplacesInheritingTables(t *testing.T) {
	const tables = "CREATE TABLE parent (id int); CREATE TABLE child () INHERITS (parent); CREATE TABLE grandchild () INHERITS (child)"
	m := newMirror(t, postgres, tables, "INSERT INTO parent VALUES (1); INSERT INTO child VALUES (2); INSERT INTO grandchild VALUES (3)")
	m.sql("INSERT INTO grandchild VALUES (9)")
	m.exits(64, m.command("1", "mode: replace", "{match: grandchild, mode: append}")...).Says("grandchild, through inheritance")
	m.exits(64, append(m.command("1", "mode: replace", ""), "--exclude-tables=grandchild")...).Says("grandchild, through inheritance")
	m.assert("TABLE parent", "9")
	for _, key := range []string{"1", "2"} {
		m.exits(0, m.command(key, "mode: replace", "")...)
		m.assert("SELECT tableoid::regclass, id FROM parent ORDER BY id", "parent|1\nchild|2\ngrandchild|3")
	}
}

func TestPostgresFirstValues(t *testing.T) { firstValuesSuite(t, postgres) }
func TestMySQLFirstValues(t *testing.T)    { firstValuesSuite(t, mysql) }

func firstValuesSuite(t *testing.T, server func(*testing.T) sqlServer) {
	d := newDatabase(t, server, "SELECT 1")
	d.ExecShop("CREATE TABLE other (id int); INSERT INTO other VALUES (1); CREATE TABLE events (id integer PRIMARY KEY, at datetime NOT NULL, day date, n int)")
	d.exits(0, d.shopJob("1", "--mode=replace")...)
	d.ExecShop("INSERT INTO events VALUES (1, '2024-01-01 12:00:00+02:00', NULL, NULL)")
	d.exits(0, d.shopJob("2", "--mode=replace")...)
	d.assert("SELECT id FROM events WHERE at = '2024-01-01 10:00:00'", "1")
	d.ExecShop("UPDATE events SET day = 'soon', n = 1.5")
	d.exits(0, d.shopJob("3", "--mode=replace", "--on-schema-change=evolve")...)
	d.assert("SELECT day, n FROM events", "soon|1.5")
	d.ExecShop("DELETE FROM events")
	if r := d.exits(0, d.shopJob("4", "--mode=replace", follow)...); strings.Contains(r.Err, " date") {
		t.Errorf("the empty table has returned to its guessed types:\n%s", r.Err)
	}
}
