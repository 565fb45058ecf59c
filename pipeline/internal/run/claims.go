package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/process"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// claimTables takes the claim of every table in which the run changes rows. It goes in identity
// order, so that two runs cannot wait for each other.
func (ar *Active) claimTables(ctx context.Context, settler *publish.Settler) error {
	rows := make([]int64, len(ar.Sinks))
	var order []int
	for h := range ar.State().Kept() {
		s := ar.Plan.Sinks[h.Sink]
		if rows[h.Sink] += h.Rows; s.Records != nil && !s.Appends() && !slices.Contains(order, h.Sink) {
			order = append(order, h.Sink)
		}
	}
	for i, s := range ar.Plan.Sinks {
		if s.Upserts() && s.Records.DeleteMissing && rows[i] == 0 && !ar.Plan.ManyTables() { // one of many may be empty
			return ar.abortIfPermanent(ctx, settler, &format.DataError{Offset: format.Unplaced,
				Reason: "the source has no rows, so delete_missing would empty the table", Advice: "if that is intended, empty it directly"})
		}
	}
	slices.SortFunc(order, ar.claimOrder)
	for _, i := range order {
		err := ar.claimTable(ctx, i, ar.Export())
		if errors.Is(err, stage.ErrSuperseded) {
			return ar.superseded(ctx, settler, i, err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (ar *Active) claimOrder(a, b int) int {
	return cmp.Compare(ar.Sinks[a].Identity(), ar.Sinks[b].Identity())
}

// claimTable takes a sink's claim, unless an export newer than export has written to it.
func (ar *Active) claimTable(ctx context.Context, sink int, export runstate.Token) error {
	runner, b, wait := ar.runner, ar.State().Begun, ar.runner.Wait
	if s := ar.Plan.Sinks[sink]; wait == 0 && (s.Reach["queue"] == true || s.Records.VersionColumn != "") {
		wait = math.MaxInt64 // as long as the holder makes progress
	}
	claimer := ar.Sinks[sink].Claimer
	owner, err := publish.Owner(b)
	if err != nil || claimer == nil {
		return err
	}
	for start := runner.Retry.Now(); ; {
		if err := claimer.Claim(ctx, b.Run, export, owner); !errors.Is(err, stage.ErrBusy) {
			return err
		}
		live, _, err := runner.clearClaim(ctx, b, ar.Sinks, sink)
		if err != nil {
			return err
		}
		if live != "" && !runner.WaitFor(ctx, start, wait, process.LockPoll) {
			return outcome.Failf(outcome.Locked, runner.Command("resume %s", b.Export()), "run %s is applying its changes to %s; resume when it has finished, or use --wait", live, b.Sinks[sink].To)
		}
	}
}

// superseded ends a run that a newer one has overtaken.
func (ar *Active) superseded(ctx context.Context, settler *publish.Settler, sink int, cause error) error {
	if winner := settler.Winner(ctx); winner != nil { // the newer run is the same export
		return ar.abortIfPermanent(ctx, settler, winner)
	}
	cause = fmt.Errorf("run %s is %w to %s", ar.Export(), cause, ar.Plan.Sinks[sink].To)
	if ar.State().Begun.Continues() {
		return outcome.Failf(outcome.NeedsIntervention, ar.runner.Command("abandon %s", ar.Export()), "%w, so the remaining checkpoints were not applied", cause)
	}
	if err := ar.abort(ctx, settler, cause.Error()); err != nil {
		return err
	}
	advice := "run it again only if its rows should overwrite the newer ones"
	if ar.Plan.Sinks[sink].Upserts() {
		advice += ". If several jobs share the table, add --queue"
	}
	return outcome.Failf(outcome.NeedsIntervention, "", "%w, so nothing was applied; %s", cause, advice)
}

// clearClaim finishes or fences a dead run that holds a sink's claim, or returns the ID of a live
// one. Mistaking a slow run for dead is safe: its slot decides, and each batch checks the receipt.
func (runner *Runner) clearClaim(ctx context.Context, b *runstate.Begun, sinks []*features.Sink, sink int) (live runstate.Token, finished []outcome.Result, err error) {
	claimer := sinks[sink].Claimer
	if claimer == nil {
		return "", nil, nil
	}
	holder, err := claimer.Claimant(ctx, b.Run)
	if err != nil || holder == nil {
		return "", nil, err
	}
	if !holder.Dead {
		return holder.Run, nil, nil
	}
	r, err := runner.settleOwner(ctx, *holder, sinks, func(theirs *runstate.Begun) bool { return runner.Sinks.ShareConnections(theirs, b) })
	switch {
	case errors.Is(err, publish.ErrSlotElsewhere):
		return "", nil, outcome.Failf(outcome.NeedsIntervention, "", "run %s has not finished its changes to %s and also has other destinations; rerun its job first", holder.Run, b.Sinks[sink].To)
	case err != nil:
		return "", nil, err
	case r == nil:
	case errors.Is(r.Err(), ErrSuspended) || r.Outcome == runstate.Aborted:
		runner.Log.Warn("the table has rejected the rest of an interrupted run; rerun its job", "run", holder.Run)
	case r.Outcome == "":
		return "", nil, outcome.Failf(r.Code, r.Next, "run %s must first finish its changes to %s: %v", holder.Run, b.Sinks[sink].To, r.Err())
	case !r.Already:
		finished = append(finished, *r)
	}
	return "", finished, claimer.Release(ctx, holder.Run)
}

// changes returns the counts of a run that this process has just completed.
func (ar *Active) changes(ctx context.Context) (all []outcome.SinkChanges) {
	if ended := ar.State().Ended; ended == nil || ended.Outcome != runstate.Done || !ar.State().Final() {
		return nil
	}
	for i, sink := range ar.Sinks {
		if claimer := sink.Claimer; claimer != nil && ar.Plan.Sinks[i].Upserts() {
			counts, err := claimer.Changes(ctx, ar.ID())
			if err != nil { // the export is complete all the same
				ar.runner.Log.Warn("could not read the counts of upserts and deletes", "error", err)
				continue
			}
			all = append(all, outcome.SinkChanges{To: ar.Plan.Sinks[i].To, Changes: counts})
		}
	}
	return all
}

func warnReinserted(all []outcome.SinkChanges) (warnings []string) {
	for _, c := range all {
		if c.Reinserted > 0 {
			warnings = append(warnings, fmt.Sprintf("%s refused %s, so clinkctl deleted the old key and upserted the new one; that fires ON DELETE actions and loses "+
				"unexported columns. Check that the new keys are free, and that foreign keys have ON UPDATE CASCADE", c.To, outcome.Count(c.Reinserted, "change of a key", "changes of a key")))
		}
	}
	return warnings
}
