//go:build integration && unix

package changes_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

// summedMirror is a mirror within one family of servers, whose traffic is observed. The last column
// of each table is called b.
type summedMirror struct {
	*remoteJob
	source, destination *tcpproxy.Proxy
	rowReads            atomic.Int64 // the queries that read rows of the source
}

// readsRows matches the query that reads the rows of a table of a summedMirror.
var readsRows = regexp.MustCompile("[`\"]b[`\"](::text\\[\\]| AS UNSIGNED\\)| AS CHAR\\)\\))? FROM")

func newSummedMirror(t *testing.T, kind string) *summedMirror {
	t.Parallel()
	return newSummedMirrorOf(t, newSide(t, kind), newSide(t, kind))
}

// newQuietMirror is for a test that counts bytes. It has a binlog to itself, because verify reads all
// that the server has logged since the last run. It also receives the start of the current file, so the
// test begins a new one after loading its rows.
func newQuietMirror(t *testing.T, kind string) *summedMirror {
	if kind == onPostgres {
		return newSummedMirror(t, kind)
	}
	t.Parallel()
	return newSummedMirrorOf(t, newMySQLServer(t).newSide("shop"), newSide(t, kind))
}

// newSide creates a database.
func (s *mysqlServer) newSide(name string) side {
	db := side{t: s.t, kind: onMariaDB, url: "mysql://clink:test-secret@" + s.host + "/" + name, mysql: connectMySQL(s.t, s.host, "")}
	s.t.Cleanup(func() { _ = db.mysql.Close() })
	db.mysql.SetMaxOpenConns(1)
	db.query("CREATE DATABASE " + name + "; USE " + name)
	return db
}

func newSummedMirrorOf(t *testing.T, from, to side) *summedMirror {
	j := &summedMirror{remoteJob: &remoteJob{Workspace: harness.NewWorkspace(t), from: from, to: to}}
	params := from.choose("", "?ssl-mode=DISABLED")
	j.Env["SOURCE"] = from.url + params
	j.Env["COPY"] = to.url + params
	j.source = j.proxy("SOURCE")
	j.destination = j.proxy("COPY")
	j.source.Intercept(func(request []byte) tcpproxy.Action {
		if readsRows.Match(request) {
			j.rowReads.Add(1)
		}
		return tcpproxy.Forward
	})
	j.write("", "", "")
	return j
}

// write writes the job file, with further keys for its source, its sink and itself.
func (j *summedMirror) write(source, sink, job string) {
	j.WriteFile("shop.yaml", fmt.Sprintf("mirror: true\nsource: {path: \"env:SOURCE\", %s}\nsinks: [{to: \"env:COPY\", %s}]\n%s\n", source, sink, job))
}

// verify also returns the bytes that it has exchanged with both servers.
func (j *summedMirror) verify() (harness.Result, int) {
	j.rowReads.Store(0)
	before := j.source.Counts().Bytes + j.destination.Counts().Bytes
	r := j.call("verify", "--source", "--json")
	return r, j.source.Counts().Bytes + j.destination.Counts().Bytes - before
}

// expect checks the equal, missing, extra, altered and set-aside rows of every table, and returns the bytes moved.
func (j *summedMirror) expect(when string, want ...int64) int {
	j.T.Helper()
	r, moved := j.verify()
	for _, c := range verification(j.T, r).Tables {
		if got := []int64{c.Equal, c.Missing.Rows, c.Extra.Rows, c.Altered.Rows, c.SetAside}; !slices.Equal(got, want) {
			j.T.Errorf("%s: %s has the counts %v, want %v", when, c.Table, got, want)
		}
	}
	if differs := want[1]+want[2]+want[3] > 0; differs != (r.Code == 4) {
		j.T.Errorf("%s: exit %d: %s", when, r.Code, r.Err)
	}
	return moved
}

// expectOnlySums checks that every table has so many equal rows, and that none of them was read.
func (j *summedMirror) expectOnlySums(rows int64) int {
	j.T.Helper()
	moved := j.expect("equal", rows, 0, 0, 0, 0)
	if reads := j.rowReads.Load(); reads > 0 {
		j.T.Errorf("%d equal tables were read", reads)
	}
	return moved
}

// series returns an item of FROM with the column i, from 1 to n, which is at most 100,000.
func series(n int) string {
	const digit = "(SELECT 0 AS d UNION SELECT 1 UNION SELECT 2 UNION SELECT 3 UNION SELECT 4 UNION SELECT 5 UNION SELECT 6 UNION SELECT 7 UNION SELECT 8 UNION SELECT 9)"
	return fmt.Sprintf("(SELECT * FROM (SELECT 1 + a.d + 10 * b.d + 100 * c.d + 1000 * e.d + 10000 * f.d AS i FROM %[1]s a, %[1]s b, %[1]s c, %[1]s e, %[1]s f) n WHERE i <= %d) s", digit, n)
}

func TestSumsMoveFewBytes(t *testing.T)       { checkSumsMoveFewBytes(t, onPostgres) }
func TestBinlogSumsMoveFewBytes(t *testing.T) { checkSumsMoveFewBytes(t, onMariaDB) }

func checkSumsMoveFewBytes(t *testing.T, kind string) {
	// The table is large enough for 1% of it to cover the catalog queries, which any verify makes.
	const rows, tableBytes = 50_000, 50_000 * 900
	j := newQuietMirror(t, kind)
	j.from.query(`CREATE TABLE t (id bigint PRIMARY KEY, amount decimal(12,2), sold timestamp NULL, a text, b text);
		INSERT INTO t SELECT i, i / 100.0, '2026-01-02 03:04:05', repeat('a', 40), repeat('b', 840) FROM ` + series(rows) + " ORDER BY i" + j.from.choose("", "; FLUSH BINARY LOGS"))
	j.call("run").Exits(0, "")

	moved := j.expectOnlySums(rows)
	t.Logf("an equal table moves %d bytes", moved)
	if moved >= tableBytes/100 {
		t.Errorf("an equal table of %d bytes has moved %d", tableBytes, moved)
	}

	// The bucket of a key that was changed back is equal, and the key still counts only as set aside.
	j.from.query("UPDATE t SET a = 'x' WHERE id < 3; UPDATE t SET a = repeat('a', 40) WHERE id = 1; DELETE FROM t WHERE id = 3; INSERT INTO t (id) VALUES (0)")
	j.to.query("UPDATE t SET amount = 0 WHERE id = 500; DELETE FROM t WHERE id = 600; INSERT INTO t (id) VALUES (-1)")
	if moved := j.expect("a few differences", rows-5, 1, 1, 1, 4); moved >= tableBytes/3 {
		t.Errorf("a table of %d bytes with a few differences has moved %d", tableBytes, moved)
	}

	j.to.query("UPDATE t SET b = NULL WHERE id > 48000")
	j.expect("every bucket differs", rows-2005, 1, 1, 2001, 4)
}

func TestSumsOfOtherKeys(t *testing.T)       { checkSumsOfOtherKeys(t, onPostgres) }
func TestBinlogSumsOfOtherKeys(t *testing.T) { checkSumsOfOtherKeys(t, onMariaDB) }

func checkSumsOfOtherKeys(t *testing.T, kind string) {
	const rows = 9000
	j := newQuietMirror(t, kind)
	j.from.query(`CREATE TABLE pairs (name varchar(20), n int, b text, PRIMARY KEY (name, n)); CREATE TABLE keyless (name varchar(20), n int, b text);` +
		j.from.choose("ALTER TABLE keyless REPLICA IDENTITY FULL;", "") + `
		INSERT INTO pairs SELECT concat('k', i), i, repeat('b', 200) FROM ` + series(rows) + "; INSERT INTO keyless SELECT * FROM pairs" + j.from.choose("", "; FLUSH BINARY LOGS"))
	j.call("run").Exits(0, "")
	j.expectOnlySums(rows)

	both := func(s side, statement string) {
		s.query(strings.ReplaceAll(statement, "TABLE_NAME", "pairs") + ";" + strings.ReplaceAll(statement, "TABLE_NAME", "keyless"))
	}
	both(j.from, "INSERT INTO TABLE_NAME VALUES ('new', 0, 'b')")
	both(j.to, "DELETE FROM TABLE_NAME WHERE n = 7")
	if moved := j.expect("a missing row", rows-1, 1, 0, 0, 1); moved > rows*220 {
		t.Errorf("two tables with one difference each have moved %d bytes", moved)
	}

	// Under XOR, the hashes of two further copies of a row would cancel out.
	j.to.query("INSERT INTO keyless SELECT name, n, b FROM pairs, " + series(2) + " WHERE n = 8")
	r, _ := j.verify()
	assertCounts(t, r, "keyless", rows-1, 1, 2, 0, 1, 0)
}

// typedPair is a type and the literals of two different values.
type typedPair struct{ declared, first, second string }

// similarValues are those that a careless hash would confuse, on any server.
var similarValues = []typedPair{
	{"text", "''", "NULL"}, {"text", "'N'", "NULL"}, {"text", "'a'", "'A'"}, {"text", "'a'", "'a '"}, {"text", "'e'", "'é'"},
	{"text", "'x'", "'xx'"}, {"text", "'1:x'", "'1:x1:x'"}, {"text", "','", "',,'"},
	{"double precision", "-1.2345678901234567e-100", "-1.2345678901234569e-100"}, {"float(24)", "1.0000001", "1.0000002"},
	{"timestamp(6) NULL", "'2026-01-02 03:04:05.000001'", "'2026-01-02 03:04:05.000002'"},
}

func TestSumsFindEveryDamage(t *testing.T) {
	pairs := slices.Concat(similarValues, []typedPair{
		{"pair", "'(,)'", "NULL"}, {"text[]", "'{}'", "NULL"}, {"bytea", "''", "NULL"}, {"numeric", "1.0", "1.00"}, {"float8", "'0'", "'-0'"},
		{"interval", "'1 day'", "'24 hours'"}, {"int[][]", "'{{1,2}}'", "'{{1},{2}}'"}, {"citext", "'a'", "'A'"}, {"hstore", "'a=>1'", "'a=>NULL'"},
		{"xml", "'<a/>'", "'<b/>'"}, {"tsvector", "'a:1'", "'a:2'"}, {"regclass", "'pg_class'", "'pg_type'"}, {"varbit", "'1'", "'10'"},
		{"text COLLATE caseless", "'a'", "'A'"}, {"bpchar", "'a'", "'a '"},
	})
	columns, values := everyType()
	for i, column := range columns {
		_, declared, _ := strings.Cut(column, " ")
		pairs = append(pairs, typedPair{declared, values[0][i], values[1][i]})
	}

	// Only some types depend on keep_definitions.
	isKept := regexp.MustCompile("json|mood|citext|hstore|COLLATE").MatchString
	kept := slices.DeleteFunc(slices.Clone(pairs), func(p typedPair) bool { return !isKept(p.declared) })

	for keep, pairs := range map[string][]typedPair{"false": pairs, "true": kept} {
		t.Run("keep_definitions="+keep, func(t *testing.T) {
			j := newSummedMirror(t, onPostgres)
			j.write("", "", "keep_definitions: "+keep)
			j.from.query(customTypes + `CREATE EXTENSION citext; CREATE EXTENSION hstore;
				CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false)`)
			for _, setting := range []string{"DateStyle = 'SQL, DMY'", "extra_float_digits = -5", "TimeZone = 'Asia/Kolkata'", "IntervalStyle = sql_standard", "bytea_output = escape"} {
				j.from.query("ALTER DATABASE " + j.from.pg.name + " SET " + setting)
			}
			for _, setting := range []string{"DateStyle = German", "extra_float_digits = -5", "TimeZone = 'America/Lima'", "IntervalStyle = iso_8601"} {
				j.to.query("ALTER DATABASE " + j.to.pg.name + " SET " + setting)
			}
			j.checkEveryDamage(pairs)
		})
	}
}

func TestBinlogSumsFindEveryDamage(t *testing.T) {
	j := newSummedMirror(t, onMariaDB)
	j.Env["SOURCE"] += "&time_zone=%2B09:00"
	j.write("", `mysql: {time_zone: "-03:00"}`, "")

	pairs := append(slices.Clone(similarValues), typedPair{"blob", "''", "NULL"}, typedPair{"date", "'0000-00-00'", "NULL"})
	for line := range strings.SplitSeq(binlogValues+forServer(mysqlValues, mariaDBValues), "\n") {
		parts := append(strings.Split(line, " | "), "NULL")

		// A mirror has other bytes for an enum with an emoji, a byte that is no character, and decimals in JSON.
		if !regexp.MustCompile(`'invalid'|x'98'|1\.50`).MatchString(line) {
			pairs = append(pairs, typedPair{strings.TrimSuffix(parts[0], " UNIQUE"), parts[1], parts[2]})
		}
	}
	j.checkEveryDamage(append(pairs, typedPair{"enum('a','b')", "'a'", "'b'"}))
}

// checkEveryDamage mirrors a table for each pair. It makes one kind of damage at a time, because any
// difference that the sums notice has the whole of so small a table compared.
func (j *summedMirror) checkEveryDamage(pairs []typedPair) {
	lenient := j.from.choose("", "SET sql_mode = '';")
	for i, p := range pairs {
		j.from.query(lenient + fmt.Sprintf(`CREATE TABLE t%d (id int PRIMARY KEY, a %s, b %[2]s);
			INSERT INTO t%[1]d VALUES (1, %[3]s, %[4]s), (2, %[4]s, %[3]s)`, i, p.declared, p.first, p.second))
	}
	j.call("run").Exits(0, "")
	j.expectOnlySums(2)

	j.to.query(lenient + forTables(len(pairs), "CREATE TABLE right_TABLE_NAME AS SELECT * FROM TABLE_NAME"))
	for _, damage := range []struct {
		name, first string // what takes the place of the first row
		want        []int64
	}{
		{"altered", "SELECT id, b, b FROM RIGHT WHERE id = 1", []int64{1, 0, 0, 1, 0}},
		{"set to NULL", "SELECT id, NULL, b FROM RIGHT WHERE id = 1", []int64{1, 0, 0, 1, 0}},
		{"swapped between columns", "SELECT id, b, a FROM RIGHT WHERE id = 1", []int64{1, 0, 0, 1, 0}},
		{"missing", "SELECT * FROM RIGHT WHERE false", []int64{1, 1, 0, 0, 0}},
		{"extra", "SELECT 2 * id - 1, a, b FROM RIGHT", []int64{2, 0, 1, 0, 0}},
		{"swapped between rows", "SELECT 1, a, b FROM RIGHT WHERE id = 2; DELETE FROM TABLE_NAME WHERE id = 2; " +
			"INSERT INTO TABLE_NAME SELECT 2, a, b FROM RIGHT WHERE id = 1", []int64{0, 0, 0, 2, 0}},
	} {
		statements := "DELETE FROM TABLE_NAME WHERE id <> 2; INSERT INTO TABLE_NAME " + strings.ReplaceAll(damage.first, "RIGHT", "right_TABLE_NAME")
		j.to.query(lenient + forTables(len(pairs), statements))
		j.expect(damage.name, damage.want...)
	}

	if reads := int(j.rowReads.Load()); reads != len(pairs) {
		j.T.Errorf("%d reads were noticed for %d tables that differ", reads, len(pairs))
	}
}

// A mirror that has the source's own values is wrong if the job should have changed them.
func TestSumsAreNotUsedForTransformedRows(t *testing.T) {
	for job, want := range map[string][]int64{
		`select: "id, upper(b) AS b"`: {0, 0, 0, 2, 0},
		"where: id = 1":               {1, 0, 1, 0, 0},
	} {
		t.Run(job, func(t *testing.T) {
			const fill = "INSERT INTO t VALUES (1, 'x'), (2, 'y')"
			j := newSummedMirror(t, onPostgres)
			j.write("", "", job)
			j.from.query("CREATE TABLE t (id int PRIMARY KEY, b text); ALTER TABLE t REPLICA IDENTITY FULL;" + fill)
			j.call("run").Exits(0, "")

			j.to.query("DELETE FROM t;" + fill)
			j.expect("untransformed", want...)
		})
	}
}

func TestBinlogSumsAreNotUsedForOtherValues(t *testing.T) {
	j := newSummedMirror(t, onMariaDB)
	j.write(`zero_dates: "null"`, "", "")
	j.from.query(`SET sql_mode = ''; CREATE TABLE dates (id int PRIMARY KEY, b date); INSERT INTO dates VALUES (1, '0000-00-00');
		CREATE TABLE texts (id int PRIMARY KEY, b text CHARACTER SET latin1); INSERT INTO texts VALUES (1, 'é')`)
	j.call("run").Exits(0, "")

	j.to.query(`SET sql_mode = ''; UPDATE dates SET b = '0000-00-00';
		ALTER TABLE texts MODIFY b blob; ALTER TABLE texts MODIFY b text CHARACTER SET cp1251`)
	r, _ := j.verify()
	for _, table := range verification(t, r).Tables {
		if table.OK {
			t.Errorf("%s has the source's bytes with another meaning, and passes", table.Table)
		}
	}
}

func TestSumsFallBackIfAServerFails(t *testing.T) {
	j := newSummedMirror(t, onPostgres)
	j.from.query(forTables(2, "CREATE TABLE TABLE_NAME (id int PRIMARY KEY, b text); INSERT INTO TABLE_NAME VALUES (1, 'x'), (2, 'y')"))
	j.call("run").Exits(0, "")
	j.to.query(forTables(2, "UPDATE TABLE_NAME SET b = 'z' WHERE id = 2"))

	for _, s := range []side{j.from, j.to} {
		s.query("ALTER FUNCTION record_send RENAME TO unavailable")
		j.expect("without the function", 1, 0, 0, 1, 0)
		s.query("ALTER FUNCTION unavailable RENAME TO record_send")
	}
}

func TestSumsSeeOnlyTheRowsOfTheRole(t *testing.T) {
	j := newSummedMirror(t, onPostgres)
	role := j.to.pg.name
	j.to.query(fmt.Sprintf("CREATE ROLE %s LOGIN PASSWORD 'test-secret'; GRANT ALL ON SCHEMA public TO %[1]s", role))
	j.Env["COPY"] = j.to.pg.url(role)
	j.from.query("CREATE TABLE t (id int PRIMARY KEY, b text); INSERT INTO t SELECT i, 'x' FROM " + series(3000))
	j.call("run").Exits(0, "")

	j.to.query("ALTER TABLE t ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; CREATE POLICY most ON t USING (id <> 5)")
	j.expect("a hidden row", 2999, 1, 0, 0, 0)
}

// CONCAT returns NULL for such a row, on both servers alike.
func TestBinlogSumsOfRowsBeyondThePacketLimit(t *testing.T) {
	t.Parallel()
	server := newMySQLServer(t)
	j := newSummedMirrorOf(t, server.newSide("shop"), server.newSide("reports"))
	j.from.query("CREATE TABLE t (id int PRIMARY KEY, a longtext, b longtext); INSERT INTO t VALUES (1, repeat('a', 600000), repeat('b', 600000))")
	j.call("run").Exits(0, "")

	j.to.query("UPDATE t SET b = repeat('c', 600000); SET GLOBAL max_allowed_packet = 1048576")
	j.expect("a large row", 0, 0, 0, 1, 0)
}
