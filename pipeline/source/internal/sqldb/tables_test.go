//go:build integration

package sqldb_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/stage"
)

func TestPostgresTables(t *testing.T) { testTables(t, newPostgres) }
func TestMySQLTables(t *testing.T)    { testTables(t, newMySQL) }
func TestSQLiteTables(t *testing.T)   { testTables(t, newSQLite) }

func testTables(t *testing.T, create func(*testing.T) *database) {
	t.Parallel()
	for name, test := range map[string]func(*database){
		"Selection": selection, "OddNames": oddNames, "Keys": keys, "Transfers": transfers,
		"DroppedAfterListing": droppedAfterListing, "Cursors": cursors,
	} {
		t.Run(name, func(t *testing.T) { test(create(t)) })
	}
}

func selection(db *database) {
	db.create("a", "b", "tmp_1", "clinkctl_metadata", "clinkctl_commits", "clinkctl_freshness", "clinkctl_jobs")
	db.exec("CREATE VIEW v AS SELECT * FROM b")
	db.equal(db.list("*", "-tmp_*").refs(), "[a b clinkctl_jobs]")
	db.equal(db.list("*.*", "-*.tmp_?").refs(), "[a b clinkctl_jobs]")
	db.equal(db.list("a", "-a").Unmatched, "[a]")
	e := db.list("?", "a", "v", "v*", "nothing", "clinkctl_metadata")
	db.equal(e.Unmatched, "[v* nothing clinkctl_metadata]")
	db.contains(e.Warnings, "only if a pattern spells out their name")
	db.contains(e.Warnings, "clinkctl's own tables are never exported")
	db.equal(e.finish(), "map[a:[1] b:[2] v:[2]]")
}

func oddNames(db *database) {
	db.create(`"a b"`, `"Upper"`, `"a.b"`, `"""q"`, `"it's \"`, `"größe"`, "\"x`y\"", `"select"`)
	db.equal(db.list("*").finish(), `map["""q":[4] "a.b":[3] Upper:[2] a b:[1] größe:[6] it's \:[5] select:[8] x`+"`y:[7]]")
	db.equal(db.list(`"a.b"`, "upper").refs(), `["a.b"]`)
}

func keys(db *database) {
	db.exec("CREATE TABLE a (x bigint NOT NULL, y bigint NOT NULL, z bigint NOT NULL, n bigint, PRIMARY KEY (y, x))", "CREATE TABLE b (id bigint UNIQUE)")
	tables := db.list("*").Tables
	db.equal(tables[0].PrimaryKey, "[y x]")
	db.equal(slices.Sorted(slices.Values(tables[0].NotNull)), "[x y z]")
	db.equal(len(tables[1].PrimaryKey)+len(tables[1].NotNull), 0)
}

// transfers moves money between tables, so any mix of moments has a wrong total.
func transfers(db *database) {
	const tables = 6
	for i := range tables {
		db.exec(fmt.Sprintf("CREATE TABLE t%d (balance bigint)", i), fmt.Sprintf("INSERT INTO t%d VALUES (100)", i))
	}
	ctx, stop := context.WithCancel(db.Context())
	defer stop()
	var writer errgroup.Group
	moved := make(chan struct{})
	writer.Go(func() error {
		defer close(moved)
		for i := 0; ctx.Err() == nil; i++ {
			if _, err := db.admin(fmt.Sprintf("BEGIN; UPDATE t%d SET balance = balance - %d; UPDATE t%d SET balance = balance + %[2]d; COMMIT", i%tables, i+1, (i+1)%tables)); err != nil {
				return err
			}
			select {
			case moved <- struct{}{}:
			case <-time.After(time.Millisecond):
			}
		}
		return nil
	})
	for range 3 {
		e, total := db.list("*").begin(), int64(0)
		<-moved
		<-moved
		for _, values := range e.read() {
			total += values[0]
		}
		db.equal(total, 100*tables)
		db.check(e.source.Close())
	}
	stop()
	db.check(writer.Wait())

	e := db.list("*").begin()
	db.exec("INSERT INTO t0 VALUES (1)", "DELETE FROM t5")
	rows := e.read()
	db.equal([]int{len(rows["t0"]), len(rows["t5"])}, "[1 1]")
}

func droppedAfterListing(db *database) {
	db.create("a", "b")
	e := db.list("*")
	db.exec("DROP TABLE b")
	err := e.tryBegin()
	db.contains(err, "dropped or renamed after the tables were listed")
	db.equal(errors.Is(err, stage.ErrRefused), false)
}

func withCursor(lag time.Duration, lows map[string]string) func(*tableset.Request) {
	return func(r *tableset.Request) {
		if low, ok := lows[r.Table.Table]; ok {
			r.Plan.Source.Cursor, r.Low = &plan.Cursor{Column: "id", Lag: plan.Duration(lag)}, low
		}
	}
}

// logFunc calls a function for each line of a log.
type logFunc func(line string)

func (f logFunc) Write(line []byte) (int, error) {
	f(string(line))
	return len(line), nil
}

func cursors(db *database) {
	const lag = time.Second
	db.create("a", "b", "c", "d", "e", "full1", "behind", "idle")
	db.exec("INSERT INTO b VALUES (20), (21)")
	lows := map[string]string{"a": "", "b": "2", "c": "", "d": "", "e": "", "behind": "99", "idle": "8"}
	var logged []string
	db.adjust, db.log = withCursor(lag, lows), slog.New(slog.NewTextHandler(logFunc(func(line string) {
		logged = append(logged, line)
		if _, err := db.admin("INSERT INTO full1 VALUES (60)"); err != nil { // before the snapshot
			db.Error(err)
		}
	}), nil))
	e := db.list("*").begin()
	db.equal(strings.Count(strings.Join(logged, ""), "waiting for the lag"), 1)

	db.exec("INSERT INTO behind VALUES (100)", "INSERT INTO b VALUES (19)", "DELETE FROM e") // none of the calls below may see these
	highs := map[string]string{}
	for ref, low := range lows {
		var d stage.Diagnosis
		e.sources[ref].(features.SourceDiagnoser).Diagnose(e.ctx, &d)
		regression, err := e.sources[ref].(cursorcheck.Checker).CheckPosition(e.ctx, cursorcheck.Position{Low: low, High: low})
		db.check(err)
		db.equal(regression != nil, ref == "behind")
		highs[ref], err = e.sources[ref].(source.Windowed).Window(e.ctx, low)
		db.check(err)
	}
	db.equal(highs, "map[a:1 b:21 behind:99 c:3 d:4 e:5 idle:8]")
	count, err := e.sources["b"].(source.Windowed).Count(e.ctx, "", "20")
	db.check(err)
	db.equal(count, 2)
	db.equal(e.read(), "map[a:[1] b:[20 21] behind:[] c:[3] d:[4] e:[5] full1:[6 60] idle:[]]")
}

// SQLite has no clock of its own, so the wait that all databases share can run in simulated time.
func TestSQLiteCursorsWaitTogether(t *testing.T) {
	const lag = 10 * time.Second
	db := newSQLite(t)
	db.create("a", "b", "c")
	db.adjust = withCursor(lag, map[string]string{"a": "", "b": "", "c": ""})

	synctest.Test(t, func(t *testing.T) {
		db.T = t // so that the export is opened and closed in simulated time
		began := time.Now()
		db.list("*").begin()
		db.equal(time.Since(began), lag)
	})
}

// openWriter checks that a transaction which has written to one table holds back only its cursor.
func openWriter(db *database) {
	db.create("a", "b")
	db.transaction("INSERT INTO a VALUES (2)")
	db.exec("INSERT INTO a VALUES (3)")
	db.adjust = withCursor(0, map[string]string{"a": "1", "b": ""})
	e := db.list("*").begin()
	for ref, want := range map[string][2]string{"a": {"1", "1"}, "b": {"", "2"}} {
		high, err := e.sources[ref].(source.Windowed).Window(e.ctx, want[0])
		db.check(err)
		db.equal(high, want[1])
		db.equal(e.sources[ref].(cursorcheck.Checker).Held() != nil, ref == "a")
	}
}

func TestPostgresOpenWriter(t *testing.T) { openWriter(newPostgres(t)) }
func TestMySQLOpenWriter(t *testing.T)    { openWriter(newMySQL(t)) }
