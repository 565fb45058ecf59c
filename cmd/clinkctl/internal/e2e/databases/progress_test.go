//go:build integration

package databases

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
)

// The planner expects more than a thousand rows in a table that has never been analyzed.
func TestPostgresProgressOfSmallTables(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	db.exec("CREATE TABLE t AS SELECT 1 AS id", "CREATE TABLE empty (id int)")
	for _, args := range [][]string{
		db.command("--from-table", "t"),
		{"run", "--from", db.url, "--from-tables", "*", "--to", db.Path("{table}.csv")},
	} {
		lines := strings.Split(strings.TrimSpace(db.call(0, append(args, "--progress", "json")...).Err), "\n")
		var last ui.Progress
		check(t, json.Unmarshal([]byte(lines[len(lines)-1]), &last))
		equal(t, last.Percent(), 100)
	}
}
