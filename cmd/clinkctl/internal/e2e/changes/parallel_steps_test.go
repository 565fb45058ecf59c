//go:build integration

package changes_test

import (
	"bytes"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

// twoSlices creates a table of 14 pages. Its first slice is always loaded on one connection.
const twoSlices = `CREATE TABLE big (id int PRIMARY KEY); INSERT INTO big SELECT generate_series(1, 3000)`

// assertLoaders checks how many transactions have committed at the mirror besides the runs' own.
func (j *job) assertLoaders(want string) {
	j.T.Helper()
	got := j.mirror.value("SELECT coalesce(max(encode(data, 'escape')), '0') FROM clinkctl_metadata WHERE name = 'upsert/loaders'")
	if got != want {
		j.T.Errorf("%s loaders have committed, want %s", got, want)
	}
}

func TestSlicesAreReadAndLoadedInParallel(t *testing.T) {
	j := newJobInSteps(t, twoSlices, toMirror)
	proxy := tcpproxy.Start(t, "127.0.0.1:0", j.source.host)
	j.Env["SOURCE"] = database{t, proxy.Addr, j.source.name}.url("clink")

	var parts atomic.Int32
	proxy.Intercept(func(request []byte) tcpproxy.Action {
		isPart := bytes.Count(request, []byte("ctid >= '")) == 2 // the bounds of a slice, and of a part of it
		if isPart && !bytes.Contains(request, []byte("LIMIT 0")) {
			parts.Add(1)
		}
		return tcpproxy.Forward
	})

	j.sync("--subtasks", "3")
	j.assertLoaders("2")
	if parts.Load() != 6 {
		t.Errorf("two slices were read with %d queries", parts.Load())
	}
}

// Of three connections, one must stay free for the commit decision.
func TestSlicesUseTheConnectionsThatAreAllowed(t *testing.T) {
	t.Parallel()
	t.Run("pooler", func(t *testing.T) {
		j := newJobInSteps(t, twoSlices, toMirror)
		pooler := os.Getenv("CLINKCTL_TEST_PGBOUNCER")
		if pooler == "" {
			t.Skip("needs scripts/services/pgbouncer")
		}
		j.Env["MIRROR"] = database{t, pooler, j.mirror.name}.url("clink")

		j.sync()
	})

	t.Run("role", func(t *testing.T) {
		j := newJobInSteps(t, twoSlices, toMirror)
		role := j.mirror.name
		j.mirror.exec("CREATE ROLE " + role + " LOGIN PASSWORD 'test-secret' CONNECTION LIMIT 3; GRANT CREATE ON SCHEMA public TO " + role)
		j.Env["MIRROR"] = j.mirror.url(role)

		j.run().Exits(0, "").Says("use fewer subtasks")
		j.Env["MIRROR"] = j.mirror.url("clink")
		j.assertEqual()
	})
}

// serializingTrigger lets only one transaction at a time write to big.
const serializingTrigger = `CREATE FUNCTION serialize() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NULL; END';
	CREATE TRIGGER serialize AFTER INSERT ON big EXECUTE FUNCTION serialize();
	ALTER TABLE big ENABLE ALWAYS TRIGGER serialize`

// The command must also go on to the step after the one that was blocked.
func TestLoadersThatBlockEachOtherGiveWayToOne(t *testing.T) {
	j := newJobInSteps(t, twoSlices+"; INSERT INTO big SELECT generate_series(3001, 4000)", toMirror)
	j.mirror.exec("CREATE TABLE big (id int PRIMARY KEY)", serializingTrigger)

	j.sync("--set", "sinks.0.postgres.lock_timeout=2s").Says("repeated on one connection")
	j.assertLoaders("0")
}

func TestNewIndexWaitsForAllLoaders(t *testing.T)       { indexWaitsForAllLoaders(t, onPostgres) }
func TestBinlogNewIndexWaitsForAllLoaders(t *testing.T) { indexWaitsForAllLoaders(t, onMariaDB) }

// A lock holds up the step's changes until CREATE INDEX has queued behind them.
func indexWaitsForAllLoaders(t *testing.T, kind string) {
	const table = "CREATE TABLE big (id int PRIMARY KEY, doc json);"
	var j *job
	var mirror side
	if kind == onPostgres {
		j = newJobInSteps(t, table+pausingRows, toMirror)
		mirror = side{t: t, kind: kind, pg: j.mirror}
	} else { // only the PostgreSQL mirror pauses the copy
		j = newJobInSteps(t, table+pausingRows, toMirror, toMySQL)
		mirror = side{t: t, kind: kind, mysql: j.mysql, url: j.Env["MYSQL"]}
	}
	j.mirror.exec(jsonbMirror)
	j.runUntilPause()
	j.source.exec("DELETE FROM big WHERE id = 1")

	// In PostgreSQL, a row lock would also hold up the snapshot, since the source is on the same server.
	j.mirror.exec(strings.Replace(serializingTrigger, "INSERT", "DELETE", 1))
	reader, analyst := mirror.session(), mirror.session()
	reader.run("BEGIN")
	reader.run(mirror.choose("SELECT pg_advisory_xact_lock(1)", "SELECT id FROM big WHERE id = 1 FOR UPDATE"))
	p := j.Start("clinkctl", "run", j.file)
	const waiting = "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event = "
	mirror.awaitSession(waiting+"'advisory'", "[Uu]pdating")

	indexed := make(chan error, 1)
	go func() { indexed <- analyst.exec("CREATE INDEX again ON big (id)") }()
	mirror.awaitSession(waiting+"'relation'", "Waiting for table metadata lock")
	reader.run("ROLLBACK")

	assertSilentOn(t, j.Wait(p).Exits(0, ""), "repeated on one connection")
	must(t, <-indexed)
	j.assertEqual()
}
