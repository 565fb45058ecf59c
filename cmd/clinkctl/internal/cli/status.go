package cli

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/status"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/pipeline"
)

func (a *app) statusCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status [JOB.yaml|JOB|RUN ...]",
		Short: "Show runs and how to finish them",
		Long: "List runs, the most urgent last. This takes no locks and changes nothing. A run is shown " +
			"as running if it has reported progress recently.\n\n" +
			"For monitoring, --check prints one line and exits with the code of the worst problem: 1 if" +
			" a job's latest run was aborted, or it has no runs or exceeds --max-age; 3 if a run is " +
			"interrupted, or stalled and past max_run; 4 if a run needs manual intervention or a job's latest run lost rows.",
		Example: "  clinkctl status\n  clinkctl status orders --json\n  clinkctl status --watch\n  clinkctl status --check --quiet --max-age 26h orders",
		RunE:    a.runStatus,
	}
	addFlags(cmd.Flags(), statusOptions()...)
	cmd.Flags().Bool("watch", false, "Refresh every second until you press q or Ctrl-C")
	cmd.Flags().Bool("all", false, "Show all finished runs (default: the last 5 per job)")
	cmd.Flags().Bool("check", false, "Print one line, and exit non-zero if there is a problem")
	cmd.Flags().Duration("max-age", 0, "With --check, fail if a named job's last success is older than this, such as 26h")
	addJSON(cmd)
	addQuiet(cmd)
	return cmd
}

func statusOptions() []config.Option { return []config.Option{config.StateOption(), logFormatOption()} }

// statusFlags holds the flags of status.
type statusFlags struct {
	watch, all, check, json bool
	maxAge                  time.Duration
	health                  bool // read only the runs that determine a job's health
}

func parseStatusFlags(cmd *cobra.Command) (v statusFlags, err error) {
	flags := cmd.Flags()
	for name, flag := range map[string]*bool{"watch": &v.watch, "all": &v.all, "check": &v.check, "json": &v.json} {
		if *flag, err = flags.GetBool(name); err != nil {
			return v, err
		}
	}
	if v.maxAge, err = flags.GetDuration("max-age"); err != nil {
		return v, err
	}
	v.health = v.check && !v.all && !v.json // the JSON report lists every run
	switch quiet := flags.Changed(quietFlag); {
	case quiet && !v.check:
		return v, config.UsageErrorf("--quiet requires --check")
	case flags.Changed("max-age") && (!v.check || v.maxAge <= 0):
		return v, config.UsageErrorf("--max-age requires --check and a positive duration, got %v", v.maxAge)
	case v.check && v.watch:
		return v, config.UsageErrorf("--check and --watch cannot be used together")
	}
	return v, nil
}

func (a *app) runStatus(cmd *cobra.Command, args []string) error {
	groups, _, err := a.selectRuns(cmd, args, statusOptions())
	if err != nil {
		return err
	}
	v, err := parseStatusFlags(cmd)
	if err != nil {
		return err
	}
	if v.maxAge > 0 && len(args) == 0 { // a one-off export would fail the check forever
		return config.UsageErrorf("--max-age requires job names, such as: clinkctl status --check --max-age 26h orders")
	}
	look := func() ([]status.Run, error) { return listRuns(a, groups, v) }
	if v.watch {
		return a.watchStatus(groups[0].session.state, v, look)
	}
	runs, err := look()
	if err != nil {
		return err
	}
	if v.check {
		return checkStatus(a, groups, v, runs)
	}
	return showStatus(a, groups[0].session.state, v, runs)
}

// listRuns returns the requested runs. For --check it leaves unknown names to the check.
func listRuns(a *app, groups []runGroup, v statusFlags) ([]status.Run, error) {
	runs := []status.Run{}
	for _, g := range groups {
		listed, unknown, err := status.List(a.engine(g.session.state), status.Query{Names: g.names, All: v.all || v.check, Health: v.health})
		if err != nil {
			return nil, err
		}
		for _, name := range unknown {
			if !g.optional[name] && !v.check {
				return nil, config.UsageErrorf("no job or run %q in %s", name, g.session.state.name)
			}
		}
		runs = append(runs, listed...)
	}
	return runs, nil
}

// checkStatus prints the worst problem in one line and sets the exit code.
func checkStatus(a *app, groups []runGroup, v statusFlags, runs []status.Run) error {
	var scopes []status.Scope
	for _, g := range groups {
		scopes = append(scopes, status.Scope{Engine: a.engine(g.session.state), Names: g.names})
	}
	problems, err := status.Check(scopes, runs, v.maxAge)
	if err != nil {
		return err
	}
	if len(problems) > 0 {
		a.next = problems[0].Next
	}
	report := status.Report{State: groups[0].session.state.name, Runs: runs, Code: &a.code}
	for _, p := range problems {
		a.code = pipeline.Worst(a.code, p.Code)
		report.Problems = append(report.Problems, p.Text)
	}
	if v.json {
		return a.printJSON(report)
	}
	if a.quiet && len(problems) == 0 {
		return nil
	}
	return ui.WriteAll(a.streams.Out, status.Summary(runs, problems)+"\n")
}

// showStatus prints runs, as a table or as JSON.
func showStatus(a *app, home stateLocation, v statusFlags, runs []status.Run) error {
	report := status.Report{State: home.name, Runs: runs}
	if !v.watch {
		report.Prepared = status.Transactions(a.engine(home), a.loaded, runs)
	}
	if v.json {
		return a.printJSON(report)
	}
	s, _ := ui.ScreenOf(a.streams.Out, a.wiring.Getenv)
	return ui.WriteAll(a.streams.Out, report.Text(s))
}

// watchStatus refreshes the status until it is interrupted or q is pressed. It redraws in place
// on a terminal and appends elsewhere.
func (a *app) watchStatus(home stateLocation, v statusFlags, look func() ([]status.Run, error)) error {
	ctx, stop := signalContext()
	defer stop()
	out := ui.NewTerminal(a.streams.Out, a.wiring.Getenv)
	defer out.Leave()
	if _, draws := ui.ScreenOf(a.streams.Out, a.wiring.Getenv); draws && !v.json {
		defer ui.ReadKeys(stop)()
	}
	for {
		runs, err := look()
		if err != nil {
			return err
		}
		if s, draws := ui.ScreenOf(a.streams.Out, a.wiring.Getenv); draws && !v.json {
			out.Draw(status.WatchFrame(s, home.name, runs))
		} else if err := showStatus(a, home, v, runs); err != nil {
			return err
		}
		if err := retry.Sleep(ctx, ui.RefreshPeriod); err != nil {
			return nil // interruption is the normal exit
		}
	}
}
