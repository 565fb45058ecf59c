//go:build integration && unix

package changes_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// These tests check what a job does to the others who use its PostgreSQL server.

// pooledSessions returns the settings, locks and other state of each of PgBouncer's three sessions.
func pooledSessions(pooled database) (sessions []string) {
	const state = `BEGIN; SELECT concat_ws(' ', current_user,
		(SELECT string_agg(name || '=' || setting, ' ' ORDER BY name) FROM pg_settings WHERE source = 'session' AND name <> 'application_name' OR name LIKE 'tcp%'),
		(SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()),
		(SELECT count(*) FROM pg_prepared_statements), (SELECT count(*) FROM pg_cursors), pg_my_temp_schema())`

	// Each open transaction occupies another session.
	var conns []*pgconn.PgConn
	for range 3 {
		conn := pooled.connect()
		results, err := conn.Exec(pooled.t.Context(), state).ReadAll()
		must(pooled.t, err)
		conns = append(conns, conn)
		sessions = append(sessions, string(results[1].Rows[0][0]))
	}

	for _, conn := range conns {
		must(pooled.t, conn.Exec(pooled.t.Context(), "COMMIT").Close())
		must(pooled.t, conn.Close(pooled.t.Context()))
	}
	return sessions
}

func TestCommandsLeavePooledSessionsAlone(t *testing.T) {
	const mirror = "mirror: true\nsource: {path: env:%s}\nsinks: [{to: env:COPY}]"
	const table = "source: {path: env:SOURCE, table: t}\nsinks: [{to: env:COPY, table: t, create_table: true, %s}]\n"
	jobs := map[string]string{
		"log":     fmt.Sprintf(mirror, "SOURCE"),
		"mirror":  fmt.Sprintf(mirror, "DIRECT"),
		"replace": fmt.Sprintf(table, "mode: replace"),
		"cursor":  fmt.Sprintf(table, "mode: upsert, primary_key: id") + "cursor: id\nlag: 0s",
	}
	commands := []string{"plan", "doctor", "preview", "preview --for-table t", "run", "run", "status", "history", "position", "verify", "verify --source",
		"resume", "gc --yes", "forget --keep-last 1", "position --drop-slot --yes"}

	t.Parallel()
	for name, text := range jobs {
		t.Run(name, func(t *testing.T) {
			j := newJob(t, plain, toMirror)
			pooler := os.Getenv("CLINKCTL_TEST_PGBOUNCER")
			if pooler == "" {
				t.Skip("needs scripts/services/pgbouncer")
			}
			source, mirror := database{t, pooler, j.source.name}, database{t, pooler, j.mirror.name}
			j.Env["DIRECT"] = j.Env["SOURCE"]
			j.Env["SOURCE"] = source.url("clink")
			j.Env["COPY"] = mirror.url("clink")
			j.WriteFile("shop.yaml", text)

			sessions := func() []string { return append(pooledSessions(source), pooledSessions(mirror)...) }
			before := sessions()
			for _, command := range commands { // those that do not apply to the job fail, and must be harmless too
				words := strings.Fields(command)
				j.call(words[0], words[1:]...)
			}
			if after := sessions(); !slices.Equal(after, before) {
				t.Errorf("the sessions have changed from %q to %q", before, after)
			}

			if name == "log" { // which needs the server's own address
				j.Env["SOURCE"] = j.Env["DIRECT"]
				j.call("run").Exits(0, "")
			}
			if rows := j.mirror.value("SELECT count(*) FROM t"); rows != "5" {
				t.Errorf("the destination has %s rows", rows)
			}
		})
	}
}

// Some proxies announce process IDs of their own, like a pooler, but pass replication connections on.
func TestChangeCaptureWithoutADirectSession(t *testing.T) {
	j := newJob(t, plain+"CREATE FUNCTION public.pg_backend_pid() RETURNS int RETURN 0", toMirror)
	j.source.exec("ALTER DATABASE " + j.source.name + " SET search_path = public, pg_catalog")
	j.Env["SOURCE"] += "&options=-c%20default_transaction_read_only=on"
	j.run().Exits(0, "")

	other := side{t: t, kind: onPostgres, pg: j.source}.session()
	other.run("SELECT pg_advisory_lock(hashtext('clinkctl slot'), hashtext('" + j.slots() + "'))")
	j.run().Exits(5, "").Says("another process")
	other.run("UPDATE t SET n = 0; SELECT pg_advisory_unlock_all()")
	j.sync()

	j.call("position", "--drop-slot", "--yes").Exits(0, "")
	if slots := j.slots(); slots != "" {
		t.Errorf("the slot %s remains", slots)
	}
}

func TestRunFreesTheLogThatItHasCommitted(t *testing.T) {
	t.Parallel()
	j := newJobOn(t, newServer(t).host, plain, toMirror)
	j.run().Exits(0, "")

	for range 2 {
		for range 3 {
			j.source.exec("UPDATE t SET n = n + 1", "SELECT pg_switch_wal()", "CHECKPOINT")
		}
		j.run().Exits(0, "")
		if kept := j.source.value("SELECT (pg_current_wal_lsn() - restart_lsn)::int8 >> 20 FROM pg_replication_slots"); kept != "0" {
			t.Errorf("the slot retains %s MiB", kept)
		}
	}
	j.assertEqual()
}

func TestFirstCopyWithinAConnectionLimit(t *testing.T) {
	t.Parallel()
	j := newRemoteJob(t, onPostgres)
	for i := range 8 {
		j.from.query(fmt.Sprintf("CREATE TABLE t%d AS SELECT 1 AS id; ALTER TABLE t%[1]d ADD PRIMARY KEY (id)", i))
	}
	role := j.to.pg.name
	j.to.query("CREATE ROLE " + role + " LOGIN PASSWORD 'test-secret' CONNECTION LIMIT 5; GRANT CREATE ON SCHEMA public TO " + role)
	j.Env["COPY"] = j.to.pg.url(role)

	j.run(asMirror).Exits(0, "")
	j.to.expect("SELECT id FROM t7", "1")

	// Requests share the connections that the server has allowed.
	j.to.awaitNoJobSession()
	j.to.query("ALTER ROLE " + role + " CONNECTION LIMIT 2")
	j.Wait(j.Start("clinkctl", strings.Fields("run --from env:SOURCE --from-tables t* --to env:COPY --table x_{table} --create-table --mode replace")...)).Exits(0, "")
	j.to.expect("SELECT id FROM x_t7", "1")
}

func TestConcurrentIndexBuildYieldsOnlyWithAQueue(t *testing.T) {
	c, p, finish := slowExport(t, onPostgres, strings.Fields("--from-tables a,slow --to env:COPY --table {table} --create-table --mode replace --set yield_after=200ms")...)
	built := c.from.session().start("CREATE INDEX CONCURRENTLY ON b (n)")
	awaitLog(t, p, "waits for this command to release table public.b")
	c.from.await("SELECT FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'CREATE INDEX%' AND now() - query_start > '2s' AND wait_event = 'virtualxid'")

	// The table's writers would queue behind this migration, which waits for the build.
	c.from.query("ALTER TABLE b ADD x int")
	built()
	finish()
	c.Wait(p).Exits(0, "").Says("all other statements on that table wait behind it")
}
