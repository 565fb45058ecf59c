//go:build integration

package changes_test

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// session is one connection to either kind of server.
type session struct {
	t    *testing.T
	id   string
	exec func(statements string) error
}

func (s side) session() session {
	if s.kind == onPostgres {
		conn := s.pg.connect()
		results, err := conn.Exec(s.t.Context(), "SELECT pg_backend_pid()").ReadAll()
		must(s.t, err)
		return session{s.t, "process " + string(results[0].Rows[0][0]), func(text string) error { return conn.Exec(context.Background(), text).Close() }}
	}
	_, address, _ := strings.Cut(s.url, "@")
	host, name, _ := strings.Cut(address, "/")
	s.mysql = connectMySQL(s.t, host, name)
	return session{s.t, "connection " + s.query("SELECT CONNECTION_ID()")[0], func(text string) error {
		_, err := s.mysql.Exec(text)
		return err
	}}
}

func (s session) run(statements string) {
	s.t.Helper()
	must(s.t, s.exec(statements))
}

// start runs statements in the background.
func (s session) start(statements string) (wait func()) {
	done := make(chan error, 1)
	go func() { done <- s.exec(statements) }()
	return func() {
		s.t.Helper()
		must(s.t, <-done)
	}
}

func (s side) choose(onPostgresText, onMySQLText string) string {
	if s.kind == onPostgres {
		return onPostgresText
	}
	return onMySQLText
}

func (s side) await(query string) {
	s.t.Helper()
	harness.Eventually(s.t, func() (bool, string) { return len(s.query(query)) > 0, "no row: " + query })
}

// awaitSession waits for a row of a PostgreSQL query, or for a MySQL session of the database in some state.
func (s side) awaitSession(postgresQuery, mysqlState string) {
	s.t.Helper()
	if s.kind == onPostgres {
		s.await(postgresQuery)
		return
	}
	inState := regexp.MustCompile(" " + s.query("SELECT DATABASE()")[0] + ` \w+ \d+ ` + mysqlState)
	harness.Eventually(s.t, func() (bool, string) {
		return slices.ContainsFunc(s.query("SHOW PROCESSLIST"), inState.MatchString), "no session in state " + mysqlState
	})
}

func awaitLog(t *testing.T, p *harness.Process, text string) {
	t.Helper()
	harness.Eventually(t, func() (bool, string) {
		return strings.Contains(p.Err.String(), text), "no " + text + " in: " + p.Err.String()
	})
}

// A gate keeps a PostgreSQL statement busy, without a lock wait, while a session has an advisory lock.
const (
	passGate = `WHILE EXISTS (SELECT FROM pg_locks JOIN pg_database d ON d.oid = database WHERE datname = current_database() AND locktype = 'advisory' AND objid = 77)
		LOOP PERFORM pg_sleep(0.02); END LOOP`
	closeGate = "SELECT pg_advisory_lock(77)"
	openGate  = "SELECT pg_advisory_unlock(77)"
	atGate    = "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep'"
)

// While a statement with this character runs, MySQL 9 fails every query of information_schema.PROCESSLIST.
const emoji = "\U0001F527"

const twoPlainTables = "CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 1); CREATE TABLE b (id int PRIMARY KEY, n int); INSERT INTO b VALUES (2, 2)"

// slowExport starts a command that keeps its snapshot of table a until finish is called.
func slowExport(t *testing.T, kind string, flags ...string) (c *copier, p *harness.Process, finish func()) {
	c = newCopier(t, kind, kind, replacing, twoPlainTables)
	c.from.query(c.from.choose("CREATE FUNCTION gate() RETURNS int LANGUAGE plpgsql AS $$ BEGIN "+passGate+"; RETURN 1; END $$; CREATE VIEW slow AS SELECT gate() AS n",
		"CREATE VIEW slow AS SELECT GET_LOCK(DATABASE(), 600) AS n FROM b"))
	gate := c.from.session()
	gate.run(c.from.choose(closeGate, "DO GET_LOCK(DATABASE(), 0)"))
	p = c.Start("clinkctl", append([]string{"run", "--from", "env:SOURCE"}, flags...)...)
	c.from.awaitSession(atGate, "User lock")
	return c, p, func() { gate.run(c.from.choose(openGate, "DO RELEASE_ALL_LOCKS()")) }
}

func TestMigrationWaits(t *testing.T)       { testMigrationWaits(t, onPostgres) }
func TestBinlogMigrationWaits(t *testing.T) { testMigrationWaits(t, onMariaDB) }

func testMigrationWaits(t *testing.T, kind string) {
	t.Parallel()
	const migration = "ALTER TABLE a /* " + emoji + " */ ADD x int DEFAULT 5"
	tables := strings.Fields("--from-tables a,slow --to env:COPY --table {table} --create-table --mode replace")
	query := []string{"--query", "SELECT id, slow.n FROM a, slow"}
	t.Run("warning", func(t *testing.T) {
		c, p, finish := slowExport(t, kind, append(tables, "--quiet")...)
		migrator := c.from.session()
		migrated := migrator.start(migration)
		awaitLog(t, p, migrator.id+" waits for this command to release table "+c.from.choose("public.a", "a"))
		finish()
		migrated()
		c.Wait(p).Exits(0, "").Says("yield_after")
		c.to.expect("SELECT * FROM a", "1 1")
	})
	t.Run("yield", func(t *testing.T) {
		c, p, finish := slowExport(t, kind, append(tables, "--set", "yield_after=200ms", "--on-schema-change", "add")...)
		c.from.session().run(migration)
		finish()
		c.Wait(p).Exits(0, "").Says("starting over")
		c.to.expect("SELECT * FROM a", "1 1 5")
		c.Wait(c.Start("clinkctl", "status")).Prints("the run gave way")
	})
	t.Run("standard output", func(t *testing.T) {
		c, p, _ := slowExport(t, kind, append(query, "--to", "-", "--set", "yield_after=200ms")...)
		c.from.session().run(migration)
		c.Wait(p).Exits(5, "").Says("the output is incomplete")
	})
}

func TestDestinationIsLocked(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ lock, only string }{
		"table": {"BEGIN; LOCK TABLE b", ""},
		"row":   {"BEGIN; UPDATE b SET n = 0", "b"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCopier(t, onPostgres, onPostgres, replacing, twoPlainTables)
			if test.only != "" {
				c.only(test.only, "")
			}
			c.run().Exits(0, "")
			other := c.to.session()
			other.run(test.lock)
			flags := c.flags
			c.flags += " --set sinks.0.postgres.lock_timeout=1s"
			c.run().Exits(5, "").Says("--set sinks.0.postgres.lock_timeout=10m")
			c.flags = flags
			c.migrateWhileBlocked(func() { other.run("COMMIT") })
		})
	}
}

func TestBinlogDestinationIsLocked(t *testing.T) {
	c := newCopier(t, onPostgres, onMariaDB, replacing, twoPlainTables)
	c.run().Exits(0, "")
	other := c.to.session()
	other.run("LOCK TABLES b WRITE")
	other.run("DO GET_LOCK(DATABASE(), 0)")
	defer c.to.session().start("DO GET_LOCK(DATABASE(), 600), '" + emoji + "'")()
	defer other.run("DO RELEASE_ALL_LOCKS()")
	c.migrateWhileBlocked(func() { other.run("UNLOCK TABLES") })
}

// migrateWhileBlocked alters the source's table b while a run waits for a lock at its destination.
func (c *copier) migrateWhileBlocked(unlock func()) {
	c.night++
	p := c.Start("clinkctl", c.arguments("run")...)
	c.to.awaitSession("SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'", "Waiting for table")
	c.from.query("SET lock_timeout = '15s'; ALTER TABLE b ADD x int DEFAULT 5") // less than the job waits
	unlock()
	c.Wait(p).Exits(0, "")
	c.run().Exits(0, "")
	c.to.expect("SELECT * FROM b", "2 2 5")
}

// The ranges of a load share a snapshot, which is therefore open while one of them commits.
func TestRangeWaitsWithoutTheSnapshot(t *testing.T) {
	c := newCopier(t, onPostgres, onPostgres, byCursor+" --commit checkpoint --checkpoint-rows 2",
		"CREATE TABLE t (id int PRIMARY KEY, version int); INSERT INTO t SELECT i, i FROM generate_series(1, 6) i")
	c.only("t", "")
	c.run().Exits(0, "")
	c.from.query("UPDATE t SET version = version + 10")
	other := c.to.session()
	other.run("BEGIN; SELECT FROM t WHERE id = 3 FOR UPDATE")
	p := c.Start("clinkctl", c.arguments("run")...)
	c.to.await("SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'")
	c.from.query("SET lock_timeout = '15s'; LOCK TABLE t")
	other.run("COMMIT")
	c.Wait(p).Exits(0, "")
	c.assertRows()
}

func TestVerifyWaitsWithoutTheSnapshot(t *testing.T) {
	c := newCopier(t, onPostgres, onPostgres, byCursor, "CREATE TABLE b (id int PRIMARY KEY, version int); INSERT INTO b VALUES (1, 1)")
	c.run().Exits(0, "")
	other := c.to.session()
	other.run("BEGIN; LOCK TABLE b")
	p := c.Start("clinkctl", c.arguments("verify --source --json")...)
	c.to.await("SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'")
	c.from.query("SET lock_timeout = '15s'; LOCK TABLE b")
	other.run("COMMIT")
	assertSettled(t, c.Wait(p).Exits(0, ""))
}

func TestMirrorIsAlteredWithoutASnapshot(t *testing.T) {
	c := newCopier(t, onPostgres, onPostgres, mirroring, twoPlainTables)
	c.run().Exits(0, "")
	c.from.query("ALTER TABLE a ADD x int DEFAULT 5 + 0 * random()") // which needs a copy
	reader := c.to.session()
	reader.run("BEGIN; TABLE a")
	p := c.Start("clinkctl", c.arguments("run")...)
	c.to.await("SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'")
	c.from.query("SET lock_timeout = '15s'; ALTER TABLE a ADD y int DEFAULT 6")
	reader.run("COMMIT")
	c.Wait(p).Exits(0, "")
	c.assertFollowed()
}

func TestSnapshotWaitsWithoutLocks(t *testing.T) {
	t.Parallel()
	const isWaiting = "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"
	for name, test := range map[string]struct{ first, source string }{
		"tables": {"ALTER TABLE b ADD x int", "--from-tables * --table {table}"},
		"index":  {"REINDEX TABLE b", "--from-tables * --table {table}"},
		"view":   {"ALTER TABLE b ADD x int", "--from-table ab --table ab"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCopier(t, onPostgres, onPostgres, replacing, twoPlainTables+"; CREATE VIEW ab AS SELECT id, n FROM a UNION ALL SELECT id, n FROM b")
			c.flags = strings.Replace(c.flags, "--from-tables * --table {table}", test.source, 1)
			migrator := c.from.session()
			migrator.run("BEGIN; " + test.first)
			p := c.Start("clinkctl", c.arguments("run")...)
			c.from.await(isWaiting)
			migrator.run("SELECT pg_sleep(1.1); ALTER TABLE a ADD y int; COMMIT") // after the job's only check for a deadlock
			c.Wait(p).Exits(0, "")
		})
	}
	t.Run("lock timeout", func(t *testing.T) {
		c := newCopier(t, onPostgres, onPostgres, replacing, twoPlainTables)
		c.from.session().run("BEGIN; LOCK TABLE b")
		c.Env["SOURCE"] += "&options=-c%20lock_timeout=300ms"
		c.run().Exits(1, "").Says("lock_timeout of 300ms")
	})
}

func TestTablesArePublishedOneByOne(t *testing.T) {
	j := newJob(t, twoPlainTables, toMirror)
	source := side{t: t, kind: onPostgres, pg: j.source}
	migrator := source.session()
	migrator.run("BEGIN; CREATE INDEX ON b (n)")
	p := j.Start("clinkctl", "run", j.file, "--create-slot")
	source.await("SELECT 1 FROM pg_publication_tables WHERE tablename = 'a'")
	migrator.run("ALTER TABLE a ADD y int; ALTER TABLE b DROP CONSTRAINT b_pkey; COMMIT")
	if r := j.Wait(p).Exits(64, "").Says("public.b has no primary key"); strings.Contains(r.Err, "removed a table") {
		t.Errorf("the table was published without its key: %s", r.Err)
	}
	j.source.exec("UPDATE b SET n = 0")
}
