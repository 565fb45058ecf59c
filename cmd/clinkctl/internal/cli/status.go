package cli

import (
	"time"

	"github.com/spf13/cobra"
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

func statusOptions() []option { return []option{stateOption(), logFormatOption()} }

// recentRuns is the number of finished runs shown per job.
const recentRuns = 5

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
		return v, usageErrorf("--quiet requires --check")
	case flags.Changed("max-age") && (!v.check || v.maxAge <= 0):
		return v, usageErrorf("--max-age requires --check and a positive duration, got %v", v.maxAge)
	case v.check && v.watch:
		return v, usageErrorf("--check and --watch cannot be used together")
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
		return usageErrorf("--max-age requires job names, such as: clinkctl status --check --max-age 26h orders")
	}
	look := func() ([]runStatus, error) { return a.statuses(groups, v) }
	if v.watch {
		return a.watchStatus(groups[0].session.state, v, look)
	}
	runs, err := look()
	if err != nil {
		return err
	}
	if v.check {
		return a.checkStatus(groups, v, runs)
	}
	return a.showStatus(groups[0].session.state, v, runs)
}
