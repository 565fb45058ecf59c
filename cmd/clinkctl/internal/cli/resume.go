package cli

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
)

func newResumeCommand(a *app) *cobra.Command {
	var opts run.ResumeOptions
	cmd := &cobra.Command{
		Use:   "resume [JOB.yaml|JOB|RUN ...]",
		Short: "Finish interrupted runs",
		Long: "Finish the interrupted runs of the given jobs, the given runs, or by default every run in " +
			"the state directory. Runs that are locked by another process are skipped, with exit code " +
			"5.\n\n" +
			"A run is finished with the settings that it began with. One that a corrected command has left is only listed, " +
			"unless you give its ID.",
		Example: "  clinkctl resume\n  clinkctl resume orders.yaml\n  clinkctl resume 20261130t013000z7f3a9c1e --commit-only",
		RunE:    func(cmd *cobra.Command, args []string) error { return runResume(a, cmd, opts, args) },
	}

	addFlags(cmd.Flags(), resumeOptions()...)
	cmd.Flags().BoolVar(&opts.CommitOnly, "commit-only", false, "Finish only the runs that had begun to commit, which needs no access to the source")
	cmd.Flags().BoolVar(&opts.Rebuild, "rebuild", false, "Recreate missing files from the source; this duplicates rows if they were already published and consumed")
	addFromSink(cmd, "After losing the state directory, list the unpublished files that runs left at this destination (path, URL or job file)")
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

func runResume(a *app, cmd *cobra.Command, opts run.ResumeOptions, args []string) error {
	places, w, err := fromSink(a, cmd)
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
		return listOrphans(a, cmd, places, w)
	}

	if opts.Rebuild && opts.CommitOnly {
		return config.UsageErrorf("--rebuild reads the source and cannot be used with --commit-only")
	}
	groups, s, err := a.selectRuns(cmd, args, resumeOptions())
	if err != nil {
		return err
	}
	opts.Subtasks, err = s.Count(subtasksOption().Flag, 0)
	if err != nil {
		return err
	}

	var results []outcome.Result
	for _, g := range groups {
		results = append(results, a.execute(cmd, g.session, func(ctx context.Context, e *pipeline.Engine) []outcome.Result {
			err = g.session.state.probe(outcome.Incomplete)
			if err != nil {
				return nil
			}
			resumed := resumeGroup(ctx, a, e, g, opts)
			reviewIdleJobs(a, e, g, resumed)
			return resumed
		})...)
		if err != nil {
			return err
		}
	}

	if len(results) == 0 {
		a.log.Info("nothing to resume")
	}
	return a.printResults(cmd, results, nil)
}

// resumeGroup resumes a group's runs, skipping jobs that have never run.
func resumeGroup(ctx context.Context, a *app, e *pipeline.Engine, g runGroup, opts run.ResumeOptions) []outcome.Result {
	jobs, err := e.Store().Jobs()
	if err != nil {
		return e.Resume(ctx, g.names, opts) // reports the same error as a result
	}

	names := slices.DeleteFunc(slices.Clone(g.names), func(name string) bool { return g.optional[name] && !slices.Contains(jobs, name) })
	if len(names) == 0 && len(g.names) > 0 {
		a.log.Info("recovered", "runs", 0, "handles", 0)
		return nil
	}
	return e.Resume(ctx, names, opts)
}

// reviewIdleJobs adds to the verdict the findings of the group's jobs that had nothing to resume. They do
// not change the exit code, or `resume && run` could never reach the run that repairs them.
func reviewIdleJobs(a *app, e *pipeline.Engine, g runGroup, results []outcome.Result) {
	for _, q := range g.jobs(e) {
		if !slices.ContainsFunc(results, func(r outcome.Result) bool { return r.Job == q.Job }) {
			a.verdict = a.verdict.With(a.openFindings(e, q, nil).Findings...)
		}
	}
}
