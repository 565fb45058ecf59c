package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/verify"
	"github.com/clinkctl/clinkctl/pipeline/records/attempts"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
)

func newVerifyCommand(a *app) *cobra.Command {
	var opts verify.VerifyOptions
	var key string
	var jobFlags []string
	cmd := &cobra.Command{
		Use:   "verify JOB.yaml|JOB|DESTINATION",
		Short: "Check that exports are complete and unchanged",
		Long: "Compare a destination with the records that each run left there of what it wrote. Report files that are missing, " +
			"altered, duplicated or in no run's manifest, and gaps between commits. This changes nothing " +
			"and needs no state directory.\n\n" +
			"By default, verify checks that each file exists and has the right size, and that a table has the receipt (the " +
			"record) of each load. The exit code is 0 if everything matches, and 4 if something differs or a requested check " +
			"is impossible. It also reports the checks that it has skipped, and data that the job knows to be missing or " +
			"stale.\n\n" +
			"For a mirror, or a job that upserts by a cursor, --source compares whole tables with the live database, and " +
			"prints the command that repairs them. Describe that job as for run: with its file, its flags, or both.\n\n" +
			"To repair an export of files, restore the files, or repeat the export with `clinkctl run --overwrite`.",
		Example: "  clinkctl verify out/ --deep\n  clinkctl verify orders.yaml --key '{date-1}' --source",
		Args:    usageArgs(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			i := slices.IndexFunc(jobFlags, cmd.Flags().Changed)
			hasJobFlag := i >= 0 && a.shorthand == nil
			switch {
			case opts.Source && (hasJobFlag || len(args) == 0):
				return compareTables(a, cmd, args)
			case hasJobFlag:
				return config.UsageErrorf("--%s requires --source, and a mirror or a cursor upsert", jobFlags[i])
			case len(args) == 0:
				return usageArgs(cobra.ExactArgs(1))(cmd, args)
			}
			return runVerify(a, cmd, args[0], key, opts)
		},
	}

	addScopeFlags(cmd)
	addSince(cmd)
	cmd.Flags().StringVar(&key, "key", "", "Check only the exports of this idempotency key")
	cmd.Flags().BoolVar(&opts.Deep, "deep", false, "Read the files and check their digests and row counts")
	cmd.Flags().BoolVar(&opts.Source, "source", false, "Read the source again and compare its rows with the destination's; implies --deep")
	jobFlags = addJobDescription(cmd)
	return cmd
}

func runVerify(a *app, cmd *cobra.Command, arg, key string, opts verify.VerifyOptions) error {
	if key == "" && cmd.Flags().Changed("key") {
		return config.UsageErrorf("--key is empty; check for an unset shell variable, or omit --key")
	}
	scope, w, err := a.parseScope(cmd, arg, a.expandDates(key), true)
	if err != nil {
		return err
	}

	if opts.Source && scope.Plan != nil && scope.Plan.FollowsDatabase() {
		return compareTables(a, cmd, []string{arg})
	}
	if opts.Source && scope.Plan == nil && scope.Job != "" {
		if err := checkNamedJob(a.engine(w.state), scope.Job); err != nil {
			return err
		}
	}

	var v verify.Verification
	a.examine(w, func(ctx context.Context, e *pipeline.Engine, activity *history.Activity) {
		v, err = verify.Verify(ctx, e.Scanner(), scope, opts, activity)
	})
	if err != nil {
		return err
	}

	if scope.Job != "" {
		stored := a.openFindings(a.engine(w.state), attempts.Query{Job: scope.Job, Plan: scope.Plan}, nil)
		v.Open = v.Open.WithStored(stored, scope.Key)
	}
	return printVerification(a, cmd, v)
}

// verifyJSON is the output of verify --json.
type verifyJSON struct {
	Code    outcome.Code   `json:"code"`
	Verdict health.Verdict `json:"verdict"`
	verify.Verification
}

func printVerification(a *app, cmd *cobra.Command, v verify.Verification) error {
	printConclusion := a.concludeChecks(len(v.Problems))
	defer printConclusion()
	a.addFindings(v.Open)
	a.warnOfFindings(nil)

	if wantsJSON(cmd) {
		return a.printJSON(verifyJSON{a.code, a.verdict, v})
	}
	if a.quiet && a.verdict.State == health.OK {
		return nil
	}
	return ui.WriteAll(a.streams.Out, verificationText(v, a.detailed())+a.verdictText())
}

func verificationText(v verify.Verification, detailed bool) string {
	var text strings.Builder
	var rows [][]string
	for _, x := range v.Exports {
		result := "FAILED"
		if x.OK {
			result = "ok: " + strings.Join(x.Checked, ", ")
		}
		tables := ui.Plural(int64(x.Tables), "table", "tables")
		if x.FailedTables > 0 {
			result += fmt.Sprintf(" (%d of %s)", x.FailedTables, tables)
		} else if x.OK && x.Tables > 0 {
			result += " (" + tables + ")"
		}
		rows = append(rows, []string{string(x.Run), ui.FormatKey(x.Key, x.Again), fmt.Sprint(x.Rows), x.To, result})
	}

	ui.WriteTable(&text, []ui.Column{{Header: "RUN"}, {Header: "KEY"}, {Header: "ROWS", Right: true}, {Header: "TO"}, {Header: "RESULT"}}, rows)
	writeComparedTables(&text, v.Tables, detailed)
	writeNotes(&text, v.Notes, detailed)
	writeProblems(&text, v.Problems, detailed)
	return text.String()
}
