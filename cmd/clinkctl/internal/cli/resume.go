package cli

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/job"
)

// jobEnv returns the environment for decoding a job.
func (a *app) jobEnv() job.Env {
	return job.Env{Getwd: getwd, Real: a.wiring.FS.Real, Stat: a.wiring.FS.Stat, Now: a.wiring.Now,
		Kinds: a.wiring.Formats, Backends: a.wiring.Backends, Connectors: a.wiring.Connectors, Getenv: a.wiring.Getenv,
		Warn: func(message string) { a.log.Warn(a.withFlagNames(message)) }}
}

// readSettings loads a command's settings. name is the job file, or "" for none.
func (a *app) readSettings(name string, flags *pflag.FlagSet, options []config.Option) (*config.Settings, error) {
	return config.Load(name, flags, options, a.jobEnv())
}

func getwd() (string, error) {
	dir, err := os.Getwd()
	return filepath.ToSlash(dir), err
}

func (a *app) resumeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "resume [JOB.yaml|JOB|RUN ...]",
		Short: "Finish interrupted runs",
		Long: "Finish the interrupted runs of the given jobs, the given runs, or by default every run in " +
			"the state directory. Runs that are locked by another process are skipped, with exit code " +
			"5.",
		Example: "  clinkctl resume\n  clinkctl resume orders.yaml\n  clinkctl resume 20261130t013000z7f3a9c1e --commit-only",
		RunE:    a.runResume,
	}
	addFlags(cmd.Flags(), resumeOptions()...)
	cmd.Flags().Bool("commit-only", false, "Only finish commits; do not read the source or continue uncommitted runs")
	cmd.Flags().Bool("rebuild", false, "Recreate missing files from the source; this duplicates rows if they were already published and consumed")
	addFromSink(cmd, "List the staged files of runs with lost state at this destination (path, URL or job file)")
	addJSON(cmd)
	addQuiet(cmd)
	return cmd
}

func subtasksOption() config.Option {
	return config.CommandOption("subtasks", "Use `N` parallel writers (default: the run's original setting)")
}

func resumeOptions() []config.Option {
	return append(recoveryOptions(), subtasksOption(), metricsOption(), eventsOption())
}

// recoveryOptions are shared by the commands that modify existing runs.
func recoveryOptions() []config.Option {
	return append([]config.Option{config.StateOption(), config.LeaseOption(), config.GraceOption(), config.WorkersOption()}, sessionOptions()...)
}

// runGroup is a set of job names and run IDs that share a state location.
type runGroup struct {
	session  session
	names    []string
	optional map[string]bool // jobs given as files, which may have no runs yet
}

func (a *app) runResume(cmd *cobra.Command, args []string) error {
	places, w, err := a.fromSink(cmd)
	if err != nil {
		return err
	}
	if len(places) > 0 {
		if len(args) > 0 {
			return config.UsageErrorf("resume --from-sink only lists runs and takes no arguments; to clean one up, use `clinkctl abandon --from-sink ... RUN`")
		}
		if cmd.Flags().Changed("rebuild") {
			return config.UsageErrorf("--rebuild needs the run's journal and cannot be used with --from-sink")
		}
		return a.listOrphans(cmd, places, w)
	}
	options := pipeline.ResumeOptions{}
	if options.CommitOnly, err = cmd.Flags().GetBool("commit-only"); err != nil {
		return err
	}
	if options.Rebuild, err = cmd.Flags().GetBool("rebuild"); err != nil {
		return err
	}
	if options.Rebuild && options.CommitOnly {
		return config.UsageErrorf("--rebuild reads the source and cannot be used with --commit-only")
	}
	groups, s, err := a.selectRuns(cmd, args, resumeOptions())
	if err != nil {
		return err
	}
	if text := s.Text(subtasksOption()); text != "" {
		if options.Subtasks, err = strconv.Atoi(text); err != nil || options.Subtasks < 1 || options.Subtasks > 1000 {
			return config.UsageErrorf("--subtasks must be an integer from 1 to 1000, got %q", text)
		}
	}
	var results []pipeline.Result
	for _, g := range groups {
		results = append(results, a.execute(cmd, g.session, func(ctx context.Context, e *pipeline.Engine) []pipeline.Result {
			if err = g.session.state.probe(pipeline.Incomplete); err != nil {
				return nil
			}
			return a.resumeGroup(ctx, e, g, options)
		})...)
		if err != nil {
			return err
		}
	}
	return a.printResults(cmd, results, nil)
}

// resumeGroup resumes a group's runs, skipping jobs that have never run.
func (a *app) resumeGroup(ctx context.Context, e *pipeline.Engine, g runGroup, options pipeline.ResumeOptions) []pipeline.Result {
	jobs, err := e.Jobs()
	if err != nil {
		return e.Resume(ctx, g.names, options) // reports the same error as a result
	}
	names := slices.DeleteFunc(slices.Clone(g.names), func(name string) bool { return g.optional[name] && !slices.Contains(jobs, name) })
	if len(names) == 0 && len(g.names) > 0 {
		a.log.Info("recovered", "runs", 0, "handles", 0)
		return nil
	}
	return e.Resume(ctx, names, options)
}

// selectRuns groups arguments by state location. With no arguments it returns one group without
// names.
func (a *app) selectRuns(cmd *cobra.Command, args []string, options []config.Option) ([]runGroup, *config.Settings, error) {
	s, err := a.readSettings("", cmd.Flags(), options)
	if err != nil {
		return nil, nil, err
	}
	w, err := a.newSession(s)
	if err != nil {
		return nil, nil, err
	}
	if w.grace, err = s.Duration(config.GraceOption(), defaultGrace); err != nil {
		return nil, nil, err
	}
	if text := s.Text(config.WorkersOption()); text != "" {
		if w.workers, err = strconv.Atoi(text); err != nil || w.workers < 1 {
			return nil, nil, config.UsageErrorf("--workers must be a positive integer, got %q", text)
		}
	}
	var groups []runGroup
	for _, arg := range args {
		at, name := w, arg
		if config.IsJobFile(arg) {
			name, at, err = a.loadJobSession(cmd, arg, w)
		} else {
			at.state, err = a.openStateFromFlags(s)
		}
		if err != nil {
			return nil, nil, err
		}
		i := slices.IndexFunc(groups, func(g runGroup) bool { return g.session.state.name == at.state.name })
		if i < 0 {
			groups = append(groups, runGroup{session: at, optional: map[string]bool{}})
			i = len(groups) - 1
		}
		groups[i].names = append(groups[i].names, name)
		groups[i].optional[name] = config.IsJobFile(arg)
	}
	if len(args) == 0 {
		w.state, err = a.openStateFromFlags(s)
		groups = []runGroup{{session: w}}
	}
	return groups, s, err
}

// loadJobSession reads the job name and runtime settings from a job file.
func (a *app) loadJobSession(cmd *cobra.Command, file string, w session) (string, session, error) {
	s, err := a.readSettings(file, cmd.Flags(), []config.Option{config.StateOption(), config.LeaseOption(), config.GraceOption(), config.WorkersOption()})
	if err != nil {
		return "", w, err
	}
	env := a.jobEnv()
	env.Loose = true
	j, err := s.Decode(env)
	if err != nil {
		return "", w, err
	}
	w.grace, w.workers = j.Grace, j.Workers
	a.loaded = append(a.loaded, j.Plan)
	w.state, err = a.openState(j, s.NeedsStateFlag())
	return j.Plan.Name, w, err
}
