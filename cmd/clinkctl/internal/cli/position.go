package cli

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/runstate"
)

// positionFlags holds the flags of position that are not settings.
type positionFlags struct {
	moveTo, records string
	skip, redo      []string
	tables          []string
	yes, dropSlot   bool
}

func newPositionCommand(a *app) *cobra.Command {
	var opts positionFlags
	cmd := &cobra.Command{
		Use:   "position [JOB.yaml|JOB.sql|JOB]",
		Short: "Show or change how far an incremental job has come",
		Long: "Show the position of an incremental job: the last cursor value, the exported files, or the place in the " +
			"database's log from which its next run continues. The position is read from the destinations, so describe the " +
			"job as for run: with a job file, flags, or both. Given only a job name, the command shows what the state " +
			"directory knows.\n\n" +
			"--move-to, --skip-file and --redo-file change the position atomically, which is safe while the job runs. Without " +
			"--yes, this is a dry run. --move-to deletes nothing, so after you move a position back, the next run exports " +
			"those rows a second time.",
		Example: "  clinkctl position orders.yaml\n" +
			"  clinkctl position orders.yaml --move-to beginning --yes\n" +
			"  clinkctl position shop.yaml --for-table orders --move-to 1200 --yes\n" +
			"  clinkctl position orders.yaml --redo-file in/2026-11-30.csv",
		Args: usageArgs(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error { return runPosition(a, cmd, opts, args) },
	}

	addRunFlags(cmd)
	cmd.Flags().VisitAll(func(f *pflag.Flag) { // they are documented under run
		f.Hidden = !slices.Contains([]string{"state", "json", config.VarFlag, ownsFlag}, f.Name)
	})

	addQuiet(cmd)
	cmd.Flags().StringVar(&opts.moveTo, "move-to", "", "Make the next run continue after this `position`: beginning, a run ID, a cursor value, a bookmark or, for files, now or a time. current accepts the rows that the job has reported as missed")
	cmd.Flags().StringArrayVar(&opts.tables, forTableFlag, nil, "With --move-to and --from-tables, move only the tables that match this `pattern`; repeat it for several")
	cmd.Flags().StringVar(&opts.records, "records", "", "The job's former `destination`, after you have changed it. With --move-to RUN, read that run's position there. Alone, carry its position, keys and part numbers over to the new path, which must have the same metadata_to")
	cmd.Flags().StringArrayVar(&opts.skip, "skip-file", nil, "Treat this source `file` as exported; repeat it for several")
	cmd.Flags().StringArrayVar(&opts.redo, "redo-file", nil, "Export this source `file` again and delete its earlier rows; repeat it for several")
	cmd.Flags().BoolVar(&opts.dropSlot, "drop-slot", false, "Retire a change data capture (CDC) job: remove its replication slot and publication from PostgreSQL")
	cmd.Flags().BoolVar(&opts.yes, "yes", false, "Change the position (default: dry run)")
	return cmd
}

func runPosition(a *app, cmd *cobra.Command, opts positionFlags, args []string) error {
	if len(args) > 0 && !config.IsJobFile(args[0]) {
		return showNamedPosition(a, cmd, opts, args[0])
	}

	o, err := a.parseRequest(cmd, args)
	if err != nil {
		return err
	}
	if opts.dropSlot {
		return dropSlot(a, cmd, opts, o)
	}

	p := o.job.Plan
	p.Amendment, err = opts.amendment(a, cmd, p)
	if err != nil {
		return err
	}
	if opts.records != "" {
		return continueFromRecords(a, cmd, opts, o, p)
	}
	return amendPosition(a, cmd, opts, o, p)
}

// amendPosition prints the position of p, or commits its confirmed amendment.
func amendPosition(a *app, cmd *cobra.Command, opts positionFlags, o request, p plan.Plan) error {
	report, err := a.engine(o.session.state).Position(context.Background(), p, o.again)
	if err != nil {
		return a.printFailure(cmd, failedResult(p.Name, err))
	}
	if p.Amendment == nil || !opts.yes {
		return printPosition(a, cmd, report)
	}

	if err := o.session.state.probe(outcome.Unavailable); err != nil {
		return err
	}
	a.repairs = true
	results := a.execute(cmd, o.session, func(ctx context.Context, e *pipeline.Engine) []outcome.Result { return e.Run(ctx, p, "", o.again) })

	// The line is deferred so that it follows the summary of the run.
	if outcome.WorstOf(results) == outcome.Done && !wantsJSON(cmd) && !a.quiet {
		defer fmt.Fprintf(a.streams.Out, "%s: the position is now%s", p.Name, amendedText(report, a.detailed()))
	}
	return a.printResults(cmd, results, nil)
}

func failedResult(job string, err error) outcome.Result {
	r := outcome.Result{Job: job}
	r.Failed(err)
	return r
}

// showNamedPosition prints the last position that the state knows. A journal has neither the secrets
// nor the templates that reaching the job's source and destinations would need.
func showNamedPosition(a *app, cmd *cobra.Command, opts positionFlags, name string) error {
	if opts.moveTo != "" || opts.records != "" || opts.dropSlot || len(opts.skip)+len(opts.redo)+len(opts.tables) > 0 {
		return config.UsageErrorf("changing a position needs the job file, or the flags that the job runs with, instead of its name")
	}

	groups, _, err := a.selectRuns(cmd, []string{name}, statusOptions())
	if err != nil {
		return err
	}

	runs, err := a.engine(groups[0].session.state).Store().RecentRuns(name)
	for _, r := range slices.Backward(runs) {
		b := r.Begun()
		hasCommittedPosition := b != nil && b.Position != nil && r.View.State.Decision == runstate.Commit
		if !hasCommittedPosition {
			continue
		}

		a.log.Info("this is the position that the state knows; pass the job file to ask the destinations")
		tables := position.TablePositions(cmp.Or(plan.HistoryOf(b), &plan.History{}).Tables, "")
		summary := &position.Summary{Text: b.Position.Describe(), Run: b.Export(), Tables: tables}
		if b.Position.Cursor != runstate.TableCursors {
			summary.Cursor = b.Position.Cursor
			summary.Value = b.Position.High
		}
		return printPosition(a, cmd, position.Report{Job: name, Position: summary})
	}
	return cmp.Or[error](err, config.UsageErrorf("job %q has no incremental run in %s; pass its job file or flags", name, groups[0].session.state.name))
}

// amendment returns the change that the flags ask for, or nil.
func (f positionFlags) amendment(a *app, cmd *cobra.Command, p plan.Plan) (_ *plan.Amendment, err error) {
	asked := slices.DeleteFunc([]string{"move-to", "skip-file", "redo-file"}, func(name string) bool { return !cmd.Flags().Changed(name) })
	hasEmptyTarget := f.moveTo == "" && slices.Contains(asked, "move-to")
	hasEmptyFile := slices.Contains(f.skip, "") || slices.Contains(f.redo, "")
	switch {
	case len(asked) > 1:
		return nil, config.UsageErrorf("--%s and --%s cannot be used together", asked[0], asked[1])
	case f.records != "" && f.moveTo == "" && len(asked) > 0:
		return nil, config.UsageErrorf("--records requires --move-to")
	case f.tables != nil && !slices.Contains(asked, "move-to"):
		return nil, config.UsageErrorf("--%s requires --move-to", forTableFlag)
	case len(asked) == 0 && f.yes && f.records == "":
		return nil, config.UsageErrorf("--yes requires --move-to, --records, --skip-file, --redo-file or --drop-slot")
	case len(asked) == 0:
		return nil, nil
	case hasEmptyTarget || hasEmptyFile:
		return nil, config.UsageErrorf("--%s is empty; check for an unset shell variable", asked[0])
	case f.moveTo == "" && !p.Source.Traits().Files:
		return nil, config.UsageErrorf("--%s needs a file source; use --move-to with a cursor value", asked[0])
	}
	if err := checkForTable(f.tables, p); err != nil {
		return nil, err
	}

	change := &plan.Amendment{MoveTo: f.moveTo, Tables: f.tables}
	change.Skip, err = a.sourceFiles(f.skip)
	if err != nil {
		return nil, err
	}
	change.Redo, err = a.sourceFiles(f.redo)
	return change, err
}

// sourceFiles resolves local paths as the listing of a source does.
func (a *app) sourceFiles(names []string) (resolved []string, err error) {
	for _, name := range names {
		if !strings.Contains(name, "://") {
			name, err = filepath.Abs(name)
			if err != nil {
				return nil, err
			}
			name, err = a.wiring.FS.Real(filepath.ToSlash(name))
			if err != nil {
				return nil, err
			}
		}
		if !slices.Contains(resolved, name) {
			resolved = append(resolved, name)
		}
	}
	return resolved, nil
}

// printPosition prints a position and the effect of a change to it.
func printPosition(a *app, cmd *cobra.Command, report position.Report) error {
	if wantsJSON(cmd) {
		return a.printJSON(report)
	}

	var text strings.Builder
	shown := cmp.Or(report.Amended, report.Position, &position.Summary{})
	if p := report.Position; p == nil {
		fmt.Fprintf(&text, "%s: no position\n", report.Job)
	} else {
		fmt.Fprintf(&text, "%s: %s, committed by run %s\n", report.Job, ui.EscapeLine(p.Text), p.Run)
	}
	if report.Log != nil {
		fmt.Fprintf(&text, "  %s\n", report.Log)
	}

	if report.Amended == nil {
		writeTablePositions(&text, shown.Tables)
	} else {
		text.WriteString("  would become" + amendedText(report, a.detailed()))
	}
	for _, t := range shown.Stale {
		fmt.Fprintf(&text, "  %s\n", ui.EscapeLine(t.Table+" is "+t.Status()))
	}
	for _, run := range report.Replaces {
		fmt.Fprintf(&text, "  would delete the output of run %s\n", run)
	}

	writeNames(&text, "would export", report.Exports)
	writeNames(&text, "partly exported", shown.Partial)
	writeNames(&text, "changed since their export", shown.Changed)
	writeNames(&text, "left for the next run", shown.Pending)
	err := ui.WriteAll(a.streams.Out, text.String())

	if report.Problem != "" {
		a.printError("the next run would fail: "+report.Problem, outcome.Result{Job: report.Job})
		a.next = report.Next
	}
	if n := len(report.Replaces); n > 0 {
		_, _ = fmt.Fprintf(a.err, "Dry run: would delete the output of %s, including any rows that the source files no longer have. "+
			"Use --yes to delete it and export the files again.\n", ui.Plural(int64(n), "run", "runs"))
	} else if report.Amended != nil {
		_, _ = fmt.Fprintln(a.err, "Dry run: the position was not changed. Use --yes to change it.")
	}
	return err
}

// writeNames appends a heading and the first few names. It appends nothing for an empty list.
func writeNames(text *strings.Builder, heading string, names []string) {
	const shown = 10
	if len(names) == 0 {
		return
	}

	fmt.Fprintf(text, "  %s (%d):\n", heading, len(names))
	for _, name := range names[:min(len(names), shown)] {
		fmt.Fprintf(text, "    %s\n", ui.EscapeLine(name))
	}
	if len(names) > shown {
		text.WriteString("    and more; --json lists them all\n")
	}
}
