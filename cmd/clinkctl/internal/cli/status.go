package cli

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/status"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/plan"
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
		Long: "List runs, the most urgent last. This takes no locks and changes nothing. A run is shown " +
			"as running if it has reported progress recently. With a job file, this also lists the exports that only its destinations know.\n\n" +
			"For monitoring, --check prints one line and exits with the code of the worst problem: 1 if" +
			" a job's latest attempt failed, or it has no runs or exceeds --max-age; 3 if a run is " +
			"interrupted, or stalled and past max_run; 4 if a run needs manual intervention or a job's latest run lost rows. " +
			"The line also names the keys that failed and were never committed.",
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
	switch quiet := flags.Changed(quietFlag); {
	case quiet && !f.check:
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
	look := func() ([]status.Run, error) { return listRuns(a, groups, opts, exports) }
	if opts.watch {
		return watchStatus(a, groups[0].session.state, opts, look)
	}
	runs, err := look()
	if err != nil {
		return err
	}
	return showStatus(a, groups[0].session.state, opts, withSlots(runs, slotStatuses(a, groups)))
}

// destinationTimeout keeps status from waiting on the same silent server as a stalled run.
const destinationTimeout = 30 * time.Second

// groupExports holds the exports of the jobs that were given as files, by group and job name.
type groupExports map[int]map[string][]pipeline.PastExport

// destinationExports asks the destinations. An unreachable one is only a warning, so that status
// works during an outage.
func destinationExports(a *app, groups []runGroup, whole bool) groupExports {
	all := groupExports{}
	for i, g := range groups {
		for _, p := range g.plans {
			ctx, cancel := context.WithTimeout(context.Background(), destinationTimeout)
			exports, err := exportsOf(ctx, a.engine(g.session.state), p, whole || slices.ContainsFunc(g.names, status.IsRunID))
			if cancel(); err != nil {
				a.log.Warn("cannot read the destinations; using only the state", "job", p.Name, "error", err)
				continue
			}
			if all[i] == nil {
				all[i] = map[string][]pipeline.PastExport{}
			}
			all[i][p.Name] = exports
		}
	}
	return all
}

// exportsOf returns a job's whole history, or its latest exports. A failed key needs the whole, since
// another state may have committed it at any time.
func exportsOf(ctx context.Context, e *pipeline.Engine, p plan.Plan, whole bool) ([]pipeline.PastExport, error) {
	attempts, _ := e.Attempts(pipeline.AttemptQuery{Job: p.Name}) // listing the runs reports the error
	if whole || slices.ContainsFunc(attempts, func(a pipeline.Attempt) bool { return a.Uncommitted }) {
		return e.History(ctx, pipeline.Scope{Job: p.Name, Plan: &p}, &pipeline.Activity{})
	}
	return e.LatestExports(ctx, p, status.RecentRuns)
}

// listRuns returns the requested runs. For --check it leaves unknown names to the check.
func listRuns(a *app, groups []runGroup, opts statusFlags, exports groupExports) ([]status.Run, error) {
	runs := []status.Run{}
	health := opts.check && !opts.all && !opts.json // the JSON report lists every run
	for i, g := range groups {
		listed, unknown, err := status.List(a.engine(g.session.state), status.Query{Names: g.names, Plans: g.plans, All: opts.all || opts.check, Health: health, Exports: exports[i]})
		if err != nil {
			return nil, err
		}
		for _, name := range unknown {
			if !g.optional[name] && !opts.check {
				return nil, config.UsageErrorf("no job or run %q in %s", name, g.session.state.name)
			}
		}
		runs = append(runs, listed...)
	}
	return runs, nil
}

// checkStatus prints the worst problem in one line and sets the exit code. The destinations can only
// clear problems, so it spares a healthy job their scan.
func checkStatus(a *app, groups []runGroup, opts statusFlags) error {
	var scopes []status.Scope
	for _, g := range groups {
		scopes = append(scopes, status.Scope{Engine: a.engine(g.session.state), Names: g.names})
	}
	var runs []status.Run
	check := func(exports groupExports) (_ []status.Problem, err error) {
		runs = []status.Run{}
		for i := range scopes {
			scopes[i].Runs, err = listRuns(a, groups[i:i+1], opts, groupExports{0: exports[i]})
			if err != nil {
				return nil, err
			}
			runs = append(runs, scopes[i].Runs...)
		}
		return status.Check(scopes, status.Limits{MaxAge: opts.maxAge, FailedKeys: opts.failedKeys})
	}
	problems, err := check(nil)
	mayClear := len(status.FailedKeys(runs)) > 0 || slices.ContainsFunc(problems, func(p status.Problem) bool { return p.Code == pipeline.Unavailable })
	if err == nil && (opts.json || mayClear) {
		if exports := destinationExports(a, groups, true); len(exports) > 0 {
			problems, err = check(exports)
		}
	}
	if err != nil {
		return err
	}
	if len(problems) > 0 {
		a.next = problems[0].Next
	}
	report := status.Report{State: groups[0].session.state.name, Runs: runs, Code: &a.code, FailedKeys: status.FailedKeys(runs)}
	for _, p := range problems {
		a.code = pipeline.Worst(a.code, p.Code)
		report.Problems = append(report.Problems, p.Text)
	}
	if opts.json {
		return a.printJSON(report)
	}
	if a.quiet && len(problems) == 0 {
		return nil
	}
	return ui.WriteAll(a.streams.Out, status.Summary(runs, problems)+"\n")
}

// showStatus prints runs, as a table or as JSON.
func showStatus(a *app, home stateLocation, opts statusFlags, runs []status.Run) error {
	report := status.Report{State: home.name, Runs: runs, FailedKeys: status.FailedKeys(runs)}
	if !opts.watch {
		report.Prepared = status.Transactions(a.engine(home), a.loaded, runs)
	}
	if opts.json {
		return a.printJSON(report)
	}
	s, _ := ui.ScreenOf(a.streams.Out, a.wiring.Getenv)
	text := report.Text(s)
	for _, r := range runs {
		if r.Log != nil {
			text += r.Job + ": " + r.Log.String() + "\n"
		}
	}
	return ui.WriteAll(a.streams.Out, text)
}

// watchStatus refreshes the status until it is interrupted or q is pressed. It redraws in place
// on a terminal and appends elsewhere.
func watchStatus(a *app, home stateLocation, opts statusFlags, look func() ([]status.Run, error)) error {
	ctx, stop := signalContext()
	defer stop()
	out := ui.NewTerminal(a.streams.Out, a.wiring.Getenv)
	defer out.Leave()
	if _, draws := ui.ScreenOf(a.streams.Out, a.wiring.Getenv); draws && !opts.json {
		defer ui.ReadKeys(stop)()
	}
	for {
		runs, err := look()
		if err != nil {
			return err
		}
		if s, draws := ui.ScreenOf(a.streams.Out, a.wiring.Getenv); draws && !opts.json {
			out.Draw(status.WatchFrame(s, home.name, runs))
		} else if err := showStatus(a, home, opts, runs); err != nil {
			return err
		}
		if err := retry.Sleep(ctx, ui.RefreshPeriod); err != nil {
			return nil // interruption is the normal exit
		}
	}
}
