package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/status"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/cluster"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

const (
	detachFlag   = "detach"
	defaultLease = time.Minute
)

func (o request) submission(given *advice.Job) cluster.Submission {
	return cluster.Submission{Plan: o.job.Plan, Key: o.key, Again: o.again, Wait: plan.Duration(o.session.wait), Given: given}
}

// parseCluster reads the Temporal flags of a request and checks that workers could run it.
func parseCluster(a *app, cmd *cobra.Command, s *config.Settings, o request) (_ request, err error) {
	o.temporal, err = parseTemporal(a, s)
	if err != nil {
		return o, err
	}
	if o.temporal != nil {
		if cmd.Name() == "preview" { // preview always runs locally
			return o, nil
		}
		return o, a.engine(o.session.state).Node().CheckSubmission(o.submission(a.given))
	}

	for _, option := range append(temporalOptions(), config.Option{Flag: detachFlag}) {
		if cmd.Flags().Changed(option.Flag) {
			return o, config.UsageErrorf("--%s needs a server address; use --temporal host:port", option.Flag)
		}
	}
	return o, nil
}

// execution tells plan how a cluster would run the request. It is "" for a local run.
func (o request) execution() string {
	if o.temporal == nil {
		return ""
	}
	if why := o.job.Plan.Indivisible(); why != "" {
		return "one activity on one Temporal worker, because " + why
	}
	return "fans out across the Temporal workers"
}

// runOnTemporal is run with --temporal.
func runOnTemporal(a *app, cmd *cobra.Command, o request, detach bool) error {
	if err := o.session.state.probe(outcome.Unavailable); err != nil {
		return err
	}
	scheduler, err := dialTemporal(a, *o.temporal)
	if err != nil {
		return cause.NoWorkflow.Mark(err)
	}
	defer scheduler.Close()

	e := a.engine(o.session.state)
	start := a.wiring.Now()
	id, err := e.Node().WorkflowID(o.submission(a.given))
	if err != nil {
		return err
	}

	ctx, stop := signalContext()
	defer stop()
	stopTimer := onDeadline(o.session.deadline, a.wiring.Now, stop)
	defer stopTimer()

	submit := func() (wiring.Workflow, error) {
		w, err := scheduler.Start(ctx, id, func() (wiring.Export, error) { return submitExport(a, e, o) })
		if err == nil && !w.Attached {
			if err := e.Node().NoteSubmitted(o.job.Plan.Name, cluster.Waiting{Workflow: w.Workflow, Key: o.key}); err != nil {
				message.Warnf("not_recorded", "cannot record this submission for status").Log(a.log, "error", err)
			}
		}
		return w, err
	}
	w, err := submit()
	if err != nil {
		return cause.NoWorkflow.Mark(err)
	}
	if detach {
		return printDetached(a, cmd, o, w)
	}

	a.openEvents(o.session.events)
	results := awaitWorkflow(ctx, a, e, o, scheduler, w)

	// A workflow that another client started has that client's settings and may have seen an older source.
	for w.Attached && results[len(results)-1].Code == outcome.Done {
		if o.key == "" && o.job.Plan.Incremental == nil { // a second request could export the rows again
			results[len(results)-1].Failed(outcome.Failf(outcome.NeedsIntervention, nil,
				"finished an export that began before this command, and did not read the source again; "+
					"if it has new data, run the command again. Use --key to make retries unambiguous").Because(cause.UnreadSource))
			break
		}
		w, err = submit()
		if err != nil {
			results = append(results, unfinished(e, o, err))
			break
		}
		results = mergeResults(results, awaitWorkflow(ctx, a, e, o, scheduler, w))
	}

	a.events.Results(a.wiring.Now(), results)
	a.conclude(o.session, results, a.wiring.Now().Sub(start))
	a.exported = slices.ContainsFunc(results, func(r outcome.Result) bool { return r.Outcome == runstate.Done })
	return a.printResults(cmd, results, nil)
}

// awaitWorkflow shows a workflow's progress and returns its results, of which the last is the export's own.
func awaitWorkflow(ctx context.Context, a *app, e *pipeline.Engine, o request, scheduler wiring.Scheduler, w wiring.Workflow) (results []outcome.Result) {
	a.log.Info(workflowAction(w), "workflow", w.ID)
	var onRecord func(*runstate.State, runstate.Record) // if nil, the journals are not read
	if a.events != nil {
		onRecord = a.events.Record
	}
	unfollow := status.Follow(e, w.Submission, ui.StartProgress(e, a.err, o.session.progress, nil), onRecord)

	name, err := scheduler.Wait(ctx, w)
	if err == nil {
		results, err = e.Node().SubmissionResults(w.Submission, name)
	} else if ctx.Err() != nil {
		err = fmt.Errorf("stopped by a signal or --timeout; the workflow continues on Temporal. If the command was wrong, stop it with `%s`",
			e.Command("abandon %s", o.job.Plan.Name))
	}
	if err != nil {
		r := unfinished(e, o, err)
		r.Reason = unfinishedReason(e, r.Job, w, err, ctx.Err() != nil)
		results = []outcome.Result{r}
	}

	if errors.Is(err, cluster.ErrDeclined) {
		if err := e.Node().RecordDeclined(w.Submission, o.submission(a.given)); err != nil {
			message.Warnf("not_recorded", "cannot record this attempt for status").Log(a.log, "error", err)
		}
	}

	unfollow(results[len(results)-1])
	return results
}

func unfinished(e *pipeline.Engine, o request, err error) outcome.Result {
	return outcome.Result{Job: o.job.Plan.Name, Key: o.key, Code: outcome.Incomplete, Next: e.Command("status"), Reason: string(cause.NoWorkflow),
		Error: fmt.Sprintf("%v\nRepeat the command to continue. If Temporal is gone for good, use `%s`", err, e.Command("resume"))}
}

// unfinishedReason says for an alert why a client has no result. Unlike err, it quotes no server.
func unfinishedReason(e *pipeline.Engine, job string, w wiring.Workflow, err error, stopped bool) string {
	isOwn := func(s cluster.Waiting) bool { return s.Submission == w.Submission }
	switch {
	case errors.Is(err, cluster.ErrDeclined):
		return string(cause.NoWorker)
	case !stopped:
		return string(cause.NoResult)
	case slices.ContainsFunc(e.Node().WaitingSubmissions(job), isOwn):
		return string(cause.StoppedUnstarted)
	}
	return string(cause.StoppedWaiting)
}

// mergeResults appends the results of a repeated request. If that found nothing left to do, only its
// warnings and error are added to the earlier result.
func mergeResults(earlier, later []outcome.Result) []outcome.Result {
	first, second := earlier[len(earlier)-1], later[len(later)-1]
	isSameExport := second.Already && second.Run == first.Run
	if !second.UpToDate && !isSameExport {
		return append(earlier, later...)
	}

	first.Code = second.Code
	first.Error = second.Error
	first.Next = second.Next
	for _, warning := range second.Warnings {
		if !slices.ContainsFunc(first.Warnings, warning.Repeats) {
			first.Warn(warning)
		}
	}
	return slices.Concat(earlier[:len(earlier)-1], later[:len(later)-1], []outcome.Result{first})
}

func workflowAction(w wiring.Workflow) string {
	if w.Attached {
		return "attached to workflow"
	}
	return "started workflow"
}

func submitExport(a *app, e *pipeline.Engine, o request) (export wiring.Export, err error) {
	at, err := a.states().place(o.job.State, o.job.Plan.Sinks)
	if err != nil {
		return export, err
	}
	export.State, err = json.Marshal(plan.Location{To: at.To, Reach: at.Reach, Shape: at.Shape})
	if err != nil {
		return export, err
	}

	export.Lease = cmp.Or(o.job.Lease, defaultLease)
	export.Submission, err = e.Node().Submit(o.submission(a.given))
	return export, err
}

func printDetached(a *app, cmd *cobra.Command, o request, w wiring.Workflow) error {
	if wantsJSON(cmd) {
		return a.printJSON(struct {
			report
			Workflow wiring.Workflow `json:"workflow"`
		}{report{Results: []outcome.Result{}, Verdict: a.verdict}, w})
	}
	if a.quiet {
		return nil
	}
	name := displayName(outcome.Result{Job: o.job.Plan.Name, Key: o.key})
	return ui.WriteAll(a.streams.Out, fmt.Sprintf("%s: %s %s\n  follow it with: %s\n", name, workflowAction(w), w.ID,
		o.session.state.command("status --watch")))
}
