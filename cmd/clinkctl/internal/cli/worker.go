package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/allowlist"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/status"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/passwordcmd"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/cluster"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	workerGrace       = 25 * time.Second // within the 30 s that Kubernetes allows by default
	defaultMaxExports = 4
)

func allowOption() config.Option {
	return config.CommandOption("allow", "Comma-separated `list` of the only servers and secrets that jobs may name, such as s3://lake,postgres://db:5432,env:DATABASE_URL,file:/etc/ca.pem (default: any)")
}

func workerOptions() []config.Option {
	return append(temporalOptions(), allowOption(),
		config.CommandOption("max-tasks", "Run up to `N` tasks that read and write rows at once (default: half the cores, at least 2)"),
		config.CommandOption("max-exports", "Coordinate up to `N` exports at once (default: 4)"),
		config.CommandOption("grace", "Time allowed to finish the current checkpoints after SIGTERM or SIGINT, as a `duration` (default: 25s)"),
		logFormatOption())
}

func newWorkerCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "worker",
		GroupID: "export",
		Short:   "Run exports for a Temporal cluster",
		Long: "Poll a Temporal task queue and work on the exports that `clinkctl run --temporal` submits. Each run's journal is " +
			"kept in the state that its job names, which all workers share. A worker's own state directory holds only rows " +
			"that wait to be loaded into a table or topic, for jobs that do not set staging.\n\n" +
			"A worker uses its own credentials. Without --allow, anyone who can submit a job can make the worker send those " +
			"credentials, or any of its files and environment variables, to any server.\n\n" +
			"On SIGTERM it takes no new work, finishes its current checkpoints and exits. Other workers continue from there.",
		Example: "  clinkctl worker --temporal temporal.example.com:7233 --allow s3://lake,env:DATABASE_URL",
		Args:    usageArgs(cobra.NoArgs),
		RunE:    func(cmd *cobra.Command, _ []string) error { return runWorker(a, cmd) },
	}
	addFlags(cmd.Flags(), workerOptions()...)
	return cmd
}

func runWorker(a *app, cmd *cobra.Command) error {
	s, err := a.readSettings("", cmd.Flags(), workerOptions())
	if err != nil {
		return err
	}
	if err := a.setLog(s.Text(logFormatOption())); err != nil {
		return err
	}

	cores := runtime.GOMAXPROCS(0)
	options, optionsErr := parseTemporal(a, s)
	grace, graceErr := s.Duration(config.Option{Flag: "grace"}, workerGrace)
	tasks, tasksErr := s.Count("max-tasks", max(2, cores/2))
	exports, exportsErr := s.Count("max-exports", defaultMaxExports)
	if err := errors.Join(optionsErr, graceErr, tasksErr, exportsErr); err != nil {
		return err
	}
	if options == nil {
		return config.UsageErrorf("a worker needs a server address; use --temporal host:port")
	}

	w := worker{app: a, taskThreads: (cores + tasks - 1) / tasks}
	w.allowed, err = allowlist.Parse(s.Text(allowOption()))
	if err != nil {
		return config.UsageErrorf("--allow: %w", err)
	}
	passwordcmd.Restrict(w.allowed.CheckCommand)
	if !w.allowed.LimitsServers() {
		message.Warnf("unrestricted_worker", "any job can make this worker send its credentials, files and environment variables to any server; restrict that with --allow").
			Log(a.log)
	}

	scheduler, err := dialTemporal(a, *options)
	if err != nil {
		return err
	}
	defer scheduler.Close()

	ctx, signals, finish := a.stopOnSignals(context.Background(), session{grace: grace})
	defer finish()
	if a.wiring.RelaxGC != nil {
		a.wiring.RelaxGC() // each task allocates its buffers anew
	}
	return scheduler.Serve(ctx, signals.stopping.Done(), wiring.Worker{Coordinate: w.coordinate, RunTask: w.runTask, MaxExports: exports, MaxTasks: tasks})
}

// worker executes activities, each with an engine of its own.
type worker struct {
	*app
	taskThreads int
	allowed     allowlist.List // empty allows everything but getenv and commands
}

func (w worker) coordinate(ctx, stop context.Context, export wiring.Export, c cluster.Coordination) (string, error) {
	e, release, err := w.newEngine(stop, export)
	defer release()
	if err != nil {
		return "", err
	}

	e.Workers = runtime.GOMAXPROCS(0)
	e.Log = e.Log.With("workflow", c.Workflow.ID)
	e.Log.Info("coordinating an export", "state", e.Home)

	ctx, unpublish := status.Publish(ctx, e, export.Submission)
	defer unpublish()
	name, err := e.Coordinate(ctx, c)
	if err != nil {
		return "", err
	}

	results, err := e.Node().SubmissionResults(export.Submission, name)
	status.NoteUpToDate(e, results, w.log)
	if err != nil {
		return name, err
	}
	if own := results[len(results)-1]; own.Code != outcome.Done {
		return name, wiring.ExportError(fmt.Sprintf("the export failed with exit code %d; see `%s`", own.Code, e.Command("status %s", own.Job)))
	}
	return name, nil
}

func (w worker) runTask(ctx, stop context.Context, export wiring.Export, task cluster.TaskRef) error {
	e, release, err := w.newEngine(stop, export)
	defer release()
	if err != nil {
		return err
	}
	e.Workers = w.taskThreads
	e.Log.Info("staging", "job", task.Job, "run", task.Run, "task", task.Subtask)
	return e.Node().RunTask(ctx, task)
}

// newEngine opens an export's state. release must be called even after an error.
func (w worker) newEngine(stop context.Context, export wiring.Export) (_ *pipeline.Engine, release func(), err error) {
	a := *w.app
	if w.allowed.LimitsServers() {
		a.wiring = w.allowed.Restrict(a.wiring)
	}
	a.wiring, release = closingStores(a.wiring.StopSourcesWith(stop))

	at, err := plan.DecodeLocation(export.State)
	if err != nil {
		return nil, release, err
	}
	state, err := a.states().at(at.Place(), export.Lease)
	if err != nil {
		return nil, release, err
	}

	e := a.engine(state)
	e.Stop = stop.Done()
	e.AllowEnv = w.allowed.CheckEnv
	e.AllowKeys = w.allowed.CheckSecrets
	return e, release, nil
}

// closingStores returns a wiring whose source and state connections end with release. Other
// commands leave that to the end of the process.
func closingStores(w wiring.Wiring) (_ wiring.Wiring, release func()) {
	var mu sync.Mutex
	var open []io.Closer
	track := func(store any, err error) error {
		mu.Lock()
		defer mu.Unlock()
		if c, ok := store.(io.Closer); ok && err == nil {
			open = append(open, c)
		}
		return err
	}

	w.Backends = slices.Clone(w.Backends)
	for i, b := range w.Backends {
		if b.Store != nil {
			w.Backends[i].Store = func(ctx context.Context, at stage.Place) (stage.Store, error) {
				store, err := b.Store(ctx, at)
				return store, track(store, err)
			}
		}
		if b.State != nil {
			w.Backends[i].State = func(ctx context.Context, at stage.Place) (runstate.Objects, error) {
				store, err := b.State(ctx, at)
				return store, track(store, err)
			}
		}
	}

	return w, func() {
		for _, c := range open {
			_ = c.Close() // every write has already been acknowledged
		}
	}
}
