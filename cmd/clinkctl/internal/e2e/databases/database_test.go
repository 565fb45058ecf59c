// Package databases tests the database sources end to end. SQLite needs no server; the others need
// the integration tag and a server from scripts/services.
package databases

import (
	"database/sql"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

func TestMain(m *testing.M) { harness.Main(m, nil) }

// database is an empty database with a workspace to export it to.
type database struct {
	*harness.Workspace
	connector source.Connector
	url, name string
	connect   func(url string) session
	session   session
	timestamp string // the type for a zoneless timestamp in seconds
	exports   int
}

// session runs statements on one connection.
type session func(statement string) error

// suite runs the tests that every database must pass.
func suite(t *testing.T, create func(*testing.T) *database) {
	for name, test := range map[string]func(*testing.T, *database){
		"Relations": testRelations, "Variables": testVariables, "Columns": testColumns,
		"BadRows": testBadRows, "Empty": testEmpty, "Commands": testCommands, "Mistakes": testMistakes, "Listing": testListing,
		"Snapshot": testSnapshot, "Kills": testKills, "Incremental": testIncremental,
		"IntegerCursor": testIntegerCursor, "TimeCursor": testTimeCursor, "BadCursor": testBadCursor,
		"AutoLag": testAutoLag, "OverwritePosition": testOverwritePosition, "KilledOverwrites": testKilledOverwrites,
		"UpsertOrder": testUpsertOrder, "AcceptKeepsNewRows": testAcceptKeepsNewRows,
		"LateRows": testLateRows, "RestartedCounter": testRestartedCounter, "DeletedNewestRows": testDeletedNewestRows,
		"RefilledBelow": testRefilledBelow, "RestoredBackup": testRestoredBackup, "AheadOfClock": testAheadOfClock, "UnixSeconds": testUnixSeconds,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, create(t))
		})
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

func contains(t *testing.T, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("%q is missing from: %v", want, got)
	}
}

func sqlSession(t *testing.T, pool *sql.DB) session {
	pool.SetMaxOpenConns(1)
	t.Cleanup(func() { check(t, pool.Close()) })
	return func(statement string) error {
		_, err := pool.Exec(statement)
		return err
	}
}

func (db *database) exec(statements ...string) {
	db.T.Helper()
	for _, s := range statements {
		if err := db.session(s); err != nil {
			db.T.Fatalf("%.200s: %v", s, err)
		}
	}
}

// fill creates the table t, unless it exists, and inserts the IDs 1 to n.
func (db *database) fill(n int) {
	db.T.Helper()
	values := make([]string, n)
	for i := range values {
		values[i] = fmt.Sprintf("(%d, 0, 'name %[1]d')", i+1)
	}
	db.exec("CREATE TABLE IF NOT EXISTS t (id bigint PRIMARY KEY, version bigint, name text)", "INSERT INTO t VALUES "+strings.Join(values, ","))
}

func (db *database) call(code int, args ...string) harness.Result {
	db.T.Helper()
	r := db.Call(production.Wiring(), args...)
	if r.Code != code {
		db.T.Fatalf("%q: exit %d, want %d\n%s%s", args, r.Code, code, r.Out, r.Err)
	}
	return r
}

// out is the destination of the latest command.
func (db *database) out() string { return db.Path(fmt.Sprint("out", db.exports)) + "/" }

// command returns the arguments of a new job that exports NDJSON.
func (db *database) command(args ...string) []string {
	db.exports++
	return append([]string{"run", "--name", fmt.Sprint("job", db.exports), "--from", db.url, "--to", db.out(), "--format", "ndjson"}, args...)
}

func (db *database) glob(pattern string) (text string) {
	names, err := filepath.Glob(pattern)
	check(db.T, err)
	for _, name := range names {
		data, err := os.ReadFile(name)
		check(db.T, err)
		text += string(data)
	}
	return strings.TrimSpace(text)
}

func (db *database) published() string { return db.glob(db.out() + "*.ndjson") }

func (db *database) export(args ...string) string {
	db.T.Helper()
	db.call(0, db.command(args...)...)
	return db.published()
}

func (db *database) fails(code int, message string, args ...string) {
	db.T.Helper()
	db.call(code, db.command(args...)...).Says(message)
	equal(db.T, db.published(), "")
}

// snapshot drives the connector directly, to act between its steps. It reads t.id.
type snapshot struct {
	source.Snapshot
	t    *testing.T
	plan plan.Plan
}

func (db *database) open(cursor *plan.Cursor) snapshot {
	path, err := db.connector.Resolve(db.url, db.Dir)
	check(db.T, err)
	p := plan.Plan{Subtasks: 4, Columns: []runstate.Column{{Name: "id", Type: "int64"}},
		Source: plan.Source{Path: path, URL: db.url, Table: "t", Cursor: cursor}}
	s, err := db.connector.Open(db.T.Context(), p)
	check(db.T, err)
	db.T.Cleanup(func() { source.Close(s) })
	return snapshot{s, db.T, p}
}

func (s snapshot) split() (ranges []runstate.Range) {
	check(s.t, s.Bind(s.t.Context(), s.plan))
	splits, err := s.Split(s.t.Context())
	check(s.t, err)
	for i := range splits {
		ranges = append(ranges, runstate.Range{Split: i, To: runstate.Endless})
	}
	return ranges
}

// read returns the sorted IDs of ranges and closes the snapshot. It opens all of them first, so
// that each needs its own connection.
func (s snapshot) read(ranges []runstate.Range) (ids []int64) {
	defer source.Close(s.Snapshot)
	var readers []source.Reader
	for _, r := range ranges {
		reader, err := s.Open(s.t.Context(), r)
		check(s.t, err)
		readers = append(readers, reader)
	}
	for _, reader := range readers {
		ids = append(ids, s.drain(reader)...)
	}
	slices.Sort(ids)
	return ids
}

func (s snapshot) drain(reader source.Reader) (ids []int64) {
	defer func() { check(s.t, reader.Close()) }()
	decoder, err := reader.NewDecoder()
	check(s.t, err)
	for {
		block, err := reader.Next(s.t.Context(), format.Limit{}, nil)
		if err == io.EOF {
			return ids
		}
		check(s.t, err)
		var b columnar.Batch
		_, err = decoder.Decode(s.t.Context(), block, &b)
		check(s.t, err)
		ids = append(ids, b.Columns[0].I64...)
	}
}

func eventually(t *testing.T, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(harness.Timeout); !condition(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out")
		}
	}
}
