package pipeline

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// Catalog provides the connectors and formats that a binary includes.
type Catalog interface {
	// Backend finds the backend of a destination.
	Backend(to string) (stage.Backend, error)
	// Format returns a format configured with options.
	Format(name string, options map[string]any) (format.Format, error)
	// Sources opens sources.
	Sources() source.Opener
}

// Engine runs jobs against one state directory. Its fields must not change after first use.
type Engine struct {
	FS       vfs.FS
	State    string // state directory, absolute
	Home     string // the state location as shown in messages
	Catalog  Catalog
	Patience publish.RetryPolicy
	Random   io.Reader // must be cryptographic in production, so that run IDs never repeat
	Log      *slog.Logger
	Stop     <-chan struct{} // closed to request a graceful shutdown
	Workers  int             // encoding goroutines shared by the subtasks; never affects the output
	Wait     time.Duration   // how long to wait for a run that another process owns
	Process  Process
	Progress *Progress
	OnRun    func(dir string)                       // optional; called when work on a run starts
	OnLeft   func(Result)                           // optional; called when it ends, before the lock is released
	OnRecord func(*runstate.State, runstate.Record) // optional; called after each journal record
	Flags    string                                 // flags to repeat in suggested commands, such as " --state /x"
	Getenv   func(string) string                    // optional; resolves env: references in journaled plans
	Spool    string                                 // local directory for spool files; required if the state is not local

	connections sync.Map // stage.Place with its password, by plan.Sink.To
	ended       sync.Map // cache of ended runs: directory to Entry

	executor executor                                    // set by Coordinate
	workflow *runstate.Workflow                          // of the cluster's coordinator, or nil
	onBind   func(run runstate.Token, line []byte) error // optional; called once a run is known to be the request's
}

// Process identifies this process in journals.
type Process struct {
	Host     string
	PID      int
	Versions runstate.Versions
}

func (e *Engine) stopped() bool {
	select {
	case <-e.Stop:
		return true
	default:
		return false
	}
}

func (e *Engine) command(text string, args ...any) string {
	return "clinkctl " + fmt.Sprintf(text, args...) + e.Flags
}

func (e *Engine) options() runstate.Options {
	return runstate.Options{Now: e.Patience.Now, Appended: e.appended}
}

// spent returns the options for a journal whose reserved space was released.
func (e *Engine) spent() runstate.Options {
	o := e.options()
	o.Spent = true
	return o
}

// appended reports a journal record to the observers.
func (e *Engine) appended(s *runstate.State, r runstate.Record) {
	e.Progress.follow(s, r)
	if e.OnRecord != nil {
		e.OnRecord(s, r)
	}
}

// openPlace opens a destination, creating it if create is set.
func (e *Engine) openPlace(ctx context.Context, at stage.Place, create bool) (*features.Sink, error) {
	backend, err := e.Catalog.Backend(at.To)
	if err != nil {
		return nil, err
	}
	defer stall.Wait(ctx, "open destination", at.To)()
	return features.Open(ctx, backend, e.localize(at), create)
}

// placeOf returns a destination as the run's journaled plan describes it.
func placeOf(b *runstate.Begun, id runstate.SinkID) (stage.Place, error) {
	s, err := sinkOf(b, id)
	return s.Place(), err
}

func sinkOf(b *runstate.Begun, id runstate.SinkID) (plan.Sink, error) {
	spec, err := plan.Decode(b.Plan)
	if err != nil {
		return plan.Sink{}, err
	}
	for _, s := range spec.Sinks {
		if s.To == id.To {
			return s, nil
		}
	}
	return plan.Sink{}, fmt.Errorf("the plan of run %s has no destination %s", b.Run, id.To)
}

func (e *Engine) warn(warnings []string) {
	for _, w := range warnings {
		e.Log.Warn(w)
	}
}

// sharedState reports whether runs are owned by lease, so that a former owner may still be running.
func (e *Engine) sharedState() bool {
	_, ok := e.FS.(runstate.Claimer)
	return ok
}
