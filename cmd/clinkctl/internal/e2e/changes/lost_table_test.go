//go:build integration

package changes_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// Every sink with tables obeys one law. If a table is removed or replaced after a run's commit decision,
// the commands that clinkctl prints lead to the right rows.

// tableStore is a destination, as another user of its tables sees it.
type tableStore interface {
	// sink returns the keys of a job file's sink for a table.
	sink(table string) string
	// rows returns the sorted values of id, v and w.
	rows(table string) []string
	drop(table string)
	rename(table, to string)
	// createLike creates an empty table with the definition of another, unless it exists.
	createLike(table, other string)
	empty(table string)
}

type sqlStore struct{ side }

func sqlStoreOn(kind string) func(*harness.Workspace) tableStore {
	return func(w *harness.Workspace) tableStore {
		s := sqlStore{newSide(w.T, kind)}
		w.Env["COPY"] = s.url
		return s
	}
}

func (s sqlStore) sink(table string) string { return fmt.Sprintf(`to: "env:COPY", table: %q`, table) }

func (s sqlStore) rows(table string) []string {
	return slices.Sorted(slices.Values(s.query("SELECT id, v, w FROM " + table)))
}

func (s sqlStore) drop(table string) { s.query("DROP TABLE " + table) }

func (s sqlStore) rename(table, to string) { s.query("ALTER TABLE " + table + " RENAME TO " + to) }

func (s sqlStore) empty(table string) { s.query("DELETE FROM " + table) }

func (s sqlStore) createLike(table, other string) {
	if s.kind == onPostgres {
		other += " INCLUDING ALL"
	}
	s.query("CREATE TABLE IF NOT EXISTS " + table + " (LIKE " + other + ")")
}

// tableJob is a kind of job.
type tableJob struct {
	name, lines, mode string
	single            bool // it exports only b
}

// The top-level lines of a job file.
const (
	logLines    = "incremental: changes"
	cursorLines = "incremental: cursor\ncursor: id\nlag: 0s"
	keyed       = ""
)

var (
	mirrorJob       = tableJob{"Mirror", logLines, "upsert", false}
	singleMirrorJob = tableJob{"SingleMirror", logLines, "upsert", true}
	cursorUpsertJob = tableJob{"CursorUpsert", cursorLines, "upsert", false}
)

// tableJobs has every kind of job, with the faults that are checked without -every-fault.
var tableJobs = map[tableJob][]string{
	mirrorJob:       {"Dropped", "Replaced", "DroppedWithTheState"},
	cursorUpsertJob: {"Replaced"},
	{"CursorAppend", cursorLines, "append", false}:      {"Dropped"},
	{"KeyedAppend", keyed, "append", false}:             {"Dropped"},
	{"KeyedReplace", keyed, "replace", false}:           {"DroppedAfterItsCommit"},
	{"KeyedUpsert", keyed, "upsert", false}:             nil,
	singleMirrorJob:                                     {"Replaced"},
	{"SingleCursorAppend", cursorLines, "append", true}: nil,
	{"SingleKeyedAppend", keyed, "append", true}:        nil,
	{"SingleKeyedUpsert", keyed, "upsert", true}:        nil,
}

// checkedInProcess has the cases that package pipeline checks for a table whose identity survives it.
var checkedInProcess = []string{"Mirror/DroppedWithTheState", "SingleMirror/Replaced", "CursorUpsert/Replaced"}

// tablePair is a job that exports the tables a and b.
type tablePair struct {
	*harness.Workspace
	tableJob
	source side
	store  tableStore
	last   int // the highest id
}

func newTablePair(t *testing.T, kind tableJob, open func(*harness.Workspace) tableStore, lines ...string) *tablePair {
	t.Parallel()
	j := &tablePair{Workspace: harness.NewWorkspace(t), tableJob: kind, source: newSide(t, onPostgres)}
	j.store, j.Env["SOURCE"] = open(j.Workspace), j.source.url
	for _, table := range []string{"a", "b"} {
		j.source.query(fmt.Sprintf("CREATE TABLE %s (id int PRIMARY KEY, v int, w int); ALTER TABLE %[1]s REPLICA IDENTITY FULL", table))
	}
	from, sink := `tables: "public.*"`, j.store.sink("{table}")+", mode: "+kind.mode
	if kind.single {
		from, sink = "table: b", j.store.sink("b")+", mode: "+kind.mode
	}
	if kind.single && kind.mode == "upsert" {
		sink += ", primary_key: [id]"
	}
	if kind.single && kind.mode == "append" && strings.HasPrefix(j.Env["COPY"], "postgres:") { // a prepared transaction would keep the table locked
		sink += `, postgres: {two_phase: "off"}`
	}
	j.WriteFile("job.yaml", fmt.Sprintf("source: {path: \"env:SOURCE\", %s}\nsinks: [{%s, create_table: true}]\ncommit_wait: 0s\n%s\n%s\n",
		from, sink, kind.lines, strings.Join(lines, "\n")))
	j.insert()
	return j
}

// insert adds two rows to each table.
func (j *tablePair) insert() {
	for _, table := range []string{"a", "b"} {
		j.source.query(fmt.Sprintf("INSERT INTO %s SELECT i, 10 * i, 100 * i FROM generate_series(%d, %d) i", table, j.last+1, j.last+2))
	}
	j.last += 2
}

func (j *tablePair) arguments() []string {
	if j.lines == logLines {
		return []string{"run", j.Path("job.yaml"), "--create-slot"}
	}
	if j.lines == keyed {
		return []string{"run", j.Path("job.yaml"), "--key", "k"}
	}
	return []string{"run", j.Path("job.yaml")}
}

func (j *tablePair) run() harness.Result { return j.Call(production.Wiring(), j.arguments()...) }

func (j *tablePair) verify(flags ...string) harness.Result {
	return j.Call(production.Wiring(), append([]string{"verify", j.Path("job.yaml")}, flags...)...)
}

// interruptAfter runs the job, and makes it stop once it has journaled a record of some kind.
func (j *tablePair) interruptAfter(record string) {
	j.T.Helper()
	w := production.Wiring()
	w.FS = failingFS{w.FS, []byte(`"` + record + `":`)}
	if r := j.Call(w, j.arguments()...); r.Code != 3 || !strings.Contains(r.Err, errInterrupted.Error()) {
		j.T.Fatalf("exit %d, want an interrupted run: %s%s", r.Code, r.Out, r.Err)
	}
}

var errInterrupted = errors.New("the test has interrupted the run")

// failingFS reports an error for a write to a journal that contains a text, after making it.
type failingFS struct {
	vfs.FS
	text []byte
}

func (f failingFS) Create(name string) (vfs.File, error) { return f.wrap(f.FS.Create(name)) }

func (f failingFS) OpenAppend(name string) (vfs.File, error) { return f.wrap(f.FS.OpenAppend(name)) }

func (f failingFS) wrap(file vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return failingFile{file, f.text}, nil
}

type failingFile struct {
	vfs.File
	text []byte
}

func (f failingFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	if err == nil && bytes.Contains(p, f.text) {
		err = errInterrupted
	}
	return n, err
}

var (
	nextCommand = regexp.MustCompile(`(?m)^next: (clinkctl .*)$`)
	moveCommand = regexp.MustCompile("`((?:cd [^`]* && )?clinkctl position [^`]*)`")
)

// paste runs a printed command. One that cannot know the job's file has a placeholder.
func (j *tablePair) paste(command string) harness.Result {
	r := j.Wait(j.Start("sh", "-c", strings.ReplaceAll(command, "JOB.yaml", j.Path("job.yaml"))))
	j.T.Logf("%s\nexit %d: %s%s", command, r.Code, r.Out, r.Err)
	return r
}

// followAdvice runs the job and does what its messages say, until it succeeds twice in a row.
func (j *tablePair) followAdvice() {
	j.T.Helper()
	for attempts, successes := 0, 0; successes < 2; attempts++ {
		r := j.run()
		j.T.Logf("run\nexit %d: %s%s", r.Code, r.Out, r.Err)
		next := nextCommand.FindStringSubmatch(r.Err)
		switch {
		case r.Code == 0:
			successes++
			continue
		case next == nil && attempts == 0 && strings.Contains(r.Err, "Repeat the command"): // the lost table had committed first
			continue
		case next == nil || attempts > 5:
			j.T.Fatal("there is no way out")
		case j.mode == "append" && strings.Contains(r.Err, "changed by someone else"):
			r.Says("empty the table's destinations")
			j.store.empty("b")
		}
		successes = 0
		pasted := j.paste(next[1])
		if first := nextCommand.FindStringSubmatch(pasted.Err); first != nil { // that command has found the unfinished run
			pasted = j.paste(first[1])
		}
		pasted.Exits(0, "")
		for _, move := range moveCommand.FindAllStringSubmatch(pasted.Err, -1) {
			j.paste(move[1]).Exits(0, "")
		}
	}
}

func (j *tablePair) assertRows() {
	j.T.Helper()
	tables := []string{"a", "b"}
	if j.single {
		tables = tables[1:]
	}
	for _, table := range tables {
		if got, want := j.store.rows(table), (sqlStore{j.source}).rows(table); !slices.Equal(got, want) {
			j.T.Errorf("%s has %q, want %q", table, got, want)
		}
	}
}

// tableFault is what happens to the table b once a run has journaled a record.
type tableFault struct {
	name, after string
	inflict     func(*tablePair)
}

var tableFaults = []tableFault{
	{"Dropped", "decided", func(j *tablePair) { j.store.drop("b") }},
	{"Replaced", "decided", func(j *tablePair) {
		j.store.rename("b", "old")
		j.store.createLike("b", "old")
	}},
	{"DroppedAfterItsCommit", "finished", func(j *tablePair) { j.store.drop("b") }},
	{"DroppedWithTheState", "decided", func(j *tablePair) {
		j.store.drop("b")
		j.LoseState()
	}},
	{"RenamedAndLaterRecreated", "decided", func(j *tablePair) {
		j.store.rename("b", "old")
		j.run()
		j.store.createLike("b", "old")
	}},
}

var everyFault = flag.Bool("every-fault", false, "check every kind of job with every fault of a table")

// lostTableLaw checks each kind of job with its faults. keepsID says that
// a table's identity survives it.
func lostTableLaw(t *testing.T, open func(*harness.Workspace) tableStore, keepsID bool) {
	t.Parallel()
	t.Run("Mirror/Returned", func(t *testing.T) { returningTableLaw(t, open) })
	for kind, usual := range tableJobs {
		for _, fault := range tableFaults {
			// An appended table that is empty looks as if a consumer had taken its rows.
			likeConsumed := keepsID && fault.name == "Replaced" && kind.lines == cursorLines && kind.mode == "append"
			inProcess := keepsID && slices.Contains(checkedInProcess, kind.name+"/"+fault.name)
			chosen := *everyFault || slices.Contains(usual, fault.name) && !inProcess
			if likeConsumed || !chosen {
				continue
			}
			t.Run(kind.name+"/"+fault.name, func(t *testing.T) {
				j := newTablePair(t, kind, open)
				if kind.lines != keyed {
					j.run().Exits(0, "")
					j.insert()
				}
				j.interruptAfter(fault.after)
				fault.inflict(j)
				j.followAdvice()
				j.assertRows()
				leftUnfinished := kind.single && fault.name == "DroppedWithTheState" // which verify goes on reporting
				if kind.lines == logLines && !leftUnfinished {
					j.verify().Exits(0, "")
				}
			})
		}
	}
}

// returningTableLaw checks a mirror whose table comes back after its changes were declared lost.
func returningTableLaw(t *testing.T, open func(*harness.Workspace) tableStore) {
	j := newTablePair(t, mirrorJob, open)
	j.run().Exits(0, "")
	j.insert()
	j.interruptAfter("decided")
	j.store.rename("b", "old")
	j.paste(nextCommand.FindStringSubmatch(j.run().Err)[1]).Exits(0, "")
	j.store.rename("old", "b")
	j.followAdvice()
	j.assertRows()
	j.verify().Exits(0, "")
}

func TestPostgresLostTable(t *testing.T) { lostTableLaw(t, sqlStoreOn(onPostgres), true) }

func TestMySQLLostTable(t *testing.T) { lostTableLaw(t, sqlStoreOn(onMariaDB), true) }
