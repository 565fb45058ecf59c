package cli

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/pipeline"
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
		FS: home.fsys, State: home.dir, Home: home.name, Catalog: a.wiring, Patience: a.retryPolicy(), Random: a.wiring.Random, Log: a.log,
		Process:  pipeline.Process{Host: hostname(), PID: os.Getpid(), Versions: versions()},
		Progress: &pipeline.Progress{}, Flags: home.flags, Getenv: a.wiring.Getenv, Spool: a.spoolDir(home),
	}
	for _, p := range a.loaded {
		e.UseCredentials(p)
	}
	return e
}

// session holds the runtime settings of the commands that modify runs.
type session struct {
	state    stateLocation
	grace    time.Duration
	wait     time.Duration
	deadline time.Time // from --timeout; zero for none
	progress progressKind
	workers  int    // 0 means one per core
	events   string // file, or "-"; "" for none
	metrics  string // file name, which may contain {job}; "" for none
}

const defaultGrace = 8 * time.Second

// newSession parses the runtime settings and configures logging.
func (a *app) newSession(s *settings) (w session, err error) {
	if err := a.setLog(s.text(logFormatOption())); err != nil {
		return w, err
	}
	if w.progress, err = parseProgress(s.text(progressOption())); err != nil {
		return w, err
	}
	if a.quiet && w.progress == progressAuto {
		w.progress = progressNone
	}
	if err := s.checkLocalFiles(eventsOption(), metricsOption()); err != nil {
		return w, err
	}
	w.events, w.metrics = s.text(eventsOption()), s.text(metricsOption())
	timeout, err := durationFlag(timeoutOption(), s.text(timeoutOption()), 0)
	if err != nil {
		return w, err
	}
	if timeout > 0 {
		w.deadline = a.wiring.Now().Add(timeout)
	}
	w.wait, err = durationFlag(waitOption(), s.text(waitOption()), 0)
	return w, err
}

func durationFlag(o option, text string, absent time.Duration) (time.Duration, error) {
	if text == "" {
		return absent, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return 0, usageErrorf("--%s must be a duration such as 500ms, 30s or 5m, got %q", o.name(), text)
	}
	return d, nil
}

// execute calls f with an engine that has signal handling, progress, events and metrics.
func (a *app) execute(cmd *cobra.Command, w session, f func(ctx context.Context, e *pipeline.Engine) []pipeline.Result) []pipeline.Result {
	e := a.engine(w.state)
	e.Wait = w.wait
	e.Workers = cmp.Or(w.workers, runtime.GOMAXPROCS(0))
	ctx, monitor, unwatch := watchStalls(context.Background(), e)
	defer unwatch()
	ctx, stopper, finish := a.stopOnSignals(ctx, w)
	defer finish()
	e.Stop, e.Catalog = stopper.stopping.Done(), a.wiring.StopSourcesWith(stopper.stopping)
	watch := a.startProgress(e, w.progress, monitor)
	defer watch.close()
	e.OnLeft = func(r pipeline.Result) { watch.endRun(r.WithoutValues()) }
	e.OnRun = func(dir string) {
		run := path.Base(dir)
		stopper.run.Store(&run)
		watch.startRun(dir)
	}
	a.openEvents(w.events)
	e.OnRecord = func(s *runstate.State, r runstate.Record) {
		monitor.Advance()
		watch.record(s, r)
		a.events.record(s, r)
	}
	start := a.wiring.Now()
	results := f(ctx, e)
	a.events.results(a.wiring.Now(), results)
	a.noteUpToDate(e, results)
	a.writeMetrics(w, results, a.wiring.Now().Sub(start))
	return results
}

func versions() runstate.Versions {
	b := buildInfo()
	return runstate.Versions{Clinkctl: b.Version, Go: b.Go}
}

func plural(n int64, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}
