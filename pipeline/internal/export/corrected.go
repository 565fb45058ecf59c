package export

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/shell"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/run"
	"github.com/clinkctl/clinkctl/pipeline/internal/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// retractCorrected retracts the request's runs that a table has rejected, if their job or source files
// have changed since. A query or pipe cannot be compared, so its run is retracted only if it has just
// been resumed in vain. It reports whether there was any.
func (exporter *Exporter) retractCorrected(ctx context.Context, req Request, runs []runstore.Entry, resumed bool) (retracted bool) {
	if !slices.ContainsFunc(req.Plan.Sinks, func(s plan.Sink) bool { return s.Records != nil }) {
		return false
	}
	for _, r := range runs {
		if r.Err != nil || !r.Open() || r.View.State.Decision != runstate.Commit || r.Export() == req.Run || !req.repeats(r.Begun()) || !req.sharesSink(req.located(r.Begun())) {
			continue
		}
		l, err := exporter.Store.Lock(r)
		if err != nil {
			continue // acquire reports it
		}
		ar := exporter.Runner.Attach(l)
		ar.Plan = ar.Plan.WithConnections(req.Plan.Of(ar.Export()))
		done, err := exporter.Runner.Retract(ctx, ar, func() bool { return exporter.corrected(ctx, req, ar.State(), resumed) })
		if err != nil { // finishing the run meets the same error
			exporter.Log.Debug("could not retract a run", "run", r.Run, "error", err)
		}
		if retracted = retracted || done; done {
			exporter.Log.Warn("a table rejected an earlier run of this export, so the source is exported again", "run", r.Run)
		}
	}
	return retracted
}

// repeats reports whether the request asks for the export of an incomplete run.
func (req Request) repeats(b *runstate.Begun) bool {
	if req.policy.resumes(req, b) {
		return req.sequence().recorded || req.Plan.Source.Connector != plan.ConnectorPipe // which may carry other data
	}
	shared, _ := req.compareFiles(b, byPath)
	return !req.sequence().recorded && b.Key == "" && b.Position == nil && b.Again == req.Again && len(shared) > 0
}

// corrected reports whether a new run could export other rows than s, and all that s has left.
func (exporter *Exporter) corrected(ctx context.Context, req Request, s *runstate.State, resumed bool) bool {
	b := s.Begun
	if !req.sequence().selectsFiles && req.Found == nil {
		return false
	}
	if !req.Plan.Source.Traits().Rereadable {
		return resumed || !req.samePlan(b)
	}
	if inventory := source.InventoryOf(exporter.Catalog.Sources()); req.sequence().selectsFiles {
		listed, err := inventory.List(ctx, req.Plan.Of(req.Run))
		present := map[string]bool{}
		for _, f := range listed {
			present[f.Path] = true
		}
		if err != nil || slices.ContainsFunc(inventory.Files(b.Source), func(f source.File) bool { return !present[f.Path] }) {
			return false // only the spool has that file's rows
		}
	}
	return !req.samePlan(b) || !exporter.sourceIntact(ctx, s)
}

// unlessSuspended returns the failure for a key that has another plan. If a table has rejected that run,
// the request can replace it, as long as it is of the same job.
func (exporter *Exporter) unlessSuspended(ctx context.Context, req Request, mark *publish.Mark, at openSinks, mismatch error) (r outcome.Result, _ error) {
	b := mark.State().Begun
	if len(b.Streams) > 0 {
		members, err := exporter.openExisting(ctx, upsertedMembers(mark.State()))
		defer members.close()
		if at = members; err != nil {
			return r, mismatch
		}
	}
	for i, table := range at.open {
		if table.Retractor == nil {
			continue
		}
		standing, _ := table.Retractor.Standing(ctx, b.Run) // without it, the mismatch stands
		if !standing.Suspended || standing.Complete {
			continue
		}
		if b.Job != req.Plan.Name {
			return r, outcome.Failf(outcome.Usage, "", "key %q belongs to run %s of job %s, which stopped after writing %s to %s; a new key would write them again. "+
				"To replace that run with this one, add --name %s", req.Key, b.Export(), b.Job, outcome.Count(standing.Rows, "row", "rows"), at.plans[i].To, shell.Quote(b.Job))
		}
		if r = exporter.Runner.Adopt(ctx, mark); errors.Is(r.Err(), run.ErrSuspended) || errors.Is(r.Err(), publish.ErrRetracted) {
			return r, nil
		}
	}
	return outcome.Result{}, mismatch
}

// upsertedMembers returns the tables that a commit of many upserts into.
func upsertedMembers(commit *runstate.State) (members []plan.Sink) {
	for _, view := range commit.ByStream() {
		then, _ := plan.Decode(view.Begun.Plan) // an unreadable plan has no sinks
		members = append(members, slices.DeleteFunc(then.RowSinks(), func(s plan.Sink) bool { return !s.Upserts() })...)
	}
	return members
}
