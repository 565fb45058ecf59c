package run

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// clearClaims removes the claims (the locks on tables) that dead runs hold at the sinks of the run
// b, and returns the results of the runs that it has finished to do so. Telling whether a holder is
// dead takes seconds, so each is watched only once, however many claims it has.
func (runner *Runner) clearClaims(ctx context.Context, b *runstate.Begun, sinks []*features.Sink) (finished []outcome.Result, _ error) {
	claims, err := readClaims(ctx, sinks)
	if err != nil {
		return nil, err
	}

	// These holders need no watching. The empty ID stands for an unclaimed table.
	alive := map[runstate.Token]bool{"": true, b.Run: true}
	for i, sink := range sinks {
		if sink.Retractor != nil && alive[claims[i].holder] {
			continue
		}

		live, adopted, err := runner.clearClaim(ctx, b, sinks, i)
		alive[live] = true
		finished = append(finished, adopted...)

		// Clearing one claim releases all of its holder's.
		if err == nil && claims[i].holder != "" {
			claims, err = readClaims(ctx, sinks)
		}
		if err != nil {
			return finished, err
		}
	}
	return finished, nil
}

// clearClaim removes a sink's claim if a dead run holds it. That run is finished if it has
// committed, and is otherwise fenced, so that it never can. If the holder is alive, clearClaim
// returns its ID as live.
//
// Mistaking a slow run for a dead one is safe. Only the slot for its commit record decides whether
// it commits, and each batch checks the receipt, which records the run's progress at the table.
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
		return "", nil, outcome.Failf(outcome.NeedsIntervention, nil, "run %s has not finished its changes to %s and also has other destinations; rerun its job first", holder.Run, b.Sinks[sink].To).
			Because(cause.EarlierRun)
	case err != nil:
		return "", nil, err
	case r == nil: // the run had not committed, and is now fenced
	case errors.Is(r.Err(), ErrSuspended) || r.Outcome == runstate.Aborted:
		message.Warnf("earlier_run", "the table has rejected the rest of an interrupted run; rerun its job").
			Log(runner.Log, "run", holder.Run)
	case r.Outcome == "":
		return "", nil, outcome.Failf(r.Code, r.Next, "run %s must first finish its changes to %s: %v", holder.Run, b.Sinks[sink].To, r.Err()).
			Because(outcome.ReasonOf(r.Err()))
	case !r.Already:
		finished = append(finished, *r)
	}

	// Release the run's claims at all sinks, so that the others need not be watched.
	err = batch.UntilError(ctx, len(sinks), batch.Width, func(ctx context.Context, i int) error {
		if sinks[i].Claimer == nil {
			return nil
		}
		return sinks[i].Claimer.Release(ctx, holder.Run)
	})
	return "", finished, err
}

// watchClaim returns the holder of a sink's claim, or nil. Unless the holder is the run self, it is
// watched for a few seconds to set Dead. A run works on one table at a time, so it is dead only if
// it makes no progress at any of the sinks.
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

// progressAt returns, for each run that holds claims at the sinks, one value per claim. A value
// changes whenever the run makes progress at that table.
func progressAt(ctx context.Context, sinks []*features.Sink) (map[runstate.Token][]string, error) {
	claims, err := readClaims(ctx, sinks)
	if err != nil {
		return nil, err
	}

	all := map[runstate.Token][]string{}
	for _, c := range claims {
		all[c.holder] = append(all[c.holder], c.progress)
	}
	return all, nil
}

// claimState is the result of features.Stepper.Holder.
type claimState struct {
	holder   runstate.Token
	progress string
}

// readClaims returns the state of each sink's claim, which is zero unless the sink is a Stepper.
func readClaims(ctx context.Context, sinks []*features.Sink) ([]claimState, error) {
	claims := make([]claimState, len(sinks))
	err := batch.UntilError(ctx, len(sinks), batch.Width, func(ctx context.Context, i int) (err error) {
		if stepper := sinks[i].Retractor; stepper != nil {
			claims[i].holder, claims[i].progress, err = stepper.Holder(ctx)
		}
		return err
	})
	return claims, err
}
