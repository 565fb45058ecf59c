package pipeline

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/command/cluster"
	"github.com/clinkctl/clinkctl/pipeline/command/doctor"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/export"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/records/attempts"
	"github.com/clinkctl/clinkctl/pipeline/records/findings"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// Run exports a plan under an idempotency key, which may be empty. The job's interrupted runs are
// finished first, if the plan still describes them. The last result is that of the requested export.
func (e *Engine) Run(ctx context.Context, spec plan.Plan, key string, again int) []outcome.Result {
	ctx = outcome.CountLoads(ctx, e.Progress)
	return e.Attempts().Run(attempts.Request{Plan: spec, Key: key, Again: again}, func() []outcome.Result { return e.Exporter().Run(ctx, spec, key, again) })
}

// LeftFor names the settings because of which a command has left an incomplete run, if one has.
func (e *Engine) LeftFor(s *runstate.State) []string {
	if left, _ := e.Store().Left(s); left != nil { // only a report depends on it
		return left.Differences
	}
	return nil
}

// Position reports the position of an incremental job, and what its plan's Amendment would change.
// Run commits that change.
func (e *Engine) Position(ctx context.Context, spec plan.Plan, again int) (position.Report, error) {
	exporter := e.Exporter()
	return process.Guarded(ctx, exporter.Env, spec, func(ctx context.Context) (position.Report, error) {
		return exporter.ReportPosition(ctx, spec, again)
	})
}

// Copies describes the tables of a change capture job that need a copy. It modifies nothing.
func (e *Engine) Copies(ctx context.Context, spec plan.Plan, again int) ([]plan.TableCopy, error) {
	exporter := e.Exporter()
	return process.Guarded(ctx, exporter.Env, spec, func(ctx context.Context) ([]plan.TableCopy, error) {
		report, err := exporter.InspectLog(ctx, spec, again)
		if err != nil {
			return nil, err
		}
		return report.Copies, report.Problem
	})
}

// Preview writes the first rows of a plan's only table to out, and returns the records that a run would reject.
func (e *Engine) Preview(ctx context.Context, spec plan.Plan, key string, rows int64, f format.Writer, out io.Writer) ([]source.Rejected, error) {
	begin := func(string, int) (io.Writer, error) { return out, nil }
	return e.Exporter().PreviewTables(ctx, spec, key, export.TablePreview{Rows: rows, Format: f, Begin: begin})
}

// InspectTables returns what a new run would export of each table of a plan with many, and the problems
// that would stop it. It modifies nothing. The tables' sources are closed.
func (e *Engine) InspectTables(ctx context.Context, spec plan.Plan, key string, again int) (export.Inspection, error) {
	exporter := e.Exporter()
	return process.Guarded(ctx, exporter.Env, spec, func(ctx context.Context) (export.Inspection, error) {
		req, missing, err := exporter.NewRequest(ctx, spec, key, again)
		if err = cmp.Or(err, missing); err != nil {
			return export.Inspection{}, err
		}
		defer source.Close(req.Source)
		return exporter.InspectTables(ctx, req)
	})
}

// ResolveSchema fills in a plan's undeclared columns, and says how they differ from the plan's tables and its
// previous export. It modifies nothing.
func (e *Engine) ResolveSchema(ctx context.Context, spec plan.Plan, src source.Source) (resolution schema.Resolution, _ error) {
	exporter := e.Exporter()
	err := process.GuardedOnce(ctx, exporter.Env, spec, func(ctx context.Context) (err error) {
		resolution, err = exporter.Schema.For(spec).Explain(ctx, spec, src)
		return err
	})
	return resolution, err
}

// OpenFindings returns the findings among the attempts that a query has returned, and its exports.
func (e *Engine) OpenFindings(q attempts.Query, found []attempts.Attempt) health.Open {
	open := e.Attempts().Open(q, found)
	for _, f := range findings.PostponedElsewhere(e.Exporter().Env, q.Plan, q.Exports) {
		if !slices.ContainsFunc(open.Findings, f.Repeats) {
			open.Findings = append(open.Findings, f)
		}
	}

	copies := findings.OfLatestCopies(q.Runs, q.Exports)
	open.Findings = append(open.Findings, copies.Findings...)
	open.Fails = open.Fails || copies.Fails
	return open
}

// AbandonJob aborts the incomplete runs of a job. If p is not nil, it spares those of other jobs with that name.
func (e *Engine) AbandonJob(ctx context.Context, job string, p *plan.Plan, why string) (results []outcome.Result) {
	runs, err := e.Store().Named([]string{job})
	if err != nil {
		return []outcome.Result{outcome.FailedResult(err)}
	}

	for _, r := range runs {
		if p == nil || p.MayHaveRun(r.Begun()) {
			results = append(results, e.Abandon(ctx, r.Run, why))
		}
	}
	return results
}

// Resume finishes the named jobs and runs, or all incomplete runs if names is empty. A run that a
// command has left is finished only if it is named.
func (e *Engine) Resume(ctx context.Context, names []string, opts run.ResumeOptions) []outcome.Result {
	ctx = outcome.CountLoads(ctx, e.Progress)
	return e.Attempts().Resumed(e.Operator().Resume(ctx, names, opts))
}

// Abandon aborts an undecided run, or takes back a decision that has changed no table. Any other run that
// turns out to have a commit record is finished instead.
// It also dismisses the failed attempt with that ID, or stops the submission if it has no run yet.
func (e *Engine) Abandon(ctx context.Context, id runstate.Token, why string) outcome.Result {
	job, err := e.Node().StopWaiting(id)
	if err != nil {
		return outcome.FailedResult(err)
	}
	if job != "" {
		e.Log.Info("stopped a submission that had no run", "job", job, "id", id)
		return outcome.Result{Job: job}
	}
	return e.Attempts().Abandon(id, func() outcome.Result { return e.Operator().Abandon(ctx, id, why) })
}

// Resolve records an operator's verdict on an artifact of a committed run and resumes the run.
func (e *Engine) Resolve(ctx context.Context, id runstate.Token, artifact, sink string, as runstate.Verdict, why string) outcome.Result {
	ctx = outcome.CountLoads(ctx, e.Progress)
	return e.Operator().Resolve(ctx, id, artifact, sink, as, why)
}

// ResolveAll is Resolve for every file that cannot be published, at one sink or, if sink is empty, at all.
func (e *Engine) ResolveAll(ctx context.Context, id runstate.Token, sink string, as runstate.Verdict, why string) outcome.Result {
	ctx = outcome.CountLoads(ctx, e.Progress)
	return e.Operator().ResolveAll(ctx, id, sink, as, why)
}

// Doctor checks everything that a run of the plan would need, and leaves nothing behind.
func (e *Engine) Doctor(ctx context.Context, spec plan.Plan, key string, again int, activity *history.Activity) ([]doctor.Examined, error) {
	examiner := &doctor.Examiner{Exporter: e.Exporter()}
	return process.Guarded(ctx, examiner.Env, spec, func(ctx context.Context) ([]doctor.Examined, error) {
		return examiner.Doctor(ctx, spec, key, again, activity)
	})
}

// Coordinate runs a submission and returns the name to pass to Node.SubmissionResults. A failed export
// is a result; after an error, Coordinate can be repeated. It needs an engine of its own.
func (e *Engine) Coordinate(ctx context.Context, c cluster.Coordination) (string, error) {
	ctx = outcome.CountLoads(ctx, e.Progress)
	return e.Node().Coordinate(ctx, c)
}
