package cli

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/status"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/load"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/attempts"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
)

// statusFlags holds the flags of status that are not settings.
type statusFlags struct {
	watch, all, check, json bool
	failedKeys              bool
	maxAge                  time.Duration
}

func newStatusCommand(a *app) *cobra.Command {
	var opts statusFlags
	cmd := &cobra.Command{
		Use:   "status [JOB.yaml|JOB|RUN ...]",
		Short: "Show runs and how to finish them",
		Long: "List runs, the most urgent last, with the command that finishes each interrupted one. This takes no locks and " +
			"changes nothing. A run is shown as running if it has reported progress recently. Given a job file, status also " +
			"reads the destinations, and so lists exports that the state directory does not know, and each loader's backlog.\n\n" +
			"For monitoring, --check prints one line, which also names the keys that failed and were never exported. It exits " +
			"with the code of the worst problem:\n\n" +
			"Exit code 1: a job's latest attempt failed, the job has no runs, or its last success is older than --max-age. " +
			"Also, a loader has failed, or has left an export waiting for longer than that.\n\n" +
			"Exit code 3: a run is interrupted, or makes no progress and has taken longer than max_run.\n\n" +
			"Exit code 4: a run needs manual intervention, a job has lost rows, or a job with on_incomplete: fail has missing " +
			"or stale data.",
		Example: "  clinkctl status\n  clinkctl status orders --json\n  clinkctl status --watch\n  clinkctl status --check --quiet --max-age 26h orders",
		RunE:    func(cmd *cobra.Command, args []string) error { return runStatus(a, cmd, opts, args) },
	}

	addFlags(cmd.Flags(), statusOptions()...)
	cmd.Flags().BoolVar(&opts.watch, "watch", false, "Refresh every second until you press q or Ctrl-C")
	cmd.Flags().BoolVar(&opts.all, "all", false, "Show all finished runs (default: the last 5 per job)")
	cmd.Flags().BoolVar(&opts.check, "check", false, "Print one line, and exit non-zero if there is a problem")
	cmd.Flags().DurationVar(&opts.maxAge, "max-age", 0, "With --check, fail if a named job's last success is older than this, such as 26h")
	cmd.Flags().BoolVar(&opts.failedKeys, "failed-keys", false, "With --check, fail if any key has failed and was never committed")
	cmd.Flags().BoolVar(&opts.json, "json", false, jsonHelp)
	addQuiet(cmd)
	return cmd
}

func statusOptions() []config.Option { return []config.Option{config.StateOption(), logFormatOption()} }

func (f statusFlags) validate(cmd *cobra.Command) error {
	flags := cmd.Flags()
	switch {
	case flags.Changed(quietFlag) && !f.check:
		return config.UsageErrorf("--quiet requires --check")
	case flags.Changed("max-age") && (!f.check || f.maxAge <= 0):
		return config.UsageErrorf("--max-age requires --check and a positive duration, got %v", f.maxAge)
	case f.failedKeys && !f.check:
		return config.UsageErrorf("--failed-keys requires --check")
	case f.check && f.watch:
		return config.UsageErrorf("--check and --watch cannot be used together")
	}
	return nil
}

func runStatus(a *app, cmd *cobra.Command, opts statusFlags, args []string) error {
	groups, _, err := a.selectRuns(cmd, args, statusOptions())
	if err != nil {
		return err
	}
	if err := opts.validate(cmd); err != nil {
		return err
	}
	if opts.maxAge > 0 && len(args) == 0 { // a one-off export would fail the check forever
		return config.UsageErrorf("--max-age requires job names, such as: clinkctl status --check --max-age 26h orders")
	}

	if opts.check {
		return checkStatus(a, groups, opts)
	}

	exports := destinationExports(a, groups, opts.all)
	look := func() ([]status.Run, status.Health, error) { return examineJobs(a, groups, opts, exports) }
	if opts.watch {
		return watchStatus(a, groups[0].session.state, opts, look)
	}

	runs, h, err := look()
	if err != nil {
		return err
	}
	return showStatus(a, groups[0].session.state, opts, withSlots(runs, slotStatuses(a, groups)), h.Verdict, loaderStatuses(a, groups))
}

// destinationTimeout keeps status from waiting on the same silent server as a stalled run.
const destinationTimeout = 30 * time.Second

// groupExports holds the exports of the jobs that were given as files, by group and job name.
type groupExports map[int]map[string][]history.Export

// destinationExports asks the destinations. An unreachable one is only a warning, so that status
// works during an outage.
func destinationExports(a *app, groups []runGroup, whole bool) groupExports {
	all := groupExports{}
	for i, g := range groups {
		for _, p := range g.plans {
			ctx, cancel := context.WithTimeout(context.Background(), destinationTimeout)
			exports, err := exportsOf(ctx, a.engine(g.session.state), p, whole || slices.ContainsFunc(g.names, status.IsRunID))
			cancel()
			if err != nil {
				message.Warnf("incomplete_view", "cannot read the destinations; using only the state").Log(a.log, "job", p.Name, "error", err)
				continue
			}

			if all[i] == nil {
				all[i] = map[string][]history.Export{}
			}
			all[i][p.Name] = exports
		}
	}
	return all
}

// exportsOf returns a job's latest exports or, with whole, all of them. It also returns all if a key
// has failed, because a run with another state directory may have committed that key at any time.
func exportsOf(ctx context.Context, e *pipeline.Engine, p plan.Plan, whole bool) ([]history.Export, error) {
	tried, _ := e.Attempts().Read(attempts.Query{Job: p.Name}) // listing the runs reports the error
	if whole || slices.ContainsFunc(tried, func(a attempts.Attempt) bool { return a.Uncommitted }) {
		return e.Scanner().Exports(ctx, history.Scope{Job: p.Name, Plan: &p}, &history.Activity{})
	}
	return e.Scanner().LatestExports(ctx, &p, status.RecentRuns)
}

// examineJobs lists the requested runs and checks their jobs' health. An unknown name is an error,
// except with --check, which reports it as a problem.
func examineJobs(a *app, groups []runGroup, opts statusFlags, exports groupExports) ([]status.Run, status.Health, error) {
	runs := []status.Run{}
	var scopes []status.Scope
	onlyHealth := opts.check && !opts.all && !opts.json // the JSON report lists every run
	for i, g := range groups {
		e := a.engine(g.session.state)
		query := status.Query{Names: g.names, Plans: g.plans, All: opts.all || opts.check, Health: onlyHealth, Gaps: opts.failedKeys, Exports: exports[i]}
		listed, err := status.List(e, query)
		if err != nil {
			return nil, status.Health{}, err
		}
		for _, name := range listed.Unknown {
			if !g.optional[name] && !opts.check {
				return nil, status.Health{}, config.UsageErrorf("no job or run %q in %s", name, g.session.state.name)
			}
		}
		runs = append(runs, listed.Runs...)
		scopes = append(scopes, status.Scope{Engine: e, Names: g.names, Files: g.files, Listing: listed})
	}

	h, err := status.Check(scopes, status.Limits{MaxAge: opts.maxAge, FailedKeys: opts.failedKeys, Detailed: opts.json})
	return runs, h, err
}

// examineForCheck is examineJobs for --check. It avoids reading the destinations unless the report
// needs them, their exports could disprove a failure, or they could reveal a lost key. Where it can,
// it reads only their latest exports, and reads all of them only if a failure remains.
func examineForCheck(a *app, groups []runGroup, opts statusFlags) (runs []status.Run, h status.Health, err error) {
	runs, h, err = examineJobs(a, groups, opts, nil)
	if err != nil {
		return nil, h, err
	}

	mayClear := func() bool {
		return slices.ContainsFunc(h.Problems, func(p status.Problem) bool { return p.Code == outcome.Unavailable })
	}
	mayLose := slices.ContainsFunc(a.loaded, mayLoseKeys)
	whole := opts.json || opts.failedKeys || len(status.FailedKeys(runs)) > 0 || (mayLose && mayClear())
	if !whole && !mayLose && !mayClear() {
		return runs, h, nil
	}

	for {
		exports := destinationExports(a, groups, whole)
		if len(exports) == 0 {
			return runs, h, nil
		}

		runs, h, err = examineJobs(a, groups, opts, exports)
		if err != nil || whole || !mayClear() {
			return runs, h, err
		}
		whole = true
	}
}

// checkStatus prints the worst problem in one line and sets the exit code.
func checkStatus(a *app, groups []runGroup, opts statusFlags) error {
	runs, h, err := examineForCheck(a, groups, opts)
	if err != nil {
		return err
	}

	loaders := loaderStatuses(a, groups)
	h = h.WithLoaders(loaders, opts.maxAge, a.wiring.Now())

	if len(h.Problems) > 0 {
		a.next = h.Problems[0].Next
	}
	report := status.Report{State: groups[0].session.state.name, Runs: runs, Verdict: h.Verdict, Code: &a.code, Loaders: loaders}
	report.FailedKeys = append(status.FailedKeys(runs), h.Unrecorded...)
	for _, p := range h.Problems {
		a.code = outcome.Worst(a.code, p.Code)
		report.Problems = append(report.Problems, p.Text)
	}

	if opts.json {
		return a.printJSON(report)
	}
	if a.quiet && len(h.Problems) == 0 && h.Verdict.State == health.OK {
		return nil
	}
	return ui.WriteAll(a.streams.Out, h.Summary(runs)+"\n")
}

// mayLoseKeys reports whether a job's check must fail for a key that only its tables show to be lost.
func mayLoseKeys(p plan.Plan) bool {
	_, tables := p.Records()
	return tables && p.FailIncomplete && p.Incremental == nil
}

// showStatus prints runs, as a table or as JSON.
func showStatus(a *app, home stateLocation, opts statusFlags, runs []status.Run, verdict health.Verdict, loaders []load.Status) error {
	verdict = status.Health{Verdict: verdict}.WithLoaders(loaders, 0, a.wiring.Now()).Verdict
	report := status.Report{State: home.name, Runs: runs, Verdict: verdict, FailedKeys: status.FailedKeys(runs), Loaders: loaders}
	if !opts.watch {
		report.Prepared = status.Transactions(a.engine(home), a.loaded, runs)
	}
	a.repeats.Flush()

	if opts.json {
		return a.printJSON(report)
	}

	s, _ := ui.ScreenOf(a.streams.Out, a.wiring.Getenv)
	text := report.Text(s, a.detailed())
	for _, r := range runs {
		if r.Log != nil {
			text += r.Job + ": " + r.Log.String() + "\n"
		}
	}
	for _, loader := range loaders {
		text += status.LoaderText(loader, a.wiring.Now()) + "\n"
	}
	return ui.WriteAll(a.streams.Out, text)
}

// watchStatus refreshes the status until it is interrupted or q is pressed. It redraws in place
// on a terminal and appends elsewhere.
func watchStatus(a *app, home stateLocation, opts statusFlags, look func() ([]status.Run, status.Health, error)) error {
	ctx, stop := signalContext()
	defer stop()
	out := ui.NewTerminal(a.streams.Out, a.wiring.Getenv)
	defer out.Leave()
	if _, draws := ui.ScreenOf(a.streams.Out, a.wiring.Getenv); draws && !opts.json {
		stopReading := ui.ReadKeys(stop)
		defer stopReading()
	}

	for {
		runs, h, err := look()
		if err != nil {
			return err
		}
		if s, draws := ui.ScreenOf(a.streams.Out, a.wiring.Getenv); draws && !opts.json {
			out.Draw(status.WatchFrame(s, home.name, runs))
		} else if err := showStatus(a, home, opts, runs, h.Verdict, nil); err != nil {
			return err
		}
		if err := retry.Sleep(ctx, ui.RefreshPeriod); err != nil {
			return nil // interruption is the normal exit
		}
	}
}
