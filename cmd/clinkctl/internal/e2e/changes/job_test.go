//go:build integration

// Package changes_test runs change capture jobs against PostgreSQL, MySQL and MariaDB.
package changes_test

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

func TestMain(m *testing.M) { harness.Main(m, nil) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// database is a database on a PostgreSQL server.
type database struct {
	t          *testing.T
	host, name string
}

func (d database) url(user string) string {
	return "postgres://" + user + ":test-secret@" + d.host + "/" + d.name + "?sslmode=disable"
}

// try runs statements as the superuser, and returns the rows of the last one.
func (d database) try(statements string) (rows []string, _ error) {
	ctx, cancel := context.WithTimeout(context.Background(), harness.Timeout)
	defer cancel()
	conn, err := pgconn.Connect(ctx, d.url("clink"))
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	results, err := conn.Exec(ctx, statements).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", statements, err)
	}
	for _, row := range results[len(results)-1].Rows {
		rows = append(rows, strings.Trim(fmt.Sprintf("%s", row), "[]"))
	}
	return rows, nil
}

// exec runs each text as one transaction.
func (d database) exec(texts ...string) (rows []string) {
	d.t.Helper()
	for _, statements := range texts {
		var err error
		rows, err = d.try(statements)
		must(d.t, err)
	}
	return rows
}

func (d database) value(query string) string { d.t.Helper(); return strings.Join(d.exec(query), "\n") }

var databases atomic.Int64

func newDatabase(t *testing.T, host string) database {
	if host == "" {
		t.Skip("needs scripts/services/postgres with POSTGRES_WAL_LEVEL=logical")
	}
	server := database{t, host, "postgres"}
	d := database{t, host, fmt.Sprintf("d%d_%d", os.Getpid(), databases.Add(1))}
	// The default strategy would write the template to the log, which every other test's slot must read.
	create := "CREATE DATABASE " + d.name
	if _, err := server.try(create + " STRATEGY file_copy"); err != nil { // before version 15, it is the only one
		server.exec(create)
	}
	t.Cleanup(func() { // a slot may still be in use for a moment
		for range 50 {
			_, _ = server.try("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = '" + d.name + "'")
			if _, err := server.try("DROP DATABASE IF EXISTS " + d.name + " WITH (FORCE)"); err == nil {
				return
			}
			time.Sleep(20 * time.Millisecond)
		}
	})
	return d
}

// The sinks of a job.
const (
	toMirror = `{to: "env:MIRROR", table: "{table}", mode: upsert, create_table: true}`
	toMySQL  = `{to: "env:MYSQL", table: "{table}", mode: upsert, create_table: true}`
	toFiles  = `{to: "LAKE/{table}/", format: ndjson}`
)

// job is a workspace with a source, and a job that captures its tables.
type job struct {
	*harness.Workspace
	source, mirror database
	mysql          *sql.DB
	binlog         side // the source instead, if it has a URL
	file           string
	sinks          []string
	reading        []string // flags that make a snapshot read and write values as the job does
	synced         bool     // the mirrors are as the job has left them
	checks         verifySchedule
	readChanges    func(table string) string // returns as NDJSON the changes at a sink other than files
}

func newJob(t *testing.T, schema string, sinks ...string) *job {
	t.Parallel()
	return newJobOn(t, os.Getenv("CLINKCTL_TEST_POSTGRES"), schema, sinks...)
}

func newJobOn(t *testing.T, host, schema string, sinks ...string) *job {
	j := &job{Workspace: harness.NewWorkspace(t), source: newDatabase(t, host)}
	j.source.exec(schema)
	j.setUp(j.source.url("clink"), sinks)
	j.write(`tables: "public.*"`)
	return j
}

func (j *job) setUp(url string, sinks []string) {
	j.file = j.Path("shop.yaml")
	j.Env["SOURCE"] = url
	j.sinks = sinks
	if strings.Contains(fmt.Sprint(sinks), "env:MIRROR") {
		j.mirror = newDatabase(j.T, os.Getenv("CLINKCTL_TEST_POSTGRES"))
		j.Env["MIRROR"] = j.mirror.url("clink")
	}
	if slices.Contains(sinks, toMySQL) {
		j.createMySQL()
	}
}

func (j *job) createMySQL() {
	host := os.Getenv("CLINKCTL_TEST_MYSQL")
	if host == "" {
		j.T.Skip("needs scripts/services/mariadb")
	}
	var err error
	j.mysql, err = sql.Open("mysql", "clink:test-secret@tcp("+host+")/?multiStatements=true")
	must(j.T, err)
	j.mysql.SetMaxOpenConns(1)
	j.execMySQL("CREATE DATABASE " + j.source.name + "; USE " + j.source.name)
	j.T.Cleanup(func() { j.execMySQL("DROP DATABASE " + j.source.name); _ = j.mysql.Close() })
	j.Env["MYSQL"] = "mysql://clink:test-secret@" + host + "/" + j.source.name
}

func (j *job) execMySQL(statements string) {
	j.T.Helper()
	_, err := j.mysql.Exec(statements)
	must(j.T, err)
}

// write writes the job file, with the given source keys and further lines.
func (j *job) write(source string, lines ...string) {
	sinks := strings.ReplaceAll(strings.Join(j.sinks, ", "), "LAKE", j.Path("lake"))
	j.WriteFile("shop.yaml", fmt.Sprintf("incremental: changes\nsource: {path: \"env:SOURCE\", %s}\nsinks: [%s]\n%s\n", source, sinks, strings.Join(lines, "\n")))
}

func (j *job) call(command string, flags ...string) harness.Result {
	return j.Call(production.Wiring(), append([]string{command, j.file}, flags...)...)
}

func (j *job) run(flags ...string) harness.Result {
	if j.binlog.url != "" {
		return j.call("run", flags...)
	}
	return j.call("run", append([]string{"--create-slot"}, flags...)...)
}

// sync runs the job, and checks its destinations.
func (j *job) sync(flags ...string) harness.Result {
	j.T.Helper()

	// The changes since the last run must not count as differences. Checking that costs as much as a
	// run, so CI leaves it to the tests of verify.
	canVerify := j.synced && j.hasMirror() && len(flags) == 0
	if canVerify && !harness.Brief() {
		assertNoDifference(j.T, j.verify())
	}

	r := j.run(flags...).Exits(0, "")
	j.assertEqual()
	j.synced = true
	return r
}

// shell runs a suggested command.
func (j *job) shell(command string) harness.Result { return j.Wait(j.Start("sh", "-c", command)) }

// suggestion returns the command that a failure with the given code suggests.
func (j *job) suggestion(r harness.Result, code int) string {
	j.T.Helper()
	_, next, ok := strings.Cut(r.Err, "\nnext: ")
	if !ok {
		parts := strings.Split(r.Err, "`")
		next = parts[max(0, len(parts)-2)]
	}
	if r.Code != code || !strings.HasPrefix(next, "clinkctl ") {
		j.T.Fatalf("exit %d, want %d and a command: %s%s", r.Code, code, r.Out, r.Err)
	}
	return strings.TrimSpace(next)
}

// repair expects the job to stop, and to be right again after the command that it suggests.
func (j *job) repair(code int, reason string) {
	j.T.Helper()
	j.shell(j.suggestion(j.run().Says(reason), code)).Exits(0, "")
	j.assertEqual()
}

func (j *job) slots() string {
	return j.source.value("SELECT slot_name FROM pg_replication_slots WHERE database = current_database() AND NOT temporary")
}

// row is the JSON values of a row, by column.
type row map[string]json.RawMessage

// String leaves out NULLs, which is what a column is before it is added.
func (r row) String() string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(r)) {
		if string(r[name]) != "null" && !strings.HasPrefix(name, "__") {
			pairs = append(pairs, name+"="+string(r[name]))
		}
	}
	return strings.Join(pairs, " ")
}

func (r row) number(name string) (n int64) { _ = json.Unmarshal(r[name], &n); return n }

func (j *job) readRows(dir string) (rows []row) {
	j.T.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "sub*"))
	must(j.T, err)
	for _, file := range files {
		data, err := os.ReadFile(file)
		must(j.T, err)
		rows = append(rows, j.parseRows(string(data))...)
	}
	return rows
}

func (j *job) parseRows(ndjson string) (rows []row) {
	j.T.Helper()
	for line := range strings.Lines(ndjson) {
		var r row
		must(j.T, json.Unmarshal([]byte(line), &r))
		rows = append(rows, r)
	}
	return rows
}

// snapshot exports the tables of a database without change capture.
func (j *job) snapshot(url string, flags ...string) map[string][]string {
	j.T.Helper()
	dir, tables := j.T.TempDir(), map[string][]string{}
	j.Env["SNAPSHOT"] = url
	if strings.HasPrefix(url, "mysql:") { // change capture has MariaDB's JSON as text
		flags = append([]string{"--set", "source.type_map.longtext=string"}, flags...)
	}

	j.Call(production.Wiring(), append([]string{"run", "--from", "env:SNAPSHOT", "--from-tables", "*", "--exclude-tables", "clinkctl_*,skip_*",
		"--to", dir + "/out/{table}/", "--format", "ndjson", "--state", dir + "/state"}, flags...)...).Exits(0, "")
	entries, err := os.ReadDir(dir + "/out")
	must(j.T, err)
	for _, e := range entries {
		if e.IsDir() && !strings.HasPrefix(e.Name(), ".") {
			tables[e.Name()] = []string{}
			for _, r := range j.readRows(filepath.Join(dir, "out", e.Name())) {
				tables[e.Name()] = append(tables[e.Name()], r.String())
			}
		}
	}
	return tables
}

// replay applies a table's change files by the column id, and fails if a change is missing or repeated.
func (j *job) replay(table string) []string {
	j.T.Helper()
	return j.apply(table, j.readRows(j.Path("lake/"+table)))
}

func (j *job) apply(table string, changes []row) (current []string) {
	j.T.Helper()
	rows := map[string]row{}
	order := func(a, b row) int {
		return cmp.Or(cmp.Compare(a.number("__commit_position"), b.number("__commit_position")), cmp.Compare(a.number("__sequence"), b.number("__sequence")))
	}
	slices.SortFunc(changes, order)
	for i, c := range changes {
		id, kind := string(c["id"]), strings.Trim(string(c["__row_kind"]), `"`)
		_, exists := rows[id]
		repeated := i > 0 && order(c, changes[i-1]) == 0 && c.number("__sequence") != 0
		if repeated || kind == "insert" && exists || (kind == "delete" || kind == "update_before") && !exists {
			j.T.Fatalf("%s: %s of %s at %s/%s does not follow from the earlier changes", table, kind, c, c["__commit_position"], c["__sequence"])
		}
		switch kind {
		case "truncate":
			clear(rows)
		case "delete", "update_before":
			delete(rows, id)
		default:
			rows[id] = c
		}
	}
	for _, r := range rows {
		current = append(current, r.String())
	}
	return current
}

// assertEqual checks that every sink has the source's present rows.
func (j *job) assertEqual(flags ...string) {
	j.T.Helper()
	j.compareSnapshots()
	if j.hasMirror() && j.checks.next() {
		assertSettled(j.T, j.verify(flags...).Exits(0, ""))
	}
}

// verifySchedule counts the checks of a job's rows. Adding verify --source to one costs as much as a run,
// so CI adds it only to the second, which follows the first changes, and then to every fourth.
type verifySchedule int

// next reports whether the next check includes verify.
func (checks *verifySchedule) next() bool {
	*checks++
	return !harness.Brief() || *checks%4 == 2
}

// compareSnapshots is the part of assertEqual that does not rely on verify.
func (j *job) compareSnapshots() {
	j.T.Helper()
	source := cmp.Or(j.binlog.url, j.source.url("clink"))
	mirrors := j.mirrorsWithOtherText(source)
	hasLake := strings.Contains(fmt.Sprint(j.sinks), "LAKE")
	if mirrors == nil && j.readChanges == nil && !hasLake {
		return
	}

	want := j.snapshot(source, j.reading...)
	compare := func(sink string, got func(table string) []string) {
		j.T.Helper()
		for table, rows := range want {
			if have := slices.Sorted(slices.Values(got(table))); !slices.Equal(have, slices.Sorted(slices.Values(rows))) {
				j.T.Fatalf("%s has %d rows of %s, want %d\nonly there: %.1500q\nonly in the source: %.1500q", sink, len(have), table, len(rows), without(have, rows), without(rows, have))
			}
		}
	}
	for _, name := range mirrors {
		tables := j.snapshot(j.Env[name], j.reading...)
		compare(name, func(table string) []string { return tables[table] })
	}
	if j.readChanges != nil {
		compare(j.sinks[0], func(table string) []string { return j.apply(table, j.parseRows(j.readChanges(table))) })
	}
	if hasLake {
		compare("the lake", j.replay)
	}
}

func without(rows, others []string) []string {
	slices.Sort(others)
	rest := slices.DeleteFunc(slices.Clone(rows), func(r string) bool { _, found := slices.BinarySearch(others, r); return found })
	return rest[:min(len(rest), 3)]
}
