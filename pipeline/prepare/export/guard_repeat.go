package export

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// repeatedError ends the preparation of a run, because an earlier one has exported the same files with
// the same settings.
type repeatedError struct{ result *outcome.Result }

func (*repeatedError) Error() string { return "the source is already exported" }

// repeatedResult returns the earlier run's result if err is a *repeatedError, and otherwise nil.
func repeatedResult(err error) *outcome.Result {
	if repeated, ok := errors.AsType[*repeatedError](err); ok {
		return repeated.result
	}
	return nil
}

// checkRepeat returns a *repeatedError if one of the known commits stands for the request. Unlike
// keyless.is, it needs no state, and accepts files that were touched or downloaded again.
func (req guard) checkRepeat(ctx context.Context, d draft, known []*runstate.State) error {
	if req.Plan.Overwrite || req.Found == nil || !req.Plan.Source.Traits().Fingerprinted {
		return nil
	}

	for _, s := range slices.Backward(known) {
		b := s.Begun
		isWhole := b.Key == "" && b.Position == nil && s.Final() && len(s.Lost()) == 0
		if !isWhole || !req.sameSettings(b) {
			continue
		}
		if !req.sameContent(ctx, d.Exporter, s) {
			return ctx.Err() // only the latest such export is worth reading the source for
		}

		r := &outcome.Result{Already: true}
		r.Fill(s)
		r.Outcome, r.Pending = runstate.Done, 0 // a commit record does not show how its run has ended
		r.FillManifests(b)

		counts, err := keyless(req).stillCounts(ctx, d.Exporter, d.readOnly, r)
		if !counts || err != nil {
			return err
		}
		return &repeatedError{r}
	}
	return nil
}

// sameSettings reports whether a run has left the rows that the request would. The job's name does not
// matter, nor whether --overwrite has made the run replace a table's rows.
func (req guard) sameSettings(b *runstate.Begun) bool {
	then, err := plan.Decode(req.Located(b).Plan)
	now := req.Plan.Of(b.Export())
	if err != nil || len(then.Sinks) != len(now.Sinks) {
		return false
	}

	then.Name = now.Name
	for i, s := range then.Sinks {
		if s.ReplacesAll() && now.Sinks[i].Appends() {
			then.Sinks[i].Shape = maps.Clone(now.Sinks[i].Shape)
		}
	}
	return now.SameExport(then) && req.Plan.SameDay(req.Run, b.Export())
}

// sameContent reports whether the source has exactly what a run has read. A file whose time or version
// has changed is read again, since its fingerprint covers only its size and its ends.
func (req guard) sameContent(ctx context.Context, exporter *Exporter, s *runstate.State) bool {
	b := s.Begun
	if b.Fingerprint == req.Found.Digest {
		return true
	}

	// The last checkpoint of a longer export does not have the digests of the earlier ones.
	canCompare := req.Plan.Source.Traits().Rereadable && !b.Continues()
	looksSame := b.Content == req.Found.Content || req.OnlyVersionsDiffer(b)
	return canCompare && looksSame && exporter.sourceIntact(ctx, s)
}

// isAbandoned reports whether a run is a checkpoint of an export that can no longer be completed. Its
// rows are then in the way like any others.
func (req guard) isAbandoned(ctx context.Context, exporter *Exporter, s *runstate.State) (bool, error) {
	b := s.Begun
	if s.Final() || !history.IsGuarded(b) {
		return false, nil
	}

	ledger, err := exporter.OpenLedger(ctx, req.Plan.Of(b.Export()).RowSinks(), true)
	defer ledger.Release()
	if err != nil || len(ledger.Absent) > 0 {
		return false, err
	}

	tail, err := ledger.KeylessKey(req.Plan).Tail(ctx)
	if err != nil {
		return false, outcome.Fail(outcome.Unavailable, nil, err).Because(cause.Records)
	}
	return tail.Closed || tail.Mark != nil && tail.Mark.State().Begun.Export() != b.Export(), nil
}

// tablesChanged reports whether a table to which the request appends was emptied after a run, or has
// received a later export, which may have replaced the run's rows.
func (req guard) tablesChanged(ctx context.Context, exporter *Exporter, s *runstate.State) (bool, error) {
	if s.Totals().Rows == 0 || req.Plan.ManyTables() {
		return false, nil
	}

	for _, sink := range req.Plan.Of(s.Begun.Export()).RowSinks() {
		if !sink.Appends() {
			continue
		}
		c, err := exporter.ReadContents(ctx, sink, history.ContentsQuery{Known: []*runstate.State{s}})
		if err != nil {
			return false, err
		}

		isLater := func(m *publish.Manifest) bool { return m.Run > s.Begun.Run && m.Again == 0 }
		if !c.HasRows || slices.ContainsFunc(c.Exports, isLater) {
			return true, nil
		}
	}
	return false, nil
}
