package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/runstate"
)

func (a *app) resolveCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "resolve RUN {FILE | --all}",
		Short: "Manually mark an output file as published or lost",
		Long: "Record the outcome of a file that is missing, in conflict or unverifiable, then finish the" +
			" run's commit. The override is noted in the manifest and the guarantee.\n\n" +
			"--as lost first discards the staged file, so that it cannot appear later. If the source " +
			"is unchanged, `clinkctl resume --rebuild` can recreate missing files instead.",
		Example: "  clinkctl resolve 20261130t013000z7f3a9c1e sub0-20261130t013000z7f3a9c1e-000002.csv --as lost --reason 'deleted by hand'",
		Args:    usageArgs(cobra.RangeArgs(1, 2)),
		RunE:    a.runResolve,
	}
	addFlags(cmd.Flags(), recoveryOptions()...)
	cmd.Flags().String("as", "", "Outcome to record: published or lost")
	cmd.Flags().String("reason", "", "Reason to record in the journal and the manifest")
	cmd.Flags().String("sink", "", "Destination of the file, if several have a file of that name")
	cmd.Flags().Bool("all", false, "Publish the intact files and apply --as to all missing ones")
	addJSON(cmd)
	return cmd
}

func (a *app) runResolve(cmd *cobra.Command, args []string) error {
	value := func(name string) string { return cmd.Flags().Lookup(name).Value.String() }
	all := value("all") == "true"
	if all == (len(args) == 2) {
		return config.UsageErrorf("give either a file name or --all")
	}
	verdict := runstate.Verdict(value("as"))
	if verdict != runstate.AsPublished && verdict != runstate.AsLost {
		return config.InvalidChoice(config.Option{Flag: "as"}, string(verdict), string(runstate.AsPublished), string(runstate.AsLost))
	}
	if value("reason") == "" {
		return config.UsageErrorf("--reason is required")
	}
	groups, _, err := a.selectRuns(cmd, args[:1], recoveryOptions())
	if err != nil {
		return err
	}
	if err := groups[0].session.state.probe(pipeline.Incomplete); err != nil {
		return err
	}
	results := a.execute(cmd, groups[0].session, func(ctx context.Context, e *pipeline.Engine) []pipeline.Result {
		if all {
			return []pipeline.Result{e.ResolveAll(ctx, runstate.Token(args[0]), value("sink"), verdict, value("reason"))}
		}
		return []pipeline.Result{e.Resolve(ctx, runstate.Token(args[0]), args[1], value("sink"), verdict, value("reason"))}
	})
	return a.printResults(cmd, results, nil)
}
