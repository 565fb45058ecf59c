package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/telemetry"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/verify"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/attempts"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
)

// addJobDescription lets verify describe a job as run does. It returns the names of the added flags.
func addJobDescription(cmd *cobra.Command) (added []string) {
	run := &cobra.Command{}
	addFlags(run.Flags(), runOptions()...)
	addOwns(run)
	run.Flags().VisitAll(func(f *pflag.Flag) {
		if cmd.Flags().Lookup(f.Name) == nil {
			f.Hidden = f.Name != "wait" && f.Name != "metrics-file" // they are documented under run
			cmd.Flags().AddFlag(f)
			added = append(added, f.Name)
		}
	})
	return added
}

// compareTables is verify --source for a mirror or a cursor upsert.
func compareTables(a *app, cmd *cobra.Command, args []string) error {
	if cmd.Flags().Changed("since") {
		return config.UsageErrorf("whole tables are compared with the source; remove --since")
	}
	o, err := a.parseRequest(cmd, args)
	if err != nil {
		return err
	}

	var v verify.Verification
	w := o.session
	a.examine(w, func(ctx context.Context, e *pipeline.Engine, activity *history.Activity) {
		if !w.deadline.IsZero() {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, w.deadline.Sub(a.wiring.Now()))
			defer cancel()
		}
		e.Wait = w.wait
		v, err = verify.CompareTables(ctx, e.Exporter(), o.job.Plan, o.again, activity)
	})

	code := exitCode(err)
	if err == nil {
		stored := a.openFindings(a.engine(w.state), attempts.Query{Job: o.job.Plan.Name, Plan: w.plan, Running: true}, nil)
		v.Open = v.Open.WithStored(stored, "")
		err = printVerification(a, cmd, v)
		code = a.code
		a.next = v.Next
	} else {
		v.Tables = nil
		a.verdict = withResults(a.verdict, []outcome.Result{failedCommand(a.jobName, err)})
	}

	if w.metrics != "" {
		telemetry.WriteVerifyMetrics(a.engine(w.state), w.metrics, o.job.Plan.Name, code, a.verdict, v.Tables)
	}
	return err
}

// checkNamedJob refuses to compare a job by its name, since a journal lacks its credentials.
func checkNamedJob(e *pipeline.Engine, name string) error {
	runs, _ := e.Store().RecentRuns(name) // verifying reports the error
	if len(runs) == 0 || runs[len(runs)-1].Begun() == nil {
		return nil
	}
	p, _ := plan.Decode(runs[len(runs)-1].Begun().Plan) // FollowsDatabase is false for an unreadable plan
	if !p.FollowsDatabase() {
		return nil
	}

	failure := &outcome.Failure{Code: outcome.NeedsIntervention,
		Err: errors.New("comparing the tables with their source needs the job file, or the flags that the job runs with, instead of its name")}
	if p.Given != nil {
		failure.Next = e.Command("verify --source %s", p.Given.Without(ownsFlag).Words()).In(p.Given.Dir)
	}
	return failure
}

// writeComparisons appends a table with a row for each compared table.
func writeComparisons(text *strings.Builder, tables []verify.ComparedTable) {
	columns := []ui.Column{{Header: "TABLE"}}
	for _, header := range []string{"EQUAL", "MISSING", "EXTRA", "ALTERED", "SET ASIDE"} {
		columns = append(columns, ui.Column{Header: header, Right: true})
	}

	var rows [][]string
	for _, t := range tables {
		row := []string{t.Table}
		for _, n := range []int64{t.Equal, t.Missing.Rows, t.Extra.Rows, t.Altered.Rows, t.SetAside} {
			row = append(row, fmt.Sprint(n))
		}
		result := "FAILED"
		if t.Skipped != "" {
			result = "skipped: " + t.Skipped
		} else if t.OK {
			result = "ok"
		}
		rows = append(rows, append(row, t.To, result))
	}
	ui.WriteTable(text, append(columns, ui.Column{Header: "TO"}, ui.Column{Header: "RESULT"}), rows)
}
