//go:build integration && unix

package changes_test

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

// slicedJob copies in steps, through a proxy that lets a test act at certain points of each.
type slicedJob struct {
	*job
	proxy *tcpproxy.Proxy
}

const (
	// skip_n has the numbers from 1 to 100, each with a body of which ten fill a step.
	numberedRows = `CREATE TABLE skip_n WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 100)
		SELECT n, repeat('x', 10000) AS body FROM s;`
	tenRowSteps = "step_bytes: 100000"

	// These occur in requests to the source.
	listsTables   = "AS current_db"
	takesSnapshot = "WITH CONSISTENT SNAPSHOT"
	addsUpRows    = "@clinkctl_rows := "
)

func newSlicedJob(t *testing.T, schema string, sinks ...string) slicedJob {
	j := slicedJob{job: newBinlogJob(t, numberedRows+schema, sinks...)}
	j.proxy = tcpproxy.Start(t, "127.0.0.1:0", j.source.host)
	j.Env["SOURCE"] = strings.Replace(j.binlog.url, j.source.host, j.proxy.Addr, 1) + "?ssl-mode=DISABLED"
	j.writeAll(following, tenRowSteps, "commit: checkpoint")
	return j
}

// runWatching runs the job, and calls see before each of its requests reaches the source.
func (j slicedJob) runWatching(see func(request []byte), flags ...string) harness.Result {
	var mu sync.Mutex
	j.proxy.Intercept(func(request []byte) tcpproxy.Action {
		mu.Lock()
		defer mu.Unlock()
		see(request)
		return tcpproxy.Forward
	})
	r := j.run(flags...)

	mu.Lock()
	defer mu.Unlock()
	see = func([]byte) {}
	return r
}

// runSteps runs the job, which must leave its mirrors equal to the source. It calls before each time
// that the job begins to read a window, with their number so far.
func (j slicedJob) runSteps(before func(n int), flags ...string) harness.Result {
	j.T.Helper()
	n := 0
	r := j.runWatching(func(request []byte) {
		if bytes.Contains(request, []byte(listsTables)) {
			n++
			before(n)
		}
	}, flags...).Exits(0, "")

	j.compareSnapshots()
	return r
}

// apply is job.change for any goroutine.
func (j slicedJob) apply(format string, args ...any) {
	if _, err := j.binlog.mysql.Exec(fmt.Sprintf(format, args...)); err != nil {
		j.T.Error(err)
	}
}

// mirrored counts rows at the PostgreSQL mirror, whose table may not exist yet.
func (j slicedJob) mirrored(from string) int {
	rows, _ := j.mirror.try("SELECT count(*) FROM " + from)
	n, _ := strconv.Atoi(strings.Join(rows, ""))
	return n
}

func (j slicedJob) assertSliced(r harness.Result) {
	j.T.Helper()
	if strings.Contains(r.Err, "in one step") || copiedAgain.MatchString(r.Err) {
		j.T.Errorf("a table was copied whole or again: %s", r.Err)
	}
}

func TestBinlogStepsReportTheirPercentage(t *testing.T) {
	j := newSlicedJob(t, "CREATE TABLE t (PRIMARY KEY (n)) SELECT * FROM skip_n; ANALYZE TABLE t", toMirror)
	var halfway string
	j.runSteps(func(int) {
		if j.mirrored("t") == 50 {
			halfway = j.shell("clinkctl status shop").Out
		}
	})

	if !strings.Contains(halfway, "50% complete") {
		t.Errorf("after half of the rows, status says: %s", halfway)
	}
}

// Each table is copied in slices, and then again after it has lost rows that the log does not show.
func TestBinlogStepsByKindOfKey(t *testing.T) {
	type keyed struct{ columns, key, values, options string }
	const letters = "concat(elt(1 + n % 6, 'a', 'B', 'é', 'Z', '''', '\\\\'), n DIV 6)"
	kinds := map[string]keyed{
		"unsigned":    {"k bigint unsigned", "k", "18446744073709551500 + n", ""},
		"decimal":     {"k decimal(20, 2)", "k DESC", "9007199254740992 + n / 100", ""},
		"latin1":      {"k varchar(9) COLLATE latin1_german2_ci", "k", letters, ""},
		"binary":      {"k varbinary(2)", "k", "char(n * 11)", ""},
		"composite":   {"k char(4) COLLATE utf16_unicode_ci, at datetime(3)", "k, at", "elt(1 + n % 3, '', 'É', 'f'), '2026-01-01' + INTERVAL n / 2 SECOND", ""},
		"partitioned": {"k int, day date", "k, day", "n - 9, '2026-01-01'", "PARTITION BY HASH (k) PARTITIONS 3"},
		"uuid":        {"k " + forServer("char(36)", "uuid"), "k", "insert(insert(left(sha2(n, 256), 32), 13, 1, 1 + n % 3 * 3), 17, 1, 'a')", ""},
	}

	for _, name := range slices.Sorted(maps.Keys(kinds)) {
		t.Run(name, func(t *testing.T) {
			k := kinds[name]
			j := newSlicedJob(t, fmt.Sprintf(`CREATE TABLE t (%s, n int, body text, PRIMARY KEY (%s)) %s;
				INSERT INTO t SELECT %s, n, body FROM skip_n WHERE n <= 23`, k.columns, k.key, k.options, k.values), toMirror)
			expectRows := func(want []int, flags ...string) {
				var got []int
				j.assertSliced(j.runSteps(func(int) { got = append(got, j.mirrored("t")) }, flags...))
				if !slices.Equal(slices.Compact(got), want) {
					t.Errorf("the steps have begun with %v rows, want %v", got, want)
				}
			}

			expectRows([]int{0, 10, 20})
			j.change("SET sql_log_bin = 0; DELETE FROM t WHERE n % 5 = 0; UPDATE t SET n = -n")
			expectRows([]int{23, 19}, "--resync", "t")
		})
	}
}

// The sweep must delete exactly the rows that the source has lost, and use few queries to find them.
func TestBinlogStepsSweepManyKeysPerQuery(t *testing.T) {
	for name, k := range map[string]struct {
		columns, key, values string
		queries              int
	}{
		"unsigned": {"k bigint unsigned", "k", "18446744073709540000 + i", 1},
		"long":     {"k varchar(300) COLLATE latin1_german2_ci", "k", "concat('é', lpad(i, 290, 'x'))", 2},
		"composite": {
			"k decimal(20, 2), b binary(2), at timestamp(3) NOT NULL, u " + forServer("char(36)", "uuid"), "k, b, at, u",
			"i / 100, char(i), '2026-01-01' + INTERVAL i / 2 SECOND, uuid()", 2,
		},
	} {
		t.Run(name, func(t *testing.T) {
			j := newSlicedJob(t, fmt.Sprintf(`CREATE TABLE t (%s, i int, body text, PRIMARY KEY (%s));
				INSERT INTO t SELECT %s, i, repeat('x', 400) FROM (SELECT a.n * 100 + b.n AS i FROM skip_n a, skip_n b WHERE a.n <= 20) s;
				ANALYZE TABLE t`, k.columns, k.key, k.values), toMirror)
			j.writeAll(following, "step_bytes: 500000", "commit: checkpoint")
			j.run().Exits(0, "")
			j.change("SET sql_log_bin = 0; DELETE FROM t WHERE i % 100 = 0")

			queries, fewestRows := 0, 2000
			j.assertSliced(j.runWatching(func(request []byte) {
				if preparesLookup.Match(request) {
					queries++
				}
				if bytes.Contains(request, []byte(listsTables)) {
					fewestRows = min(fewestRows, j.mirrored("t"))
				}
			}, "--resync", "t").Exits(0, ""))

			j.compareSnapshots()
			if queries != k.queries || fewestRows != 1980 {
				t.Errorf("the sweep has left %d rows after %d queries, want 1980 after %d", fewestRows, queries, k.queries)
			}
		})
	}
}

// preparesLookup matches the packet that prepares a query for a list of keys.
var preparesLookup = regexp.MustCompile("\x00\x16SELECT [^?]* WHERE \\(`k` (IN|=) ")

func TestBinlogStepsSweepOtherSpellings(t *testing.T) {
	j := newSlicedJob(t, `CREATE TABLE t (k varchar(9) COLLATE latin1_swedish_ci PRIMARY KEY, body text);
		INSERT INTO t SELECT concat('e', n), body FROM skip_n WHERE n <= 15`, toMirror)
	j.run().Exits(0, "")

	j.mirror.exec("INSERT INTO t VALUES ('日本', '')")
	j.change("SET sql_log_bin = 0; UPDATE t SET k = 'E1' WHERE k = 'e1'; UPDATE t SET k = 'é2' WHERE k = 'e2'; UPDATE t SET k = 'e3 ' WHERE k = 'e3'")
	j.assertSliced(j.runSteps(func(int) {}, "--resync", "t"))
}

func TestBinlogStepsSweepInATimeZone(t *testing.T) {
	j := newSlicedJob(t, `CREATE TABLE t (id int PRIMARY KEY, at timestamp(1) NOT NULL UNIQUE, body text);
		INSERT INTO t SELECT n, '2026-01-01' + INTERVAL n HOUR, body FROM skip_n WHERE n <= 15`,
		strings.Replace(toMirror, "mode:", "primary_key: [at], mode:", 1))
	j.Env["SOURCE"] += "&time_zone=%2B09:00"
	j.run().Exits(0, "")

	j.change("SET sql_log_bin = 0; DELETE FROM t WHERE id = 12")
	j.assertSliced(j.runSteps(func(int) {
		if rows := j.mirrored("t"); rows < 14 {
			t.Errorf("the sweep has left %d rows", rows)
		}
	}, "--resync", "t"))
}

func TestBinlogStepsWithInvalidDates(t *testing.T) {
	j := newSlicedJob(t, `SET sql_mode = ''; CREATE TABLE t (id int, day date, body text, PRIMARY KEY (id, day));
		INSERT INTO t SELECT n, if(n % 5 < 2, '0000-00-00', '2026-01-01'), body FROM skip_n WHERE n <= 26`, toMySQL)
	check := func(want string, flags ...string) {
		j.assertSliced(j.run(flags...).Exits(0, ""))
		j.mysqlMirror().expect("SELECT count(*), sum(id) FROM t", want)
	}

	check("26 351")
	j.change("SET sql_log_bin = 0; DELETE FROM t WHERE id IN (1, 2)")
	check("24 348", "--resync", "t")
}

func TestBinlogStepsCopySomeKeysWhole(t *testing.T) {
	j := newSlicedJob(t, `CREATE TABLE a (id int, k enum('z', 'a'), body text, PRIMARY KEY (id, k));
		CREATE TABLE b (k varchar(9), body text, PRIMARY KEY (k(5))); CREATE TABLE c (k timestamp PRIMARY KEY, body text);
		INSERT INTO a SELECT n, 'a', body FROM skip_n WHERE n <= 15; INSERT INTO b SELECT id, body FROM a;
		INSERT INTO c SELECT '2026-01-01' + INTERVAL id HOUR, body FROM a`, toMirror)
	j.Env["SOURCE"] += "&time_zone=%2B09:00"
	j.runSteps(func(int) {}).Says("a type that cannot be read in ranges", "only a prefix of the column k", "has a time_zone")
}

// Neither the statistics nor the first rows show the size of these tables.
func TestBinlogStepsStayNearTheirSize(t *testing.T) {
	j := newSlicedJob(t, forTables(4, `CREATE TABLE TABLE_NAME (id int PRIMARY KEY, body text) ROW_FORMAT = COMPRESSED STATS_AUTO_RECALC = 0;
		INSERT INTO TABLE_NAME SELECT n, if(n > 94, body, '') FROM skip_n`)+"; UPDATE t1 JOIN skip_n n ON id = n SET t1.body = n.body WHERE n > 75", toMirror)

	copied := 0
	check := func(int) {
		before := copied
		copied = 0
		for i := range 4 {
			copied += j.mirrored(fmt.Sprintf("t%d WHERE body <> ''", i))
		}
		if copied-before > 11 {
			t.Errorf("a step has copied %d large rows", copied-before)
		}
	}
	j.assertSliced(j.runSteps(check))
	check(0)
}

func TestBinlogStepsMeasureTablesTogether(t *testing.T) {
	j := newSlicedJob(t, forTables(8, "CREATE TABLE TABLE_NAME (n int PRIMARY KEY) SELECT n FROM skip_n"), toMirror)
	requests := 0
	j.runWatching(func(request []byte) {
		if bytes.Contains(request, []byte(addsUpRows)) {
			requests++
		}
	}).Exits(0, "")

	j.compareSnapshots()
	if requests != 1 {
		t.Errorf("measuring took %d requests", requests)
	}
}

const fortyRows = "CREATE TABLE t (id int PRIMARY KEY, n int, body text); INSERT INTO t SELECT 10 * n, n, body FROM skip_n WHERE n <= 40"

// The writer commits just after each snapshot has begun. On MySQL, that is still within the window.
func TestBinlogStepsBesideAWriter(t *testing.T) {
	j := newSlicedJob(t, fortyRows, toMirror, toMySQL)
	steps, hasSnapshot := 0, false
	r := j.runWatching(func(request []byte) {
		if hasSnapshot && steps < 9 {
			steps++
			j.apply(`SET @s = %d; UPDATE t SET id = -id WHERE n = 40 - @s; UPDATE t SET id = 390 + @s WHERE n = @s;
				UPDATE t SET body = 'edited' WHERE n = 10 * @s - 3; DELETE FROM t WHERE n = 10 * @s - 2;
				INSERT INTO t SELECT 1000 * @s + n, 0, body FROM skip_n WHERE n <= 3`, steps)
		}
		hasSnapshot = bytes.Contains(request, []byte(takesSnapshot))
	})
	j.assertSliced(r.Exits(0, ""))

	if steps < 4 || steps > 5 {
		t.Errorf("the copy took %d steps, want 4 or 5 whatever is appended", steps)
	}
	j.night("DO 0")
}

func TestBinlogStepsContinueAfterAnInterruption(t *testing.T) {
	j := newSlicedJob(t, fortyRows, toMirror)
	j.writeAll(tenRowSteps, "commit: checkpoint") // without follow, a refused table stops the job
	j.runWatching(func(request []byte) {
		if bytes.Contains(request, []byte(listsTables)) && j.mirrored("t") == 20 {
			j.apply("CREATE TABLE IF NOT EXISTS refused (id int PRIMARY KEY) ENGINE = MyISAM")
		}
	}).Says("only InnoDB")
	j.change("DROP TABLE refused")
	j.LoseState()
	j.verify().Prints(`"skipped": "its copy is`)

	j.assertSliced(j.runSteps(func(int) {}).Prints("20 rows"))
}

func TestBinlogStepsStartOverInAnotherCollation(t *testing.T) {
	j := newSlicedJob(t, `CREATE TABLE t (k varchar(9) COLLATE utf8mb4_bin PRIMARY KEY, body text);
		INSERT INTO t SELECT concat(if(n % 2, 'a', 'B'), n), body FROM skip_n WHERE n <= 24`, toMirror)
	alter := sync.OnceFunc(func() { j.apply("ALTER TABLE t MODIFY k varchar(9) COLLATE utf8mb4_general_ci") })
	j.runSteps(func(int) {
		if j.mirrored("t") > 0 {
			alter()
		}
	}).Says("copying a table again")
}

// The parents are larger than their children, so only the foreign keys put them first.
const threeLevels = `CREATE TABLE users (id int PRIMARY KEY, body text);
	CREATE TABLE orders (id int PRIMARY KEY, up int, body text, FOREIGN KEY (up) REFERENCES users (id) ON DELETE CASCADE ON UPDATE CASCADE);
	CREATE TABLE items (id int PRIMARY KEY, up int, body text, FOREIGN KEY (up) REFERENCES orders (id) ON DELETE SET NULL);
	INSERT INTO users SELECT * FROM skip_n WHERE n <= 31; INSERT INTO orders SELECT id, id, body FROM users WHERE id <= 30;
	INSERT INTO items SELECT * FROM orders WHERE id <= 29`

func TestBinlogStepsWithCascades(t *testing.T) {
	j := newSlicedJob(t, threeLevels, toMirror)
	j.assertSliced(j.runSteps(func(n int) {
		j.apply("DELETE FROM users WHERE id = %d; UPDATE users SET id = -id WHERE id = %d", n*17%31, n*11%31)
	}))
}

// Order 30 has an outdated parent at the mirror, and is deleted between the sweep and its slice.
func TestBinlogStepsSweepOutdatedParents(t *testing.T) {
	j := newSlicedJob(t, threeLevels+"; DROP TABLE items; UPDATE orders SET up = NULL WHERE id = 29", toMirror)
	j.run().Exits(0, "")

	j.change("SET sql_log_bin = 0; UPDATE orders SET up = 31 WHERE id = 30; UPDATE orders SET body = 'new' WHERE id = 1; SET sql_log_bin = 1")
	j.assertSliced(j.runSteps(func(int) {
		if j.mirrored("orders WHERE body = 'new'") > 0 {
			j.apply("DELETE FROM users WHERE id = 31")
		}
		if rows := j.mirrored("orders"); rows < 29 {
			t.Errorf("the sweep has left %d rows", rows)
		}
	}, "--resync", "orders"))
}

func TestBinlogStepsWithACascadeAtTheSnapshot(t *testing.T) {
	j := newSlicedJob(t, threeLevels, toMirror)
	hasSnapshot := false
	r := j.runWatching(func(request []byte) {
		if hasSnapshot && j.mirrored("orders") > 0 {
			j.apply("DELETE FROM users WHERE id = 13") // its order is in this snapshot's slice
		}
		hasSnapshot = bytes.Contains(request, []byte(takesSnapshot))
	})

	j.assertSliced(r.Exits(0, ""))
	j.compareSnapshots()
}

func TestBinlogBacklogBesideANewTable(t *testing.T) {
	j := newSlicedJob(t, fortyRows, toMirror)
	j.writeAll(following, tenRowSteps)
	j.run().Exits(0, "")

	j.change("CREATE TABLE added (id int PRIMARY KEY)")
	for i := range 4 {
		j.apply("INSERT INTO added VALUES (%d); UPDATE t SET n = -1 WHERE n %% 4 = %[1]d", i)
	}
	j.change("ALTER TABLE t MODIFY n int COMMENT 'this is judged by the stored definition'")

	var updated []int
	j.assertSliced(j.runSteps(func(int) {
		updated = append(updated, j.mirrored("t WHERE n < 0"))
		if j.mirrored("added") > 0 {
			t.Error("the new table is ahead of the others")
		}
	}))
	if want := []int{0, 10, 20, 30, 40}; !slices.Equal(slices.Compact(updated), want) {
		t.Errorf("the steps have begun with %v updated rows, want %v", updated, want)
	}
}
