//go:build integration

package databases

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// copier copies the table src to other tables of its database, as a role with few privileges.
type copier struct {
	*database
	from, to string // URLs
	like     string // the format of a statement that creates a table like src
	dump     func(table string) string
}

// createSource creates src from lines of the form: SQL type | value | value ... Its column id numbers
// the rows from 1. Shorter lines are filled with NULLs.
func (db *database) createSource(lines string) {
	columns := []string{"id int PRIMARY KEY"}
	values := [][]string{}
	rows := 0
	for i, line := range strings.Split(strings.TrimSpace(lines), "\n") {
		cells := strings.Split(strings.TrimSpace(line), " | ")
		columns = append(columns, fmt.Sprintf("c%d %s NULL", i, cells[0]))
		values = append(values, cells[1:])
		rows = max(rows, len(cells))
	}
	db.exec("CREATE TABLE src (" + strings.Join(columns, ",") + ")")
	for row := range rows {
		cells := []string{fmt.Sprint(row + 1)}
		for _, v := range values {
			cells = append(cells, append(v[min(row, len(v)):], "NULL")[0])
		}
		db.exec("INSERT INTO src VALUES (" + strings.Join(cells, ",") + ")")
	}
}

func (c copier) run(code int, table string, args ...string) harness.Result {
	c.T.Helper()
	return c.call(code, append([]string{"run", "--name", table, "--from", c.from, "--from-table", "src", "--to", c.to, "--table", table}, args...)...)
}

func (c copier) create(table string) string {
	c.exec(fmt.Sprintf(c.like, table))
	return table
}

// same compares a table with src, field by field so that a failure is readable.
func (c copier) same(table string) {
	c.T.Helper()
	got, want := strings.Split(c.dump(table), "\t"), strings.Split(c.dump("src"), "\t")
	equal(c.T, len(got), len(want))
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			c.T.Errorf("%s: got %.200q, want %.200q", table, got[i], want[i])
		}
	}
}

// checkModes copies src in every way. The table created is left for a look at its types.
func (c copier) checkModes() {
	upsert := []string{"--mode", "upsert", "--primary-key", "id"}
	for table, args := range map[string][]string{
		"appended": nil, "sifted": {"--on-constraint", "reject", "--rejects-to", c.Path("rejects") + "/"},
		"followed": append(upsert, "--incremental", "cursor", "--cursor", "id", "--lag", "0s"),
	} {
		c.run(0, c.create(table), args...)
		c.same(table)
	}
	for table, args := range map[string][]string{"replaced": {"--mode", "replace"}, "upserted": append(upsert, "--delete-missing")} {
		c.exec("INSERT INTO " + c.create(table) + " (id) VALUES (1), (2), (3), (99)")
		c.run(0, table, args...)
		c.same(table)
	}
	c.run(0, "created", "--create-table", "--mode", "replace")
	c.run(0, "created", "--create-table", "--mode", "replace")
	c.same("created")
	c.run(0, "evolved", "--create-table", "--columns", "id", "--mode", "replace")
	c.run(0, "evolved", "--on-schema-change", "add", "--mode", "replace")
	c.same("evolved")
}

// checkUses copies a table whose column c0 has an ordinary value in row 1, and then values that only
// the server's own type holds, in ascending order.
func (c copier) checkUses() {
	c.exec("DELETE FROM src WHERE c0 IS NULL")
	c.run(0, c.create("filtered"), "--where", "id > 0", "--select", "id, c0")
	c.same("filtered")
	contains(c.T, c.call(0, "preview", "--from", c.from, "--from-table", "src", "--to", c.to, "--table", "filtered").Out, c.client("SELECT c0 FROM src WHERE id = 2"))

	for range 2 { // the second run must recognize the stored keys
		c.run(0, "keyed", "--create-table", "--mode", "upsert", "--primary-key", "c0", "--delete-missing")
		c.same("keyed")
	}
	c.exec("INSERT INTO " + c.create("versioned") + " SELECT id, (SELECT c0 FROM src WHERE id = 2) FROM src WHERE id > 1")
	c.run(0, "versioned", "--mode", "upsert", "--primary-key", "id", "--version-column", "c0")
	c.same("versioned")

	// A filter, a file and a declaration need the exported type.
	const advice = "--type c0:string"
	c.run(65, c.create("compared"), "--where", "c0 > '2000-01-01'").Says(advice)
	c.run(65, c.create("declared"), "--type", "c0:date").Says(advice)
	both := []string{"--set", "sinks.1.to=" + c.Path("both.csv")}
	c.run(65, c.create("shared"), both...).Says(advice)
	c.run(0, "shared", append(both, strings.Fields(advice)...)...)
	c.same("shared")
	equal(c.T, strings.HasPrefix(c.ReadFile("both.csv"), "id,c0\n"), true)
}

var suggestedFlag = regexp.MustCompile(`(--[a-z-]+) ('[^']*'|[^\s"]+)`)

// suggestion returns the nth flag that a message has after the text from, with its value.
func suggestion(t *testing.T, message, from string, n int) []string {
	t.Helper()
	_, advice, _ := strings.Cut(message, from)
	flags := suggestedFlag.FindAllStringSubmatch(advice, -1)
	if len(flags) <= n {
		t.Fatalf("no flag after %q in: %s", from, message)
	}
	return []string{flags[n][1], strings.Trim(flags[n][2], "'")}
}

func TestPostgresCopyFollowsVarchar(t *testing.T) {
	testCopyFollowsVarchar(t, newPostgres(t), "ALTER name TYPE")
}

func TestMySQLCopyFollowsVarchar(t *testing.T) { testCopyFollowsVarchar(t, newMySQL(t), "MODIFY name") }

func testCopyFollowsVarchar(t *testing.T, db *database, alter string) {
	t.Parallel()
	db.exec("CREATE TABLE t (name varchar(3))", "INSERT INTO t VALUES ('abc')")
	job := []string{"run", "--from", db.url, "--from-table", "t", "--to", db.url, "--table", "copied", "--create-table", "--mode", "replace"}
	strict := append(job, "--on-schema-change", "fail")
	db.call(0, job...)
	db.exec("ALTER TABLE t " + alter + " varchar(6)")
	db.call(0, strict...)
	db.exec("UPDATE t SET name = 'abcdef'")
	db.call(65, strict...)
	db.call(0, job...)
	equal(t, db.client("SELECT name FROM copied"), "abcdef")
}
