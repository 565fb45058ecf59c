package cli

import (
	"context"
	"errors"
	"os"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/manual"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// runFlags holds the flags of run that are not settings.
type runFlags struct {
	dryRun, detach bool
	keys           []string
}

func newRunCommand(a *app) *cobra.Command {
	var opts runFlags
	cmd := &cobra.Command{
		Use:   "run [JOB.yaml|JOB.sql]",
		Short: "Run the export that a job file or flags describe",
		Long: "Export a source to one or more destinations. Describe the job with flags, a job file, or " +
			"both.\n\n" +
			"An interrupted run of the job is finished first, but only if this command still describes it. If you stop a " +
			"wrong command and correct it, the wrong run is discarded or left unpublished. A command with another key, " +
			"--var or --name is no correction, so abandon the wrong run first.\n\n" +
			"Use --key to make retries safe: a key that is already committed is skipped, with exit code" +
			" 0. A different key exports the source again. --keys exports many keys in order, and continues after a failure.\n\n" +
			"Flags take precedence over environment variables (CLINKCTL_KEY for --key, and so on), " +
			"which take precedence over the job file. For its settings, see " + manual.JobFile,
		Example: runExamples,
		Args:    usageArgs(cobra.MaximumNArgs(1)),
		RunE:    func(cmd *cobra.Command, args []string) error { return runRun(a, cmd, opts, args) },
	}

	addRunFlags(cmd)
	addQuiet(cmd)
	cmd.Flags().BoolVar(&opts.detach, detachFlag, false, "Return once the Temporal workflow has started")
	cmd.Flags().BoolVar(&opts.dryRun, "dry-run", false, "Show the plan without writing anything")
	cmd.Flags().StringArrayVar(&opts.keys, keysFlag, nil, "Export a `list` or range of days or hours: 2026-01-01..2026-01-31 or '{date-7}..{date-1}'")
	return cmd
}

func runRun(a *app, cmd *cobra.Command, opts runFlags, args []string) error {
	if opts.dryRun && !cmd.Flags().Changed(keysFlag) {
		return runPlan(a, cmd, args)
	}

	s, w, err := a.readRequest(cmd, args)
	if !opts.dryRun {
		a.readAlerts(cmd, s)
	}

	switch {
	case err != nil:
	case toStdout(s):
		err = runToStdout(a, cmd, s, w)
	case cmd.Flags().Changed(keysFlag):
		err = runBackfill(a, cmd, opts, s, w)
	default:
		err = runExport(a, cmd, opts, s, w)
	}

	if err != nil && !opts.dryRun && !errors.Is(err, syscall.EPIPE) {
		a.concludeUnplanned(cmd, s, w, err)
		a.alerts.report.Error = failedCommand(a.jobName, err).Reason
	}
	a.alerts.report.Code = a.code
	a.alerts.report.Verdict = a.verdict
	a.sendAlerts(a.alerts.report)
	return err
}

// runExport is run with one key or none.
func runExport(a *app, cmd *cobra.Command, opts runFlags, s *config.Settings, w session) error {
	o, err := a.decodeRequest(cmd, s, w)
	if err != nil {
		return err
	}
	if o.temporal != nil {
		return runOnTemporal(a, cmd, o, opts.detach)
	}

	if o.job.Plan.ManyTables() && a.wiring.RelaxGC != nil {
		a.wiring.RelaxGC() // each table allocates its buffers anew
	}
	results := a.execute(cmd, o.session, func(ctx context.Context, e *pipeline.Engine) []outcome.Result {
		err = o.session.state.probe(outcome.Unavailable)
		if err != nil {
			return nil
		}
		return e.Run(ctx, a.withRerun(cmd, o), o.key, o.again)
	})
	if err != nil {
		return err
	}

	if o.again > 0 && slices.ContainsFunc(results, func(r outcome.Result) bool { return r.Already && r.Key == o.key }) {
		message.Warnf("no_effect", "this --again number is already used, so nothing was exported; to export the key once more, use the next one").
			Log(a.log, "again", o.again)
	}
	a.exported = slices.ContainsFunc(results, func(r outcome.Result) bool { return r.Outcome == runstate.Done })
	return a.printResults(cmd, results, nil)
}

// withRerun returns the request's plan. If the source cannot be read again, resume could only abort
// an interrupted run, so the plan gets the command that repeats the export. There is no such command
// if the source is a process substitution, or if the job file was read from a pipe.
func (a *app) withRerun(cmd *cobra.Command, o request) plan.Plan {
	p := o.job.Plan
	dir, err := getwd()
	isPipe := p.Source.Capabilities().Piped
	isSubstitution := isPipe && p.Source.Path == "pipe"
	if err != nil || p.Source.Traits().Rereadable || isSubstitution {
		return p
	}
	for _, file := range cmd.Flags().Args() {
		info, err := os.Stat(file)
		if file != shorthandFile && (err != nil || !info.Mode().IsRegular()) {
			return p
		}
	}

	p.Given = a.given
	p.Rerun = a.jobArguments(cmd, p, "again", "overwrite", resyncFlag, ownsFlag).Run().In(dir)
	if o.key != "" {
		p.Rerun = p.Rerun.With("--key=%s", o.key)
	}

	// Only the user knows which command wrote to standard input. With this placeholder, a command that
	// is pasted unchanged fails, instead of committing an empty input.
	if isPipe && p.Source.URL == "-" {
		p.Rerun = p.Rerun.With("<THE_SAME_INPUT")
	}
	return p
}
