//go:build integration

package databases

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
)

// begin runs statements on another connection, which stays open.
func (db *database) begin(url string, statements ...string) session {
	s := db.connect(url)
	for _, statement := range statements {
		check(db.T, s(statement))
	}
	db.T.Cleanup(func() { _ = s("ROLLBACK") }) // or the database could not be dropped
	return s
}

// asReader makes later jobs use a role that can only read one table, and returns the former URL.
func (db *database) asReader(table string) (admin, user string) {
	admin, user = db.url, uniqueName()
	with := map[string]string{"postgres": " PASSWORD '", "mysql": " IDENTIFIED BY '"}[db.connector.Name]
	db.exec("CREATE USER "+user+with+password+"'", "GRANT SELECT ON "+table+" TO "+user)
	db.url = strings.Replace(db.url, "clink", user, 1)
	return admin, user
}

func (db *database) cursorNote(column string) string {
	s := db.open(cursor(column, 0, ""))
	defer source.Close(s.Snapshot)
	var d stage.Diagnosis
	s.Snapshot.(features.SourceDiagnoser).Diagnose(db.T.Context(), &d)
	for _, c := range d.Checks {
		equal(db.T, c.Name, "open transactions")
		return c.Detail.String()
	}
	return ""
}

func (j *cursorJob) holds(rows int64, overdue bool, reason string) {
	j.db.T.Helper()
	if h := j.last.Held; h == nil || h.Rows != rows || h.Overdue != overdue || !strings.Contains(h.Reason, reason) {
		j.db.T.Errorf("held back: %+v, want %d rows, overdue %v, because of %q", h, rows, overdue, reason)
	}
	j.metric("clinkctl_held_back_rows", rows)
}

// runMaybeHeld runs a job that exits 4 if a transaction has by then been open for longer than the lag.
func (j *cursorJob) runMaybeHeld() harness.Result {
	j.db.T.Helper()
	r := j.db.Call(production.Wiring(), j.args...)
	isHeld := r.Code == 4 && strings.Contains(r.Err, "an old transaction holds rows back")
	if r.Code != 0 && !isHeld {
		j.db.T.Fatalf("%q: exit %d\n%s%s", j.args, r.Code, r.Out, r.Err)
	}
	return r
}

// newPartitioned returns a database whose view t shows a partitioned table with row 1.
func newPartitioned(t *testing.T) *database {
	t.Parallel()
	db := newPostgres(t)
	db.exec(`CREATE TABLE base (id int, at timestamptz DEFAULT now()) PARTITION BY RANGE (id);
		CREATE TABLE part PARTITION OF base DEFAULT; CREATE VIEW t AS SELECT * FROM base;
		CREATE TABLE other (id int); INSERT INTO base VALUES (1, now() - interval '3 hours')`)
	db.begin(db.url, "BEGIN", "INSERT INTO other VALUES (1)", "SELECT * FROM t") // holds nothing back
	return db
}

func TestPostgresCursorStaysBelowAWriter(t *testing.T) {
	db := newPartitioned(t)
	writer := db.begin(db.url, "BEGIN", "INSERT INTO part VALUES (2)")
	db.exec("INSERT INTO base VALUES (3, now() - interval '1 hour'), (4, now())")
	patient := db.cursorJob("at", "1h", "--query", "SELECT * FROM t")
	equal(t, strings.Contains(patient.run("1").Err, "WARN"), false)
	patient.holds(1, false, "the transaction of process")

	j := db.cursorJob("at", "0s")
	eventually(t, func() bool { return j.runMaybeHeld().Code == 4 })
	upToDate := db.Path("state/" + j.name + "/monitoring/up-to-date")
	before := db.glob(upToDate)
	j.runIncomplete("1 3").Says("WARN", "End that transaction")
	db.call(4, j.args...).Prints("1 row held back")
	equal(t, db.glob(upToDate), before) // for --max-age, a blocked run is no success
	check(t, writer("COMMIT"))
	db.exec("UPDATE base SET at = now() WHERE id = 1") // would hide a late row from a recount
	j.run("1 1 2 3 4")
	equal(t, j.last.Held, nil)
	j.reports(0)
}

func TestPostgresCursorWaitsForAWriter(t *testing.T) {
	for name, c := range map[string]struct {
		column, setup, meanwhile, commit, reason string
		reader                                   bool
	}{
		"integer":      {"id", "", "", "COMMIT", "the transaction of process", false},
		"hidden start": {"at", "", "", "COMMIT", "open for at least", true},
		"prepared": {"id", "REVOKE SELECT ON pg_stat_activity FROM PUBLIC",
			"SELECT pg_sleep(0.4); PREPARE TRANSACTION 'NAME'", "COMMIT PREPARED 'NAME'", "open for at least", true},
	} {
		t.Run(name, func(t *testing.T) {
			db, named := newPartitioned(t), strings.NewReplacer("NAME", uniqueName())
			writer := db.begin(db.url, "BEGIN", "INSERT INTO part VALUES (2)")
			db.exec("INSERT INTO base VALUES (3)", c.setup)
			if c.reader {
				db.asReader("t")
			}
			j, done := db.cursorJob(c.column, "0s"), make(chan error, 1)
			go func() { done <- writer(named.Replace(c.meanwhile)) }()
			j.runIncomplete("").Says("WARN")
			j.holds(2, true, c.reason)
			check(t, errors.Join(<-done, writer(named.Replace(c.commit))))
			j.run("1 2 3")
			j.reports(0)
		})
	}
}

func TestPostgresCursorNote(t *testing.T) {
	db := newPartitioned(t)
	equal(t, db.cursorNote("at"), "")
	db.asReader("t")
	_, grant, _ := strings.Cut(db.cursorNote("at"), "run: ")
	db.exec(grant)
	equal(t, db.cursorNote("at"), "")
	db.exec("INSERT INTO base VALUES (2, 'infinity')")
	db.call(65, db.cursorJob("at", "0s").args...).Says("infinity")
}

// checkOverlappingWriters runs jobs while some transaction, longer than the lag, is always open.
func (db *database) checkOverlappingWriters(sleep string) {
	t := db.T
	admin, _ := db.asReader("t")
	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for i := range 3 {
		s := db.connect(admin)
		writers.Go(func() {
			for ctx.Err() == nil {
				for _, statement := range []string{"BEGIN", "INSERT INTO t (v) VALUES (0)", fmt.Sprintf("SELECT %s(0.0%d)", sleep, 2+3*i), "COMMIT"} {
					if err := s(statement); err != nil {
						t.Error(err)
						return
					}
				}
			}
		})
	}
	jobs := map[*cursorJob]int{db.cursorJob("id", "0s"): 0, db.cursorJob("id", "auto"): 0, db.cursorJob("at", "0s"): 0}
	for j := range jobs {
		eventually(t, func() bool {
			if strings.Contains(j.runMaybeHeld().Out, "exported ") {
				jobs[j]++
			}
			return jobs[j] == 4
		})
	}
	stop()
	writers.Wait()
	for j := range jobs {
		j.run(strings.ReplaceAll(db.client("SELECT id FROM t ORDER BY id"), "\n", " "))
		j.reports(0)
	}
}

func TestPostgresOverlappingWriters(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	db.exec("CREATE TABLE t (id serial, at timestamptz DEFAULT clock_timestamp(), v int)")
	db.checkOverlappingWriters("pg_sleep")
}

func TestPostgresIdleReplicaReportsHeldRows(t *testing.T) {
	db := newPostgresAt(t, "POSTGRES_REPLICA")
	replica := db.connect("postgres://clink:" + password + "@" + server(t, "POSTGRES_REPLICA") + "/postgres")
	marker := uniqueName()
	// The row has the time of the last replayed commit, even if other tests use the server.
	db.exec("CREATE VIEW t AS SELECT 1 AS id, pg_last_xact_replay_timestamp() AS at; CREATE ROLE " + marker)
	eventually(t, func() bool { return replica("SELECT '"+marker+"'::regrole") == nil })
	check(t, replica("SELECT pg_wal_replay_pause()"))
	defer func() { check(t, replica("SELECT pg_wal_replay_resume()")) }()
	eventually(t, func() bool { return replica("SELECT 1 / (pg_get_wal_replay_pause_state() = 'paused')::int") == nil })
	j := db.cursorJob("at", "0s")
	j.run("")
	j.holds(1, false, "the replica has replayed nothing after")
	contains(t, db.cursorNote("at"), "a replica does not show")

	// A replica that is further behind than the job's last run has not regressed.
	s := db.open(cursor("id", 0, "")).Snapshot.(cursorcheck.Checker)
	for age, regressed := range map[time.Duration]bool{time.Millisecond: false, time.Hour: true} {
		behind, err := s.CheckPosition(t.Context(), cursorcheck.Position{High: "2", Age: age})
		check(t, err)
		equal(t, behind != nil, regressed)
	}
}

func TestMySQLCursorStaysBelowUncommittedRows(t *testing.T) {
	t.Parallel()
	db := newMySQL(t)
	db.exec("CREATE TABLE base (id int PRIMARY KEY, at timestamp(6))", "CREATE VIEW t AS SELECT * FROM base", "CREATE TABLE other (id int)",
		"INSERT INTO base VALUES (1, now() - INTERVAL 3 HOUR), (3, '2020-01-01'), (4, now() - INTERVAL 1 HOUR)")
	privileged := db.cursorJob("id", "0s")
	admin, user := db.asReader("t")
	equal(t, db.cursorNote("at"), "")
	db.begin(admin, "BEGIN", "INSERT INTO other VALUES (1)") // holds nothing back
	insert := db.begin(admin, "XA START '"+user+"'", "INSERT INTO base SELECT 2, at FROM base WHERE id = 4", "XA END '"+user+"'", "XA PREPARE '"+user+"'")
	t.Cleanup(func() { _ = insert("XA ROLLBACK '" + user + "'") }) // after a failure
	update := db.begin(admin, "BEGIN", "UPDATE base SET at = now() - INTERVAL 2 HOUR WHERE id = 3")

	byID := db.cursorJob("id", "0s")
	byTime := db.cursorJob("at", "1m")
	patient := db.cursorJob("at", "30m")
	byID.runIncomplete("1").Says("WARN")
	byID.holds(2, true, "the cursor value 2")

	// This user sees the age of the transactions, in whole seconds, so they are not overdue at once.
	opened := time.Now()
	eventually(t, func() bool { return privileged.runMaybeHeld().Code == 4 && time.Since(opened) > time.Second })
	privileged.runIncomplete("1")
	contains(t, privileged.last.Held.Reason, "the oldest on the server is")
	byTime.runIncomplete("1 3")
	byTime.holds(1, true, "an open transaction")
	patient.run("1 3")
	patient.holds(1, false, "an open transaction")

	check(t, update("COMMIT"))
	byTime.runIncomplete("1 3 3")
	byTime.holds(1, true, "an open transaction") // row 4 ties with the uncommitted one
	check(t, insert("XA COMMIT '"+user+"'"))
	byID.run("1 2 3 4")
	byTime.run("1 2 3 3 4")
	byTime.reports(0)
}

func TestMySQLUncommittedRowInALargeWindow(t *testing.T) {
	t.Parallel()
	db := newMySQL(t)
	db.fill(25_000)
	db.exec("DELETE FROM t WHERE id = 24000")
	db.begin(db.url, "BEGIN", "DELETE FROM t WHERE id = 7", "INSERT INTO t (id) VALUES (24000)")
	high, err := db.open(cursor("id", 0, "")).Snapshot.(source.Windowed).Window(t.Context(), "")
	check(t, err)
	equal(t, high, "23999")
}

func TestMySQLOverlappingWriters(t *testing.T) {
	t.Parallel()
	db := newMySQL(t)
	db.exec("CREATE TABLE t (id serial, at timestamp(6) DEFAULT now(6), v int)")
	db.checkOverlappingWriters("sleep")
}

func TestMySQLZeroDateCursor(t *testing.T) {
	t.Parallel()
	db := newMySQL(t)
	for _, kind := range []string{"date", "datetime", "timestamp"} {
		db.exec("DROP TABLE IF EXISTS t", "CREATE TABLE t (id int, at "+kind+" NULL)", "INSERT INTO t VALUES (1, '2020-01-02')")
		j := db.cursorJob("at", "1s", "--cursor-zone", "UTC")
		j.run("1")
		db.exec("INSERT INTO t VALUES (2, '0000-00-00')")
		db.call(65, j.args...).Says("NULL or invalid")
	}
}
