package cli

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/runstate"
)

// abandonFlags holds the flags of abandon that are not settings.
type abandonFlags struct {
	damaged bool
	reason  string
}

func newAbandonCommand(a *app) *cobra.Command {
	var opts abandonFlags
	cmd := &cobra.Command{
		Use:   "abandon JOB.yaml|JOB|RUN...",
		Short: "Abort an uncommitted run, or quarantine a damaged one",
		Long: "Discard an interrupted run that has not started to commit, or every such run of a job. The files that the run " +
			"has staged (written, but not yet published) are deleted, and its key can be used again. A run that has started " +
			"to commit is taken back if it writes only to PostgreSQL or MySQL tables, and has changed none of them.\n\n" +
			"Some warnings report missing or stale data on every run, and suggest abandon with an ID. That command deletes " +
			"nothing: it records that you accept the problem, which is then no longer reported. The ID of a failed attempt " +
			"works in the same way.\n\n" +
			"With --damaged, set aside (quarantine) a run whose journal cannot be read, or is older than the destination, as " +
			"after a restore of the state directory. Files that the run has published are listed and left in place.\n\n" +
			"With --from-sink, delete the staged files of a run whose state directory is lost. Make sure the run has stopped; " +
			"clinkctl cannot check this. If the run had started to commit and had no key, --reason is required and its " +
			"published files stay.",
		Example: "  clinkctl abandon invoices\n  clinkctl abandon 20261130t013000z7f3a9c1e\n" +
			"  clinkctl abandon --damaged 20261130t013000z7f3a9c1e --reason 'disk error'",
		Args: usageArgs(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error { return runAbandon(a, cmd, opts, args) },
	}

	addFlags(cmd.Flags(), recoveryOptions()...)
	cmd.Flags().BoolVar(&opts.damaged, "damaged", false, "Quarantine a run whose journal is damaged or out of date")
	cmd.Flags().StringVar(&opts.reason, "reason", "", "Reason to record in the journal")
	addFromSink(cmd, "After losing the state directory, delete the run's unpublished files at this destination (path, URL or job file)")
	addJSON(cmd)
	return cmd
}

func runAbandon(a *app, cmd *cobra.Command, opts abandonFlags, args []string) error {
	if len(args) > 1 && (opts.damaged || cmd.Flags().Changed("from-sink")) {
		return config.UsageErrorf("--damaged and --from-sink take one run at a time")
	}

	places, w, err := fromSink(a, cmd)
	if err != nil {
		return err
	}
	if len(places) > 0 {
		return abandonOrphan(a, cmd, places, w, args[0], opts.reason)
	}

	if opts.damaged && opts.reason == "" {
		return config.UsageErrorf("--damaged requires --reason")
	}
	why := cmp.Or(opts.reason, "abandoned manually")
	groups, _, err := a.selectRuns(cmd, args, recoveryOptions())
	if err != nil {
		return err
	}

	var results []outcome.Result
	var aside *runstore.Aside
	a.repairs = true
	for _, g := range groups {
		if err := g.session.state.probe(outcome.Incomplete); err != nil {
			return err
		}

		results = append(results, a.execute(cmd, g.session, func(ctx context.Context, e *pipeline.Engine) []outcome.Result {
			if !opts.damaged {
				return abandonGroup(ctx, e, g, why)
			}
			var r outcome.Result
			r, aside = e.Operator().AbandonDamaged(ctx, runstate.Token(args[0]), why)
			return []outcome.Result{r}
		})...)
	}

	if len(results) == 0 {
		a.log.Info("nothing to abandon; to accept a failed attempt or a finding, give its ID")
	}
	return a.printResults(cmd, results, aside)
}

// abandonGroup abandons what a group's IDs stand for, and the incomplete runs of its jobs.
func abandonGroup(ctx context.Context, e *pipeline.Engine, g runGroup, why string) (results []outcome.Result) {
	for _, name := range g.names {
		if id, err := runstate.ParseToken(name); err == nil {
			results = append(results, e.Abandon(ctx, id, why))
		} else {
			results = append(results, e.AbandonJob(ctx, name, g.planOf(name), why)...)
		}
	}
	return results
}
