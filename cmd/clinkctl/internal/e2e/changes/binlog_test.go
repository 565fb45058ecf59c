//go:build integration

package changes_test

import (
	"database/sql"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// connectMySQL returns one session, in which a text may have many statements.
func connectMySQL(t *testing.T, host, name string) *sql.DB {
	db, err := sql.Open("mysql", "clink:test-secret@tcp("+host+")/"+name+"?multiStatements=true")
	must(t, err)
	db.SetMaxOpenConns(1)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func isMariaDB() bool { return strings.HasSuffix(os.Getenv("CLINKCTL_TEST_MYSQL_CLIENT"), "mariadb") }

// forServer chooses a text by the kind of server.
func forServer(onMySQL, onMariaDB string) string {
	if isMariaDB() {
		return onMariaDB
	}
	return onMySQL
}

func newBinlogJob(t *testing.T, schema string, sinks ...string) *job {
	t.Parallel()
	return newBinlogJobOn(t, os.Getenv("CLINKCTL_TEST_MYSQL"), schema, sinks...)
}

func newBinlogJobOn(t *testing.T, host, schema string, sinks ...string) *job {
	if host == "" {
		t.Skip("needs scripts/services/mariadb or mysql with MYSQL_BINLOG=full")
	}
	j := &job{Workspace: harness.NewWorkspace(t), source: database{host: host, name: fmt.Sprintf("d%d_%d", os.Getpid(), databases.Add(1))}}
	_, err := connectMySQL(t, host, "").Exec("CREATE DATABASE " + j.schemaName() + " CHARACTER SET utf8mb4")
	must(t, err)
	j.binlog = j.session()
	j.change(schema)
	j.setUp(j.binlog.url, sinks)
	j.writeAll()
	return j
}

func (j *job) schemaName() string { return j.source.name + "_source" }

func (j *job) session() side {
	return side{t: j.T, kind: onMariaDB, url: "mysql://clink:test-secret@" + j.source.host + "/" + j.schemaName(), mysql: connectMySQL(j.T, j.source.host, j.schemaName())}
}

func (j *job) writeAll(lines ...string) { j.write(`tables: "*", exclude_tables: "skip_*"`, lines...) }

func (j *job) change(statements string) {
	j.T.Helper()
	_, err := j.binlog.mysql.Exec(statements)
	must(j.T, err)
}

var copiedAgain = regexp.MustCompile(`copying a table again.* table=(\w+)`)

// night changes the source, runs the job and checks its destinations, and which tables it has copied again.
func (j *job) night(statements string, want ...string) {
	j.T.Helper()
	j.change(statements)
	r := j.run().Exits(0, "")
	j.compareSnapshots()
	var got []string
	for _, match := range copiedAgain.FindAllStringSubmatch(r.Err, -1) {
		got = append(got, match[1])
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		j.T.Errorf("after %s: copied %q, want %q\n%s", statements, got, want, r.Err)
	}
}

const (
	twoTables = `CREATE TABLE t (id int PRIMARY KEY, n int, note text); INSERT INTO t VALUES (1, 1, 'a'), (2, 2, ''), (3, 3, NULL);
		CREATE TABLE u (id int PRIMARY KEY, n int); INSERT INTO u VALUES (1, 1)`
	everyChange = "INSERT INTO t (id, n) VALUES (6, 6); UPDATE t SET n = n + 1; UPDATE t SET id = 10 WHERE id = 1; DELETE FROM t WHERE id = 2; REPLACE INTO u VALUES (1, 5)"
)

func TestBinlogNights(t *testing.T) {
	j := newBinlogJob(t, twoTables, toMirror, toMySQL, toFiles)
	j.call("run", "--create-slot").Exits(64, "").Says("applies only to a PostgreSQL source")
	j.call("preview", "--for-table", "t").Exits(0, "").Prints("__row_kind")
	j.sync("--verbose").Prints("guarantee: exactly_once")
	j.change(everyChange)
	j.sync()
	j.LoseState()
	j.run().Exits(0, "").Prints("up to date")
	j.night("INSERT INTO u VALUES (2, 1); /* a; b */ TRUNCATE TABLE u; INSERT INTO u VALUES (2, 2); CREATE TABLE v (id int PRIMARY KEY) SELECT 1 AS id")
	j.night("BEGIN; UPDATE u SET n = 7; SAVEPOINT s; DELETE FROM t; ROLLBACK TO s; COMMIT")

	j.change("UPDATE t SET n = 20; UPDATE u SET n = 21; UPDATE t SET n = 22")
	if r := j.sync("--step-bytes", "1", "--verbose"); strings.Count(r.Err, "committed a step") < 2 {
		t.Errorf("three transactions were not three steps: %s", r.Err)
	}
	j.change("SET sql_log_bin = 0; DELETE FROM t WHERE id = 3; SET sql_log_bin = 1")
	j.shell(j.suggestion(j.call("verify", "--source"), 4)).Exits(0, "")
	j.change("ALTER TABLE t MODIFY note mediumtext COMMENT 'longer'")
	j.sync()
	j.change("ALTER TABLE u MODIFY n smallint")
	j.repair(4, "column n was altered")
}

func TestBinlogOneTableWithFilter(t *testing.T) {
	j := newBinlogJob(t, twoTables, `{to: "env:MIRROR", table: t, mode: upsert, create_table: true}`)
	j.write("table: t", "where: n < 4", "select: id, upper(note) AS note")
	j.run().Exits(0, "")
	j.change(everyChange)
	j.run().Exits(0, "")
	if got := j.mirror.value("SELECT * FROM t"); got != "10 A" {
		t.Errorf("the mirror has %q", got)
	}
}

func TestBinlogKeys(t *testing.T) {
	j := newBinlogJob(t, "CREATE TABLE t (id varchar(9) PRIMARY KEY); INSERT INTO t VALUES ('a'), ('b'); CREATE TABLE keyless (n int)", toMirror, toMySQL)
	j.sync()
	j.night("UPDATE t SET id = 'A' WHERE id = 'a'; DELETE FROM t WHERE id = 'b'; INSERT INTO t VALUES ('B'); INSERT INTO keyless VALUES (1), (1)")
	j.night("DELETE FROM keyless LIMIT 1", "keyless")
}

func TestBinlogInvisibleKeyAndBadValue(t *testing.T) {
	j := newBinlogJob(t, "CREATE TABLE t (my_row_id int AUTO_INCREMENT INVISIBLE PRIMARY KEY, s text); INSERT INTO t VALUES ('a'), ('a')", toMirror)
	j.run().Exits(0, "")
	j.change(`INSERT INTO t VALUES ('a\0b')`)
	j.run().Exits(65, "")
	j.change("UPDATE t SET s = 'ab' WHERE my_row_id = 3")
	j.shell(j.suggestion(j.run(), 65)).Exits(0, "")
	j.change("DELETE FROM t WHERE my_row_id = 1")
	j.run().Exits(0, "")
	if got := j.mirror.value("SELECT my_row_id, s FROM t ORDER BY 1"); got != "2 a\n3 ab" {
		t.Errorf("the mirror has %q", got)
	}
}

func TestBinlogMigrations(t *testing.T) {
	j := newBinlogJob(t, twoTables, toMirror, toMySQL)
	j.writeAll(following)
	j.sync()
	j.night(`UPDATE t SET n = 4; ALTER TABLE t ADD u varchar(5) DEFAULT NULL COMMENT 'not null' FIRST, ADD INDEX (n); UPDATE t SET u = 'x' WHERE id = 1;
		CREATE INDEX t ON u (n); ANALYZE TABLE t; OPTIMIZE TABLE u; CREATE TABLE IF NOT EXISTS t (id int); CREATE VIEW w AS SELECT * FROM t`)
	j.night("ALTER TABLE t ADD e varchar(5) DEFAULT ''")
	j.night("ALTER TABLE t RENAME COLUMN note TO remark, MODIFY n varchar(9), DROP e; UPDATE u SET n = 2", "t")
	j.night("ALTER TABLE t DROP u; ALTER TABLE t ADD u varchar(5) FIRST", "t")
	j.night("CREATE TABLE _u_gho LIKE u; INSERT INTO _u_gho VALUES (8, 8), (9, 9); /* swap */ RENAME /* now */ TABLE u TO skip_u, _u_gho TO `u`", "u")
	j.night("ALTER TABLE u PARTITION BY HASH (id) PARTITIONS 2")
	j.night("UPDATE u SET id = id + 3")
	j.night("ALTER TABLE u TRUNCATE PARTITION p0", "u")
	j.assertEqual()
}

func TestBinlogMigrationsThatKeepValues(t *testing.T) {
	j := newBinlogJob(t, `CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY, s varchar(20) NOT NULL, e enum('a', 'b'), d decimal(5, 2), at datetime, doc json, CONSTRAINT c CHECK (d > 0));
		INSERT INTO t VALUES (1, 'twenty characters é!', 'b', 1.5, '2026-01-02 03:04:05', '[]'), (2, '', 'a', 2, NULL, NULL);
		CREATE TABLE narrowed (id int PRIMARY KEY, s varchar(20)); INSERT INTO narrowed VALUES (1, 'twenty characters é!');
		CREATE TABLE required (id int PRIMARY KEY, n int); INSERT INTO required VALUES (1, NULL);
		CREATE TABLE numbered (id int PRIMARY KEY); INSERT INTO numbered VALUES (0);
		CREATE TABLE recoded (id int PRIMARY KEY, s text); INSERT INTO recoded VALUES (1, '汉')`, toMirror, toMySQL)
	j.writeAll(following)
	j.run().Exits(0, "")
	j.night(`UPDATE t SET d = 3 WHERE id = 2; ALTER TABLE t MODIFY s varchar(30) NOT NULL COMMENT 'x', CHANGE e e enum('a', 'c', 'b') DEFAULT 'a' FIRST, DROP CONSTRAINT c;
		ALTER TABLE t MODIFY id bigint AUTO_INCREMENT, MODIFY s text, MODIFY d decimal(12, 4), MODIFY at datetime(3), MODIFY doc json COMMENT 'x', ADD z timestamp;
		ALTER TABLE t STATS_PERSISTENT = 1 ENGINE = 'InnoDB' DEFAULT CHARACTER SET latin1;
		INSERT INTO t (id, s, e, d, at) VALUES (1 << 40, NULL, 'c', 12345678.1234, '2026-01-02 03:04:05.678'), (4, REPEAT('x', 99), 'b', 0, NULL)`)
	j.night("ALTER TABLE t MODIFY doc json COMMENT 'unused'")
	j.night("ALTER TABLE t DROP doc")
	// Each table ends with its first definition, in steps that could end between the statements.
	j.writeAll(following, "step_bytes: 1")
	j.night(`SET sql_mode = ''; ALTER TABLE narrowed MODIFY s varchar(5); ALTER TABLE narrowed MODIFY s varchar(20);
		ALTER TABLE required MODIFY n int NOT NULL; ALTER TABLE required MODIFY n int;
		ALTER TABLE numbered MODIFY id int AUTO_INCREMENT; ALTER TABLE numbered MODIFY id int;
		ALTER TABLE recoded CHARSET latin1; UPDATE t SET d = 7; ALTER TABLE recoded MODIFY s text; ALTER TABLE recoded MODIFY s text CHARSET utf8mb4, CHARSET utf8mb4`,
		"narrowed", "numbered", "recoded", "required")
}

func TestBinlogSessionSettings(t *testing.T) {
	j := newBinlogJob(t, twoTables+"; CREATE TABLE skip_plain (n int) ENGINE = MyISAM; CREATE VIEW w AS SELECT * FROM u", toMirror)
	j.sync()
	j.night("SET binlog_format = STATEMENT; UPDATE w SET n = 2; SET binlog_format = ROW", "t", "u")
	if isMariaDB() {
		j.night("BEGIN; UPDATE t SET n = 8; SAVEPOINT s; INSERT INTO skip_plain VALUES (1); DELETE FROM t; ROLLBACK TO s; COMMIT", "t")
	} else {
		j.writeAll(following)
		j.night("SET binlog_transaction_compression = ON; " + everyChange + "; ALTER TABLE u ADD doc json; UPDATE u SET doc = JSON_ARRAY(1, REPEAT('a', 99))")
		j.night("SET binlog_row_value_options = PARTIAL_JSON; UPDATE u SET doc = JSON_SET(doc, '$[0]', 2)", "u")
	}
}

var grant = regexp.MustCompile(`GRANT [^;]+`)

func TestBinlogPrivileges(t *testing.T) {
	j := newBinlogJob(t, twoTables+`; CREATE TABLE skip_p (id int PRIMARY KEY); CREATE TABLE skip_q LIKE skip_p;
		ALTER TABLE u ADD p int, ADD FOREIGN KEY (p) REFERENCES skip_p (id) ON DELETE CASCADE, ADD FOREIGN KEY (p) REFERENCES skip_q (id) ON DELETE CASCADE`, toMirror)
	user := j.source.name
	asUser := func(statements string) { j.change(strings.ReplaceAll(statements, "#", user)) }
	asUser("CREATE USER # IDENTIFIED BY 'test-secret'; GRANT SELECT (id) ON t TO #; GRANT SELECT ON u TO #")
	j.Env["SOURCE"] = strings.Replace(j.binlog.url, "clink:", user+":", 1)
	j.write("tables: [t, u]")
	grantAll := func(text string) { j.change(strings.Join(grant.FindAllString(text, -1), "; ")) }
	grantAll(j.call("doctor").Prints("REPLICATION SLAVE").Out)
	j.call("doctor").Exits(0, "")

	asUser("REVOKE REPLICATION SLAVE ON *.* FROM #; REVOKE SELECT ON t FROM #; GRANT SELECT (id) ON t TO #")
	oneColumn := j.Call(production.Wiring(), "run", "--from", "env:SOURCE", "--from-table", "t", "--columns", "id", "--incremental", "changes",
		"--to", "env:MIRROR", "--table", "one", "--mode", "upsert", "--create-table")
	grantAll(oneColumn.Exits(64, "").Says("REPLICATION SLAVE").Says("whole table").Err)

	j.change("ALTER TABLE t ENGINE = MyISAM")
	j.change(regexp.MustCompile(`ALTER TABLE [^;]+`).FindString(j.run().Exits(64, "").Says("only InnoDB").Err))
	j.sync()
	j.night("UPDATE t SET n = 0")
	j.call("doctor").Exits(0, "").Prints("its log goes back")
}

func TestBinlogCopyBesideOpenTransaction(t *testing.T) {
	j := newBinlogJob(t, twoTables, toMirror)
	j.sync()
	other := j.session()
	other.query("BEGIN; SELECT * FROM u; UPDATE t SET n = 0")
	j.run("--resync", "*").Exits(0, "")
	other.query("COMMIT")
	j.sync()
}

func TestBinlogAppendsToOneTableExactlyOnce(t *testing.T) {
	j, log := newBinlogJob(t, twoTables, `{to: "env:LOG", table: t, create_table: true}`), newSide(t, onMariaDB)
	j.Env["LOG"] = log.url
	j.write("table: t", "guarantee: exactly_once")
	j.run("--staging", j.Path("staging"), "--verbose").Exits(0, "").Prints("guarantee: exactly_once")
	j.change(everyChange)
	j.LoseState()
	j.run("--staging", j.Path("staging")).Exits(0, "")
	log.expect("SELECT __row_kind, count(*) FROM t GROUP BY 1 ORDER BY 1", "delete 1", "insert 4", "update_after 5", "update_before 5")
}
