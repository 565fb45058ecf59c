//go:build integration && !slim && unix

package temporal_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// accounts has the rows of each table. The large ones are worth tasks, and a can be divided among three.
var accounts = map[string]int{"a": 105_000, "b": 35_000, "c": 35_000, "small": 10}

// bank is a cluster with a schema whose balances add up to zero in every snapshot. Money moves between
// its tables before each write of a worker to S3, so no two tasks would take the same snapshot.
type bank struct {
	*cluster
	mu   sync.Mutex // guards conn
	conn *pgconn.PgConn

	readersMu sync.Mutex
	readers   int64 // see mostReaders
}

func newBank(t *testing.T) *bank {
	b := &bank{cluster: newCluster(t, 0)}
	b.withPostgres()
	b.Env["CLINKCTL_SUBTASKS"] = "3"
	b.conn = b.connect()
	b.Env["DATABASE"] += "?application_name=" + b.bucket
	b.sql("CREATE SCHEMA " + b.bucket + "; SET synchronous_commit = off; SET search_path = " + b.bucket)
	for table, rows := range accounts {
		b.sql(fmt.Sprintf("CREATE TABLE %s AS SELECT id, 0 AS balance FROM generate_series(1, %d) id; ALTER TABLE %[1]s ADD PRIMARY KEY (id); ANALYZE %[1]s", table, rows))
	}
	return b
}

func (b *bank) connect() *pgconn.PgConn {
	conn, err := pgconn.Connect(b.T.Context(), b.Env["DATABASE"])
	must(b.T, err)
	b.T.Cleanup(func() { _ = conn.Conn().Close() })
	return conn
}

// sql returns the number that the first statement selects, if it does.
func (b *bank) sql(statements string) (n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	results, err := b.conn.Exec(b.T.Context(), statements).ReadAll()
	if err != nil && b.T.Context().Err() == nil {
		b.T.Error(err)
	}
	if err == nil && len(results[0].Rows) > 0 {
		n, _ = strconv.ParseInt(string(results[0].Rows[0][0]), 10, 64)
	}
	return n
}

// sessions selects the export's sessions that hold a lock on a table of the bank. A backend_xmin does
// not identify them, because the session that looks for waiting migrations has one during each query.
func (b *bank) sessions() string {
	return fmt.Sprintf(` FROM pg_stat_activity WHERE application_name = '%s' AND pid IN (
		SELECT pid FROM pg_locks JOIN pg_class c ON c.oid = relation WHERE relnamespace = '%[1]s'::regnamespace)`, b.bucket)
}

// noteReaders records that n sessions are in a snapshot.
func (b *bank) noteReaders(n int64) {
	b.readersMu.Lock()
	defer b.readersMu.Unlock()
	b.readers = max(b.readers, n)
}

// mostReaders returns the most sessions that were in a snapshot at once.
func (b *bank) mostReaders() int64 {
	b.readersMu.Lock()
	defer b.readersMu.Unlock()
	return b.readers
}

// transact starts the transfers, and holds the first request that matches.
func (b *bank) transact(match func(*http.Request) bool) (reached func() int, release func()) {
	return b.hold(func(r *http.Request) bool {
		if r.Method == http.MethodPut {
			statements := "SELECT count(*)" + b.sessions()
			amounts := map[string]int{"a": -10_101, "b": 10_000, "c": 100, "small": 1}
			for _, table := range []string{"a", "b", "c", "small"} { // a migration's order, or the two could deadlock
				statements += fmt.Sprintf("; UPDATE %s SET balance = balance + %d WHERE id = %d", table, amounts[table], 1+rand.N(accounts[table]))
			}
			b.noteReaders(b.sql(statements))
		}
		return match(r)
	})
}

func never(*http.Request) bool { return false }

func (b *bank) start(args ...string) *harness.Process {
	return b.Start("clinkctl", append([]string{"run", "--name=orders", "--from=env:DATABASE", "--checkpoint-rows=20000"}, args...)...)
}

func (b *bank) startAll(args ...string) *harness.Process {
	return b.start(append(args, "--from-tables", b.bucket+".*", "--to", b.url("out/{table}/"), "--format=csv")...)
}

func (b *bank) startOne(args ...string) *harness.Process {
	return b.start(append(args, "--from-table", b.bucket+".a", "--to", b.url("out/a/"), "--format=csv")...)
}

func (b *bank) csvRows(table string) (text string) {
	for _, name := range b.list("out/"+table+"/", ".csv") {
		text += strings.TrimPrefix(b.get(name), "id,balance\n")
	}
	return text
}

// balance checks that text has each account of a table once, and returns their sum.
func (b *bank) balance(table, text string) (sum int) {
	b.T.Helper()
	ids := map[string]bool{}
	for line := range strings.Lines(text) {
		id, balance, _ := strings.Cut(strings.TrimSpace(line), ",")
		n, err := strconv.Atoi(balance)
		if err != nil {
			b.T.Fatal(err)
		}
		ids[id], sum = true, sum+n
	}
	if rows := strings.Count(text, "\n"); rows != accounts[table] || len(ids) != rows {
		b.T.Errorf("table %s has %d rows of %d accounts, want %d", table, rows, len(ids), accounts[table])
	}
	return sum
}

func (b *bank) assertBalanced(rows func(table string) string) {
	b.T.Helper()
	total := 0
	for table := range accounts {
		total += b.balance(table, rows(table))
	}
	if total != 0 {
		b.T.Errorf("the exported balances add up to %d", total)
	}
}

func (b *bank) runs() int { return len(b.list("state/orders/", "/journal-1/000001")) }

const fellBack = "so the coordinator will read it"

func (b *bank) assertFannedOut(r harness.Result) {
	b.T.Helper()
	if len(b.list("state/", "/unit-1")) == 0 || strings.Contains(r.Err, fellBack) {
		b.T.Errorf("the tasks did not read the snapshot:\n%s", r.Err)
	}
}

// startApart returns an export whose coordinator is worker 0. Its own range and the task in its only slot
// wait until release is called, which leaves the second task to another worker.
func (b *bank) startApart(start func(...string) *harness.Process, args ...string) (client *harness.Process, release func()) {
	b.startWorker(0)
	b.transact(never)
	var held atomic.Bool
	released := make(chan struct{})
	b.beforeRequest.Store(new(func(worker int, r *http.Request) {
		claims := r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, "/claim")
		uploads := r.Method == http.MethodPost && strings.Contains(r.URL.Path, "/sub")
		if worker == 0 && (claims || uploads) {
			held.CompareAndSwap(false, claims)
			select {
			case <-released:
			case <-b.T.Context().Done():
			}
		}
	}))
	client = start(args...)
	b.await("a claim", held.Load)
	return client, sync.OnceFunc(func() { close(released) })
}

func TestSnapshotFansOut(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	b.Env["CLINKCTL_ALLOW"] = "s3://" + b.bucket + ",env:DATABASE"
	for i := range 3 {
		b.startWorker(i)
	}
	delete(b.Env, "CLINKCTL_ALLOW")
	b.wait(b.startOne("--dry-run")).Prints("fans out")
	b.wait(b.startOne("--dry-run", "--subtasks=1")).Prints("one activity", "raise subtasks")
	b.transact(never)
	b.assertFannedOut(b.wait(b.startAll("--subtasks=2")).Exits(0, ""))
	b.assertBalanced(b.csvRows)
	if n := b.mostReaders(); n != 2 {
		t.Errorf("%d connections read at once, want 2", n)
	}
	b.clinkctl("verify", b.url("out/a/")).Exits(0, "")
	b.assertNoPasswordStored()
	task := regexp.MustCompile(`tasks/(\d+)/`).FindStringSubmatch(b.list("state/", "/task")[0])[1]
	if history := b.history("clinkctl-orders-" + b.runID() + "-" + task); strings.Contains(history, password) || !strings.Contains(history, b.url("state")) {
		t.Errorf("the task's history has the password, or lacks its input:\n%s", history)
	}
}

func TestSnapshotSurvivesFailures(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		fail func(*bank) error
		runs int
	}{
		"killed worker":      {func(b *bank) error { return b.workers[1].Cmd.Process.Kill() }, 1},
		"drained worker":     {func(b *bank) error { return b.workers[1].Cmd.Process.Signal(syscall.SIGTERM) }, 1},
		"killed coordinator": {func(b *bank) error { return b.workers[0].Cmd.Process.Kill() }, 2},
		"lost snapshot": {func(b *bank) error {
			b.sql("SELECT pg_terminate_backend(pid, 60000) FROM (SELECT pid" + b.sessions() + " ORDER BY backend_start LIMIT 1) oldest")
			return nil
		}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBank(t)
			client, releaseFirst := b.startApart(b.startAll, "--lease", lease.String())
			reached, releaseSecond := b.transact(nthPut(1, "/unit-2")) // its first checkpoint is staged
			b.startWorker(1)
			reached()
			must(t, test.fail(b))
			releaseFirst()
			releaseSecond()
			b.wait(client).Exits(0, "")
			b.assertBalanced(b.csvRows)
			if b.runs() != test.runs {
				t.Errorf("the export took %d runs, want %d", b.runs(), test.runs)
			}
			listed := b.clinkctl("status").Exits(0, "").Out
			if strings.Contains(listed, "run the export again") || strings.Count(listed, "started over as run") != test.runs-1 {
				t.Errorf("status says:\n%s", listed)
			}
		})
	}
}

func TestCoordinatorReadsWhatAWorkerCannot(t *testing.T) {
	t.Parallel()
	for reason, hinder := range map[string]func(*bank){
		"session differs": func(b *bank) { b.Env["PGTZ"] = "Asia/Tokyo" },
		"lock timeout": func(b *bank) {
			table := b.bucket + ".a"
			b.connect().Exec(b.T.Context(), "ALTER TABLE "+table+" ADD note text") // it waits for the coordinator
			b.await("the lock request", func() bool {
				return b.sql("SELECT count(*) FROM pg_locks WHERE NOT granted AND relation = '"+table+"'::regclass") > 0
			})
		},
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			b := newBank(t)
			client, release := b.startApart(b.startOne)
			b.onRequest.Store(nil) // the transfers would wait behind a migration
			hinder(b)
			b.startWorker(1)
			b.awaitLog(client, fellBack)
			release()
			b.wait(client).Exits(0, "").Says(reason)
			b.balance("a", b.csvRows("a"))
		})
	}
}

func TestSnapshotYieldsOnAllWorkers(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	client, releaseFirst := b.startApart(b.startAll, "--set=yield_after=200ms")
	reached, releaseSecond := b.transact(nthPut(1, "/unit-2")) // the task is in the snapshot
	b.startWorker(1)
	reached()
	migration := b.connect().Exec(t.Context(), "BEGIN; LOCK TABLE "+b.bucket+".a, "+b.bucket+".b; COMMIT")
	b.awaitLog(b.workers[0], "waits for this command to release table "+b.bucket+".a")
	observer := &bank{cluster: b.cluster, conn: b.connect()} // the transfers wait behind the migration
	b.await("the coordinator to give way", func() bool {
		return observer.sql("SELECT count(*) FROM pg_locks WHERE mode = 'AccessShareLock' AND relation = '"+b.bucket+".small'::regclass") == 0
	})
	releaseFirst()
	releaseSecond()
	must(t, migration.Close())
	b.wait(client).Exits(0, "")
	b.awaitLog(b.workers[0], "starting over")
	b.assertBalanced(b.csvRows)
}

func TestSnapshotTasksKeepToTheCursorRange(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	b.startWorker(0)
	cursor := []string{"--incremental=cursor", "--cursor=id", "--lag=0s"}
	b.sql("DELETE FROM a WHERE id > 10; ANALYZE a")
	b.wait(b.startOne(cursor...)).Exits(0, "")
	b.sql(fmt.Sprintf("INSERT INTO a SELECT generate_series(11, %d), 0; UPDATE a SET balance = 0 WHERE id <= 10; ANALYZE a", accounts["a"]))
	b.assertFannedOut(b.wait(b.startOne(cursor...)).Exits(0, ""))
	b.balance("a", b.csvRows("a"))
}

func TestSnapshotTaskReportsBadData(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	b.startWorker(0)
	b.sql("ALTER TABLE b ADD day date; UPDATE b SET day = 'infinity' WHERE id = 7")
	b.wait(b.startAll()).Exits(65, "").Says(".b", "column day")
	b.assertNothingWritten()
	b.assertFannedOut(b.wait(b.startAll("--on-bad-row=reject", "--rejects-to", b.url("bad/"))).Exits(0, "").Prints("175009 rows"))
}

func TestSnapshotFansOutToIceberg(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	catalog := "http://" + server(t, "CLINKCTL_TEST_ICEBERG", "iceberg")
	create := func(path, body string) {
		b.tool("curl", "-fsS", "-H", "Content-Type: application/json", "-d", body, catalog+"/v1/namespaces"+path)
	}
	create("", fmt.Sprintf(`{"namespace": [%q], "properties": {"location": %q}}`, b.bucket, b.url("lake")))
	for table := range accounts { // this catalog would put new tables on its local disk
		create("/"+b.bucket+"/tables", fmt.Sprintf(`{"name": %q, "location": %q, "schema": {"type": "struct", "fields": [
			{"id": 1, "name": "id", "type": "int", "required": false},
			{"id": 2, "name": "balance", "type": "int", "required": false}]}}`, table, b.url("lake/"+table)))
	}
	b.startWorker(0)
	b.startWorker(1)
	b.transact(never)
	client := b.start("--from-tables", b.bucket+".*", "--to=iceberg+"+catalog, "--table", b.bucket+".{table}")
	b.assertFannedOut(b.wait(client).Exits(0, ""))
	b.assertBalanced(func(table string) string { return b.icebergRows(catalog, b.bucket+"."+table) })
}

func TestKeyRangesOutliveTheirWorker(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	b.Env["CLINKCTL_ALLOW"] = "s3://" + b.bucket + ",env:DATABASE"
	b.startWorker(0)
	reached, release := b.hold(nthPut(2, "/sub"))
	client := b.startAll("--set=source.consistency=range", "--lease", lease.String(), "--verbose")
	reached()

	must(t, b.workers[0].Cmd.Process.Kill())
	release()
	b.startWorker(1)
	b.wait(client).Exits(0, "").Prints("not one snapshot")
	b.assertBalanced(b.csvRows)
	b.assertNoPasswordStored()
	if b.runs() != 1 {
		t.Errorf("the export took %d runs, want 1", b.runs())
	}
}
