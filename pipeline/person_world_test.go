package pipeline_test

import (
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

// commandLine is a command line that exports CSV files. Each exported row has the ID of its run.
type commandLine struct {
	name, key   string
	from        string
	to          string // a directory, or the name of a table
	mode        string // of a table
	where       string
	masked      bool
	incremental bool
	chain       bool // commit: checkpoint
	adds        bool // on_existing: add
	overwrite   bool
}

const personRows = 8

// newDesk returns a world with the files /src/1.csv and /src/2.csv.
func newDesk(t *testing.T, seed uint64) *mirrorWorld {
	w := newMirrorWorld(t, byAppend)
	w.world = newWorld(t, seed, 2*personRows)
	return w
}

func (c commandLine) toTable() bool { return !path.IsAbs(c.to) }

// enter makes the command the world's job.
func (c commandLine) enter(w *mirrorWorld) *mirrorWorld {
	w.fixedKey, w.overwrite = c.key, c.overwrite
	w.from = settings{"path": c.from}
	w.job = settings{"select": "*, {run} AS run", "subtasks": 1, "checkpoint": settings{"rows": 3}}
	w.to = settings{"to": c.to, "format": "csv"}

	if c.name != "" {
		w.job["name"] = c.name
	}
	if c.masked {
		w.job["select"] = "* REPLACE ('hidden' AS name), {run} AS run"
	}
	if c.where != "" {
		w.job["where"] = c.where
	}
	if c.incremental {
		w.job["incremental"] = "files"
		w.job["min_age"] = "0s"
	}
	if c.chain {
		w.job["commit"] = "checkpoint"
	}

	if c.toTable() {
		w.to = settings{"to": memtable.URL, "table": c.to, "create_table": true, "mode": c.mode, "memtable": settings{"batch_rows": 2}}
	}
	if c.adds {
		w.job["on_existing"] = "add"
	}
	if c.toTable() && c.mode == "" {
		delete(w.to, "mode")
	}
	if c.toTable() && c.mode == "replace" {
		delete(w.job, "checkpoint")
	}
	if c.toTable() && c.mode == "upsert" {
		w.to["primary_key"] = []any{"id"}
	}
	return w
}

// run runs the command without interruption.
func (c commandLine) run(w *mirrorWorld, code outcome.Code, phrases ...string) outcome.Result {
	w.t.Helper()
	return c.enter(w).run(code, phrases...)
}

// stoppedAt runs the command until it has journaled a kind of record, and stops it there. With ctrlC, a
// person does that. It returns the run.
func (c commandLine) stoppedAt(w *mirrorWorld, is func(runstate.Record) bool, ctrlC bool) runstate.Token {
	w.t.Helper()
	return c.enter(w).stopAt(is, ctrlC)
}

// stopAt is like commandLine.stoppedAt, for the world's current job.
func (w *mirrorWorld) stopAt(is func(runstate.Record) bool, ctrlC bool) (id runstate.Token) {
	w.t.Helper()
	w.command(func(e *pipeline.Engine, p plan.Plan) {
		stop := listenForStop(e, ctrlC)
		e.OnRecord = func(s *runstate.State, r runstate.Record) {
			if id == "" && is(r) {
				id = s.Begun.Export()
				stop()
			}
		}
		w.expect(e.Run(w.context(), p, w.key(), 0), outcome.Incomplete)
	})
	return id
}

// listenForStop returns the function that stops an engine. It may be called once.
func listenForStop(e *pipeline.Engine, ctrlC bool) (stop func()) {
	stopped := make(chan struct{})
	e.Stop = stopped
	if ctrlC {
		e.Interrupt = stopped
	}
	return func() { close(stopped) }
}

func aCheckpoint(r runstate.Record) bool { return r.Prepared != nil }

func theDecision(r runstate.Record) bool { return r.Decided != nil }

// published returns the lines of the files below a directory, or of a table's rows.
func (w *mirrorWorld) published(at string) (lines []string) {
	if !path.IsAbs(at) {
		table, _ := w.mirror.Table(at)
		for _, r := range table.Rows {
			lines = append(lines, r["id"]+","+r["name"]+","+r["run"])
		}
		return lines
	}

	names, _ := w.visible(at) // a missing directory has none
	for _, name := range names {
		if _, err := runstate.ParseName(path.Base(name)); err == nil {
			text, err := vfs.ReadFile(w.mem.Outside(), path.Join(at, name))
			must(w.t, err)
			lines = append(lines, strings.Fields(string(text))[1:]...)
		}
	}
	return lines
}

// rowsByRun counts the rows that each run has at some destinations.
func (w *mirrorWorld) rowsByRun(destinations ...string) map[runstate.Token]int {
	rows := map[runstate.Token]int{}
	for _, at := range destinations {
		for _, line := range w.published(at) {
			rows[runstate.Token(line[strings.LastIndexByte(line, ',')+1:])]++
		}
	}
	return rows
}

// checkRuns fails unless a destination has exactly these numbers of rows of these runs.
func (w *mirrorWorld) checkRuns(at string, want map[runstate.Token]int) {
	w.t.Helper()
	if got := w.rowsByRun(at); !maps.Equal(got, want) {
		w.t.Fatalf("%s has the rows %v, want %v:\n%s", at, got, want, w.log)
	}
}

// incomplete returns the exports of all jobs that have not ended.
func (w *mirrorWorld) incomplete() (open []runstate.Token) {
	w.command(func(e *pipeline.Engine, _ plan.Plan) {
		jobs, err := e.Store().Jobs()
		must(w.t, err)
		for _, job := range jobs {
			runs, err := e.Store().Runs(job)
			must(w.t, err)
			for _, r := range slices.DeleteFunc(runs, func(r runstore.Entry) bool { return !r.Open() }) {
				open = append(open, r.Export())
			}
		}
	})
	return open
}

func (w *mirrorWorld) resume(names ...string) (results []outcome.Result) {
	w.command(func(e *pipeline.Engine, _ plan.Plan) {
		results = e.Resume(w.context(), names, run.ResumeOptions{})
	})
	return results
}

func (w *mirrorWorld) abandon(id runstate.Token) (results []outcome.Result) {
	w.command(func(e *pipeline.Engine, _ plan.Plan) {
		results = []outcome.Result{e.Abandon(w.context(), id, "test")}
	})
	return results
}
