package pipeline

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/command/doctor"
	"github.com/clinkctl/clinkctl/pipeline/command/gc"
	"github.com/clinkctl/clinkctl/pipeline/command/load"
	"github.com/clinkctl/clinkctl/pipeline/command/retention"
	"github.com/clinkctl/clinkctl/pipeline/command/verify"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/attempts"
	"github.com/clinkctl/clinkctl/pipeline/records/findings"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Run exports a plan under an idempotency key, which may be empty. The job's interrupted runs are
// finished first, if the plan still describes them. The last result is that of the requested export.
func (e *Engine) Run(ctx context.Context, spec plan.Plan, key string, again int) []Result {
	ctx = outcome.CountLoads(ctx, e.Progress)
	return e.attempts().Run(attempts.Request{Plan: spec, Key: key, Again: again}, func() []Result { return e.parts().Run(ctx, spec, key, again) })
}

// WithSourceKey gives a primary key to each upsert that has none of its own, as Run does: that of the
// source table, or else that of the destination table.
func (e *Engine) WithSourceKey(ctx context.Context, p plan.Plan) (plan.Plan, error) {
	return request.WithUpsertKeys(ctx, e.parts().Env, p)
}

// Standing returns the run that Run would resume or find committed, or nil. It modifies nothing.
func (e *Engine) Standing(ctx context.Context, p plan.Plan, key string, again int, found *source.Fingerprint) (*Standing, error) {
	return e.parts().Standing(ctx, p, key, again, found)
}

// Interrupted returns what Run would do with each incomplete run that concerns it. It modifies nothing.
func (e *Engine) Interrupted(ctx context.Context, p plan.Plan, key string, again int, found *source.Fingerprint) ([]InterruptedRun, error) {
	return e.parts().Interrupted(ctx, p, key, again, found)
}

// LeftFor names the settings because of which a command has left an incomplete run, if one has.
func (e *Engine) LeftFor(s *runstate.State) []string {
	if left, _ := e.parts().Store.Left(s); left != nil { // only a report depends on it
		return left.Differences
	}
	return nil
}

// CheckSets fails if the target of `layout: dir` exists and is not the requested export's own.
func (e *Engine) CheckSets(ctx context.Context, p plan.Plan, key string, again int, found *source.Fingerprint) error {
	return e.parts().CheckSets(ctx, p, key, again, found)
}

// Position reports the position of an incremental job, and what its plan's Amendment would change.
// Run commits that change.
func (e *Engine) Position(ctx context.Context, spec plan.Plan, again int) (PositionReport, error) {
	exporter := e.parts()
	return process.Guarded(ctx, exporter.Env, spec, func(ctx context.Context) (PositionReport, error) {
		return exporter.ReportPosition(ctx, spec, again)
	})
}

// Copies describes the tables of a change capture job that need a copy. It modifies nothing.
func (e *Engine) Copies(ctx context.Context, spec plan.Plan, again int) ([]plan.TableCopy, error) {
	exporter := e.parts()
	return process.Guarded(ctx, exporter.Env, spec, func(ctx context.Context) ([]plan.TableCopy, error) {
		report, err := exporter.InspectLog(ctx, spec, again)
		if err != nil {
			return nil, err
		}
		return report.Copies, report.Problem
	})
}

// CarryOver makes a job continue the keys and part numbers that it has under a former path of the same
// metadata_to. Unless confirmed is set, it modifies nothing. It returns nil if former is no such path.
func (e *Engine) CarryOver(ctx context.Context, spec plan.Plan, again int, former string, confirmed bool) (*Carried, error) {
	return e.parts().CarryOver(ctx, spec, again, former, confirmed)
}

// DropLog removes a change capture job's slot from its source if confirmed is set, and describes what that removes.
func (e *Engine) DropLog(ctx context.Context, spec plan.Plan, again int, confirmed bool) ([]string, error) {
	return e.parts().DropLog(ctx, spec, again, confirmed)
}

// Preview writes the first rows of a plan's output to out, and returns the records that a run would reject.
func (e *Engine) Preview(ctx context.Context, spec plan.Plan, key string, rows int64, f format.Writer, out io.Writer) ([]source.Rejected, error) {
	return e.PreviewTables(ctx, spec, key, TablePreview{Rows: rows, Format: f, Begin: func(string, int) (io.Writer, error) { return out, nil }})
}

// InspectTables returns what a new run would export of each table of a plan with many, and the problems
// that would stop it. It modifies nothing. The tables' sources are closed.
func (e *Engine) InspectTables(ctx context.Context, spec plan.Plan, key string, again int) (Inspection, error) {
	exporter := e.parts()
	return process.Guarded(ctx, exporter.Env, spec, func(ctx context.Context) (Inspection, error) {
		req, missing, err := exporter.NewRequest(ctx, spec, key, again)
		if err = cmp.Or(err, missing); err != nil {
			return Inspection{}, err
		}
		defer source.Close(req.Source)
		return exporter.InspectTables(ctx, req)
	})
}

// PreviewTables is Preview for a plan with many tables.
func (e *Engine) PreviewTables(ctx context.Context, spec plan.Plan, key string, v TablePreview) ([]source.Rejected, error) {
	return e.parts().PreviewTables(ctx, spec, key, v)
}

// ListTables returns the tables and views that the patterns of a plan match, with estimates of their rows.
func (e *Engine) ListTables(ctx context.Context, spec plan.Plan) ([]ListedTable, error) {
	return e.parts().ListTables(ctx, spec)
}

// GuessTables is GuessColumns for a plan with many tables.
func (e *Engine) GuessTables(ctx context.Context, spec plan.Plan, key string) ([]GuessedTable, error) {
	return e.parts().GuessTables(ctx, spec, key)
}

// Inferred fills in undeclared columns and returns the plan with a source opened for them.
func (e *Engine) Inferred(ctx context.Context, spec plan.Plan, src source.Source) (plan.Plan, source.Source, error) {
	return e.parts().Schema.Resolve(ctx, spec, src)
}

// ResolveSchema is like Inferred, and also says how the columns differ from the plan's tables and its
// previous export. It modifies nothing.
func (e *Engine) ResolveSchema(ctx context.Context, spec plan.Plan, src source.Source) (resolution SchemaResolution, _ error) {
	exporter := e.parts()
	err := process.GuardedOnce(ctx, exporter.Env, spec, func(ctx context.Context) (err error) {
		resolution, err = exporter.Schema.For(spec).Explain(ctx, spec, src)
		return err
	})
	return resolution, err
}

// GuessColumns returns column declarations for a source. Columns without values have Kind 0.
func (e *Engine) GuessColumns(ctx context.Context, spec plan.Plan, src source.Source) ([]columnar.Column, error) {
	return e.parts().Schema.GuessColumns(ctx, spec, src)
}

// Guarantee returns the delivery guarantee of a plan, or fails if the job requires a stronger one.
func (e *Engine) Guarantee(p plan.Plan, key string) (string, error) {
	return e.parts().Sinks.Guarantee(p, key)
}

// Warnings describes the columns of a plan that common readers of its output formats reject.
func (e *Engine) Warnings(p plan.Plan) []string {
	return e.parts().Sinks.Warnings(p)
}

// UseCredentials makes later calls use a plan's passwords and connection options for its tables and topics.
func (e *Engine) UseCredentials(p plan.Plan) { e.parts().Sinks.UseCredentials(p) }

// Transactions lists the prepared transactions at a destination. It modifies nothing.
func (e *Engine) Transactions(ctx context.Context, at stage.Place) ([]stage.Transaction, error) {
	return e.parts().Sinks.Transactions(ctx, at)
}

// Jobs lists the jobs in the state directory.
func (e *Engine) Jobs() ([]string, error) { return e.parts().Store.Jobs() }

// Runs lists all of a job's runs, oldest first.
func (e *Engine) Runs(job string) ([]Entry, error) { return e.parts().Store.Runs(job) }

// RecentRuns returns the runs that determine a job's health, at a cost independent of its history.
func (e *Engine) RecentRuns(job string) ([]Entry, error) { return e.parts().Store.RecentRuns(job) }

// RunSummaries returns RecentRuns and the runs from an ID on, which may be "". Ended ones may lack
// their records, manifests and lists of exported files.
func (e *Engine) RunSummaries(job string, since runstate.Token) ([]Entry, error) {
	return e.parts().Store.Summaries(job, since)
}

// LatestRunSummaries returns RunSummaries that include a job's last n finished exports.
func (e *Engine) LatestRunSummaries(job string, n int) ([]Entry, error) {
	return e.parts().Store.LatestSummaries(job, n)
}

// LatestExports returns at least the last n exports of a job's History.
func (e *Engine) LatestExports(ctx context.Context, p plan.Plan, n int) ([]PastExport, error) {
	return e.parts().LatestExports(ctx, &p, n)
}

// Attempts returns a job's unresolved failures, and the newest export that a retry found committed elsewhere.
func (e *Engine) Attempts(q AttemptQuery) ([]Attempt, error) { return e.attempts().Read(q) }

// OpenFindings returns the findings among the attempts that a query has returned, and its exports.
func (e *Engine) OpenFindings(q AttemptQuery, found []Attempt) health.Open {
	open := e.attempts().Open(q, found)
	for _, f := range findings.PostponedElsewhere(e.parts().Env, q.Plan, q.Exports) {
		if !slices.ContainsFunc(open.Findings, f.Repeats) {
			open.Findings = append(open.Findings, f)
		}
	}

	copies := findings.OfLatestCopies(q.Runs, q.Exports)
	open.Findings = append(open.Findings, copies.Findings...)
	open.Fails = open.Fails || copies.Fails
	return open
}

// AnnounceKeys records that this process is about to export keys, so that those it never reaches become a
// finding. p is the plan for key, which is any of them. command exports the remaining keys, for which it may
// have --keys={keys}. Call done after the last key.
func (e *Engine) AnnounceKeys(p plan.Plan, key string, again int, keys []string, command string) (done func()) {
	return e.attempts().Announce(attempts.Request{Plan: p, Key: key, Again: again}, keys, command)
}

// FinishCommand returns the shell command that finishes the export of an interrupted run.
func (e *Engine) FinishCommand(s *runstate.State) string { return e.parts().Runner.FinishCommand(s) }

// AbandonJob aborts the incomplete runs of a job. If p is not nil, it spares those of other jobs with that name.
func (e *Engine) AbandonJob(ctx context.Context, job string, p *plan.Plan, why string) (results []Result) {
	runs, err := e.parts().Store.Named([]string{job})
	if err != nil {
		return []Result{outcome.FailedResult(err)}
	}

	for _, r := range runs {
		if p == nil || p.MayHaveRun(r.Begun()) {
			results = append(results, e.Abandon(ctx, r.Run, why))
		}
	}
	return results
}

// RecordFailure records a command that has failed before it had a plan, if the state knows its job.
func (e *Engine) RecordFailure(u Unplanned) error { return e.attempts().RecordUnplanned(u) }

// Find returns the run with the given ID.
func (e *Engine) Find(id runstate.Token) (Entry, error) { return e.parts().Store.Find(id) }

// Resume finishes the named jobs and runs, or all incomplete runs if names is empty. A run that a
// command has left is finished only if it is named.
func (e *Engine) Resume(ctx context.Context, names []string, opts ResumeOptions) []Result {
	ctx = outcome.CountLoads(ctx, e.Progress)
	return e.attempts().Resumed(e.operator().Resume(ctx, names, opts))
}

// Abandon aborts an undecided run, or takes back a decision that has changed no table. Any other run that
// turns out to have a commit record is finished instead.
// It also dismisses the failed attempt with that ID, or stops the submission if it has no run yet.
func (e *Engine) Abandon(ctx context.Context, id runstate.Token, why string) Result {
	job, err := e.node().StopWaiting(id)
	if err != nil {
		return outcome.FailedResult(err)
	}
	if job != "" {
		e.Log.Info("stopped a submission that had no run", "job", job, "id", id)
		return Result{Job: job}
	}
	return e.attempts().Abandon(id, func() Result { return e.operator().Abandon(ctx, id, why) })
}

// AbandonDamaged quarantines a run whose journal is unusable or whose destination is gone.
func (e *Engine) AbandonDamaged(ctx context.Context, id runstate.Token, why string) (Result, *Aside) {
	return e.operator().AbandonDamaged(ctx, id, why)
}

// Resolve records an operator's verdict on an artifact of a committed run and resumes the run.
func (e *Engine) Resolve(ctx context.Context, id runstate.Token, artifact, sink string, as runstate.Verdict, why string) Result {
	ctx = outcome.CountLoads(ctx, e.Progress)
	return e.operator().Resolve(ctx, id, artifact, sink, as, why)
}

// ResolveAll is Resolve for every file that cannot be published, at one sink or, if sink is empty, at all.
func (e *Engine) ResolveAll(ctx context.Context, id runstate.Token, sink string, as runstate.Verdict, why string) Result {
	ctx = outcome.CountLoads(ctx, e.Progress)
	return e.operator().ResolveAll(ctx, id, sink, as, why)
}

// FromSink lists the staged data of runs that are not in this state directory.
func (e *Engine) FromSink(ctx context.Context, places []stage.Place) ([]FoundRun, error) {
	return e.operator().FromSink(ctx, places)
}

// AbandonFromSink deletes and returns the staged data of a run whose state is lost.
func (e *Engine) AbandonFromSink(ctx context.Context, lost LostRun) ([]FoundRun, error) {
	return e.operator().AbandonFromSink(ctx, lost)
}

// Forget returns a job's exports, newest first, and if do is set deletes those that keep does not
// select. If spec is nil, the destinations come from the job's runs.
func (e *Engine) Forget(ctx context.Context, job string, spec *plan.Plan, keep Retention, do bool) ([]Export, error) {
	return retention.Forget(ctx, e.parts().Scanner, job, spec, keep, do)
}

// Load hands the new exports of a job or destination to a loader's command. e.FS may be nil.
func (e *Engine) Load(ctx context.Context, scope Scope, opts LoadOptions) (LoadReport, error) {
	return load.Load(ctx, e.parts().Scanner, scope, opts)
}

// Loaders describes a job's loaders. If spec is nil, the destinations come from the job's latest run.
func (e *Engine) Loaders(ctx context.Context, job string, spec *plan.Plan) []LoaderStatus {
	return load.Statuses(ctx, e.parts().Scanner, job, spec)
}

// Verify compares destinations with their manifests and commit records. e.FS may be nil.
func (e *Engine) Verify(ctx context.Context, scope Scope, opts VerifyOptions, activity *Activity) (Verification, error) {
	return verify.Verify(ctx, e.parts().Scanner, scope, opts, activity)
}

// CompareTables compares the tables of a plan for which FollowsDatabase holds with their source.
func (e *Engine) CompareTables(ctx context.Context, spec plan.Plan, again int, activity *Activity) (Verification, error) {
	return verify.CompareTables(ctx, e.parts(), spec, again, activity)
}

// History returns the exports of a job or destination, oldest first, according to the destinations.
func (e *Engine) History(ctx context.Context, scope Scope, activity *Activity) ([]PastExport, error) {
	return e.parts().Exports(ctx, scope, activity)
}

// GC lists what runs have left behind, and can remove what none needs again.
func (e *Engine) GC(ctx context.Context, scope Scope, opts GCOptions, activity *Activity) ([]Leftover, error) {
	return gc.GC(ctx, e.parts().Scanner, scope, opts, activity)
}

// Doctor checks everything that a run of the plan would need, and leaves nothing behind.
func (e *Engine) Doctor(ctx context.Context, spec plan.Plan, key string, again int, activity *Activity) ([]Examined, error) {
	examiner := &doctor.Examiner{Exporter: e.parts()}
	return process.Guarded(ctx, examiner.Env, spec, func(ctx context.Context) ([]Examined, error) {
		return examiner.Doctor(ctx, spec, key, again, activity)
	})
}

// CheckKeys fails unless a new run could use the plan's OpenPGP keys. It warns about those that expire soon.
func (e *Engine) CheckKeys(p plan.Plan) (warnings []string, err error) {
	_, warnings, err = e.parts().Sinks.WithKeys(p)
	return warnings, err
}
