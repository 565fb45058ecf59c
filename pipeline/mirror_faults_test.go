package pipeline_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
)

// A call to a server is announced to the file system, as a Stat of a path under one of these. A plan of
// vfs.Mem.OnOp then sees calls and file operations one at a time, and can fail either.
const (
	readingCalls   = "/calls/reading/"
	modifyingCalls = "/calls/modifying/"
)

// The faults that such a plan can give a call.
var (
	errLostRequest = errors.New("the connection was reset before the request arrived")
	errLostReply   = errors.New("the connection was reset before the reply arrived")
)

func callServer(process *vfs.Process, server string, call fmt.Stringer, modifies bool, send func() error) error {
	dir := readingCalls
	if modifies {
		dir = modifyingCalls
	}
	_, err := process.Stat(dir + server + " " + call.String())
	switch {
	case errors.Is(err, errLostRequest):
		return errLostRequest
	case errors.Is(err, stage.ErrBusy):
		return stage.ErrBusy
	case errors.Is(err, errLostReply):
		_ = send() // its result is what is lost
		return errLostReply
	}
	return send()
}

func modifiesDatabase(op vfs.Op) bool { return strings.HasPrefix(op.Path, modifyingCalls) }

func readsDatabase(op vfs.Op) bool { return strings.HasPrefix(op.Path, readingCalls) }

// killedAfter returns the world as a kill leaves it once a run has journaled a kind of record.
func (w *mirrorWorld) killedAfter(is func(runstate.Record) bool) (killed *mirrorWorld) {
	w.t.Helper()
	w.command(func(e *pipeline.Engine, p plan.Plan) {
		e.OnRecord = func(_ *runstate.State, r runstate.Record) {
			if killed == nil && is(r) {
				killed = w.fork()
			}
		}
		e.Run(w.context(), p, w.key(), 0)
	})
	if killed == nil {
		w.t.Fatalf("the run has not journaled such a record:\n%s", w.log)
	}
	return killed
}

// declareLost does what an operator is told to do about a run whose decided rows cannot be applied.
func (w *mirrorWorld) declareLost(stopped outcome.Result) {
	w.t.Helper()
	w.command(func(e *pipeline.Engine, _ plan.Plan) {
		if r := e.ResolveAll(w.context(), stopped.Run, "", runstate.AsLost, "test"); r.Pending > 0 {
			w.t.Fatalf("resolve has left %d artifacts pending: %s", r.Pending, r.Error)
		}
	})
	if w.job["cursor"] != nil {
		w.moveTo(plan.StartBeginning)
	}
}

// moveTo sets the position of a cursor job.
func (w *mirrorWorld) moveTo(position string) {
	w.t.Helper()
	w.command(func(e *pipeline.Engine, p plan.Plan) {
		p.Amendment = &plan.Amendment{MoveTo: position}
		w.expect(e.Run(w.context(), p, "", 0), outcome.Done)
	})
}

// loseState deletes the state directory, with the journals of all runs.
func (w *mirrorWorld) loseState() {
	if _, err := w.mem.Outside().Stat(state); err == nil { // a first run may not have created it yet
		removeAll(w.t, w.mem.Outside(), state)
	}
}

// editMirror changes a table as another user would.
func (w *mirrorWorld) editMirror(name string, edits ...func(*memtable.Table)) {
	w.t.Helper()
	for _, edit := range edits {
		must(w.t, w.mirror.Edit(name, edit))
	}
}

func addColumn(name string) func(*memtable.Table) {
	return func(table *memtable.Table) {
		table.Columns = append(table.Columns, columnar.Column{Name: name, Type: columnar.Type{Kind: columnar.Int32}})
	}
}

func dropColumn(name string) func(*memtable.Table) {
	return func(table *memtable.Table) {
		table.Columns = slices.DeleteFunc(table.Columns, func(c columnar.Column) bool { return c.Name == name })
	}
}

func renameColumn(name, to string) func(*memtable.Table) {
	return func(table *memtable.Table) {
		table.Columns[slices.IndexFunc(table.Columns, func(c columnar.Column) bool { return c.Name == name })].Name = to
		if at := slices.Index(table.Key, name); at >= 0 {
			table.Key[at] = to
		}
		for _, r := range table.Rows {
			if value, present := r[name]; present {
				r[to] = value
			}
		}
	}
}
