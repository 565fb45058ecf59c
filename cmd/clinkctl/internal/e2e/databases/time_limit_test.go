//go:build integration

package databases

import (
	"regexp"
	"strings"
	"testing"
)

// limitStatements switches to a user whose statements end after 50 ms. The server's default would also
// end those of other tests. A test that calls it cannot run in parallel.
func (db *database) limitStatements() {
	db.asUser("ALL ON " + db.name + ".*")
	user, _, _ := strings.Cut(strings.TrimPrefix(db.url, "mysql://"), ":")
	if db.isMariaDB() {
		db.exec("ALTER USER " + user + " WITH MAX_STATEMENT_TIME 0.05")
		return
	}
	db.exec("SET GLOBAL init_connect = 'SET max_execution_time = IF(user() LIKE ''" + user + "@%'', 50, 0)'")
	db.T.Cleanup(func() { db.exec("SET GLOBAL init_connect = ''") })
}

func TestMySQLSourceTimeLimit(t *testing.T) {
	db := newMySQL(t)
	db.fill(2)
	db.exec("CREATE VIEW slow AS SELECT id FROM t WHERE sleep(0.1) = 0")
	if !db.isMariaDB() {
		db.fails(1, "remove the MAX_EXECUTION_TIME hint", "--query", "SELECT /*+ MAX_EXECUTION_TIME(50) */ id FROM slow")
	}
	db.limitStatements()
	const rows = `{"id":1}` + "\n" + `{"id":2}`
	equal(t, db.export("--from-table", "slow"), rows)
	db.call(0, "run", "--from", db.url, "--from-tables", "slow", "--to", db.Path("{table}.ndjson"))
	equal(t, db.glob(db.Path("slow.ndjson")), rows)
}

// MySQL limits only queries, such as the search for missing keys, so a trigger also records the session's limit.
func TestMySQLSinkTimeLimit(t *testing.T) {
	db := newMySQL(t)
	db.exec("CREATE TABLE t (id int PRIMARY KEY)", "CREATE TABLE limits (ms int)")
	variable := "@@max_execution_time"
	if db.isMariaDB() {
		variable = "@@max_statement_time * 1000"
	}
	db.exec("CREATE TRIGGER slow BEFORE INSERT ON t FOR EACH ROW INSERT INTO limits VALUES (sleep(0.1) + " + variable + ")")
	db.limitStatements()
	db.WriteFile("in.csv", "id\n1\n")
	db.call(0, "run", "--from", db.Path("in.csv"), "--to", db.url, "--table", "t", "--mode", "replace")
	equal(t, db.client("SELECT id, ms FROM t, limits"), "1\t0")
}

func TestPostgresTimeLimitNamesItsRemedy(t *testing.T) {
	t.Parallel()
	settings := newPostgres(t).client("SELECT name FROM pg_settings WHERE name IN ('statement_timeout', 'transaction_timeout')")
	for _, setting := range strings.Fields(settings) {
		t.Run(setting, func(t *testing.T) {
			db := newPostgres(t)
			db.exec("CREATE VIEW slow AS SELECT 1 AS id FROM pg_sleep(1.1)")
			db.setDefaults(setting + " = '1s'")
			remedy := regexp.MustCompile(`options=\S+`)
			db.call(1, "run", "--from", db.url, "--from-tables", "slow", "--to", db.Path("{table}.csv")).Says(setting + "%3D0")
			db.doctor("--from-table", "slow").Prints(setting + "%3D0")
			db.url += "?" + remedy.FindString(db.call(1, db.command("--from-table", "slow")...).Err)
			equal(t, db.export("--from-table", "slow"), `{"id":1}`)
			equal(t, strings.Contains(db.doctor("--from-table", "slow").Out, "ends a read"), false)
		})
	}
}
