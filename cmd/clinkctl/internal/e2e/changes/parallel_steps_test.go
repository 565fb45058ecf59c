//go:build integration

package changes_test

import (
	"bytes"
	"os"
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

		j.run().Exits(0, "")
		j.Env["MIRROR"] = j.mirror.url("clink")
		j.assertEqual()
	})
}

func TestLoadersThatBlockEachOtherGiveWayToOne(t *testing.T) {
	j := newJobInSteps(t, twoSlices, toMirror)
	j.mirror.exec(`CREATE TABLE big (id int PRIMARY KEY);
		CREATE FUNCTION serialize() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NULL; END';
		CREATE TRIGGER serialize AFTER INSERT ON big EXECUTE FUNCTION serialize();
		ALTER TABLE big ENABLE ALWAYS TRIGGER serialize`)

	j.sync("--set", "sinks.0.postgres.lock_timeout=2s")
	j.assertLoaders("0")
}
