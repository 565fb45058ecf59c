package upserts

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// TestOverwriteAppended tests that --overwrite without a key deletes several appended exports only if
// the command names them.
func TestOverwriteAppended(t *testing.T) {
	t.Parallel()
	for name, tables := range map[string][]string{"OneTable": {"a"}, "ManyTables": {"a", "b"}} {
		t.Run(name+"/Appended", func(t *testing.T) {
			j := newKeylessJob(t, sqlite, tables)
			for id := 1; id <= 3; id++ {
				j.export(0, id, "--mode=append")
			}

			refusal := j.export(64, 4, "--overwrite").Says("several appended exports")
			j.assertIDs("1\n2\n3")

			// A table loses all its rows, so it is not enough to name one export.
			owns := regexp.MustCompile(`--owns (\w+)`).FindAllStringSubmatch(refusal.Err, -1)
			if len(owns) != 3 {
				t.Fatalf("the refusal names %d exports, want 3: %s", len(owns), refusal.Err)
			}
			j.export(64, 4, "--overwrite", "--owns", owns[2][1]).Says("several appended exports")
			j.assertIDs("1\n2\n3")

			j.exits(0, j.Suggested(refusal)...)
			j.assertIDs("4")

			j.export(0, 5, "--overwrite")
			j.assertIDs("5")
		})

		t.Run(name+"/Overwritten", func(t *testing.T) { overwritten(t, sqlite, tables...) })

		t.Run(name+"/Replaced", func(t *testing.T) {
			j := newKeylessJob(t, sqlite, tables)
			j.export(0, 1, "--mode=replace")
			j.export(0, 2, "--mode=replace")
			j.export(0, 3, "--overwrite")
			j.assertIDs("3")
		})
	}
}

func overwritten(t *testing.T, server func(*testing.T) sqlServer, tables ...string) {
	j := newKeylessJob(t, server, tables)
	for id := 1; id <= 3; id++ {
		j.export(0, id, "--overwrite")
	}

	j.loseState()
	j.export(0, 4, "--overwrite")
	j.assertIDs("4")
}

// keylessJob copies tables from another schema, without a key or a position.
type keylessJob struct {
	*database
	source sqlServer
	tables []string
}

func newKeylessJob(t *testing.T, server func(*testing.T) sqlServer, tables []string) keylessJob {
	j := keylessJob{newDatabase(t, server, "SELECT 1"), server(t), tables}
	j.Env["SOURCE"] = j.source.url(j.address)
	j.Env["TARGET"] = j.to
	j.source.sql(j.forEachTable("CREATE TABLE @ (id int); INSERT INTO @ VALUES (0)"))
	return j
}

// forEachTable repeats a statement in which @ stands for a table.
func (j keylessJob) forEachTable(statement string) string {
	var statements []string
	for _, table := range j.tables {
		statements = append(statements, strings.ReplaceAll(statement, "@", table))
	}
	return strings.Join(statements, ";")
}

// export makes id the only row of each source table, and runs the job.
func (j keylessJob) export(code, id int, flags ...string) harness.Result {
	j.T.Helper()
	j.source.sql(j.forEachTable(fmt.Sprint("UPDATE @ SET id = ", id)))

	tables := []string{"--from-table", j.source.schema + ".a", "--table", j.schema + ".a"}
	if len(j.tables) > 1 {
		tables = []string{"--from-tables", j.source.schema + ".*", "--table", j.schema + ".{table}"}
	}
	return j.exits(code, slices.Concat([]string{"export", "env:SOURCE", "env:TARGET"}, tables, flags)...)
}

// assertIDs checks the rows of each destination table.
func (j keylessJob) assertIDs(want string) {
	j.T.Helper()
	for _, table := range j.tables {
		j.assert("SELECT id FROM "+table+" ORDER BY id", want)
	}
}
