package pipeline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// claimTables takes the claim of every upsert sink that the run has rows for. It goes in identity
// order, so that two runs cannot wait for each other.
func (ar *activeRun) claimTables(ctx context.Context, settler *publish.Settler) error {
	rows := make([]int64, len(ar.sinks))
	var order []int
	for h := range ar.state().Kept() {
		if rows[h.Sink] += h.Rows; ar.plan.Sinks[h.Sink].Upserts() && !slices.Contains(order, h.Sink) {
			order = append(order, h.Sink)
		}
	}
	for i, s := range ar.plan.Sinks {
		if s.Upserts() && s.Records.DeleteMissing && rows[i] == 0 {
			return ar.abortIfPermanent(ctx, settler, &format.DataError{Offset: format.Unplaced,
				Reason: "the source has no rows, so delete_missing would empty the table", Advice: "if that is intended, empty it directly"})
		}
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(ar.sinks[a].Identity(), ar.sinks[b].Identity()) })
	for _, i := range order {
		err := ar.claimTable(ctx, i)
		if errors.Is(err, stage.ErrSuperseded) {
			return ar.superseded(ctx, settler, i, err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (ar *activeRun) claimTable(ctx context.Context, sink int) error {
	e, b := ar.engine, ar.state().Begun
	claimer := ar.sinks[sink].Claimer
	owner, err := publish.Owner(b)
	if err != nil || claimer == nil {
		return err
	}
	for start := e.Patience.Now(); ; {
		if err := claimer.Claim(ctx, b.Run, b.Export(), owner); !errors.Is(err, stage.ErrBusy) {
			return err
		}
		live, _, err := e.clearClaim(ctx, b, ar.sinks, sink)
		if err != nil {
			return err
		}
		if live != "" && !e.waitFor(ctx, start, e.Wait, lockPoll) {
			return failf(Locked, e.command("resume %s", b.Export()), "run %s is applying its changes to %s; resume when it has finished, or use --wait", live, b.Sinks[sink].To)
		}
	}
}

// superseded ends a run that a newer one has overtaken.
func (ar *activeRun) superseded(ctx context.Context, settler *publish.Settler, sink int, cause error) error {
	if winner := settler.Winner(ctx); winner != nil { // the newer run is the same export
		return ar.abortIfPermanent(ctx, settler, winner)
	}
	cause = fmt.Errorf("run %s is %w to %s", ar.export(), cause, ar.plan.Sinks[sink].To)
	if ar.state().Begun.Continues() {
		return failf(NeedsIntervention, ar.engine.command("abandon %s", ar.export()), "%w, so the remaining checkpoints were not applied", cause)
	}
	if err := ar.abort(ctx, settler, cause.Error()); err != nil {
		return err
	}
	return failf(NeedsIntervention, "", "%w, so nothing was applied; run it again only if its rows should overwrite the newer ones", cause)
}

// clearClaim finishes or fences a dead run that holds a sink's claim, or returns the ID of a live
// one. Mistaking a slow run for dead is safe: its slot decides, and each batch checks the receipt.
func (e *Engine) clearClaim(ctx context.Context, b *runstate.Begun, sinks []*features.Sink, sink int) (live runstate.Token, finished []Result, err error) {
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
	r, err := e.settleOwner(ctx, *holder, sinks, func(theirs *runstate.Begun) bool { return e.shareConnections(theirs, b) })
	switch {
	case errors.Is(err, publish.ErrSlotElsewhere):
		return "", nil, failf(NeedsIntervention, "", "run %s has not finished its changes to %s and also has other destinations; rerun its job first", holder.Run, b.Sinks[sink].To)
	case err != nil:
		return "", nil, err
	case r == nil:
	case r.Outcome == "":
		return "", nil, failf(r.Code, r.Next, "run %s must first finish its changes to %s: %v", holder.Run, b.Sinks[sink].To, r.err)
	case !r.Already:
		finished = append(finished, *r)
	}
	return "", finished, claimer.Release(ctx, holder.Run)
}

// shareConnections is withinSinks, but also accepts another URL for one of our tables, which is then
// reached through ours.
func (e *Engine) shareConnections(theirs, ours *runstate.Begun) bool {
	reachable := runstate.Begun{Sinks: slices.Clone(ours.Sinks)}
	for _, our := range ours.Sinks {
		for _, their := range theirs.Sinks {
			if place, ok := e.connections.Load(our.To); ok && their.Identity == our.Identity {
				e.connections.LoadOrStore(their.To, place)
				reachable.Sinks = append(reachable.Sinks, their)
			}
		}
	}
	return withinSinks(theirs, &reachable)
}

// SinkChanges is what an export applied to one upsert sink.
type SinkChanges struct {
	To string `json:"to"`
	stage.Changes
}

// changes returns the counts of a run that this process has just completed.
func (ar *activeRun) changes(ctx context.Context) (all []SinkChanges) {
	if ended := ar.state().Ended; ended == nil || ended.Outcome != runstate.Done || !ar.state().Final() {
		return nil
	}
	for i, sink := range ar.sinks {
		if claimer := sink.Claimer; claimer != nil && ar.plan.Sinks[i].Upserts() {
			counts, err := claimer.Changes(ctx, ar.run())
			if err != nil { // the export is complete all the same
				ar.engine.Log.Warn("could not read the counts of upserts and deletes", "error", err)
				continue
			}
			all = append(all, SinkChanges{ar.plan.Sinks[i].To, counts})
		}
	}
	return all
}
