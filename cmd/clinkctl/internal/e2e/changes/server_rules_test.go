//go:build integration && unix

package changes_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// The rules are settings of a whole server, so the tests take turns on one of their own.
func TestBinlogServerRules(t *testing.T) {
	t.Parallel()
	s := newMySQLServer(t, forServer("--gtid-mode=ON --enforce-gtid-consistency --report-host=127.0.0.1 --plugin-load-add=group_replication.so "+
		"--group-replication-start-on-boot=OFF --performance-schema=ON", ""))
	admin := connectMySQL(t, s.host, "")
	under := func(name, setUp, undo string, test func(*testing.T, string)) {
		t.Run(name, func(t *testing.T) {
			_, err := admin.Exec(setUp)
			must(t, err)
			defer func() {
				_, err := admin.Exec(undo)
				must(t, err)
			}()
			test(t, s.host)
		})
	}

	under("minimal log", "SET GLOBAL binlog_row_metadata = MINIMAL", "SET GLOBAL binlog_row_metadata = FULL", testWithoutCapture)
	under("log cache", "SET GLOBAL max_binlog_cache_size = 1 << 19", "SET GLOBAL max_binlog_cache_size = DEFAULT", testTransactionLimit)
	under("log cache and updates", "SET GLOBAL max_binlog_cache_size = 1 << 19", "SET GLOBAL max_binlog_cache_size = DEFAULT", testBacklogBeyondLimit)
	for _, rule := range strings.Fields(forServer("sql_require_primary_key sql_generate_invisible_primary_key", "innodb_force_primary_key")) {
		under(rule, "SET GLOBAL "+rule+" = ON", "SET GLOBAL "+rule+" = OFF", testRequiredKeys)
	}
	if isMariaDB() {
		return
	}

	// The default stack would listen on every interface.
	_, err := admin.Exec("SET GLOBAL group_replication_group_name = UUID(), GLOBAL group_replication_bootstrap_group = ON, " +
		"GLOBAL group_replication_transaction_size_limit = 1 << 19, GLOBAL group_replication_communication_stack = MYSQL, " +
		"GLOBAL group_replication_local_address = '" + s.host + "'; START GROUP_REPLICATION USER = 'clink', PASSWORD = 'test-secret'")
	must(t, err)
	side{t: t, kind: onMariaDB, mysql: admin}.await("SELECT 1 FROM performance_schema.replication_group_members WHERE member_state = 'ONLINE' AND NOT @@read_only")

	t.Run("group keys", func(t *testing.T) { testRequiredKeys(t, s.host) })
	t.Run("group limit", func(t *testing.T) { testTransactionLimit(t, s.host) })
	t.Run("group batch", func(t *testing.T) { testRefusedBatch(t, s.host) })
	t.Run("group resync", func(t *testing.T) { testRefusedResync(t, s.host) })
}

// newJobInto returns a mirror from the shared server into the one at host.
func newJobInto(t *testing.T, host, schema string) *job {
	j := newBinlogJobOn(t, os.Getenv("CLINKCTL_TEST_MYSQL"), schema, toMySQL)
	_, err := connectMySQL(t, host, "").Exec("CREATE DATABASE " + j.source.name)
	must(t, err)

	j.Env["MYSQL"] = "mysql://clink:test-secret@" + host + "/" + j.source.name
	j.writeAll(following, "on_table_error: postpone")
	return j
}

func testRequiredKeys(t *testing.T, host string) {
	j := newJobInto(t, host, "CREATE TABLE t (a int PRIMARY KEY, b int NOT NULL); INSERT INTO t VALUES (1, 0), (2, 0); "+
		"CREATE TABLE k (n int); INSERT INTO k VALUES (1), (1)")
	j.run().Exits(0, "")

	// The old rows violate the new key, and the new rows the old one.
	j.night("ALTER TABLE t DROP PRIMARY KEY; UPDATE t SET b = a, a = 0; ALTER TABLE t ADD PRIMARY KEY (b)", "t")
	j.night("ALTER TABLE t DROP PRIMARY KEY; INSERT INTO t VALUES (0, 1); DELETE FROM k LIMIT 1; ALTER TABLE k ADD PRIMARY KEY (n)", "k", "t")
	j.night("INSERT INTO t VALUES (0, 1); UPDATE k SET n = 2")
}

// largeTable has 1 MB, in rows of 2 kB.
const largeTable = `CREATE TABLE big (id int PRIMARY KEY, v text);
	INSERT INTO big WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 500) SELECT n, REPEAT('x', 2000) FROM s;
	ANALYZE TABLE big;`

var inSmallSteps = []string{"--commit", "checkpoint", "--step-bytes", "192KiB"}

func testTransactionLimit(t *testing.T, host string) {
	j := newJobInto(t, host, largeTable+twoTables)
	j.run().Exits(4, "").Says("1 table is postponed: big").Says("step_bytes")

	j.change(everyChange)
	j.sync(inSmallSteps...)
}

// MySQL reports the limit in another way if updates exceed it.
func testBacklogBeyondLimit(t *testing.T, host string) {
	j := newJobInto(t, host, largeTable+twoTables)
	j.run(inSmallSteps...).Exits(0, "")

	j.change("UPDATE big SET v = REPEAT('y', 2000)")
	j.run().Exits(4, "").Says("max_binlog_cache_size").Says("step_bytes")
	j.sync(inSmallSteps...)
}

func testRefusedResync(t *testing.T, host string) {
	j := newJobInto(t, host, largeTable+twoTables)
	j.run(inSmallSteps...).Exits(0, "")

	j.change(everyChange)
	refused := j.run("--resync", "big").Says("cannot be taken back")
	j.suggestion(refused, 4)
	j.shell(regexp.MustCompile("clinkctl resolve [^`]*").FindString(refused.Err)).Exits(0, "")
	j.sync(inSmallSteps...)
}

func testRefusedBatch(t *testing.T, host string) {
	j := newJobInto(t, host, largeTable+"UPDATE big SET v = IF(id <= 250, '', REPEAT(v, 2))")
	upsert := func(batchRows string) harness.Result {
		return j.Call(production.Wiring(), "run", "--name", "batches", "--from", "env:SOURCE", "--from-table", "big", "--to", "env:MYSQL", "--table", "big",
			"--mode", "upsert", "--primary-key", "id", "--create-table", "--set", "sinks.0.mysql.batch_rows="+batchRows)
	}

	upsert("250").Says("stopped after 250 rows").Says("lower ", "mysql.batch_rows")
	upsert("50").Exits(0, "")
	j.compareSnapshots()
}

func testWithoutCapture(t *testing.T, host string) {
	j := newBinlogJobOn(t, host, twoTables, toMySQL)
	j.run().Exits(64, "").Says("cursor").Says("a second job")
	j.Call(production.Wiring(), "run", "--from", "env:SOURCE", "--to", "env:MYSQL", "--mirror", "--delete-missing").Exits(64, "").Says("which --mirror makes")

	upsert := func(flags ...string) {
		common := []string{"run", "--from", "env:SOURCE", "--from-tables", "*", "--to", "env:MYSQL", "--table", "{table}", "--mode", "upsert",
			"--create-table", "--on-schema-change", "follow"}
		j.Call(production.Wiring(), append(common, flags...)...).Exits(0, "")
	}
	byCursor := []string{"--name", "new", "--cursor", "id", "--lag", "0s"}
	upsert(byCursor...)
	j.change(everyChange)
	upsert("--name", "all", "--delete-missing")
	j.change("INSERT INTO t (id) VALUES (20)")
	upsert(byCursor...)
	j.compareSnapshots()
}
