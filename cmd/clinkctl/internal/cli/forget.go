package cli

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/command/retention"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// forgetFlags holds the flags of forget that are not settings.
type forgetFlags struct {
	keepLast        int
	keepWithin, key string
	yes, byKeyDate  bool
}

func newForgetCommand(a *app) *cobra.Command {
	var opts forgetFlags
	cmd := &cobra.Command{
		Use:   "forget JOB.yaml|JOB",
		Short: "Delete a job's old exports",
		Long: "Apply a retention policy: delete the files that old runs of a job published. An export is kept if any --keep " +
			"rule matches it. Without --yes, this is a dry run.\n\n" +
			"The rules go by when an export ran, so an old day that you backfilled today counts as new. Add --by-key-date to " +
			"go by the date in its key instead. For a job without a job file, pass the name that you gave it with --name, or " +
			"that `clinkctl status` shows.\n\n" +
			"Only the job's own exports are deleted: those with the same job name, source and variable values. To include " +
			"others, such as those made under an earlier name, add --owns. A file is deleted only if the export's manifest " +
			"(its list of files) names it and it has not changed. The manifest is deleted first, so a partly deleted export " +
			"never looks complete. If the command is interrupted, run it again.\n\n" +
			"A key still counts as exported after its files are deleted. Use `clinkctl run --overwrite` to export it again. " +
			"If the job also writes tables or topics, they keep their rows.",
		Example: "  clinkctl forget orders --keep-within 30d --by-key-date --yes\n" +
			"  clinkctl forget orders.yaml --key 2026-11-30\n" +
			"  clinkctl forget orders.yaml --keep-last 7 --keep-within 30d",
		Args: usageArgs(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error { return runForget(a, cmd, opts, args) },
	}

	addFlags(cmd.Flags(), statusOptions()...)
	cmd.Flags().IntVar(&opts.keepLast, "keep-last", 0, "Keep the last `N` runs")
	cmd.Flags().StringVar(&opts.keepWithin, "keep-within", "", "Keep runs that started within this `duration` of the latest one, such as 30d, 2w or 36h")
	cmd.Flags().BoolVar(&opts.byKeyDate, "by-key-date", false, "Apply the --keep rules to the date in each key, not to when it was exported")
	cmd.Flags().StringVar(&opts.key, "key", "", "Delete only the exports of this idempotency key")
	cmd.Flags().BoolVar(&opts.yes, "yes", false, "Delete the files (default: dry run)")
	cmd.Flags().StringArray(config.VarFlag, nil, "Only consider exports with this value of a template variable, given as `name=value`")
	addOwns(cmd)
	addJSON(cmd)
	addQuiet(cmd)
	return cmd
}

func runForget(a *app, cmd *cobra.Command, opts forgetFlags, args []string) error {
	keep, err := opts.retention(cmd)
	if err != nil {
		return err
	}
	groups, _, err := a.selectRuns(cmd, args, statusOptions())
	if err != nil {
		return err
	}
	if err := a.refuseDestination(cmd, a.engine(groups[0].session.state), args[0]); err != nil {
		return err
	}

	keep.Key = a.expandDates(keep.Key)
	plan, err := loadPlan(a, cmd, args[0], keep.Key)
	if err != nil {
		return err
	}

	sets, err := retention.Forget(context.Background(), a.engine(groups[0].session.state).Scanner(), groups[0].names[0], plan, keep, opts.yes)
	canListSets := sets != nil && !wantsJSON(cmd) // --json prints a single object, which is then the error
	if err != nil && !canListSets {
		return err
	}
	a.warnOfUnloaded(sets, slices.Concat(a.scopeArguments(cmd, args[0]), groups[0].session.state.flags).String())
	if printErr := printRetention(a, cmd, sets, opts.yes); printErr != nil {
		return printErr
	}
	return err
}

// warnOfUnloaded names each loader for which exports are kept, and how to release them. arguments select the job.
func (a *app) warnOfUnloaded(sets []retention.Export, arguments string) {
	warned := map[string]bool{}
	for _, s := range slices.Backward(sets) {
		if s.AwaitedBy == nil {
			continue
		}

		scope := arguments
		if s.AwaitedBy.Directory != "" {
			scope = ui.ShellQuote(strings.TrimSuffix(s.AwaitedBy.Directory, "/") + "/")
		}
		load := fmt.Sprintf("clinkctl load %s --loader %s", scope, s.AwaitedBy.Loader)
		if !warned[load] {
			warned[load] = true
			message.Warnf("not_deleted", "exports are kept until loader %s has loaded them. To leave out the oldest, run `%s --skip %s`. "+
				"If you no longer use the loader, run `%[2]s --retire`", s.AwaitedBy.Loader, load, s.AwaitedBy.Run).Log(a.log)
		}
	}
}

// loadPlan returns the plan in a job file, or nil if arg is a job name.
func loadPlan(a *app, cmd *cobra.Command, arg, key string) (*plan.Plan, error) {
	if !config.IsJobFile(arg) {
		for _, flag := range []string{config.VarFlag, ownsFlag} {
			if cmd.Flags().Changed(flag) {
				return nil, config.UsageErrorf("--%s requires a job file, not a job name", flag)
			}
		}
		return nil, nil
	}

	s, err := a.readSettings(arg, cmd.Flags(), []config.Option{config.StateOption()})
	if err != nil {
		return nil, err
	}
	env := a.jobEnv()
	env.Loose = true
	env.Key = key
	j, err := s.Decode(env)
	if err != nil {
		return nil, err
	}

	owns, err := parseOwns(cmd)
	if err != nil {
		return nil, err
	}
	j.Plan.Owns = append(j.Plan.Owns, owns...)
	return &j.Plan, checkSelectors(cmd, j.Plan.Identity.Variables, a.log)
}

// checkSelectors reports each --var that selects nothing because the job does not use it. That is
// an error if a used variable is unset, since a mistyped name would then select all its values.
func checkSelectors(cmd *cobra.Command, used map[string]string, log *slog.Logger) error {
	given, err := cmd.Flags().GetStringArray(config.VarFlag)
	for _, text := range given {
		name, _, _ := strings.Cut(text, "=")
		value, isUsed := used[name]
		if isUsed && value == "" {
			return config.UsageErrorf("--var %s is empty; check for an unset shell variable, or omit it to consider every value", name)
		}
		if isUsed {
			continue
		}

		for _, unset := range slices.Sorted(maps.Keys(used)) {
			if used[unset] == "" {
				return config.UsageErrorf("--var %s selects nothing, because the job does not use {%s}; set --var %s, or omit it to consider every value", name, name, unset)
			}
		}
		message.Warnf("no_effect", "ignoring a variable that does not distinguish the job's exports").Log(log, "name", name)
	}
	return err
}

// retention reads the retention flags. At least one is required, or everything would be deleted.
func (f forgetFlags) retention(cmd *cobra.Command) (keep retention.Retention, err error) {
	keep.Last = f.keepLast
	keep.Key = f.key
	if f.keepWithin != "" {
		keep.Within, err = parseDays(f.keepWithin)
		if err != nil {
			return keep, err
		}
	}

	if cmd.Flags().Changed("keep-last") && keep.Last < 1 {
		return keep, config.UsageErrorf("--keep-last must be at least 1, got %d: the latest run is never deleted", keep.Last)
	}
	if keep == (retention.Retention{}) {
		return keep, config.UsageErrorf("no retention rule given; use --keep-last 7 or --keep-within 30d, or --key to delete one export")
	}
	if f.byKeyDate && f.key != "" {
		return keep, config.UsageErrorf("--by-key-date applies to the --keep rules, not to --key; remove one of them")
	}

	keep.ByKeyDate = f.byKeyDate
	return keep, nil
}

// parseDays parses a duration that may be in weeks or days: 2w, 30d, 36h. text must not be empty.
func parseDays(text string) (time.Duration, error) {
	units := map[byte]time.Duration{'d': 24 * time.Hour, 'w': 7 * 24 * time.Hour}
	if unit, ok := units[text[len(text)-1]]; ok {
		n, err := strconv.ParseUint(text[:len(text)-1], 10, 16)
		if err == nil && n > 0 && n <= uint64(math.MaxInt64/unit) {
			return time.Duration(n) * unit, nil
		}
	} else if d, err := time.ParseDuration(text); err == nil && d > 0 {
		return d, nil
	}
	return 0, config.UsageErrorf("--keep-within must be a duration such as 30d, 2w or 36h, got %q", text)
}

// forgetJSON is the output of forget --json.
type forgetJSON struct {
	Sets []retention.Export `json:"sets"`
	Done bool               `json:"done"` // false for a dry run
}

// printRetention lists each export and whether it is kept.
func printRetention(a *app, cmd *cobra.Command, sets []retention.Export, done bool) error {
	if wantsJSON(cmd) {
		return a.printJSON(forgetJSON{sets, done})
	}

	var text errWriter
	table := tabwriter.NewWriter(a.streams.Out, 0, 0, 2, ' ', 0)
	text.print(table, "RUN\tKEY\tFILES\tROWS\tBYTES\tTO\t\n")
	deletable := 0
	for _, s := range sets {
		key := ui.FormatKey(s.Key, s.Again)
		text.print(table, "%s\t%s\t%d\t%d\t%d\t%s\t%s\n", s.Run, key, s.Artifacts, s.Rows, s.Bytes, strings.Join(s.To, " "), retentionStatus(s, done))
		if s.Kept == "" {
			deletable++
		}
	}

	// The table is buffered until Flush, so --quiet hides it, except in a dry run.
	if !a.quiet || !done {
		if err := cmp.Or(text.err, table.Flush()); err != nil {
			return err
		}
	}

	for _, s := range sets {
		for _, left := range s.Left {
			message.Warnf("not_deleted", "%s", left).Log(a.log, "run", s.Run)
		}
	}
	if !done && deletable > 0 {
		_, _ = fmt.Fprintf(a.err, "Dry run: would delete the files of %s. Use --yes to delete them.\n", ui.Plural(int64(deletable), "run", "runs"))
	}
	return nil
}

// retentionStatus describes what happens to an export.
func retentionStatus(s retention.Export, done bool) string {
	switch {
	case s.Kept != "":
		return "kept: " + s.Kept
	case s.Forgotten:
		return "deleted"
	case done:
		return "not deleted"
	}
	return "to be deleted"
}
