//go:build integration

package changes_test

import (
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

// Every use of a SQL server obeys these laws, whichever end of the job it is.

func TestPostgresNetworkLaws(t *testing.T) { networkLaws(t, onPostgres) }
func TestBinlogNetworkLaws(t *testing.T)   { networkLaws(t, onMariaDB) }

func networkLaws(t *testing.T, kind string) {
	t.Parallel()
	run := func(name string, law func(*remoteJob)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			law(newRemoteJob(t, kind))
		})
	}

	for name, use := range serverUses {
		run("lost host/"+name, func(j *remoteJob) { faultLeavesNothing(j, use, tcpproxy.LostHost) })
		run("silence/"+name, func(j *remoteJob) { faultLeavesNothing(j, use, tcpproxy.Silence) })
	}
	run("lost host/large result", lostHostEndsALargeResult)
	run("suspended", suspendedJobReleasesItsLocks)
	run("idle snapshot", idleSnapshotIsKept)
	run("stalled sink", stalledSinkKeepsTheSnapshot)
	run("stalled source", stalledSourceKeepsTheLoad)
	run("long query", longQueryIsNotSilence)
	run("long load", longLoadIsNotSilence)
	run("latency", latencyAddsNoConnections)
}

const (
	networkTimeout = 6 * time.Second
	// longPause outlasts every limit that follows from networkTimeout.
	longPause = 2 * networkTimeout

	asMirror = "--mirror"
	asAppend = "--from-table wide --table wide --create-table --key k"
)

// serverUse is a kind of job, and the end of it whose network fails.
type serverUse struct {
	flags      string
	atSource   bool
	hasBacklog bool // the rows come from the log
}

var serverUses = map[string]serverUse{
	"snapshot": {flags: asAppend, atSource: true},
	"copy":     {flags: asMirror, atSource: true},
	"log":      {flags: asMirror, atSource: true, hasBacklog: true},
	"append":   {flags: asAppend},
	"mirror":   {flags: asMirror},
}

// remoteJob has two databases, whose URLs have a short network_timeout.
type remoteJob struct {
	*harness.Workspace
	from, to side
}

func newRemoteJob(t *testing.T, kind string) *remoteJob {
	j := &remoteJob{Workspace: harness.NewWorkspace(t), from: newSide(t, kind), to: newSide(t, kind)}
	params := j.from.choose("&", "?ssl-mode=DISABLED&") + "network_timeout=" + networkTimeout.String()
	j.Env["SOURCE"] = j.from.url + params
	j.Env["COPY"] = j.to.url + params
	j.from.query("CREATE TABLE wide (id int PRIMARY KEY, payload text)")
	return j
}

// proxy puts one in front of the URL in a variable.
func (j *remoteJob) proxy(variable string) *tcpproxy.Proxy {
	address, err := url.Parse(j.Env[variable])
	must(j.T, err)

	proxy := tcpproxy.Start(j.T, "127.0.0.1:0", address.Host)
	address.Host = proxy.Addr
	j.Env[variable] = address.String()
	return proxy
}

// fill inserts rows of 10 kB.
func (j *remoteJob) fill(rows int) {
	values := make([]string, rows)
	for i := range values {
		values[i] = fmt.Sprintf("(%d, repeat('x', 10000))", i)
	}
	j.from.query("INSERT INTO wide VALUES " + strings.Join(values, ", "))
}

func (j *remoteJob) start(flags string) *harness.Process {
	return j.Start("clinkctl", strings.Fields("run --name shop --from env:SOURCE --to env:COPY "+flags)...)
}

func (j *remoteJob) run(flags string) harness.Result { return j.Wait(j.start(flags)) }

// jobSessions describes the sessions in the database other than the test's own.
func (s side) jobSessions() []string {
	if s.kind == onPostgres {
		return s.query("SELECT state, query FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'clinkctl'")
	}

	name := s.query("SELECT DATABASE()")[0]
	return slices.DeleteFunc(s.query("SHOW PROCESSLIST"), func(line string) bool {
		return !strings.Contains(line, " "+name+" ") || strings.Contains(line, "SHOW PROCESSLIST")
	})
}

// faultLeavesNothing fails the network in the middle of a table. A job that is still alive must end by
// itself. Its sessions must end in any case, so that the next run can finish the export.
func faultLeavesNothing(j *remoteJob, use serverUse, fault tcpproxy.Fault) {
	variable, server := "COPY", j.to
	if use.atSource {
		variable, server = "SOURCE", j.from
	}
	proxy := j.proxy(variable)
	if use.hasBacklog {
		j.run(use.flags).Exits(0, "")
	}
	j.fill(100)

	before := proxy.Counts().Bytes
	proxy.FailWhen(fault, func(c tcpproxy.Counts) bool { return c.Bytes > before+500_000 })
	p := j.start(use.flags)
	harness.Eventually(j.T, func() (bool, string) { return proxy.HasFailed(), "no fault: " + p.Err.String() })
	if fault == tcpproxy.LostHost {
		must(j.T, p.Cmd.Process.Kill())
	}
	if r := j.Wait(p); r.Code > 0 {
		r.Says("network_timeout")
	}

	// Behind a stuck tunnel, PostgreSQL keeps a destination's unused connections, which have no locks.
	if fault == tcpproxy.Silence && server.kind == onPostgres && !use.atSource {
		server.query(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity
			WHERE datname = current_database() AND state = 'idle' AND pid NOT IN (SELECT pid FROM pg_locks WHERE pid IS NOT NULL)`)
	}

	server.awaitNoJobSession()
	j.run(use.flags).Exits(0, "")
	j.to.expect("SELECT count(*), sum(id) FROM wide", "100 4950")
}

func (s side) awaitNoJobSession() {
	s.t.Helper()
	harness.Eventually(s.t, func() (bool, string) {
		left := s.jobSessions()
		return len(left) == 0, fmt.Sprintf("these sessions remain: %.200q", left)
	})
}

// largeQuery returns 100 MB from 100 rows, which is more than the sockets and the pipeline hold.
const largeQuery = "SELECT a.id * 100 + b.id AS id, a.payload FROM wide a, wide b"

func lostHostEndsALargeResult(j *remoteJob) {
	j.fill(100)
	proxy := j.proxy("SOURCE")
	proxy.FailWhen(tcpproxy.LostHost, func(c tcpproxy.Counts) bool { return c.Bytes > 500_000 })

	p := j.Start("clinkctl", "run", "--from", "env:SOURCE", "--query", largeQuery, "--to", j.Path("out.csv"))
	harness.Eventually(j.T, func() (bool, string) { return proxy.HasFailed(), "no fault: " + p.Err.String() })
	must(j.T, p.Cmd.Process.Kill())
	j.from.awaitNoJobSession()
}

// startUntilStaging starts an export of the table wide, and returns once its snapshot waits for the destination.
// The export continues when the file go exists.
func (j *remoteJob) startUntilStaging(flags ...string) *harness.Process {
	j.fill(100)
	j.from.query("CREATE TABLE wider (id int); INSERT INTO wider VALUES (1)")
	j.Env["FAULTS"] = "create@1=hang:" + j.Path("go")
	args := []string{"run", "--from", "env:SOURCE", "--from-tables", "wide*", "--to", j.Path("out") + "/{table}/", "--workers", "1"}
	p := j.Start("clinkctl-faulty", append(args, flags...)...)

	harness.Eventually(j.T, func() (bool, string) {
		_, err := os.Stat(j.Path("go.entered"))
		return err == nil, p.Err.String()
	})
	return p
}

func suspendedJobReleasesItsLocks(j *remoteJob) {
	p := j.startUntilStaging("--subtasks", "1")
	must(j.T, p.Cmd.Process.Signal(syscall.SIGSTOP))

	j.from.query("ALTER TABLE wide ADD w int; ALTER TABLE wider ADD w int")
	j.WriteFile("go", "")
	must(j.T, p.Cmd.Process.Signal(syscall.SIGCONT))
	r := j.Wait(p).Exits(1, "")
	if j.from.kind == onPostgres {
		r.Says("network_timeout")
	}
}

func idleSnapshotIsKept(j *remoteJob) {
	p := j.startUntilStaging("--subtasks", "1")
	time.Sleep(longPause)
	j.WriteFile("go", "")
	j.Wait(p).Exits(0, "").Prints("101 rows")
}

func stalledSinkKeepsTheSnapshot(j *remoteJob) {
	j.fill(100)
	script := fmt.Sprintf(`set -o pipefail; clinkctl run --from env:SOURCE --query '%s' --to - --format csv |
		{ read -r header; sleep %.0f; cut -d, -f1 | sort -u | wc -l; }`, largeQuery, longPause.Seconds())
	j.Wait(j.Start("bash", "-c", script)).Exits(0, "").Prints("10000")
}

// stalledSourceKeepsTheLoad pauses during PostgreSQL's COPY, and during MySQL's trial of the constraints.
func stalledSourceKeepsTheLoad(j *remoteJob) {
	j.to.query("CREATE TABLE wide (id int PRIMARY KEY, payload text)")
	rows := func(from, to int) string {
		return fmt.Sprintf("seq -f %%.0f,%s %d %d", strings.Repeat("x", 1000), from, to)
	}
	command := fmt.Sprintf("echo id,payload; %s; sleep %.0f; %s", rows(1, 3000), longPause.Seconds(), rows(3001, 3002))

	args := []string{"run", "--from-command", command, "--from-format", "csv", "--columns", "id:int32,payload:string", "--to", "env:COPY", "--table", "wide"}
	if j.to.kind != onPostgres {
		args = append(args, "--on-constraint", "reject", "--rejects-to", j.Path("rejects"))
	}
	j.Wait(j.Start("clinkctl", args...)).Exits(0, "")
	j.to.expect("SELECT count(*) FROM wide", "3002")
}

func longQueryIsNotSilence(j *remoteJob) {
	j.fill(1)
	query := fmt.Sprintf(j.from.choose("SELECT id, pg_sleep(%.0f)::text AS s FROM wide", "SELECT id, SLEEP(%.0f) AS s FROM wide"), longPause.Seconds())
	j.Call(production.Wiring(), "run", "--from", "env:SOURCE", "--query", query, "--to", j.Path("out.csv")).Exits(0, "").Prints("1 row")
}

func longLoadIsNotSilence(j *remoteJob) {
	j.fill(1)
	j.to.query("CREATE TABLE wide (id int PRIMARY KEY, payload text)")
	flags := asMirror
	if j.to.kind == onPostgres {
		j.to.query(fmt.Sprintf(`CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(%.0f); RETURN NULL; END';
			CREATE CONSTRAINT TRIGGER slow AFTER INSERT ON wide DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION slow();
			ALTER TABLE wide ENABLE ALWAYS TRIGGER slow`, longPause.Seconds()))
	} else {
		flags = asAppend // a mirror refuses triggers
		j.to.query(fmt.Sprintf("CREATE TRIGGER slow AFTER INSERT ON wide FOR EACH ROW DO SLEEP(%.0f)", longPause.Seconds()))
	}

	j.run(flags).Exits(0, "")
	j.to.expect("SELECT count(*) FROM wide", "1")
}

func latencyAddsNoConnections(j *remoteJob) {
	for i := range 7 {
		j.from.query(fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY); INSERT INTO t%[1]d VALUES (1)", i))
	}
	j.Env["SOURCE"] = j.from.url
	j.Env["COPY"] = j.to.url
	proxy := j.proxy("COPY")
	proxy.Delay(80 * time.Millisecond)

	if r := j.run(asMirror).Exits(0, ""); strings.Contains(r.Err, "locked") {
		j.T.Errorf("the job has waited for itself: %s", r.Err)
	}
	counts := proxy.Counts()
	j.T.Logf("%+v", counts)
	if counts.Peak > 6 {
		j.T.Errorf("the job has used %d connections at once, more than the documented six", counts.Peak)
	}
}
