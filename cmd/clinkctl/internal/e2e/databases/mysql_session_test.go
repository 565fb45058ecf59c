//go:build integration

package databases

import (
	"fmt"
	"strings"
	"testing"
)

// asUser makes the exports of a MySQL database use a new user with one privilege.
func (db *database) asUser(grant string) {
	name := uniqueName()
	db.exec("CREATE USER "+name+" IDENTIFIED BY '"+password+"'", "GRANT "+grant+" TO "+name)
	db.T.Cleanup(func() { db.exec("DROP USER " + name) })
	db.url = "mysql://" + name + db.url[strings.Index(db.url, ":"+password):]
}

func (db *database) isMariaDB() bool {
	return strings.Contains(db.client("SELECT version()"), "MariaDB")
}

func TestMySQLWarnings(t *testing.T) {
	t.Parallel()
	db := newMySQL(t)
	db.fill(300)
	db.asUser("SELECT ON t")
	const cut, incomplete = "(SELECT length(group_concat(repeat('x', 5000 + u.id - t.id))) FROM t u)", "incomplete result"
	db.fails(64, "group_concat_max_len", "--query", "SELECT "+cut+" AS n FROM t WHERE id = 1")
	db.fails(64, "max_allowed_packet", "--query", "SELECT repeat(name, 100000000) AS n FROM t WHERE id = 1")
	// Each sum with a name causes a warning, and the server keeps only the first.
	db.fails(64, incomplete, "--query", "SELECT concat(name, id) + 0 AS a, if(id = 300, "+cut+", 0) AS n FROM t")
	db.call(0, db.command("--query", "SELECT sum(concat(a.name, b.id) + 0) AS n FROM t a, t b")...).Says("warning 1292")
	db.fails(64, "max_error_count", "--query", "SELECT sum(concat(a.name, b.id) + 0) AS n, length(group_concat(DISTINCT a.id)) AS ids FROM t a, t b")
	equal(t, db.export("--query", "SELECT sum(a.id / b.version) AS n FROM t a, t b"), `{"n":null}`)

	r := db.call(0, db.command("--query", "SELECT id FROM t WHERE concat(name, id) + 0 = {key}", "--key", "1")...)
	equal(t, strings.Count(r.Err, "warning 1292"), 1)
	if db.isMariaDB() { // MySQL returns an error
		const series = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000) SELECT i FROM n"
		db.fails(64, "max_recursive_iterations", "--query", series, "--checkpoint-rows", "400")
		db.fails(64, incomplete, "--query", series, "--incremental", "cursor", "--cursor", "i", "--lag", "1ms", "--start-from", "2000")
	}
}

func TestMySQLInvisibleColumns(t *testing.T) {
	t.Parallel()
	db := newMySQL(t)
	db.exec("CREATE TABLE t (id int, s int INVISIBLE, u int INVISIBLE)", "INSERT INTO t (id, s, u) VALUES (1, 5, 6)", "CREATE TABLE copy LIKE t")
	db.call(0, "run", "--from", db.url, "--from-table", "t", "--columns", "id,s,u", "--to", db.url, "--table", "copy")
	equal(t, db.client("SELECT id, s, u FROM copy"), "1\t5\t6")
	db.asUser("SELECT ON t")
	const warning = "invisible columns are not exported: `s`, `u`"
	db.call(0, db.command("--from-table", "t")...).Says(warning)
	equal(t, db.published(), `{"id":1}`)
	db.call(0, asDoctor(db.command("--from-table", "t"))...).Prints(warning)
	for args, want := range map[string]string{
		"--columns id,s": `{"id":1,"s":5}`, "--columns s:int64": `{"s":5}`, "--columns id": `{"id":1}`, "--select S,id": `{"s":5,"id":1}`,
		"--select id --incremental cursor --cursor s --lag 1ms": `{"id":1}`,
	} {
		lacks(t, db.call(0, db.command(strings.Fields("--from-table t "+args)...)...), "invisible")
		equal(t, db.published(), want)
	}
}

func TestMySQLUnusedColumns(t *testing.T) {
	t.Parallel()
	db := newMySQL(t)
	db.exec("CREATE TABLE t (id int, v date, at int)", "INSERT INTO t VALUES (1, '0000-00-00', 1), (2, '2026-01-02', NULL)")
	db.checkUnusedColumns()
	db.asUser("SELECT (id), INSERT (at) ON t")
	for _, args := range []string{"--columns id", "--columns id:int64", "--select id", "--select id --incremental cursor --cursor id --lag 1ms"} {
		equal(t, db.export(strings.Fields("--from-table t --where id=1 "+args)...), `{"id":1}`)
	}
	db.fails(64, "denied", "--from-table", "t", "--columns", "id,at", "--on-schema-change", "evolve")
	db.fails(64, "may read only `id`", "--from-table", "t")
}

func TestMySQLOutputSettings(t *testing.T) {
	db := newMySQL(t)
	db.exec("CREATE TABLE t (c char(5) CHARACTER SET latin1)", "INSERT INTO t VALUES ('é')")
	db.asUser("SELECT ON t")
	db.exec("SET GLOBAL sql_mode = 'TRADITIONAL,PAD_CHAR_TO_FULL_LENGTH,ANSI_QUOTES', GLOBAL init_connect = 'SET NAMES latin1'")
	defer db.exec("SET GLOBAL sql_mode = DEFAULT, GLOBAL init_connect = ''")
	equal(t, db.export("--query", `SELECT "c" FROM t`), `{"c":"é"}`)
}

func TestMySQLSourceTimeZone(t *testing.T) {
	t.Parallel()
	db := newMySQL(t)
	// In this zone, the first two rows are both at 02:30.
	zone, id := uniqueName(), "last_insert_id()"
	db.exec("INSERT INTO mysql.time_zone (Use_leap_seconds) VALUES ('N')",
		"INSERT INTO mysql.time_zone_name VALUES ('"+zone+"', "+id+")",
		"INSERT INTO mysql.time_zone_transition_type VALUES ("+id+", 0, 7200, 1, 'S'), ("+id+", 1, 3600, 0, 'W')",
		"INSERT INTO mysql.time_zone_transition VALUES ("+id+", 1711846800, 0), ("+id+", 1729990800, 1)",
		"CREATE TABLE t (id bigint, at timestamp(3) NULL, KEY (at))",
		"INSERT INTO t VALUES (1, '2024-10-27 00:30:00.5'), (2, '2024-10-27 01:30:00.5'), (3, '2024-10-27 23:30:00')",
		"CREATE VIEW days AS SELECT date(at) AS d, count(*) AS n FROM t GROUP BY 1",
		"CREATE TABLE odd (at timestamp NULL)", "INSERT INTO odd VALUES ('0000-00-00'), (NULL)")
	sink := db.url
	db.asUser("SELECT ON " + db.name + ".*")
	plain, inUTC := db.url, db.export("--from-table", "t")
	equal(t, db.export("--from-table", "days"), `{"d":"2024-10-27","n":3}`)
	for _, name := range []string{"+02:00", "SYSTEM", "UTC", zone} {
		db.url = plain + "?time_zone=" + name
		equal(t, db.export("--from-table", "t"), inUTC)
	}
	lacks(t, db.call(0, db.command("--from-table", db.name+".t")...), "daylight")
	lacks(t, db.call(0, db.command("--query", "SELECT DISTINCT * FROM t WHERE id = 3")...), "daylight")
	db.fails(64, "hour that daylight saving time repeats", "--query", "SELECT max(at) AS at FROM t GROUP BY id")
	equal(t, db.export("--query", "SELECT * FROM days ORDER BY d"), `{"d":"2024-10-27","n":2}`+"\n"+`{"d":"2024-10-28","n":1}`)
	equal(t, db.export("--from-table", "odd", "--columns", "at:string"), `{"at":"0000-00-00 00:00:00"}`+"\n"+`{"at":null}`)
	db.window(cursor("at", 0, ""), "2024-10-27T00:30:00.499Z", 1, 2, 3)
	db.window(cursor("at", 0, ""), "2024-10-27T00:45:00Z", 2, 3)
	db.window(cursor("at", 0, ""), "2024-10-27T01:30:00.5Z", 3)

	const ordered = "SELECT * FROM t WHERE id > 1 ORDER BY id DESC"
	db.call(0, db.command("--query", ordered)...).Says("add LIMIT 18446744073709551615")
	lacks(t, db.call(0, db.command("--query", ordered+" LIMIT 18446744073709551615")...), "ORDER BY")
	equal(t, db.published()[:8], `{"id":3,`)

	for _, url := range []string{plain, db.url} { // a job keeps its position
		db.call(0, "run", "--from", url, "--from-table", "t", "--to", db.Path("new")+"/", "--format", "ndjson", "--incremental", "cursor", "--cursor", "at", "--lag", "1s")
		equal(t, db.glob(db.Path("new/*.ndjson")), inUTC)
	}
	db.call(64, "run", "--from", plain, "--from-table", "t", "--to", sink+"?time_zone=UTC", "--table", "t").Says("parameter 1 is not one of")
	for parameter, message := range map[string]string{"time_zone=Mars": "time zone tables", "time_zone=a'b": "must be UTC", "useSSL=false": "use ssl-mode", "unknown=1": "(@ as %40, / as %2F"} {
		db.url = fmt.Sprint(plain, "?", parameter)
		db.fails(64, message, "--from-table", "t")
	}
}
