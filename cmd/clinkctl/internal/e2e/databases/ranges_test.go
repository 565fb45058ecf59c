package databases

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// rangeSuite runs the tests of `commit: checkpoint` with a cursor whose result depends on the database.
func rangeSuite(t *testing.T, create func(*testing.T) *database) {
	for name, test := range map[string]func(*testing.T, *database){
		"Ties": testRangeTies, "Snapshot": testRangeSnapshot, "Bytes": testRangeBytes, "Index": testRangeIndex,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, create(t))
		})
	}
}

func TestSQLiteRanges(t *testing.T) { rangeSuite(t, newSQLite) }

// load returns the command of a new job that commits t in ranges of a cursor.
func (db *database) load(cursor string, args ...string) []string {
	return db.command(append([]string{"--from-table", "t", "--incremental", "cursor", "--cursor", cursor, "--lag", "1ms", "--commit", "checkpoint"}, args...)...)
}

// commits returns the number of rows in each commit of the latest job.
func (db *database) commits() string {
	names, err := filepath.Glob(db.out() + "_*.json")
	check(db.T, err)
	var rows []int64
	for _, name := range names {
		var m publish.Manifest
		check(db.T, json.Unmarshal([]byte(db.glob(name)), &m))
		rows = append(rows, m.Rows)
	}
	return fmt.Sprint(rows)
}

// values returns the sorted values of a published integer column.
func (db *database) values(column string) (values []int) {
	for line := range strings.Lines(db.published()) {
		var row map[string]any
		check(db.T, json.Unmarshal([]byte(line), &row))
		values = append(values, int(row[column].(float64)))
	}
	slices.Sort(values)
	return values
}

// hasOneTo checks that a published column has each value from 1 to n once.
func (db *database) hasOneTo(column string, n int) {
	db.T.Helper()
	want := make([]int, n)
	for i := range want {
		want[i] = i + 1
	}
	if got := db.values(column); !slices.Equal(got, want) {
		db.T.Errorf("%s has the values %v, want 1 to %d", column, got, n)
	}
}

func (db *database) results(code int, args ...string) []outcome.Result {
	db.T.Helper()
	var report struct{ Results []outcome.Result }
	check(db.T, json.Unmarshal([]byte(db.call(code, append(args, "--json")...).Out), &report))
	return report.Results
}

func testRangeTies(t *testing.T, db *database) {
	start := time.Date(2020, 1, 1, 12, 0, 0, 0, time.UTC)
	for i, day := range []int{4, 0, 0, 0, 0, 0, 1, 2, 2, 3, 4} {
		db.insertAt(i+1, start.AddDate(0, 0, day))
	}
	for _, column := range []string{"at", "day"} {
		args := db.load(column, "--cursor-zone", "Asia/Tokyo", "--checkpoint-rows", "2", "--subtasks", "2")
		results := db.results(0, args...)
		equal(t, fmt.Sprint(len(results), results[0].Rows), "1 11")
		equal(t, db.commits(), "[5 3 3]")
		db.hasOneTo("id", 11)
		db.call(0, args...).Prints("up to date")
		db.call(0, "verify", db.out(), "--deep")
	}
}

// testRangeSnapshot changes the table after the first range. The load must not notice, and the next
// one must export the changes.
func testRangeSnapshot(t *testing.T, db *database) {
	db.fill(12)
	args := db.load("id", "--checkpoint-rows", "4", "--subtasks", "2")
	var change sync.Once
	wiring := production.Wiring()
	wiring.Now = func() time.Time {
		if db.published() != "" {
			change.Do(func() {
				db.exec("UPDATE t SET id = id + 12 WHERE id IN (1, 10)", "UPDATE t SET version = 1", "DELETE FROM t WHERE id = 11")
			})
		}
		return time.Now()
	}
	db.Call(wiring, args...).Prints("12 rows")
	db.hasOneTo("id", 12)
	equal(t, slices.Max(db.values("version")), 0)
	db.call(0, args...)
	equal(t, db.commits(), "[4 4 4 2]")
	equal(t, fmt.Sprint(db.values("id")[12:]), "[13 22]")
}

func testRangeBytes(t *testing.T, db *database) {
	db.fill(25)
	db.exec("UPDATE t SET name = '" + strings.Repeat("x", 10_000) + "'")
	db.call(0, db.load("id", "--checkpoint-bytes", "112000", "--verbose")...).Prints("25 rows in 3 files")
	equal(t, db.commits(), "[10 10 5]")
	db.call(0, db.load("id", "--checkpoint-bytes", "112000", "--columns", "id")...)
	equal(t, db.commits(), "[25]")
}

func testRangeIndex(t *testing.T, db *database) {
	db.fill(10_000)
	db.exec("ALTER TABLE t ADD COLUMN at "+db.timestamp, "UPDATE t SET at = CASE WHEN id % 2 = 0 THEN "+
		map[bool]string{false: "TIMESTAMP '2020-01-01 00:00:00' ELSE TIMESTAMP", true: "'2020-01-01 00:00:00' ELSE"}[db.connector.Name == "sqlite"]+" '2021-01-01 00:00:00' END")
	warnings := func() [][]string {
		r := db.call(0, db.load("at", "--cursor-zone", "UTC", "--checkpoint-rows", "4000", "--log-format", "json")...)
		equal(t, db.commits(), "[5000 5000]")
		return regexp.MustCompile(`create an index on (.*), or use`).FindAllStringSubmatch(r.Err, -1)
	}
	found := warnings()
	if len(found) != 1 {
		t.Fatalf("warnings: %q, want one", found)
	}
	var expression string
	check(t, json.Unmarshal([]byte(`"`+found[0][1]+`"`), &expression))
	db.exec("CREATE INDEX by_time ON t (" + expression + ")")
	equal(t, len(warnings()), 0)
}

func TestSQLiteRangesCountRowsOfTheLoad(t *testing.T) {
	db := newSQLite(t)
	db.fill(6)
	load := func(code int, args ...string) string {
		t.Helper()
		r := db.call(code, db.load("id", append(args, "--checkpoint-rows", "2")...)...)
		return r.Out + r.Err
	}
	load(0, "--min-rows", "6", "--expect-rows", "6")
	for _, flag := range []string{"--min-rows", "--expect-rows"} {
		contains(t, load(65, flag, "7"), "has 6 r")
		equal(t, db.commits(), "[]")
	}
	contains(t, load(65, "--min-rows", "6", "--where", "id > 1"), "has 5 rows")
	contains(t, load(0, "--on-empty", "fail", "--where", "id = 3"), "filtered out 5 rows")
	contains(t, load(65, "--on-empty", "fail", "--where", "id = 7"), "has no rows")
	contains(t, load(0, "--on-empty", "write", "--where", "id = 3", "--verbose"), "1 row in 1 file")
	contains(t, load(0, "--on-empty", "write", "--where", "id = 7", "--verbose"), "0 rows in 1 file")
	contains(t, load(64, "--checkpoint-interval", "1m"), "cannot end a range")
	db.fails(64, "needs a file source or", "--from-table", "t", "--commit", "checkpoint")
}

// The limits and row numbers of a load must hold across commands, with or without the state.
func TestSQLiteRangesContinueAfterBadRows(t *testing.T) {
	db := newSQLite(t)
	db.fill(8)
	db.exec("UPDATE t SET version = 'bad' WHERE id IN (2, 6)")
	db.WriteFile("job.yaml", "source:\n  columns: [{name: id, type: int64}, {name: version, type: int64}, {name: n, type: int64, value: '{row}'}]\n")
	args := db.load("id", db.Path("job.yaml"), "--checkpoint-rows", "2", "--expect-rows", "8", "--marker", "_SUCCESS",
		"--on-bad-row", "reject", "--rejects-to", db.Path("bad")+"/", "--max-rejects", "1")
	results := db.results(65, args...)
	equal(t, fmt.Sprint(len(results), results[0].Rows, results[0].Rejected), "2 3 1")
	contains(t, results[1].Error, "2 records were rejected")
	contains(t, results[1].Error, "committed, up to id <= 4")
	equal(t, db.Call(production.Wiring(), "status", "--check").Code, 1)
	check(t, os.RemoveAll(db.Path("state")))
	db.call(65, args...).Says("2 records were rejected")
	if _, err := os.Stat(db.out() + "_SUCCESS"); err == nil {
		t.Error("an incomplete load has a success marker")
	}
	db.exec("UPDATE t SET version = 0")
	db.call(0, args...).Prints("4 rows")
	equal(t, fmt.Sprint(db.values("id"), db.values("n")), "[1 3 4 5 6 7 8] [1 3 4 5 6 7 8]")
	_, err := os.Stat(db.out() + "_SUCCESS")
	check(t, err)
	db.call(0, "status", "--check")
}

func TestSQLiteRangesAreAllCheckedForLateRows(t *testing.T) {
	db := newSQLite(t)
	db.fill(7)
	db.exec("DELETE FROM t WHERE id = 2")
	args := db.load("id", "--checkpoint-rows", "2")
	db.call(0, args...)
	equal(t, strings.Contains(db.call(0, args...).Err, "later than the lag"), false)
	db.exec("INSERT INTO t VALUES (2, 0, 'late')")
	db.call(4, args...).Says("later than the lag")
}

// resume finishes a committed range, here after its manifest's name was taken, but not the load.
func TestSQLiteRangesResume(t *testing.T) {
	db := newSQLite(t)
	db.fill(4)
	args := db.load("id", "--checkpoint-rows", "2")
	var obstacle string
	var block sync.Once
	wiring := production.Wiring()
	wiring.Now = func() time.Time {
		if journals, _ := filepath.Glob(db.Path("state/job1/*/journal")); len(journals) > 0 {
			block.Do(func() {
				obstacle = db.out() + runstate.ManifestName(runstate.Token(filepath.Base(filepath.Dir(journals[0]))))
				check(t, os.WriteFile(obstacle, []byte("{}"), 0o600))
			})
		}
		return time.Now()
	}
	equal(t, db.Call(wiring, args...).Code, 4)
	check(t, os.Remove(obstacle))
	db.call(0, "resume", "job1").Says("reached id <= 2; run the job again")
	db.call(0, args...).Prints("2 rows")
	db.hasOneTo("id", 4)
}

func TestSQLiteRangesStopOnSignal(t *testing.T) {
	db := newSQLite(t)
	db.fill(5000)
	args := db.load("id", "--checkpoint-rows", "1")
	p := db.Start("clinkctl", args...)
	eventually(t, func() bool { return strings.Count(db.published(), "\n") > 0 })
	check(t, p.Cmd.Process.Signal(syscall.SIGTERM))
	if r := db.Wait(p).Says("Earlier ranges are committed"); r.Code != 1 && r.Code != 3 {
		t.Errorf("exit %d: %s", r.Code, r.Err)
	}
	db.call(0, append(args[:len(args)-4], "--commit", "run")...)
	db.hasOneTo("id", 5000)
}
