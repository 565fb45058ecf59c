//go:build integration

package changes_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

const (
	allTables   = `tables: "public.*"`
	setIdentity = "set_replica_identity: true"
	following   = "on_schema_change: follow"
)

func (j *job) syncWithoutCopy(flags ...string) {
	j.T.Helper()
	if r := j.sync(flags...); strings.Contains(r.Err, "copying a table again") {
		j.T.Errorf("a table was copied: %s", r.Err)
	}
}

var suggestedSQL = regexp.MustCompile(`(?m)run: (.*;)`)

// execSuggested runs the statements that a message suggests.
func (d database) execSuggested(message string) {
	d.t.Helper()
	found := suggestedSQL.FindAllStringSubmatch(message, -1)
	if found == nil {
		d.t.Fatalf("no statement in: %s", message)
	}
	for _, match := range found {
		d.exec(match[1])
	}
}

// quoted returns the text in backticks that starts with prefix.
func (j *job) quoted(r harness.Result, prefix string) string {
	j.T.Helper()
	_, rest, found := strings.Cut(r.Err, "`"+prefix)
	if !found {
		j.T.Fatalf("no `%s in: %s", prefix, r.Err)
	}
	text, _, _ := strings.Cut(rest, "`")
	return prefix + text
}

func (d database) connect() *pgconn.PgConn {
	conn, err := pgconn.Connect(d.t.Context(), d.url("clink"))
	must(d.t, err)
	d.t.Cleanup(func() { _ = conn.Conn().Close() })
	return conn
}

func (d database) hasVersion(major string) bool {
	return d.value("SELECT current_setting('server_version_num')::int / 10000 >= "+major) == "t"
}

// useReader makes the job connect as a role that can read the existing tables and the log, and owns nothing.
func (j *job) useReader() {
	role := j.source.name
	j.source.exec("CREATE ROLE " + role + " LOGIN REPLICATION PASSWORD 'test-secret'; GRANT SELECT ON ALL TABLES IN SCHEMA public TO " + role)
	j.Env["SOURCE"] = j.source.url(role)
}

// addGenerated adds a column that the server's log lacks.
func (j *job) addGenerated(table string) {
	kind := "STORED"
	if j.source.hasVersion("18") {
		kind = "VIRTUAL"
	}
	j.source.exec("ALTER TABLE " + table + " ADD d int GENERATED ALWAYS AS (n * 2) " + kind)
}

func (j *job) assertFull(want string) {
	j.T.Helper()
	if got := j.source.value("SELECT string_agg(relname, ' ' ORDER BY relname) FROM pg_class WHERE relreplident = 'f'"); got != want {
		j.T.Errorf("the tables with REPLICA IDENTITY FULL are %q, want %q", got, want)
	}
}

func TestJobSetsTheReplicaIdentity(t *testing.T) {
	j := newJob(t, plain+`CREATE TABLE "no;key" (id int); CREATE TABLE p (id int PRIMARY KEY, n int, b text) PARTITION BY RANGE (id);
		CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (10); INSERT INTO p VALUES (1, 0, `+large+`)`, toFiles)
	j.run().Exits(64, "").Says(setIdentity)
	set := []string{"--set", "set_replica_identity=true"}
	j.call("doctor", append(set, "--create-slot")...).Exits(0, "").Prints("the next run executes: ALTER TABLE")
	j.call("position", set...)
	j.assertFull("")
	j.sync(set...)
	j.assertFull("no;key p1")
	j.source.exec(`INSERT INTO "no;key" VALUES (1); UPDATE p SET n = 1`)
	j.sync()

	j.write(allTables, setIdentity, following)
	j.source.exec("CREATE TABLE p2 PARTITION OF p FOR VALUES FROM (10) TO (20); INSERT INTO p VALUES (11, 0, "+large+")",
		"ALTER TABLE u ADD b text; UPDATE u SET b = "+large, "UPDATE u SET n = 2")
	j.sync()
	j.assertFull("no;key p1 p2 u")
}

func TestReplicaIdentityYieldsToTheApplication(t *testing.T) {
	j := newJob(t, "CREATE TABLE k (id int)", toMirror)
	j.write(allTables, setIdentity)
	conn := j.source.connect()
	must(t, conn.Exec(t.Context(), "BEGIN; TABLE k").Close())
	p, reader := j.Start("clinkctl", "run", j.file, "--create-slot", "--wait", "1h"), j.source.connect()
	for !p.Exited() {
		must(t, reader.Exec(t.Context(), "SET lock_timeout = '1s'; TABLE k; COMMIT; SELECT pg_sleep(0.02)").Close())
	}
	j.Wait(p).Exits(5, "").Says("while another transaction is using it")
	must(t, conn.Exec(t.Context(), "UPDATE k SET id = 1; COMMIT").Close())
	j.sync()
}

func TestReplicaIdentityNeedsTheOwner(t *testing.T) {
	j := newJob(t, plain, toFiles)
	j.write(allTables, setIdentity, "on_schema_change: add")
	j.sync()
	j.useReader()
	j.source.exec("ALTER TABLE t ADD b text")
	j.source.execSuggested(j.run().Exits(64, "").Says("tables that the role owns").Err)
	j.sync()
}

func TestReplicaIdentityNeverBreaksUpdates(t *testing.T) {
	j := newJob(t, `CREATE TABLE t (id int PRIMARY KEY, b text); CREATE PUBLICATION other FOR TABLE t (id);
		CREATE TABLE p (id int PRIMARY KEY, b text) PARTITION BY RANGE (id); CREATE TABLE p1 PARTITION OF p DEFAULT;
		CREATE PUBLICATION root FOR TABLE p (id) WITH (publish_via_partition_root)`, toFiles)
	j.write(allTables, setIdentity)
	for _, table := range []string{"t", "p"} {
		j.run("--from-tables", table).Exits(64, "").Says("FULL would make updates")
	}
	j.assertFull("")
	if !j.source.hasVersion("18") {
		return
	}

	j.write(`tables: "v*"`, setIdentity, following)
	j.source.exec("CREATE TABLE v (id int PRIMARY KEY, n int, b text); CREATE TABLE v2 (n int)")
	j.addGenerated("v2")
	j.run().Exits(64, "").Says("FULL would make updates of public.v2 fail")
	j.source.exec("ALTER TABLE v2 REPLICA IDENTITY FULL")
	j.run().Exits(64, "").Says("v2 has REPLICA IDENTITY FULL and a virtual")
	j.source.exec("DROP TABLE v2")
	j.run().Exits(0, "")
	j.addGenerated("v")
	if _, err := j.source.try("UPDATE v SET n = 1"); err == nil {
		t.Error("the server allows the update")
	}
	j.run().Exits(64, "").Says("removed a table from the publication")
	j.source.exec("UPDATE v SET n = 1")
}

func TestIdentityNothingIsNotAMissingKey(t *testing.T) {
	j := newJob(t, plain, toMirror)
	j.source.exec("ALTER TABLE t REPLICA IDENTITY NOTHING")

	refusal := j.run().Exits(64, "").Says("public.t has REPLICA IDENTITY NOTHING").Err
	j.source.execSuggested(refusal)
	j.sync()
}
