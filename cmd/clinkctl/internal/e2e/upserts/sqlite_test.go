//go:build integration

package upserts

import (
	"database/sql"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// sqliteShell is sqlite, queried with the sqlite3 shell as an independent reader.
func sqliteShell(t *testing.T) sqlServer {
	return newSQLite(t, func(path, statements string) (string, error) {
		out, err := exec.Command("sqlite3", "-bail", "-cmd", ".timeout 30000", "-cmd", "PRAGMA foreign_keys = ON", path, statements).CombinedOutput()
		return string(out), err
	})
}

func TestSQLiteTypes(t *testing.T) {
	d := newDatabase(t, sqliteShell, `CREATE TABLE own (id INT PRIMARY KEY, n DECIMAL(10,2), r REAL, d DATE, s STRING, j JSON, u, kept DEFAULT 7)`)
	d.exits(0, d.job("t", "id", allTypes, "--columns", allColumns)...)
	d.verifySource("t", "columns: '"+allColumns+"'")
	d.assert("SELECT id, b, f, g = 1e300, n, d, t, ts, tz, u, j, l, hex(bin) FROM t WHERE s = ''", "18446744073709551615|1|0.1|1|-1.50|2026-01-02|03:04:05.000006|"+
		"2026-01-02 03:04:05.000006|2050-01-02 02:04:05.000006+00:00|00000000-0000-0000-0000-00000000000a|[1]|[2]|FF00")

	d.exits(0, d.job("inferred", "", "price,wide,big\n9.5,1234567890123456.78,18446744073709551615\n10.25,0.01,1\n")...)
	d.assert("SELECT price, wide + 0 > 1, big FROM inferred ORDER BY price", "9.5|1|18446744073709551615\n10.25|0|1")
	d.assert("SELECT count(*) FROM inferred WHERE wide LIKE '1234567890123456.78%'", "1")

	const good = "id,n,r,d,s,j,u\n9007199254740993,1.50,0.1,2026-01-02,12,{},007\n"
	d.exits(0, d.job("own", "id", good)...)
	d.verifySource("own", "")
	for row, column := range map[string]string{
		"1.5,,,,,,": "id", "9223372036854775808,,,,,,": "id", "1,1234567890123456.78,,,,,": "n", "1,,NaN,,,,": "r",
		"1,,,2026-02-30,,,": "d", "1,,,,1.50,,": "s", "1,,,,,{,": "j",
	} {
		d.exits(65, d.job("own", "id", good+row+"\n", keepTypes)...).Says("in.csv:3: column " + column)
	}
	d.assert("SELECT * FROM own", "9007199254740993|1.5|0.1|2026-01-02|12|{}|007|7")
}

func TestSQLiteOwnConstraints(t *testing.T) {
	d := newDatabase(t, sqliteShell, `CREATE TABLE quiet (id INT UNIQUE ON CONFLICT IGNORE); CREATE TABLE t (k TEXT COLLATE NOCASE PRIMARY KEY, v INT, at DATETIME) WITHOUT ROWID;
		CREATE TABLE child (k TEXT REFERENCES t DEFERRABLE INITIALLY DEFERRED); INSERT INTO t VALUES ('a', 1, '2026-01-02T10:00:00'), ('b', 1, NULL)`)
	d.exits(65, d.job("quiet", "", "id\n1\n1\n")...).Says("in.csv:3", "UNIQUE")
	d.exits(65, d.job("child", "", "k\na\nx\n")...).Says("foreign key")
	d.exits(65, d.job("t", "k", "k,v\nc,1\nC,2\n")...).Says("NOCASE")
	d.exits(64, d.job("t", "v", "k,v\nc,1\n")...).Says("no unique index")
	d.assert("SELECT count(*) FROM quiet UNION ALL SELECT count(*) FROM child", "0\n0")

	d.exits(0, d.job("t", "k", "k,v,at\nA,2,2026-01-02 09:00:00\nB,2,2026-01-02 09:00:00\n", "--version-column=at")...)
	d.exits(0, d.job("t", "k", "k,v,at\nA,3,2026-01-02 11:00:00\n", "--version-column=at", "--delete-missing")...)
	d.assert("SELECT k, v FROM t", "A|3")

	d.sql("INSERT INTO t VALUES ('z', 0, '2026-01-03T10:00:00')")
	d.exits(0, d.job("t", "", "k,v,at\nq,4,2026-01-03 08:00:00\n", "--replace-where", "day(at) = '2026-01-03'", "--mode=replace")...)
	d.assert("SELECT k FROM t ORDER BY k", "A\nq")
}

func TestSQLiteOtherSpellings(t *testing.T) {
	d := newDatabase(t, sqliteShell, `CREATE TABLE times (k DATETIME PRIMARY KEY); INSERT INTO times VALUES ('2026-11-30T08:00:00');
		CREATE TABLE untyped (k PRIMARY KEY); INSERT INTO untyped VALUES (1);
		CREATE TABLE t (id INT PRIMARY KEY, v TEXT, at DATETIME); INSERT INTO t VALUES (1, 'old', '2026-11-30T10:00:00.000000'), (2, 'old', '2026-11-30T10:00:00.0001')`)
	d.exits(64, d.job("times", "k", "k\n2026-11-30T08:00:00\n")...).Says("would be doubled", "datetime()")
	d.sql("UPDATE times SET k = datetime(k)")
	d.exits(0, d.job("times", "k", "k\n2026-11-30T09:00:00+01:00\n")...)
	d.exits(64, d.job("untyped", "k", "k\n1\n")...).Says("would be doubled")
	d.exits(0, d.job("untyped", "k", "k\n1\n", "--type=k:int64")...)
	d.exits(0, d.job("t", "id", "id,v,at\n1,new,2026-11-30 10:00:00\n2,new,2026-11-30 10:00:00\n", "--version-column=at")...)
	d.assert("SELECT * FROM times; SELECT * FROM untyped; SELECT v FROM t ORDER BY id", "2026-11-30 08:00:00\n1\nnew\nold")
}

func TestSQLiteLoadsItsOwnSource(t *testing.T) {
	d := newDatabase(t, sqliteShell, "CREATE TABLE s (id INT); INSERT INTO s VALUES (1)")
	args := []string{"export", d.to, d.to, "--from-table=s", "--table=t"}
	_, command, _ := strings.Cut(d.exits(64, args...).Err, "run `")
	command, _, _ = strings.Cut(command, "`")
	d.ends(0, d.Start("sh", "-c", command))
	d.exits(0, args...)
	d.assert("SELECT * FROM t", "1")
}

func TestSQLiteRebuildKeepsWhatDependsOnTheTable(t *testing.T) {
	d := newDatabase(t, sqliteShell, "SELECT 1")
	d.exits(0, d.job("t", "id", "id,n\n1,5\n")...)
	d.sql(`CREATE INDEX by_n ON t (n); CREATE VIEW v AS SELECT n FROM t; CREATE TABLE child (id REFERENCES t ON DELETE CASCADE); INSERT INTO child VALUES (1)`)

	d.exits(65, d.job("t", "id", "id,n,extra\n2,1.5,x\n", "--check", "count(*) > 1")...)
	d.assert("SELECT name, type FROM pragma_table_info('t')", "id|INTEGER\nn|INTEGER")
	d.exits(0, d.job("t", "id", "id,n,extra\n2,10.5,x\n")...)
	d.assert("SELECT n, typeof(n) FROM v ORDER BY n; SELECT * FROM child; SELECT name FROM pragma_index_list('t')", "5|integer\n10.5|real\n1\nby_n")

	d.exits(65, d.job("t", "id", "id,n\n3,12345678901234567.5\n")...).Says("--type n:string")

	d.sql("ALTER TABLE t ADD note TEXT DEFAULT 'kept'")
	d.exits(64, d.job("t", "id", "id,n\n3,1.234567\n")...).Says("only a table that clinkctl has defined is rebuilt")
}

func TestSQLiteSuggestsTheKeyOfAnUpsert(t *testing.T) {
	d := newDatabase(t, sqliteShell, "SELECT 1")
	source := sqliteShell(t)
	source.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT); INSERT INTO t VALUES (1, 'old')")
	export := func(code int, mode string) harness.Result {
		return d.exits(code, "export", source.url(""), d.to, "--name="+mode, "--mode="+mode)
	}
	export(0, "append")
	source.sql("UPDATE t SET v = 'new'")

	_, script, _ := strings.Cut(export(64, "upsert").Err, "To alter them yourself, run:")
	if strings.Contains(script, "--on-schema-change") {
		t.Fatalf("no policy adds the key, but one is suggested: %s", script)
	}
	d.sql(script)
	export(0, "upsert")
	d.assert("SELECT * FROM t", "1|new")
}

func TestSQLiteManyTables(t *testing.T) {
	d := newDatabase(t, sqliteShell, fmt.Sprintf(shop, "CASCADE"))
	source := sqliteShell(t)
	source.sql(fmt.Sprintf(shop, "CASCADE") + ";" + shopRows)
	export := func(code int, flags ...string) harness.Result {
		return d.exits(code, append([]string{"export", source.url(""), d.to, "--name=shop"}, flags...)...)
	}
	const all = "SELECT * FROM users ORDER BY 1; SELECT * FROM orders ORDER BY 1; SELECT * FROM items ORDER BY 1, 2"

	export(0, "--mode=replace")
	d.assert(all, source.sql(all))
	source.sql("DELETE FROM users WHERE id = 2; UPDATE orders SET total = 6")
	export(0, "--mode=upsert", "--delete-missing")
	d.assert(all, source.sql(all))

	// A violation in the last table changes none, and so does a replace that would reach another table.
	before := d.sql(all)
	source.sql("UPDATE orders SET total = 7; PRAGMA foreign_keys = OFF; INSERT INTO items VALUES (99, 1)")
	export(65, "--mode=replace").Says("items", "FOREIGN KEY")
	export(64, "--mode=replace", "--exclude-tables=items").Says("would also delete or change rows of")
	d.assert(all, before)
}

func TestSQLiteWaitsForAnotherWriter(t *testing.T) {
	d := newDatabase(t, sqliteShell, "CREATE TABLE t (id INT)")
	d.exits(0, d.job("t", "", "id\n1\n")...)
	db, err := sql.Open("sqlite", strings.TrimPrefix(d.to, "sqlite://")+"?_txlock=immediate&_pragma=busy_timeout(30000)")
	assertEqual(t, nil, err)
	defer db.Close()
	tx, err := db.Begin()
	assertEqual(t, nil, err)

	args := d.job("t", "", "id\n2\n")
	if r := d.Run(append(args, "--set=sinks.0.sqlite.lock_timeout=200ms")...).Says("another writer", "lock_timeout"); r.Code == 0 {
		t.Fatal("the export has succeeded without the lock")
	}
	waiting := d.Start("clinkctl", args...)
	assertEqual(t, nil, tx.Commit())
	d.ends(0, waiting)
	d.assert("SELECT id FROM t", "1\n2")
}

// TestSQLiteKills kills runs after a random part of their duration, and repeats them. Some rounds begin without the state.
func TestSQLiteKills(t *testing.T) {
	const rows = 20_000
	for _, variant := range []string{"append", "replace", "upsert", "append many", "replace many"} {
		t.Run(variant, func(t *testing.T) {
			d, source := newDatabase(t, sqliteShell, "SELECT 1"), sqliteShell(t)
			mode, isMany := strings.CutSuffix(variant, " many")
			random := rand.New(rand.NewPCG(*seed, 0))
			var duration time.Duration

			for round, killed := 1, 0; killed < *kills; round++ {
				source.sql(fmt.Sprintf(`DROP TABLE IF EXISTS a; DROP TABLE IF EXISTS b; CREATE TABLE a (id INTEGER PRIMARY KEY, round INT);
					INSERT INTO a SELECT value, %d FROM generate_series(1, %d); CREATE TABLE b AS SELECT * FROM a`, round, rows))
				args := []string{"export", source.url(""), d.to, "--name=job", "--mode", mode, "--key", strconv.Itoa(round), "--wait=1m"}
				if !isMany {
					args = append(args, "--from-table=a", "--table=a", d.batchRows(1000))
				}

				began := time.Now()
				p := d.Start("clinkctl", args...)
				if round > 1 {
					defer time.AfterFunc(time.Duration(random.Int64N(int64(duration))), func() { _ = p.Cmd.Process.Kill() }).Stop()
				}
				if r := d.Wait(p); r.Code == -1 {
					killed++
					if mode != "upsert" { // the rows of all tables change together
						d.assert(fmt.Sprintf("SELECT count(*) %% %d FROM a WHERE round = %d", rows, round), "0")
					}
					if isMany {
						d.assert("SELECT sum(round) FROM b", d.sql("SELECT sum(round) FROM a"))
					}
					d.exits(0, args...)
				} else {
					d.expect(0, r)
					duration = time.Since(began)
				}

				want := fmt.Sprintf("%d|%d", rows, rows*round)
				if mode == "append" {
					want = fmt.Sprintf("%d|%d", rows*round, rows*round*(round+1)/2)
				}
				d.assert("SELECT count(*), sum(round) FROM a; PRAGMA quick_check", want+"\nok")
				if killed%2 == 0 {
					d.loseState()
				}
			}
		})
	}
}
