//go:build integration

package changes_test

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

// newJobInSteps returns a job that copies eight pages at a time.
func newJobInSteps(t *testing.T, schema string, sinks ...string) *job {
	j := newJob(t, schema, sinks...)
	j.write(`tables: "public.*"`, "mirror: true", "step_bytes: 64KiB")
	return j
}

func stepsOf(r harness.Result) int { return strings.Count(r.Err, "committed a step") + 1 }

// jsonbMirror is a mirror that refuses a row of pausingRows.
const jsonbMirror = "CREATE TABLE big (id int PRIMARY KEY, doc jsonb)"

// pausingRows fills the table big, with a row in the middle at which its copy to a jsonb column pauses.
const pausingRows = `INSERT INTO big (id, doc) SELECT i, CASE i WHEN 3000 THEN json '"\u0000"' END FROM generate_series(1, 6000) i;`

// runUntilPause leaves the copy of a table with pausingRows half done, and lets the next run continue it.
func (j *job) runUntilPause() {
	j.T.Helper()
	j.run().Exits(4, "").Says("copy is paused")
	j.source.exec("DELETE FROM big WHERE id = 3000")
}

// finishCopy runs the job, which must not start a copy over.
func (j *job) finishCopy() {
	j.T.Helper()
	if r := j.sync(); strings.Contains(r.Err, "again, because") {
		j.T.Errorf("the copy has started over: %s", r.Err)
	}
}

func TestStepsReadMovedRowsAgain(t *testing.T) {
	j := newJobInSteps(t, `CREATE TABLE big (id int, tag text DEFAULT 'a"\{', doc json, price money DEFAULT 1.5, body text, PRIMARY KEY (tag, id));
		ALTER TABLE big ALTER body SET STORAGE EXTERNAL;`+pausingRows+`
		INSERT INTO big (id, body) SELECT i, CASE WHEN i < 7005 THEN repeat(i::text, 700) END FROM generate_series(7001, 7500) i`, toMirror, toMySQL)
	j.mirror.exec("CREATE TABLE big (id int, tag text, doc jsonb, price money, body text, PRIMARY KEY (tag, id))")
	j.runUntilPause()

	// A slot that another test is creating holds back VACUUM in every database.
	j.source.exec("DELETE FROM big WHERE id < 100")
	harness.Eventually(t, func() (bool, string) {
		j.source.exec("VACUUM (INDEX_CLEANUP ON) big")
		dead := j.source.value("SELECT n_dead_tup FROM pg_stat_user_tables WHERE relname = 'big'")
		return dead == "0", "dead rows remain: " + dead
	})

	// The updated rows move to a page that is copied already.
	j.source.exec("UPDATE big SET price = 2 WHERE id IN (7001, 7002); UPDATE big SET id = -id WHERE id IN (7002, 7003, 7004, 100)")
	if moved := j.source.value("SELECT count(*) FROM big WHERE body IS NOT NULL AND ctid < '(2,0)'"); moved == "0" {
		t.Fatal("no row has moved")
	}
	j.finishCopy()
}

func TestStepsSurviveARowThatIsReadAheadOfItsWindow(t *testing.T) {
	j := newJobInSteps(t, `CREATE TABLE big (id int PRIMARY KEY, doc json, u int UNIQUE, body text);
		ALTER TABLE big ALTER body SET STORAGE EXTERNAL; INSERT INTO big VALUES (-1, NULL, 1, ''), (-2, NULL, 2, repeat('x', 3000));`+pausingRows, toMirror)
	j.mirror.exec(jsonbMirror)
	j.runUntilPause()
	j.mirror.exec("CREATE UNIQUE INDEX ON big (u)")

	fillsStep := "UPDATE big SET doc = '1' WHERE id > 3000"
	j.source.exec("UPDATE big SET doc = '1' WHERE id = -2", fillsStep, "DELETE FROM big WHERE id = -1; UPDATE big SET u = 1 WHERE id = -2")
	j.run().Exits(4, "").Says("duplicate key", "copy is paused")
	j.finishCopy()
}

func TestStepsFollowPartitionsAndRewrites(t *testing.T) {
	j := newJobInSteps(t, `CREATE TABLE big (id int PRIMARY KEY, doc json) PARTITION BY RANGE (id);
		CREATE TABLE small PARTITION OF big FOR VALUES FROM (0) TO (100);
		CREATE TABLE large PARTITION OF big FOR VALUES FROM (100) TO (10000);`+pausingRows, toMirror)
	j.mirror.exec(jsonbMirror)
	attach := func(from int) string {
		return fmt.Sprintf(`CREATE TABLE p%[1]d (LIKE big); INSERT INTO p%[1]d SELECT generate_series(%[1]d, %[1]d + 2999);
			ALTER TABLE big ATTACH PARTITION p%[1]d FOR VALUES FROM (%[1]d) TO (%[1]d + 10000)`, from)
	}
	j.runUntilPause()

	j.source.exec("DELETE FROM big WHERE id BETWEEN 200 AND 500", "VACUUM FULL large", attach(10000), "UPDATE big SET id = 19000 WHERE id = 1")
	j.finishCopy()

	j.source.exec(attach(20000))
	if r := j.sync(); stepsOf(r) != 2 || !strings.Contains(r.Out, "3000 rows") {
		t.Errorf("want two steps for only the new partition: %s%s", r.Out, r.Err)
	}
}

func TestSweepComparesKeysOfAllTypes(t *testing.T) {
	j := newJobInSteps(t, `CREATE TABLE big (id int, u uuid, s varchar(9), c char(5), b bytea, n numeric(9,2), d date, ts timestamp, tz timestamptz,
			PRIMARY KEY (tz, id, u, s, c, b, n, d, ts));
		INSERT INTO big SELECT i, md5(i::text)::uuid, (ARRAY['', 'NULL', 'é"\ '])[i % 3 + 1], 'x', int4send(i), i / 4.0, date '2020-01-01' + i,
			now(), now() + i * interval '1.5 s' FROM generate_series(1, 800) i`, toMirror)
	j.source.exec("ALTER DATABASE " + j.source.name + " SET timezone = 'Asia/Kolkata'")
	j.sync()

	// The rows are the deletes of the sweep, and those of the slices. A key that is wrongly deleted adds one.
	j.source.exec("DELETE FROM big WHERE id % 8 = 0; ALTER TABLE big ADD flag bool NOT NULL DEFAULT random() < 2")
	if r := j.sync(); stepsOf(r) < 5 || !strings.Contains(r.Out, " 800 rows") {
		t.Errorf("want a sweep that deletes 100 rows: %s%s", r.Out, r.Err)
	}
}

func TestResyncSweepsATableThatNoJobHasWritten(t *testing.T) {
	const table = "CREATE TABLE big (id int PRIMARY KEY); INSERT INTO big SELECT generate_series"
	j := newJobInSteps(t, table+"(1, 2000)", toMirror)
	j.mirror.exec(table + "(-4, 10)")
	j.sync("--resync", "*").Prints("2005 rows")
}

func TestCompressedValuesCountTowardAStep(t *testing.T) {
	j := newJob(t, `CREATE TABLE big (id int PRIMARY KEY, body text); INSERT INTO big SELECT i, repeat('x', 3000) FROM generate_series(1, 1000) i`, toMirror)
	j.write(`tables: "public.*"`, "commit: checkpoint", "step_bytes: 64KiB")
	if r := j.sync(); stepsOf(r) < 8 {
		t.Errorf("3 MB in about ten pages took %d steps", stepsOf(r))
	}
}

func TestPlanNamesTablesThatAreCopiedWhole(t *testing.T) {
	const linked = `CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child (id int PRIMARY KEY REFERENCES parent);`
	j := newJobInSteps(t, linked+`INSERT INTO parent SELECT generate_series(1, 3000); INSERT INTO child VALUES (3000);
		CREATE TABLE keyless AS TABLE parent; ALTER TABLE keyless REPLICA IDENTITY FULL;
		CREATE TABLE big (id int PRIMARY KEY, n int); INSERT INTO big SELECT id, id FROM parent`, toMirror)
	j.mirror.exec(linked)

	planned := j.call("plan", "--summary").Exits(0, "").Out
	for _, want := range []string{"in about 2 steps", "in one step, because it has no key", "in one step, because a foreign key"} {
		if !strings.Contains(planned, want) {
			t.Errorf("the plan lacks %q: %s", want, planned)
		}
	}
	j.sync()

	j.mirror.exec("CREATE UNIQUE INDEX ON big (n)")
	j.sync("--resync", "public.big").Says("an empty mirror would be filled in steps")
	j.mirror.exec("TRUNCATE big")
	if r := j.sync("--resync", "public.big"); stepsOf(r) != 2 {
		t.Errorf("the empty mirror took %d steps", stepsOf(r))
	}
}

func TestNewForeignKeyStopsAnUnfinishedCopy(t *testing.T) {
	j := newJobInSteps(t, `CREATE TABLE big (id int PRIMARY KEY, doc json);`+pausingRows, toMirror)
	j.mirror.exec(jsonbMirror)
	j.runUntilPause()

	j.mirror.exec("CREATE TABLE notes (id int REFERENCES big)")
	j.run().Exits(64, "").Says("Drop that key until")
	j.mirror.exec("DROP TABLE notes")
	j.finishCopy()
}

func TestResumedStepLeavesTheJobIncomplete(t *testing.T) {
	j := newJobInSteps(t, `CREATE TABLE big (id int PRIMARY KEY); INSERT INTO big SELECT generate_series(1, 3000)`, toMirror)
	proxy := tcpproxy.Start(t, "127.0.0.1:0", j.mirror.host)
	j.Env["MIRROR"] = database{t, proxy.Addr, j.mirror.name}.url("clink")

	// Stop the command while it loads its first step.
	victim := make(chan *harness.Process, 1)
	stop := sync.OnceFunc(func() { _ = (<-victim).Cmd.Process.Kill() })
	proxy.Intercept(func(request []byte) tcpproxy.Action {
		if bytes.Contains(request, []byte("FROM STDIN")) {
			stop()
		}
		return tcpproxy.Forward
	})
	p := j.Start("clinkctl", "run", j.file)
	victim <- p
	j.Wait(p).Exits(-1, "")

	j.shell("clinkctl resume").Exits(0, "").Prints("% complete")
	j.sync("--wait", "1m")
}

func TestLockedMirrorKeepsItsUnfinishedCopy(t *testing.T) {
	j := newJobInSteps(t, `CREATE TABLE other (id int PRIMARY KEY); CREATE TABLE big (id int PRIMARY KEY, doc json);`+pausingRows, toMirror)
	j.mirror.exec(jsonbMirror)
	j.runUntilPause()
	if r := j.call("verify", "--source").Exits(4, ""); !strings.Contains(r.Out, "% complete") {
		t.Errorf("verify does not report the copy: %s", r.Out)
	}

	conn, err := pgconn.Connect(t.Context(), j.mirror.url("clink"))
	must(t, err)
	_, err = conn.Exec(t.Context(), "BEGIN; LOCK big IN SHARE MODE").ReadAll()
	must(t, err)
	j.run("--set", "sinks.0.postgres.lock_timeout=200ms").Exits(5, "")
	must(t, conn.Close(t.Context()))

	j.finishCopy()
}

func TestBacklogIsCaughtUpBesideNewTablesAndPartitions(t *testing.T) {
	j := newJob(t, `CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE p1 PARTITION OF t FOR VALUES IN (1, 2, 3)`, toMirror, toFiles)
	j.sync()

	j.source.exec("INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2)", "CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1)",
		"CREATE TABLE p2 PARTITION OF t FOR VALUES IN (4)", "UPDATE t SET id = 4 WHERE id = 1")
	if r := j.sync("--step-bytes", "1"); stepsOf(r) < 3 {
		t.Errorf("three transactions took %d steps", stepsOf(r))
	}
}
