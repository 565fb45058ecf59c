package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// resolveFlags holds the flags of resolve that are not settings.
type resolveFlags struct {
	as, reason, sink string
	all              bool
}

func newResolveCommand(a *app) *cobra.Command {
	var opts resolveFlags
	cmd := &cobra.Command{
		Use:   "resolve RUN {FILE | --all}",
		Short: "Manually mark an output file as published or lost",
		Long: "Finish a run that has stopped with exit code 4 because an output file is missing, another file has its name, or " +
			"it cannot be checked. You decide what happened: --as published if the file was delivered, for example because a " +
			"consumer has already taken it, or --as lost if its rows are gone. The run's journal records your decision, and " +
			"its manifest lists the lost files.\n\n" +
			"--as lost first discards any unpublished copy of the file, so that it cannot appear later. It never replaces a " +
			"table or deletes its missing keys. If the source is unchanged, `clinkctl resume --rebuild` can recreate " +
			"missing files instead.",
		Example: "  clinkctl resolve 20261130t013000z7f3a9c1e sub0-20261130t013000z7f3a9c1e-000002.csv --as lost --reason 'deleted by hand'",
		Args:    usageArgs(cobra.RangeArgs(1, 2)),
		RunE:    func(cmd *cobra.Command, args []string) error { return runResolve(a, cmd, opts, args) },
	}

	addFlags(cmd.Flags(), recoveryOptions()...)
	cmd.Flags().StringVar(&opts.as, "as", "", "Outcome to record: published or lost")
	cmd.Flags().StringVar(&opts.reason, "reason", "", "Reason to record in the journal and the manifest")
	cmd.Flags().StringVar(&opts.sink, "sink", "", "Destination of the file, if several have a file of that name")
	cmd.Flags().BoolVar(&opts.all, "all", false, "Publish the intact files and apply --as to all missing ones")
	addJSON(cmd)
	return cmd
}

func runResolve(a *app, cmd *cobra.Command, opts resolveFlags, args []string) error {
	hasFile := len(args) == 2
	if opts.all == hasFile {
		return config.UsageErrorf("give either a file name or --all")
	}
	verdict := runstate.Verdict(opts.as)
	if verdict != runstate.AsPublished && verdict != runstate.AsLost {
		return config.InvalidChoice(config.Option{Flag: "as"}, string(verdict), string(runstate.AsPublished), string(runstate.AsLost))
	}
	if opts.reason == "" {
		return config.UsageErrorf("--reason is required")
	}

	groups, _, err := a.selectRuns(cmd, args[:1], recoveryOptions())
	if err != nil {
		return err
	}
	if err := groups[0].session.state.probe(outcome.Incomplete); err != nil {
		return err
	}

	a.repairs = true
	results := a.execute(cmd, groups[0].session, func(ctx context.Context, e *pipeline.Engine) []outcome.Result {
		if opts.all {
			return []outcome.Result{e.ResolveAll(ctx, runstate.Token(args[0]), opts.sink, verdict, opts.reason)}
		}
		return []outcome.Result{e.Resolve(ctx, runstate.Token(args[0]), args[1], opts.sink, verdict, opts.reason)}
	})
	return a.printResults(cmd, results, nil)
}
