//go:build integration

package changes_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/compat"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

// commitRequest is how a COMMIT statement starts in PostgreSQL's protocol.
const commitRequest = "Q\x00\x00\x00\x0bCOMMIT"

// TestUpgrade continues the capture jobs of the released binaries, into a mirror and files.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	harness.EachReleaseSince(t, harness.Version030, harness.Slim, func(t *testing.T, release harness.Release) {
		mark := commitRecordText(release)

		t.Run("committed", func(t *testing.T) { // only the commit record has the position
			j := newReleasedJob(t, release)
			j.Wait(j.startRelease()).Exits(0, "")
			j.LoseState()
			j.requireContinued()
		})
		t.Run("undecided", func(t *testing.T) {
			j := newReleasedJob(t, release)
			j.killReleaseAt(mark)
			j.requireUnfinished(1)
			j.requireContinued()
		})
		t.Run("decided", func(t *testing.T) { // the spools are replayed
			j := newReleasedJob(t, release)
			j.killReleaseAt(mark, commitRequest, commitRequest)
			j.requireUnfinished(2)
			j.call("resume").Exits(0, "")
			j.assertEqual()
			j.requireContinued()
		})
		t.Run("DDL", func(t *testing.T) { // only the stored description of the table shows the rewrite
			j := newReleasedJob(t, release)
			j.source.exec("ALTER TABLE t ALTER n TYPE int USING n * 2")
			j.repair(4, "column n was altered")
		})
		t.Run("output", func(t *testing.T) {
			j := newReleasedJob(t, release)
			flags := []string{"--json", "--metrics-file", j.Path("metrics")}
			old := j.Wait(j.startRelease(flags...)).Exits(0, "")
			want := j.monitoredNames(old)
			j.source.exec("UPDATE u SET n = 9")
			got := j.monitoredNames(j.run(flags...).Exits(0, ""))
			if !want[".results.log.slot"] || !want["clinkctl_log_retained_bytes"] {
				t.Fatalf("the release does not report its slot: %v", want)
			}
			for name := range want {
				if !got[name] {
					t.Errorf("%s is no longer reported", name)
				}
			}
		})
	})
}

// releasedJob is a job whose tables a release has copied. Its mirror is behind a proxy.
type releasedJob struct {
	*job
	release harness.Release
	proxy   *tcpproxy.Proxy
	slot    string
}

// newReleasedJob returns a job with changes of every kind waiting in its slot.
func newReleasedJob(t *testing.T, release harness.Release) *releasedJob {
	j := &releasedJob{job: newJob(t, plain, toMirror, toFiles), release: release}
	j.proxy = tcpproxy.Start(t, "127.0.0.1:0", j.mirror.host)
	j.Env["MIRROR"] = database{t, j.proxy.Addr, j.mirror.name}.url("clink")
	j.Wait(j.startRelease()).Exits(0, "")
	j.slot = j.slots()
	j.source.exec("INSERT INTO t VALUES (6, 6); UPDATE t SET id = 7 WHERE id = 1; DELETE FROM t WHERE id = 2; UPDATE u SET n = 2")
	return j
}

func (j *releasedJob) startRelease(flags ...string) (p *harness.Process) {
	j.Using(j.release, func() { p = j.Start("clinkctl", append([]string{"run", j.file, "--create-slot"}, flags...)...) })
	return p
}

// commitRecordText returns a part of the request with which a release stores a commit record.
// Releases before 0.6.0 send the record in hexadecimal.
func commitRecordText(release harness.Release) string {
	const text = `"journal"`
	if slices.Contains(compat.Since(harness.Version060), release.Commit) {
		return text
	}
	return hex.EncodeToString([]byte(text))
}

// killAt starts a command, and kills it at the last of a sequence of requests, which the proxy drops.
func (j *job) killAt(proxy *tcpproxy.Proxy, requests []string, start func() *harness.Process) harness.Result {
	j.T.Helper()
	var seen atomic.Int32
	victim := make(chan *harness.Process, 1)
	proxy.Intercept(func(request []byte) tcpproxy.Action {
		n := seen.Load()
		matches := int(n) < len(requests) && bytes.Contains(request, []byte(requests[n]))
		isLast := matches && seen.CompareAndSwap(n, n+1) && int(n+1) == len(requests)
		if !isLast {
			return tcpproxy.Forward
		}
		_ = (<-victim).Cmd.Process.Kill() // the exit code shows a failure
		return tcpproxy.DropRequest
	})
	p := start()
	victim <- p
	return j.Wait(p).Exits(-1, "")
}

// killReleaseAt kills a run at the last of a sequence of requests, which the mirror does not receive.
func (j *releasedJob) killReleaseAt(requests ...string) {
	j.T.Helper()
	j.killAt(j.proxy, requests, func() *harness.Process { return j.startRelease() })
	harness.Eventually(j.T, func() (bool, string) {
		sessions := j.source.value("SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()")
		return sessions == "0", "the killed run is still connected to the source"
	})
}

// requireUnfinished checks the number of commit records, and that the mirror lacks the changes.
func (j *releasedJob) requireUnfinished(marks int) {
	j.T.Helper()
	if n := j.mirror.value("SELECT n FROM u"); n != "1" {
		j.T.Fatalf("the mirror has the value %s of the interrupted run", n)
	}
	got := j.mirror.exec(`SELECT name FROM clinkctl_metadata WHERE name LIKE '%/key-%' AND position('"journal"' IN data) > 0`)
	if len(got) != marks {
		j.T.Fatalf("the mirror has the commit records %v, want %d", got, marks)
	}
}

// requireContinued checks that this build reads on in the release's slot, and copies no table again.
func (j *releasedJob) requireContinued() {
	j.T.Helper()
	j.source.exec("DELETE FROM t WHERE id = 6; INSERT INTO u VALUES (2, 2)")
	j.sync()
	if slots := j.slots(); slots != j.slot {
		j.T.Errorf("got the slots %q, want %q", slots, j.slot)
	}
	for _, table := range []string{"t", "u"} {
		copies := 0
		for _, change := range j.readRows(j.Path("lake/" + table)) {
			if string(change["__row_kind"]) == `"truncate"` {
				copies++
			}
		}
		if copies > 1 {
			j.T.Errorf("the table %s was copied %d times", table, copies)
		}
	}
}

// monitoredNames returns the paths in a run's JSON result and the names in its metrics file.
func (j *releasedJob) monitoredNames(r harness.Result) map[string]bool {
	j.T.Helper()
	names := map[string]bool{}
	var visit func(path string, value any)
	visit = func(path string, value any) {
		names[path] = true
		switch value := value.(type) {
		case map[string]any:
			for key, field := range value {
				visit(path+"."+key, field)
			}
		case []any:
			for _, element := range value {
				visit(path, element)
			}
		}
	}
	var result any
	must(j.T, json.Unmarshal([]byte(r.Out), &result))
	visit("", result)
	for line := range strings.Lines(j.ReadFile("metrics")) {
		if name, _, isSample := strings.Cut(line, "{"); isSample {
			names[name] = true
		}
	}
	j.WriteFile("metrics", "") // a run keeps the samples of earlier ones
	return names
}

// TestBinlogUpgrade continues from the binary log positions and table descriptions of the released binaries.
func TestBinlogUpgrade(t *testing.T) {
	t.Parallel()
	harness.EachReleaseSince(t, harness.Version040, harness.Slim, func(t *testing.T, release harness.Release) {
		// newJob returns a job whose tables the release has copied, and whose changes it has read once.
		newJob := func(t *testing.T) *job {
			j := newBinlogJob(t, twoTables, toMirror, toFiles)
			j.Using(release, func() {
				j.Wait(j.Start("clinkctl", "run", j.file)).Exits(0, "")
				j.change("UPDATE t SET n = n + 10")
				j.Wait(j.Start("clinkctl", "run", j.file)).Exits(0, "")
			})
			return j
		}
		t.Run("committed", func(t *testing.T) { // only the commit record has the position
			j := newJob(t)
			j.LoseState()
			j.night(everyChange)
			j.assertEqual()
		})
		t.Run("resync", func(t *testing.T) { // the copy's rows must sort after the release's changes
			j := newJob(t)
			j.change("SET sql_log_bin = 0; UPDATE t SET n = 0; SET sql_log_bin = 1")
			j.sync("--resync", "t")
		})
		t.Run("DDL", func(t *testing.T) {
			j := newJob(t)
			j.writeAll(following)
			j.night("ALTER TABLE t MODIFY n text; UPDATE u SET n = 2", "t")
		})
	})
}

// Only the column origins that the release stored show a migration that keeps names and types.
func TestCursorUpgrade(t *testing.T) {
	t.Parallel()
	harness.EachReleaseSince(t, harness.Version040, harness.Slim, func(t *testing.T, release harness.Release) {
		c := newCopier(t, onPostgres, onPostgres, byCursor, versioned)
		c.Using(release, func() { c.Wait(c.Start("clinkctl", c.arguments("run")...)).Exits(0, "") })
		c.LoseState()
		c.run().Exits(0, "").Prints("up to date")
		c.from.query("ALTER TABLE t ALTER zip TYPE int USING zip + 1")
		c.run().Exits(0, "")
		c.assertFollowed()
	})
}

func TestUpgradeWithAPostponedTable(t *testing.T) {
	t.Parallel()
	harness.EachReleaseSince(t, harness.Version050, harness.Slim, func(t *testing.T, release harness.Release) {
		j := newReleasedJob(t, release)
		j.write(`tables: "public.*"`, following, "on_table_error: postpone")
		j.mirror.exec("ALTER TABLE u ADD CONSTRAINT small CHECK (n < 2)")
		j.Wait(j.startRelease()).Exits(4, "").Says("postponed")

		j.LoseState()
		j.mirror.exec("ALTER TABLE u DROP CONSTRAINT small")
		j.sync().Says("it was postponed")
	})
}

// The spool of a copy has its rows in the server's binary form.
func TestUpgradeDuringACopy(t *testing.T) {
	t.Parallel()
	harness.EachReleaseSince(t, harness.Version050, harness.Slim, func(t *testing.T, release harness.Release) {
		j := newReleasedJob(t, release)
		j.reading = []string{"--set", "sinks.0.ndjson.timestamp_format=standard"} // as in the release's files
		j.source.exec("CREATE TABLE v (id int PRIMARY KEY, at timestamptz, price numeric(5, 2)); INSERT INTO v VALUES (1, now(), 1.5)")
		j.killReleaseAt(commitRecordText(release), commitRequest, commitRequest)

		j.requireUnfinished(2)
		j.shell("grep -rq bulk_types "+j.Path("state")).Exits(0, "")
		j.requireContinued()
	})
}

// The release did not note that its own changes had left a mirror empty.
func TestUpgradeWithAnEmptyMirror(t *testing.T) {
	t.Parallel()
	harness.OnlyRelease(t, harness.Version050, harness.Slim, func(t *testing.T, release harness.Release) {
		j := newReleasedJob(t, release)
		j.source.exec("DELETE FROM u")
		j.Wait(j.startRelease()).Exits(0, "")
		j.requireContinued()
	})
}
