package export

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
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

// mayRepeat reports whether an earlier export can stand for the request. A replace or an upsert of tables
// always runs: that duplicates nothing, and others may have changed the tables.
func (req plain) mayRepeat() bool {
	keepsRows := func(s plan.Sink) bool { return s.Records == nil || s.Appends() }
	alwaysRuns := req.Plan.Overwrite || req.Again == 0 && !anyTableSink(req.Plan, keepsRows)
	return !alwaysRuns && req.Found != nil && req.Plan.Source.Traits().Fingerprinted
}

// checkRepeat returns a *repeatedError if one of the known commits stands for the request. If that
// commit's export needs further checkpoints, it returns its commit record instead.
func (req plain) checkRepeat(ctx context.Context, pl *placer, known []*runstate.State) (*publish.Mark, error) {
	if !req.Plan.Source.Traits().Fingerprinted || req.Found == nil || req.Plan.Overwrite {
		return nil, nil
	}

	// Only the latest export of these files is worth reading them for.
	s := req.latestOfFiles(known)
	if s == nil {
		return nil, nil
	}
	isSame := req.sameSettings(s.Begun)
	if !s.Final() && isSame {
		return req.unfinishedMark(ctx, pl, s.Begun)
	}

	appends := anyTableSink(req.Plan, plan.Sink.AddsRows) && !req.needsEmpty()
	if !req.mayRepeat() || !s.Final() || !isSame && !appends {
		return nil, nil
	}
	if !req.sameContent(ctx, pl.Exporter, s) {
		return nil, ctx.Err()
	}

	r := &outcome.Result{Already: true}
	r.Fill(s)
	r.Outcome, r.Pending = runstate.Done, 0 // a commit record does not show how its run has ended
	r.FillManifests(s.Begun)
	if len(s.Lost()) > 0 {
		r.Outcome = runstate.Partial
		r.Failed(outcome.Partial(s))
	}

	if counts, err := req.stillCounts(ctx, pl, known, r); !counts || err != nil {
		return nil, err
	}
	if !isSame {
		again, effect := req.repetition()
		return nil, outcome.Failf(outcome.Usage, again, "run %s has exported these files to this destination with other settings, so nothing was written. The suggested command %s",
			s.Begun.Export(), effect).Because(cause.OtherSettings)
	}
	return nil, &repeatedError{r}
}

// latestOfFiles returns the latest plain commit that may have read the request's rows of its files, or nil.
func (req plain) latestOfFiles(known []*runstate.State) *runstate.State {
	for _, s := range slices.Backward(known) {
		b := s.Begun
		looksSame := b.Content == req.Found.Content || req.OnlyVersionsDiffer(b)
		if !b.IsPlain() || b.Again != req.Again || !looksSame || !req.SameDates(b) {
			continue
		}
		if run.Ownership(req.Plan, b).SameRows() && req.WithSinks(req.Plan.Of(b.Export()).Sinks).SharesSink(req.Located(b)) {
			return s
		}
	}
	return nil
}

// unfinishedMark returns the last commit record of an export that needs further checkpoints, or nil if
// it can no longer be completed. Its rows are then in the way like any others.
func (req plain) unfinishedMark(ctx context.Context, pl *placer, b *runstate.Begun) (*publish.Mark, error) {
	ledger, err := pl.OpenLedger(ctx, req.Plan.Of(b.Export()).RowSinks(), true)
	defer ledger.Release()
	if err != nil || len(ledger.Absent) > 0 {
		return nil, err
	}

	tail, err := ledger.Key(b.Sequence, b.Again).Tail(ctx)
	if err != nil {
		return nil, outcome.Fail(outcome.Unavailable, nil, err).Because(cause.Records)
	}
	if tail.Closed || tail.Mark == nil || tail.Mark.State().Begun.Export() != b.Export() {
		return nil, nil
	}
	return tail.Mark, nil
}

// sameSettings reports whether a run has left the rows that the request would. The job's name does not
// matter, nor whether --overwrite has made the run replace a table's rows.
func (req plain) sameSettings(b *runstate.Begun) bool {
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
	return now.SameExport(then) && now.TypesApplyTo(b) && req.SameDates(b)
}

// sameContent reports whether the source has exactly what a run has read. A file whose time or version
// has changed is read again, since its fingerprint covers only its size and its ends.
func (req plain) sameContent(ctx context.Context, exporter *Exporter, s *runstate.State) bool {
	if s.Begun.Fingerprint == req.Found.Digest {
		return true
	}

	// The last checkpoint of a longer export does not have the digests of the earlier ones.
	canCompare := req.Plan.Source.Traits().Rereadable && !s.Begun.Continues()
	return canCompare && exporter.sourceIntact(ctx, s)
}

// stillCounts reports whether the run of r still counts as the requested export. It does not, and the
// source is exported again, if every destination has a loss that calls for history.Reload. It also stops
// counting if one destination's output was dropped or displaced, provided that repeating it duplicates no
// rows elsewhere. Other losses become an error, a finding or a warning.
func (req plain) stillCounts(ctx context.Context, pl *placer, known []*runstate.State, r *outcome.Result) (bool, error) {
	s := r.State()
	if changed, err := req.tablesChanged(ctx, pl.Exporter, known, s); changed || err != nil {
		return false, err
	}

	losses, err := req.losses(ctx, pl, s)
	if req.Plan.AppendsRows() && len(losses) > 0 { // a later --again may have made up for the losses
		losses, err = req.losses(ctx, pl, lastCopy(known, s))
	}
	if err != nil {
		return false, err
	}

	// Repeating the export is harmless if each destination that still has it replaces its rows.
	b := s.Begun
	intact := slices.DeleteFunc(req.Plan.Of(b.Export()).RowSinks(), func(s plan.Sink) bool {
		return slices.ContainsFunc(losses, func(loss history.Loss) bool {
			return loss.Sink.To == s.To && loss.Action(history.Plain) == history.Reload
		})
	})
	repeatable := !slices.ContainsFunc(intact, func(s plan.Sink) bool { return !history.Replaces(s) })

	action, loss := losses.Decide(history.Plain)
	gone := loss.State == history.Dropped || loss.State == history.Displaced // no consumer explains such a loss
	again, effect := req.repetition()

	switch {
	case len(intact) == 0, repeatable && gone:
		return false, nil
	case gone:
		return false, outcome.Failf(outcome.NeedsIntervention, again,
			"%s, but the other destinations still have this export. The suggested command %s",
			loss, effect).Because(cause.LostRows)
	case action == history.Reload:
		r.Findings = append(r.Findings, health.Finding{Kind: health.LostExport, Count: 1, Evidence: string(b.Export()),
			Cause:  "this export is no longer in " + loss.Sink.To + " but is still in the other destinations, so it was not repeated",
			Remedy: fmt.Sprintf("`%s` %s", again, effect)})
	case action == history.Warn && loss.Kind == history.Receiver:
		r.Warn(message.Warnf("taken_output", "the manifest of this export is gone, but the receiver may have its files, so it was not repeated; --again %d delivers it again", b.Again+1))
	case action == history.Warn:
		r.Warn(message.Warnf("taken_output", "%s, which may be intended, so this export was not repeated; `%s` %s", loss, again, effect))
	}
	return true, nil
}

// tablesChanged reports whether a table to which the request appends may have lost a run's rows to a later
// export, or has been emptied. With --mode append, only an export that is known to have replaced them counts.
func (req plain) tablesChanged(ctx context.Context, exporter *Exporter, known []*runstate.State, s *runstate.State) (bool, error) {
	if s.Totals().Rows == 0 || req.Plan.ManyTables() || !req.Plan.AppendsRows() {
		return false, nil
	}
	if !req.needsEmpty() {
		return lastWholeTables(known) > s.Begun.Export(), nil
	}

	for _, sink := range req.Plan.Of(s.Begun.Export()).RowSinks() {
		if !sink.Appends() {
			continue
		}
		c, err := exporter.ReadContents(ctx, sink, []*runstate.State{s})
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

// lastCopy returns the complete --again copy of an export that has the highest number, or else s.
func lastCopy(known []*runstate.State, s *runstate.State) *runstate.State {
	for _, other := range known {
		isCopy := other.Begun.Fingerprint == s.Begun.Fingerprint && other.Begun.IsPlain() && other.Final()
		if isCopy && other.Begun.Again > s.Begun.Again {
			s = other
		}
	}
	return s
}

// losses returns what the request's destinations have lost of an ended run.
func (req plain) losses(ctx context.Context, pl *placer, s *runstate.State) (history.Losses, error) {
	ledger, err := pl.OpenLedger(ctx, req.Plan.Of(s.Begun.Export()).RowSinks(), pl.readOnly)
	defer ledger.Release()
	if err != nil {
		return nil, err
	}
	return ledger.OfPlain(ctx, s)
}

// repetition returns the command that exports the source again, and a clause that says what it does.
func (req plain) repetition() (command shell.Words, effect string) {
	overwritesTables := req.needsEmpty() && req.canOverwrite()
	if req.Plan.AppendsRows() && !overwritesTables || req.Again > 0 {
		return req.RunCommand(nil, "--again %s", req.Again+1), "exports it again, and duplicates the rows that remain"
	}

	effect = "exports it again, and deletes what remains of it"
	if req.Plan.AppendsRows() {
		effect = "exports it again, and deletes all other rows of the table"
	}
	return req.OverwriteCommand(req.Plan, nil, nil), effect
}
