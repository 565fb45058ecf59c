package export

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// A table can reject a row after a run has decided to commit. The run is then suspended.
// Retracting it takes its commit back, so that a new run can export the corrected rows.

// retractCorrected retracts the request's suspended runs if their job or source files have changed
// since, and reports whether it has retracted any. A query or pipe cannot be compared, so with an
// unchanged job its run is retracted only if resumed is set: it has just been resumed in vain.
func (c *command) retractCorrected(ctx context.Context, runs []runstore.Entry, resumed bool) (retracted bool) {
	req := c.req
	if _, tables := req.Plan.Records(); !tables {
		return false
	}

	for _, r := range runs {
		isCommitting := r.Committed() && r.Open()
		if !isCommitting || r.Export() == req.Run {
			continue
		}
		if !c.asksFor(r.Begun()) || !req.SharesSink(req.Located(r.Begun())) {
			continue
		}

		l, err := c.Store.Lock(r)
		if err != nil {
			continue // acquire reports it
		}
		ar := c.Runner.Attach(l)
		ar.Plan = ar.Plan.WithConnections(req.Plan.Of(ar.Export()))

		done, err := c.Runner.Retract(ctx, ar, func() bool { return c.isCorrected(ctx, ar.State(), resumed) })
		if err != nil { // finishing the run meets the same error
			c.Log.Debug("could not retract a run", "run", r.Run, "error", err)
		}
		if done {
			retracted = true
			message.Warnf("starting_over", "a table rejected an earlier run of this export, so the source is exported again").
				Log(c.Log, "run", r.Run)
		}
	}
	return retracted
}

// asksFor reports whether the request asks for the same export as the incomplete run b.
func (c *command) asksFor(b *runstate.Begun) bool {
	req := c.req
	if policyOf(req).resumes(b) {
		// Without a key, a pipe may carry other data than it did for that run.
		return !b.IsPlain() || !req.Plan.Source.Capabilities().Piped
	}

	// A correction changes the plan or the files of a plain export, but not their paths.
	shared, _ := req.CompareFiles(b, request.ByPath)
	return req.IsPlain() && b.IsPlain() && b.Again == req.Again && len(shared) > 0
}

// isCorrected reports whether a new run can replace the suspended run s: it could export different
// rows, and the source still has everything that s has yet to apply. resumed is as for
// retractCorrected.
func (c *command) isCorrected(ctx context.Context, s *runstate.State, resumed bool) bool {
	req, b := c.req, s.Begun
	if !req.SelectsFiles() && req.Found == nil {
		return false // the source is missing
	}

	if !req.Plan.Source.Traits().Rereadable {
		return resumed || !req.SamePlan(b)
	}
	if req.SelectsFiles() && !c.Runner.FilesExist(ctx, req.Expanded(), b) {
		return false // only the run's spool (its staged rows) still has a deleted file's rows
	}
	return !req.SamePlan(b) || !c.sourceIntact(ctx, s)
}

// adoptIfSuspended handles a key whose commit record, mark, does not match the request. It normally
// returns the error mismatch. But a suspended run of the same job may be replaced, so it adopts
// such a run into the state and returns its result, which lets the command retract it. root is the
// ledger of the plan's own sinks.
func (c *command) adoptIfSuspended(ctx context.Context, root *history.Ledger, mark *publish.Mark, mismatch error) (outcome.Result, error) {
	// A run of many tables is suspended at its upserted tables, and not at their root.
	b, ledger := mark.State().Begun, root
	if views := mark.State().ByStream(); len(views) > 0 {
		var upserted []plan.Sink
		for _, view := range views {
			then, _ := plan.Decode(view.Begun.Plan) // an unreadable plan has no sinks
			upserted = append(upserted, slices.DeleteFunc(then.RowSinks(), func(s plan.Sink) bool { return !s.Upserts() })...)
		}
		members, err := c.OpenLedger(ctx, upserted, false)
		defer members.Release()
		if err != nil {
			return outcome.Result{}, mismatch
		}
		ledger = members
	}

	for i, sink := range ledger.Open {
		if sink.Retractor == nil {
			continue
		}
		standing, _ := sink.Retractor.Standing(ctx, b.Run) // without it, the mismatch stands
		if !standing.Suspended || standing.Complete {
			continue
		}

		if b.Job != c.spec.Name {
			return outcome.Result{}, outcome.Failf(outcome.Usage, nil,
				"key %q belongs to run %s of job %s, which stopped after writing %s to %s; a new key would write them again. "+
					"To replace that run with this one, add --name %s",
				c.req.Key, b.Export(), b.Job, outcome.Count(standing.Rows, "row", "rows"), ledger.Plans[i].To, shell.Quote(b.Job)).
				Because(cause.EarlierRun)
		}
		r := c.Runner.Adopt(ctx, mark)
		if errors.Is(r.Err(), run.ErrSuspended) || errors.Is(r.Err(), publish.ErrRetracted) {
			return r, nil
		}
	}
	return outcome.Result{}, mismatch
}
