package run

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// clearClaims is clearClaim for all sinks. It watches each holder once, however many claims that has.
func (runner *Runner) clearClaims(ctx context.Context, b *runstate.Begun, sinks []*features.Sink) (finished []outcome.Result, _ error) {
	alive := map[runstate.Token]bool{"": true, b.Run: true}
	for i, sink := range sinks {
		if stepper := sink.Stepper(); stepper != nil {
			holder, _, err := stepper.Holder(ctx)
			if err != nil {
				return finished, err
			}
			if alive[holder] {
				continue
			}
		}
		live, adopted, err := runner.clearClaim(ctx, b, sinks, i)
		alive[live] = true
		finished = append(finished, adopted...)
		if err != nil {
			return finished, err
		}
	}
	return finished, nil
}

// clearClaim finishes or fences a dead run that holds a sink's claim, or returns the ID of a live
// one. Mistaking a slow run for dead is safe: its slot decides, and each batch checks the receipt.
func (runner *Runner) clearClaim(ctx context.Context, b *runstate.Begun, sinks []*features.Sink, sink int) (live runstate.Token, finished []outcome.Result, err error) {
	holder, err := watchClaim(ctx, b.Run, sinks, sink)
	if err != nil || holder == nil {
		return "", nil, err
	}
	if !holder.Dead {
		return holder.Run, nil, nil
	}
	runner.Log.Debug("the run that has claimed a table makes no progress", "run", holder.Run, "destination", b.Sinks[sink].To)
	reachable := func(theirs *runstate.Begun) bool { return runner.Sinks.ShareConnections(theirs, b) }
	r, err := runner.settleOwner(ctx, *holder, sinks, reachable)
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
	for _, s := range sinks { // so that its other claims need not be watched
		if s.Claimer != nil && err == nil {
			err = s.Claimer.Release(ctx, holder.Run)
		}
	}
	return "", finished, err
}

// watchClaim returns the holder of a sink's claim, or nil. A run works on one table at a time, so it is
// dead only if it makes no progress at any of the sinks.
func watchClaim(ctx context.Context, self runstate.Token, sinks []*features.Sink, sink int) (*stage.Transaction, error) {
	if sinks[sink].Claimer == nil {
		return nil, nil
	}
	others := slices.Delete(slices.Clone(sinks), sink, sink+1)
	before, err := progressAt(ctx, others)
	if err != nil {
		return nil, err
	}
	holder, err := sinks[sink].Claimer.Claimant(ctx, self)
	if err != nil || holder == nil || !holder.Dead {
		return holder, err
	}
	after, err := progressAt(ctx, others)
	holder.Dead = slices.Equal(before[holder.Run], after[holder.Run])
	return holder, err
}

// progressAt returns each holder's progress at the sinks whose claims it has.
func progressAt(ctx context.Context, sinks []*features.Sink) (map[runstate.Token][]string, error) {
	all := map[runstate.Token][]string{}
	for _, sink := range sinks {
		if stepper := sink.Stepper(); stepper != nil {
			holder, progress, err := stepper.Holder(ctx)
			if err != nil {
				return nil, err
			}
			all[holder] = append(all[holder], progress)
		}
	}
	return all, nil
}
