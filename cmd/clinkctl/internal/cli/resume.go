package cli

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/job"
)

// jobEnv returns the environment for decoding a job.
func (a *app) jobEnv(s *settings) job.Env {
	return job.Env{File: s.file, Getwd: getwd, Real: a.wiring.FS.Real, Stat: a.wiring.FS.Stat, Now: a.wiring.Now,
		Kinds: a.wiring.Formats, Backends: a.wiring.Backends, Connectors: a.wiring.Connectors, Getenv: a.wiring.Getenv,
		Warn: func(message string) { a.log.Warn(a.withFlagNames(message)) }}
}

func getwd() (string, error) {
	dir, err := os.Getwd()
	return filepath.ToSlash(dir), err
}

// needsStateFlag reports whether suggested commands need --state to find the same state.
func (s *settings) needsStateFlag() bool {
	place, given := s.places["state"]
	return given && place.Name != stateOption().env()
}

// isJobFile reports whether arg names a job file rather than a job or run.
func isJobFile(arg string) bool {
	ext := filepath.Ext(arg)
	return ext == ".yaml" || ext == ".yml" || isSQLFile(arg)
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

func subtasksOption() option {
	return option{"", "subtasks", "Use `N` parallel writers (default: the run's original setting)"}
}

func resumeOptions() []option {
	return append(recoveryOptions(), subtasksOption(), metricsOption(), eventsOption())
}

// recoveryOptions are shared by the commands that modify existing runs.
func recoveryOptions() []option {
	return append([]option{stateOption(), leaseOption(), graceOption(), workersOption()}, sessionOptions()...)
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
			return usageErrorf("resume --from-sink only lists runs and takes no arguments; to clean one up, use `clinkctl abandon --from-sink ... RUN`")
		}
		if cmd.Flags().Changed("rebuild") {
			return usageErrorf("--rebuild needs the run's journal and cannot be used with --from-sink")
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
		return usageErrorf("--rebuild reads the source and cannot be used with --commit-only")
	}
	groups, s, err := a.selectRuns(cmd, args, resumeOptions())
	if err != nil {
		return err
	}
	if text := s.text(subtasksOption()); text != "" {
		if options.Subtasks, err = strconv.Atoi(text); err != nil || options.Subtasks < 1 || options.Subtasks > 1000 {
			return usageErrorf("--subtasks must be an integer from 1 to 1000, got %q", text)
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
func (a *app) selectRuns(cmd *cobra.Command, args []string, options []option) ([]runGroup, *settings, error) {
	s, err := a.readSettings("", cmd.Flags(), options)
	if err != nil {
		return nil, nil, err
	}
	w, err := a.newSession(s)
	if err != nil {
		return nil, nil, err
	}
	if w.grace, err = durationFlag(graceOption(), s.viper.GetString("grace"), defaultGrace); err != nil {
		return nil, nil, err
	}
	if text := s.viper.GetString(workersOption().path); text != "" {
		if w.workers, err = strconv.Atoi(text); err != nil || w.workers < 1 {
			return nil, nil, usageErrorf("--workers must be a positive integer, got %q", text)
		}
	}
	var groups []runGroup
	for _, arg := range args {
		at, name := w, arg
		if isJobFile(arg) {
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
		groups[i].optional[name] = isJobFile(arg)
	}
	if len(args) == 0 {
		w.state, err = a.openStateFromFlags(s)
		groups = []runGroup{{session: w}}
	}
	return groups, s, err
}

// loadJobSession reads the job name and runtime settings from a job file.
func (a *app) loadJobSession(cmd *cobra.Command, file string, w session) (string, session, error) {
	s, err := a.readSettings(file, cmd.Flags(), []option{stateOption(), leaseOption(), graceOption(), workersOption()})
	if err != nil {
		return "", w, err
	}
	env := a.jobEnv(s)
	env.Loose = true
	j, err := job.Decode(s.values, s.where, env)
	if err != nil {
		return "", w, err
	}
	w.grace, w.workers = j.Grace, j.Workers
	a.loaded = append(a.loaded, j.Plan)
	w.state, err = a.openState(j, s.needsStateFlag())
	return j.Plan.Name, w, err
}
