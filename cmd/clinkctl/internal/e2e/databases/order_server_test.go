//go:build integration

package databases

import "testing"

func TestPostgresHighestCursorWins(t *testing.T) { testHighestCursorWins(t, newPostgres(t)) }
func TestMySQLHighestCursorWins(t *testing.T)    { testHighestCursorWins(t, newMySQL(t)) }

func testHighestCursorWins(t *testing.T, db *database) {
	db.fillHistory()
	for table, args := range map[string][]string{
		"plain":   {"--from-table", "t", "--subtasks", "3", "--primary-key", "k"},
		"renamed": {"--from-table", "t", "--select", "k AS id, seq", "--primary-key", "id"},
		"queried": {"--query", "SELECT * FROM t ORDER BY id", "--primary-key", "k"},
	} {
		db.call(0, append([]string{"run", "--name", table, "--from", db.url, "--incremental", "cursor", "--cursor", "seq", "--lag", "1ms",
			"--to", db.url, "--table", table, "--create-table", "--mode", "upsert"}, args...)...)
		equal(t, db.client("SELECT seq FROM "+table+" ORDER BY seq"), "999\n1000")
	}
}
