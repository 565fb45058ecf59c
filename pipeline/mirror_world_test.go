package pipeline_test

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/csv"
	"github.com/clinkctl/clinkctl/format/lines"
	"github.com/clinkctl/clinkctl/format/parquet"
	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/job"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/logtest"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

var width = flag.Int("width", batch.Width, "how many tables of a mirror's test work at once")

// settings are the keys of a job file.
type settings = map[string]any

// row is a row of either database.
type row = map[string]string

// load is the way in which a job brings its tables up to date.
type load struct {
	name    string
	job, to settings
}

var (
	byLog     = load{"log", settings{"incremental": "changes", "create_slot": true}, settings{"mode": "upsert"}}
	byCursor  = load{"cursor", settings{"cursor": "version", "lag": "0s"}, settings{"mode": "upsert"}}
	byReplace = load{"replace", nil, settings{"mode": "replace"}}
	byUpsert  = load{"delete_missing", nil, settings{"mode": "upsert", "delete_missing": true}}
	byAppend  = load{"append", nil, settings{"mode": "append"}}
)

// mirrorWorld is a world with a job that keeps the tables of one database equal to those of another.
type mirrorWorld struct {
	*world
	t      *testing.T
	source *logtest.Database
	mirror *memtable.Database
	spool  string           // on disk, because spools bypass vfs
	bucket runstate.Objects // if set, it has the state; such a world cannot be forked

	// The job. A test may edit it between runs.
	job, from, to settings
	alsoTo        settings // a second sink, or nil
	keyed         bool     // its key is the source's position
	fixedKey      string   // its key otherwise
	overwrite     bool     // the command has --overwrite
	// stale has the tables that the checks leave out, because the test expects them to be behind.
	stale map[string]bool
	log   string // of the latest command
	scans int    // how often the latest command has scanned a table of the source

	// migrate gives a row of the source the columns that its mirror has gained before the run's commit.
	migrate func(mirror memtable.Table, r row)
}

// newMirrorWorld returns a world whose job follows all tables of an empty source.
func newMirrorWorld(t *testing.T, l load) *mirrorWorld {
	w := &mirrorWorld{world: newWorld(t, *seed, 0), t: t, source: logtest.New(), mirror: memtable.New(), spool: t.TempDir()}
	w.job = settings{"name": "job", "on_schema_change": "follow"}
	maps.Copy(w.job, l.job)
	w.from = settings{"path": logtest.URL, "tables": []any{"*"}}
	w.to = settings{"to": memtable.URL, "create_table": true}
	maps.Copy(w.to, l.to)
	w.stale = map[string]bool{}
	return w
}

// context returns the context of a command. With -width 1, a lock that two tables share hangs the test
// unless it is one of package batch.
func (w *mirrorWorld) context() context.Context { return batch.LimitWidth(w.t.Context(), *width) }

// newShop returns a world with two tables, whose job has not run yet.
func newShop(t *testing.T, l load) *mirrorWorld {
	w := newMirrorWorld(t, l)
	w.source.Create("orders", "id int32 key", "code string not null", "total int32", "version int64 not null")
	w.source.Create("items", "id int32 key", "name string", "version int64 not null")
	w.source.Transaction(func() {
		w.source.Insert("orders", row{"id": "1", "code": "a", "total": "10", "version": "1"}, row{"id": "2", "code": "b", "version": "2"})
		w.source.Insert("items", row{"id": "1", "name": "nut", "version": "1"}, row{"id": "2", "name": "bolt", "version": "2"})
	})
	return w
}

// trade changes both tables of newShop in a way that every load can follow.
func trade(w *mirrorWorld) {
	version := fmt.Sprint(10 + w.source.Position())
	w.source.Transaction(func() {
		w.source.Update("orders", row{"id": "1"}, row{"total": version, "version": version})
		w.source.Insert("items", row{"id": version, "name": "washer", "version": version})
	})
}

// onlyTable makes the job one of a single table, and the checks leave out the others.
func (w *mirrorWorld) onlyTable(name string) {
	for other := range w.source.Tables() {
		w.stale[other] = other != name
	}
	delete(w.from, "tables")
	w.from["table"] = name
	w.to["table"] = name
}

// fork returns a world that shares nothing, in the state in which the death of every process would leave this one.
func (w *mirrorWorld) fork() *mirrorWorld {
	f := &mirrorWorld{t: w.t, spool: w.t.TempDir(), keyed: w.keyed, job: maps.Clone(w.job), from: maps.Clone(w.from), to: maps.Clone(w.to), stale: maps.Clone(w.stale)}
	for _, name := range w.spooled() {
		data, err := os.ReadFile(filepath.Join(w.spool, name))
		if err == nil {
			err = os.WriteFile(filepath.Join(f.spool, name), data, 0o600)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a running process may have removed it
			w.t.Error(err)
		}
	}
	f.alsoTo = maps.Clone(w.alsoTo)
	f.fixedKey = w.fixedKey
	f.migrate = w.migrate
	f.world = w.world.fork()
	f.source = w.source.Clone()
	f.mirror = w.mirror.Clone()
	return f
}

// spooled returns the names of the spool files.
func (w *mirrorWorld) spooled() (names []string) {
	entries, err := os.ReadDir(w.spool)
	if err != nil {
		w.t.Error(err)
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// tableCatalog adds the two databases to a catalog of files.
type tableCatalog struct {
	catalog
	backend   stage.Backend
	connector source.Connector
}

func (c tableCatalog) Backend(to string) (stage.Backend, error) {
	if strings.HasPrefix(to, memtable.URL) {
		return c.backend, nil
	}
	return c.catalog.Backend(to)
}

func (c tableCatalog) Sources() source.Opener {
	return source.Registry{Default: c.catalog.Sources(), Connectors: []source.Connector{c.connector}, Random: c.random}
}

// command calls f with the job's plan and an engine in a new process, and keeps what that logs.
func (w *mirrorWorld) command(f func(*pipeline.Engine, plan.Plan)) {
	w.t.Helper()
	e, process := w.process()
	defer process.Kill() // its exit frees a lock that a fault has kept it from releasing
	if w.bucket != nil {
		e = w.elsewhere(w.bucket)
	}
	toMirror := func(c memtable.Call, send func() error) error {
		return callServer(process, "mirror", c, c.Modifies, send)
	}
	var scans atomic.Int32
	toSource := func(c logtest.Call, send func() error) error {
		if c.Name == "scan" {
			scans.Add(1)
		}
		return callServer(process, "source", c, c.Modifies, send)
	}
	c := tableCatalog{
		catalog:   e.Catalog.(catalog),
		backend:   w.mirror.Backend(memtable.Client{Random: w.random, Now: w.clock.Now, Intercept: toMirror}),
		connector: w.source.Connector(toSource),
	}
	var log bytes.Buffer
	e.Catalog = c
	e.Spool = w.spool
	e.Log = slog.New(slog.NewTextHandler(&log, nil))
	f(e, w.decode(c))
	w.log = log.String()
	w.scans = int(scans.Load())
}

func (w *mirrorWorld) decode(c tableCatalog) plan.Plan {
	w.t.Helper()
	sinks := []any{maps.Clone(w.to)}
	if w.alsoTo != nil {
		sinks = append(sinks, maps.Clone(w.alsoTo))
	}
	all := settings{"source": maps.Clone(w.from), "sinks": sinks}
	maps.Copy(all, w.job)
	fsys := w.mem.Outside()
	files, err := c.catalog.Backend("")
	must(w.t, err)
	decoded, err := job.Decode(all, func(string) job.Place { return job.Place{} }, job.Env{
		Getwd:      func() (string, error) { return "/", nil },
		Real:       fsys.Real,
		Stat:       fsys.Stat,
		Now:        w.clock.Now,
		Key:        w.key(),
		Overwrite:  w.overwrite,
		Kinds:      []format.Kind{parquet.Kind(), csv.Kind(), lines.Kind()},
		Backends:   []stage.Backend{files, c.backend},
		Connectors: []source.Connector{c.connector},
	})
	must(w.t, err)
	decoded.Plan.Overwrite = w.overwrite
	return decoded.Plan
}

func (w *mirrorWorld) key() string {
	if !w.keyed {
		return w.fixedKey
	}
	return fmt.Sprint(w.source.Position())
}

// try runs the job once, with some tables copied again as by --resync.
func (w *mirrorWorld) try(resync ...string) (results []outcome.Result) {
	w.t.Helper()
	w.command(func(e *pipeline.Engine, p plan.Plan) {
		if resync != nil {
			p.Incremental.Changes.Resync = resync
		}
		results = e.Run(w.context(), p, w.key(), 0)
	})
	return results
}

// run runs the job, which must exit with a code and say some things. It returns the last result.
func (w *mirrorWorld) run(code outcome.Code, phrases ...string) outcome.Result {
	w.t.Helper()
	return w.expect(w.try(), code, phrases...)
}

func (w *mirrorWorld) expect(results []outcome.Result, code outcome.Code, phrases ...string) outcome.Result {
	w.t.Helper()
	said := w.log
	for _, r := range results {
		said += fmt.Sprintln(r.Error, r.Next, r.Warnings)
	}
	if got := outcome.WorstOf(results); got != code {
		w.t.Fatalf("exit code %d, want %d:\n%s", got, code, said)
	}
	for _, phrase := range phrases {
		if !strings.Contains(said, phrase) {
			w.t.Fatalf("the run does not say %q:\n%s", phrase, said)
		}
	}
	return results[len(results)-1]
}

// sync runs the job, which must succeed and leave the mirror equal to the source.
func (w *mirrorWorld) sync(phrases ...string) outcome.Result {
	w.t.Helper()
	r := w.run(outcome.Done, phrases...)
	w.checkEqual()
	return r
}
