package upserts

import (
	"crypto/rand"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

const (
	add    = "--on-schema-change=add"
	evolve = "--on-schema-change=evolve"
	extend = "--on-schema-change=extend"
	follow = "--on-schema-change=follow"

	// keepTypes makes a value that is too large for its column a bad row. By default, the column is widened.
	keepTypes = "--on-schema-change=fail"

	inBatches = "--set=sinks.0.mysql.atomic_append=false"
)

// sqlServer is a private schema or SQLite database, queried without clinkctl.
type sqlServer struct {
	target
	schema string
	sql    func(statements string) string // returns lines of fields separated by |
}

func newSchemaName() string { return "s" + strings.ToLower(rand.Text()) }

// describeTable makes the table t the server's target.
func (s *sqlServer) describeTable(t *testing.T) {
	s.flags, s.stall = []string{"--table", s.schema + ".t", "--create-table"}, []string{"--set=sinks.0." + s.backend + ".lock_timeout=20s"}
	s.exec = func(statement string) { s.sql(strings.ReplaceAll(statement, "@", "t")) }
	s.ids = func() []int64 { return integers(t, strings.Fields(s.sql("SELECT id FROM t"))) }
	s.rows = func() map[key]string {
		rows := map[key]string{}
		for line := range strings.Lines(s.sql("SELECT region, id, coalesce(name, ''), '' FROM t")) {
			fields := strings.Split(line, "|")
			id, _ := strconv.ParseInt(fields[1], 10, 64)
			rows[key{fields[0], id}] = fields[2]
		}
		return rows
	}
}

// database is a fixture for tables that the test defines.
type database struct {
	*fixture
	schema string
	sql    func(string) string
	to     string
	loads  int
}

func newDatabase(t *testing.T, server func(*testing.T) sqlServer, setUp string) *database {
	t.Parallel()
	s := server(t)
	s.sql(setUp)
	return &database{fixture: newFixture(t, s.target), schema: s.schema, sql: s.sql, to: s.url(s.address)}
}

// job returns the command that writes a CSV text to a table. It upserts unless key is empty.
// Each command exports the next number, or retries the last one if that has failed.
func (d *database) job(table, key, csv string, flags ...string) []string {
	d.WriteFile("in.csv", csv)
	d.Env["TARGET"] = d.to
	if last := fmt.Sprint("--key=", d.loads); d.hasFailed[last] {
		delete(d.hasFailed, last)
	} else {
		d.loads++
	}
	if key != "" {
		flags = append(flags, "--mode=upsert", "--primary-key", key)
	}
	return append([]string{"run", "--name=job", "--from", d.Path("in.csv"), "--to=env:TARGET", "--table", d.schema + "." + table, fmt.Sprint("--key=", d.loads)}, flags...)
}

func (d *database) assert(query, want string) {
	d.T.Helper()
	if got := d.sql(query); got != want {
		d.T.Fatalf("%s:\n got %q\nwant %q", query, got, want)
	}
}

func as(command string, run []string) []string { return append([]string{command}, run[1:]...) }

func isQuietAbout(t *testing.T, r harness.Result, text string) {
	t.Helper()
	if strings.Contains(r.Out+r.Err, text) {
		t.Errorf("unexpected %q in: %s%s", text, r.Out, r.Err)
	}
}

// with repeats a command with the flags that match the first group of a pattern in a result's messages.
func (d *database) with(r harness.Result, pattern string, args []string) harness.Result {
	d.T.Helper()
	flags := regexp.MustCompile(pattern).FindStringSubmatch(r.Err)
	if flags == nil {
		d.T.Fatalf("no match for %s in: %s", pattern, r.Err)
	}
	return d.exits(0, slices.Concat(args, d.Words(flags[1]))...)
}

// next runs the command on the next: line, which must start with a verb, and expects it to settle everything.
func (d *database) next(r harness.Result, verb string) {
	d.T.Helper()
	command := regexp.MustCompile(`(?m)^next: clinkctl (` + verb + ` .*)$`).FindStringSubmatch(r.Err)
	if command == nil {
		d.T.Fatalf("the next command is not %s: %s", verb, r.Err)
	}
	d.exits(0, d.Words(command[1])...).Exits(0, "")
}
