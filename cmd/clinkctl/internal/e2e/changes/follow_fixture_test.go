//go:build integration

package changes_test

import (
	"database/sql"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// The kinds of server.
const (
	onPostgres = "postgres"
	onMariaDB  = "mariadb"
)

// side is a database on either kind of server.
type side struct {
	t     *testing.T
	kind  string
	url   string
	pg    database
	mysql *sql.DB
}

func newSide(t *testing.T, kind string) side {
	s := side{t: t, kind: kind}
	if kind == onPostgres {
		s.pg = newDatabase(t, os.Getenv("CLINKCTL_TEST_POSTGRES"))
		s.url = s.pg.url("clink")
		return s
	}
	j := &job{Workspace: harness.NewWorkspace(t), source: database{name: fmt.Sprintf("d%d_%d", os.Getpid(), databases.Add(1))}}
	j.createMySQL()
	s.url, s.mysql = j.Env["MYSQL"], j.mysql
	return s
}

// query runs statements, and returns the rows of the last with their values joined by spaces.
func (s side) query(statements string) (lines []string) {
	s.t.Helper()
	if s.kind == onPostgres {
		return s.pg.exec(statements)
	}
	all := strings.Split(strings.TrimRight(statements, "; \n\t"), ";")
	for _, statement := range all[:len(all)-1] {
		_, err := s.mysql.Exec(statement)
		must(s.t, err)
	}
	rows, err := s.mysql.Query(all[len(all)-1])
	must(s.t, err)
	defer rows.Close()
	names, err := rows.Columns()
	must(s.t, err)
	for rows.Next() {
		values, targets := make([]sql.RawBytes, len(names)), make([]any, len(names))
		for i := range values {
			targets[i] = &values[i]
		}
		must(s.t, rows.Scan(targets...))
		lines = append(lines, strings.Trim(fmt.Sprintf("%s", values), "[]"))
	}
	must(s.t, rows.Err())
	return lines
}

func (s side) expect(query string, want ...string) {
	s.t.Helper()
	if got := s.query(query); !slices.Equal(got, want) {
		s.t.Errorf("%s: got %q, want %q", query, got, want)
	}
}

// definitions returns a line for each column, which starts with its table and name.
func (s side) definitions() []string {
	if s.kind == onPostgres {
		return s.query(`SELECT relname, attname, format_type(atttypid, atttypmod), attnotnull,
				EXISTS (SELECT FROM pg_index WHERE indrelid = attrelid AND indisprimary AND attnum = ANY (indkey))
			FROM pg_class c JOIN pg_attribute ON attrelid = c.oid AND attnum > 0 AND NOT attisdropped
			WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace AND relname NOT LIKE 'clinkctl%' ORDER BY 1, 2`)
	}
	return s.query(`SELECT table_name, column_name, column_type, character_set_name, is_nullable, column_key = 'PRI' FROM information_schema.columns
		WHERE table_schema = database() AND table_name NOT LIKE 'clinkctl%' ORDER BY 1, 2`)
}

// rows returns the sorted rows of each table, in the columns that a list of definitions has.
func (s side) rows(definitions []string) map[string][]string {
	columns, rows := map[string][]string{}, map[string][]string{}
	for _, line := range definitions {
		words := strings.Fields(line)
		columns[words[0]] = append(columns[words[0]], words[1])
	}
	for table, names := range columns {
		rows[table] = slices.Sorted(slices.Values(s.query("SELECT " + strings.Join(names, ", ") + " FROM " + table)))
	}
	return rows
}

// The modes of a copier.
const (
	replacing = "--mode replace --key NIGHT"
	deleting  = "--mode upsert --delete-missing --key NIGHT"
	byCursor  = "--mode upsert --incremental cursor --cursor version --lag 0s"
	mirroring = "--mode upsert --incremental changes --create-slot"
)

// copier is a job that copies a database every night.
type copier struct {
	*harness.Workspace
	from, to side
	flags    string
	night    int
	checks   verifySchedule
}

func newCopier(t *testing.T, from, to, mode, schema string) *copier {
	t.Parallel()
	c := &copier{Workspace: harness.NewWorkspace(t), from: newSide(t, from), to: newSide(t, to)}
	c.flags = "--from-tables * --table {table} --create-table --on-schema-change follow " + mode
	c.Env["SOURCE"], c.Env["COPY"] = c.from.url, c.to.url
	c.from.query(schema)
	return c
}

// only makes the job one of a single table.
func (c *copier) only(table, flags string) {
	c.flags = strings.Replace(c.flags, "--from-tables * --table {table}", "--from-table "+table+" --table "+table+" "+flags, 1)
}

func (c *copier) under(policy string) {
	before, after, _ := strings.Cut(c.flags, "--on-schema-change ")
	_, after, _ = strings.Cut(after, " ")
	c.flags = before + "--on-schema-change " + policy + " " + after
}

func (c *copier) arguments(command string) []string {
	flags := strings.ReplaceAll(c.flags, "NIGHT", fmt.Sprint(c.night))
	return strings.Fields(command + " --name copy --from env:SOURCE --to env:COPY " + flags)
}

// run is the next night's run.
func (c *copier) run(flags ...string) harness.Result {
	c.night++
	return c.repeat(flags...)
}

func (c *copier) repeat(flags ...string) harness.Result {
	return c.Call(production.Wiring(), append(c.arguments("run"), flags...)...)
}

// fresh returns a first copy of the source.
func (c *copier) fresh() side {
	c.T.Helper()
	to, w := newSide(c.T, c.to.kind), harness.NewWorkspace(c.T)
	w.Call(production.Wiring(), strings.Fields("run --from "+c.from.url+" --from-tables * --to "+to.url+" --table {table} --create-table --mode replace")...).Exits(0, "")
	return to
}

// assertRows checks that the copy has the rows of a first one.
func (c *copier) assertRows() (fresh side) {
	c.T.Helper()
	fresh = c.fresh()
	columns := fresh.definitions()
	if diff := cmp.Diff(fresh.rows(columns), c.to.rows(columns)); diff != "" {
		c.T.Errorf("rows (-first copy +followed):\n%s", diff)
	}
	if strings.Contains(c.flags, "--incremental") && c.checks.next() {
		assertSettled(c.T, c.verify().Exits(0, ""))
	}
	return fresh
}

// assertFollowed also compares the definitions.
func (c *copier) assertFollowed() {
	c.T.Helper()
	if diff := cmp.Diff(c.assertRows().definitions(), c.to.definitions()); diff != "" {
		c.T.Errorf("definitions (-first copy +followed):\n%s", diff)
	}
}

// paste runs at the copy the statements that a failure has listed.
func (c *copier) paste(r harness.Result) {
	c.T.Helper()
	_, list, found := strings.Cut(r.Err, "To alter them yourself, run:\n")
	if !found {
		c.T.Fatalf("exit %d without statements: %s", r.Code, r.Err)
	}
	for line := range strings.Lines(list) {
		if !strings.HasSuffix(line, ";\n") {
			break
		}
		c.to.query(line)
	}
}
