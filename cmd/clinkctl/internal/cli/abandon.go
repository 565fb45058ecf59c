package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/runstate"
)

func (a *app) abandonCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "abandon RUN",
		Short: "Abort an uncommitted run, or quarantine a damaged one",
		Long: "Abort a run that has not started to commit. Its staged files are deleted and its " +
			"idempotency key can be used again.\n\n" +
			"With --damaged, quarantine a run whose journal is unreadable or older than its " +
			"destination. Files it has published are listed and left in place.\n\n" +
			"With --from-sink, delete the staged files of a run whose state is lost. Make sure the run " +
			"has stopped; clinkctl cannot check this. If it had started to commit and had no key, " +
			"--reason is required and its published files stay.",
		Example: "  clinkctl abandon 20261130t013000z7f3a9c1e\n" +
			"  clinkctl abandon --damaged 20261130t013000z7f3a9c1e --reason 'disk error'",
		Args: usageArgs(cobra.ExactArgs(1)),
		RunE: a.runAbandon,
	}
	addFlags(cmd.Flags(), recoveryOptions()...)
	cmd.Flags().Bool("damaged", false, "Quarantine a run whose journal is damaged or out of date")
	cmd.Flags().String("reason", "", "Reason to record in the journal")
	addFromSink(cmd, "Clean up a run with lost state at this destination (path, URL or job file)")
	addJSON(cmd)
	return cmd
}

func (a *app) runAbandon(cmd *cobra.Command, args []string) error {
	if places, w, err := a.fromSink(cmd); err != nil || len(places) > 0 {
		if err != nil {
			return err
		}
		return a.abandonOrphan(cmd, places, w, args[0])
	}
	damaged, err := cmd.Flags().GetBool("damaged")
	if err != nil {
		return err
	}
	why, err := cmd.Flags().GetString("reason")
	if err != nil {
		return err
	}
	if damaged && why == "" {
		return config.UsageErrorf("--damaged requires --reason")
	}
	if why == "" {
		why = "abandoned manually"
	}
	groups, _, err := a.selectRuns(cmd, args, recoveryOptions())
	if err != nil {
		return err
	}
	if err := groups[0].session.state.probe(pipeline.Incomplete); err != nil {
		return err
	}
	var aside *pipeline.Aside
	results := a.execute(cmd, groups[0].session, func(ctx context.Context, e *pipeline.Engine) []pipeline.Result {
		run := runstate.Token(args[0])
		if !damaged {
			return []pipeline.Result{e.Abandon(ctx, run, why)}
		}
		var r pipeline.Result
		r, aside = e.AbandonDamaged(ctx, run, why)
		return []pipeline.Result{r}
	})
	return a.printResults(cmd, results, aside)
}
