package cli

import (
	"cmp"
	"context"
	"log/slog"
	"math/rand/v2"
	"os"
	"path"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/status"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/telemetry"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// retryPolicy returns the backoff for unavailable sinks. The plan sets the total time limit.
func (a *app) retryPolicy() publish.RetryPolicy {
	return publish.RetryPolicy{First: 100 * time.Millisecond, Most: 5 * time.Second, Now: a.wiring.Now, Sleep: retry.Sleep, Random: rand.Float64}
}

// engine returns an engine for read-only use. See execute for one that modifies runs.
func (a *app) engine(home stateLocation) *pipeline.Engine {
	e := &pipeline.Engine{
		FS:       home.fsys,
		State:    home.dir,
		Home:     home.name,
		Catalog:  a.wiring,
		Patience: a.retryPolicy(),
		Random:   a.wiring.Random,
		Log:      a.log,
		Process:  process.Identity{Host: hostname(), PID: os.Getpid(), Versions: versions()},
		Progress: &outcome.Progress{},
		Flags:    home.flags,
		Given:    a.given,
		Getenv:   a.wiring.Getenv,
		Spool:    a.states().spoolDir(home),
	}
	for _, p := range a.loaded {
		e.Sinks().UseCredentials(p)
	}
	return e
}

// session holds the runtime settings of the commands that modify runs.
type session struct {
	state    stateLocation
	grace    time.Duration
	wait     time.Duration
	deadline time.Time // from --timeout; zero for none
	progress ui.ProgressKind
	workers  int    // 0 means one per core
	events   string // file, or "-"; "" for none
	metrics  string // file name, which may contain {job}; "" for none

	plan     *plan.Plan // of the job, if the command has a single one
	backfill *backfill  // set for one of its keys
}

const defaultGrace = 8 * time.Second

// newSession parses the runtime settings and configures logging.
func (a *app) newSession(s *config.Settings) (w session, err error) {
	if err := a.setLog(s.Text(logFormatOption())); err != nil {
		return w, err
	}

	w.progress, err = parseProgress(s.Text(progressOption()))
	if err != nil {
		return w, err
	}
	if a.quiet && w.progress == ui.ProgressAuto {
		w.progress = ui.ProgressNone
	}

	if err := s.CheckLocalFiles(eventsOption(), metricsOption()); err != nil {
		return w, err
	}
	w.events = s.Text(eventsOption())
	w.metrics = s.Text(metricsOption())

	timeout, err := s.Duration(timeoutOption(), 0)
	if err != nil {
		return w, err
	}
	if timeout > 0 {
		w.deadline = a.wiring.Now().Add(timeout)
	}
	w.wait, err = s.Duration(waitOption(), 0)
	return w, err
}

// execute calls f with an engine that has signal handling, progress, events and metrics.
func (a *app) execute(cmd *cobra.Command, w session, f func(ctx context.Context, e *pipeline.Engine) []outcome.Result) []outcome.Result {
	e := a.engine(w.state)
	a.logged = cmp.Or(a.logged, &loggedWarnings{}) // a backfill executes each key separately
	a.conditions = &conditionList{}
	warnings := warningWatch{a.log.Handler(), new(atomic.Bool), a.logged}
	e.Log = slog.New(warnings)
	e.Wait = w.wait
	e.Workers = cmp.Or(w.workers, runtime.GOMAXPROCS(0))

	ctx, monitor, unwatch := ui.WatchStalls(context.Background(), e)
	defer unwatch()
	ctx, stopper, finish := a.stopOnSignals(ctx, w)
	defer finish()
	e.Stop = stopper.stopping.Done()
	e.Catalog = a.wiring.StopSourcesWith(stopper.stopping)
	e.Interrupt = stopper.sigint

	watch := ui.StartProgress(e, a.err, w.progress, monitor)
	defer watch.Close()
	e.OnLeft = func(r outcome.Result) { watch.EndRun(r.WithoutValues()) }
	e.OnRun = func(dir string) {
		run := path.Base(dir)
		stopper.run.Store(&run)
		watch.StartRun(dir)
	}

	a.openEvents(w.events)
	e.OnRecord = func(s *runstate.State, r runstate.Record) {
		monitor.Advance()
		watch.Record(s, r)
		a.events.Record(s, r)
	}

	start := a.wiring.Now()
	results := f(ctx, e)

	a.repeats.Flush()
	stopper.explain(results)
	a.redo = cmp.Or(warnings.redoHint(results, a.wiring), a.redo)
	a.events.Results(a.wiring.Now(), results)
	status.NoteUpToDate(e, results, a.log)
	a.conclude(w, results, a.wiring.Now().Sub(start))
	return results
}

func versions() runstate.Versions {
	b := buildInfo()
	return runstate.Versions{Clinkctl: b.Version, Go: b.Go}
}

// openEvents starts the --events stream, once. With "-", events take over standard output and reports
// move to standard error.
func (a *app) openEvents(to string) {
	switch {
	case to == "" || a.events != nil:
	case to == "-":
		a.events = telemetry.NewEventWriter(a.streams.Out, to, a.log)
		a.streams.Out = a.err
	default:
		a.events = telemetry.OpenEventFile(to, a.log)
	}
}
