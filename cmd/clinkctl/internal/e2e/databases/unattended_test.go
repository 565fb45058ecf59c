//go:build integration

package databases

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
)

func TestPostgresUnattended(t *testing.T) { unattended(t, newPostgres) }
func TestMySQLUnattended(t *testing.T)    { unattended(t, newMySQL) }

func unattended(t *testing.T, create func(*testing.T) *database) {
	t.Parallel()
	for name, test := range map[string]func(*testing.T, *database){
		"RotatedCursor": testRotatedCursor, "RotatedKey": testRotatedKey, "RotatedAfterKill": testRotatedAfterKill,
		"RotatedAfterDrop": testRotatedAfterDrop,
		"RotatedSink":      testRotatedSink, "PerUserView": testPerUserView, "Reasons": testReasons, "Counter": testCounter,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, create(t))
		})
	}
}

// rotate creates a user with privileges on all tables, and puts its URL in $DB.
func (db *database) rotate(privileges string) (name string) {
	if db.connector.Name == "postgres" {
		name, _ = db.newRole()
		db.exec("GRANT "+privileges+" ON ALL TABLES IN SCHEMA public TO "+name, "GRANT CREATE ON SCHEMA public TO "+name)
	} else {
		name = uniqueName()
		db.exec("CREATE USER "+name+" IDENTIFIED BY '"+password+"'", "GRANT "+privileges+" ON "+db.name+".* TO "+name)
		db.T.Cleanup(func() { db.exec("DROP USER " + name) })
	}
	db.Env["DB"] = strings.Replace(db.url, "clink:", name+":", 1)
	return name
}

// rotated returns a command that reads $DB. DIR in flags is the workspace.
func (db *database) rotated(flags string) []string {
	return strings.Fields("run --from env:DB --format ndjson " + strings.ReplaceAll(flags, "DIR", db.Dir))
}

const byID = " --incremental cursor --cursor id --lag 1ms"

// quietly runs a command that must succeed and print nothing.
func (db *database) quietly(args ...string) {
	db.T.Helper()
	r := db.call(0, append(slices.Clip(args), "--quiet")...)
	equal(db.T, r.Out+r.Err, "")
}

// hasIDs checks that a directory has each of the IDs 1 to n once.
func (db *database) hasIDs(dir string, n int) {
	db.T.Helper()
	text := db.glob(db.Path(dir + "/*.ndjson"))
	equal(db.T, strings.Count(text, `"id"`), n)
	for id := range n {
		contains(db.T, text, fmt.Sprintf(`"id":%d,`, id+1))
	}
}

func testRotatedCursor(t *testing.T, db *database) {
	db.fill(1)
	var users []string
	for range 3 {
		db.rotate("SELECT")
		users = append(users, db.Env["DB"])
	}
	for night, user := range []int{0, 1, 1, 0, 2, 1} {
		db.Env["DB"] = users[user]
		db.exec(fmt.Sprintf("INSERT INTO t (id) VALUES (%d)", night+2))
		for dir, flags := range map[string]string{
			"one":     "--name one --from-table t --to DIR/one/ --start-from beginning",
			"unnamed": "--from-table t --to DIR/unnamed/",
			"many/t":  "--name many --from-tables * --to DIR/many/{table}/",
		} {
			db.quietly(db.rotated(flags + byID)...)
			db.hasIDs(dir, night+2)
		}
		db.call(0, "status", "--check")
		if night >= 3 {
			check(t, os.RemoveAll(db.Path("state")))
		}
	}
}

func testRotatedAfterDrop(_ *testing.T, db *database) {
	db.fill(1)
	db.exec("CREATE TABLE u (id bigint)")
	args := db.rotated("--name many --from-tables * --to DIR/many/{table}/" + byID)
	db.rotate("SELECT")
	db.quietly(args...)
	db.exec("DROP TABLE u", "INSERT INTO t (id) VALUES (2)")
	db.rotate("SELECT")
	db.call(4, args...).Says("the source no longer has it")
	db.hasIDs("many/t", 2)
}

func testRotatedKey(t *testing.T, db *database) {
	db.fill(2)
	db.WriteFile("job.yaml", "source: {path: 'env:DB', table: t}\nsinks: [{to: '"+db.Dir+"/one/', format: ndjson}]")
	job := db.Path("job.yaml")
	var users []string
	for night := range 3 {
		db.rotate("SELECT")
		users = append(users, db.Env["DB"])
		db.quietly("run", job, "--key", "k")
		db.call(0, "plan", job, "--key", "k")
		db.quietly(db.rotated("--from-tables * --to DIR/many/{table}/ --key k")...)
		db.hasIDs("one", 2)
		db.hasIDs("many/t", 2)
		if night == 1 {
			check(t, os.RemoveAll(db.Path("state")))
		}
	}
	for night, user := range []int{1, 0, 1} {
		db.Env["DB"] = users[user]
		db.quietly("run", job, "--key", fmt.Sprint("k", night))
	}
	db.quietly("forget", job, "--keep-last", "1", "--yes")
	db.hasIDs("one", 2)
}

func testRotatedAfterKill(t *testing.T, db *database) {
	db.fill(2)
	for i, mode := range []string{" --key k", byID} {
		for _, step := range []string{"prepare", "publish"} {
			name := fmt.Sprint(step, i)
			args := db.rotated("--from-table t --name " + name + " --to DIR/" + name + "/" + mode)
			db.rotate("SELECT")
			db.Env["FAULTS"] = step + "=kill"
			db.Wait(db.Start("clinkctl-faulty", args...))
			db.call(3, "status", "--check", name)
			db.rotate("SELECT")
			db.call(0, args...)
			db.hasIDs(name, 2)
			db.call(0, "status", "--check", "--failed-keys", name)
		}
	}
}

func testRotatedSink(t *testing.T, db *database) {
	db.fill(1)
	db.WriteFile("in.csv", "id\n2\n")
	load := []string{"run", "--from", db.Path("in.csv"), "--to", "env:DB", "--table", "t", "--mode", "upsert", "--primary-key", "id", "--key", "k"}
	db.rotate("ALL")
	db.call(0, load...)
	user := db.rotate("ALL")
	if db.connector.Name == "postgres" {
		db.exec("REVOKE ALL ON clinkctl_metadata, clinkctl_commits FROM " + user)
		_, grant, _ := strings.Cut(db.call(64, load...).Err, "have the owner run: ")
		db.exec(grant)
	}
	db.exec("DELETE FROM t WHERE id = 2")
	db.quietly(load...)
	equal(t, db.client("SELECT count(*) FROM t"), "1")
	db.call(0, append(load[:len(load)-1], "next")...)
	equal(t, db.client("SELECT count(*) FROM t"), "2")
}

// refusesRotation runs jobs of each kind on a table, calls change, and expects them all to stop.
func (db *database) refusesRotation(table, why string, change func()) {
	db.T.Helper()
	var jobs [][]string
	for _, flags := range []string{"/ --from-table ", "/{table}/ --from-tables "} {
		for _, mode := range []string{byID, " --key k"} {
			name := uniqueName()
			if db.isPostgres() {
				mode += " " + acceptPolicy
			}
			jobs = append(jobs, db.rotated("--name "+name+" --to DIR/"+name+flags+table+mode))
			db.call(0, jobs[len(jobs)-1]...)
		}
	}
	change()
	for _, job := range jobs {
		r := db.call(64, job...).Says("another database user", why)
		if slices.Contains(job, "--cursor") {
			db.call(0, db.words(suggestedMove.FindStringSubmatch(r.Err)[1])...)
		}
	}
}

func testPerUserView(_ *testing.T, db *database) {
	db.fill(2)
	db.exec("CREATE VIEW v AS SELECT * FROM t WHERE name <> CURRENT_USER")
	db.rotate("ALL")
	db.refusesRotation("v", "depends on the user", func() { db.rotate("ALL") })
}

func TestPostgresUsersWithOtherRows(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	db.fill(2)
	db.rotate("SELECT")
	db.refusesRotation("t", "public", func() {
		user := db.rotate("SELECT")
		db.exec("CREATE SCHEMA AUTHORIZATION " + user + " CREATE TABLE t (id bigint, version bigint, name text)")
	})

	db.exec("ALTER TABLE t ENABLE ROW LEVEL SECURITY", "CREATE POLICY p ON t USING (id = 2)")
	db.rotate("SELECT")
	db.refusesRotation("t", "row-level security", func() { db.Env["DB"] = db.url })
	db.refusesRotation("t", "row-level security", func() { db.rotate("SELECT") })
}

func TestPostgresForgetKeepsAnotherTenant(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	db.WriteFile("job.yaml", "source: {path: 'env:DB', table: t}\nsinks: [{to: '"+db.Dir+"/out/', format: ndjson}]")
	for _, id := range []string{"1", "2"} {
		user := db.rotate("SELECT")
		db.exec("CREATE SCHEMA AUTHORIZATION " + user + " CREATE VIEW t AS SELECT " + id + " AS id, 0 AS v")
		check(t, os.RemoveAll(db.Path("state")))
		db.call(0, "run", db.Path("job.yaml"), "--key", id)
	}
	db.call(0, "forget", db.Path("job.yaml"), "--keep-last", "1", "--yes")
	db.hasIDs("out", 2)
}

func testReasons(t *testing.T, db *database) {
	db.fill(1)
	db.WriteFile("in.csv", "id,hush\n2,3\n")
	fails := func(code int, table, reason string) {
		t.Helper()
		db.call(code, db.rotated("--name read --to DIR/out/ --key next --on-schema-change fail --from-table "+table)...)
		db.call(1, "status", "--check", "read").Prints(reason)
		db.call(code, "run", "--name", "load", "--from", db.Path("in.csv"), "--to", "env:DB", "--table", table, "--mode", "upsert", "--primary-key", "id",
			"--on-schema-change=fail", "--create-table=false")
		db.call(1, "status", "--check", "load").Prints("destination", reason)
		stored := db.glob(db.Path("state/*/monitoring/attempts/*"))
		equal(t, strings.Contains(stored, "hush") || strings.Contains(stored, password), false)
	}
	db.Env["DB"] = db.url
	db.call(0, db.rotated("--name read --to DIR/out/ --key first --from-table t")...)
	db.exec("ALTER TABLE t ADD added int")
	fails(64, "t", "the columns have changed")
	db.exec("ALTER TABLE t DROP added")
	db.WriteFile("in.csv", "id\n2\n")
	fails(64, "absent", "does not exist")
	db.Env["DB"] = strings.Replace(db.url, password, "hush", 1)
	fails(64, "t", "authentication failed (")
	db.rotate("REFERENCES")
	fails(64, "t", "a privilege is missing")

	db.Env["DB"] = db.connector.Name + "://u:hush@" + harness.ReserveAddress(t) + "/d"
	fails(1, "t", "connection refused")
}

func testCounter(_ *testing.T, db *database) {
	db.exec("CREATE TABLE t (id serial, v int)", "INSERT INTO t (v) VALUES (0), (0), (0)")
	db.Env["DB"] = db.url
	j, many := db.cursorJob("id", "1ms"), db.rotated("--name many --from-tables t --to DIR/many/{table}/"+byID)
	j.run("1 2 3")
	db.quietly(many...)
	db.exec("DELETE FROM t WHERE id = 3")
	db.quietly(j.args...)
	db.quietly(many...)
	db.call(0, "status", "--check")
	restart := map[string]string{"postgres": " RESTART IDENTITY"}[db.connector.Name]
	db.exec("TRUNCATE t"+restart, "INSERT INTO t (v) VALUES (0)")
	j.runIncomplete("1 2 3")
	j.reports(0, cursorcheck.Regressed)
	db.call(4, many...).Says("below the position")
}
