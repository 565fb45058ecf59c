package run

import (
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// register announces the current attempt at the sinks whose prepared transactions hold locks, so
// that other runs can tell whether this one is alive. For a resumed run, it also cleans up after
// dead runs there.
func (ar *Active) register(ctx context.Context) error {
	s := ar.State()
	for i, sink := range ar.Sinks {
		reconciler := sink.Reconciler
		if reconciler == nil {
			continue
		}

		owner, err := publish.Owner(s.Begun)
		if err == nil {
			err = reconciler.Register(ctx, ar.ID(), len(s.Attempts), owner, ar.keptAt(i))
		}
		if err != nil {
			return fmt.Errorf("destination %s: %w", s.Begun.Sinks[i].To, err)
		}
	}

	if ar.Fresh {
		return nil
	}
	_, err := ar.runner.Reconcile(ctx, s.Begun, ar.Sinks)
	return err
}

// Reconcile clears the claims on tables, and commits or rolls back the prepared transactions, that
// dead runs have left at the sinks of the run b. It returns the results of the runs that it
// finished.
//
// A missing heartbeat only selects the candidates. Whether a run has committed is decided by its
// slot, the place for its commit record.
func (runner *Runner) Reconcile(ctx context.Context, b *runstate.Begun, opened []*features.Sink) (finished []outcome.Result, err error) {
	if finished, err = runner.clearClaims(ctx, b, opened); err != nil {
		return finished, err
	}

	reachable := func(theirs *runstate.Begun) bool { return sinks.WithinSinks(theirs, b) }
	for i, sink := range opened {
		reconciler := sink.Reconciler
		if reconciler == nil {
			continue
		}

		// After an error, the remaining transactions are skipped, and the error is returned below.
		transactions, err := reconciler.Transactions(ctx, true)
		for _, tx := range transactions {
			ofOtherDeadRun := tx.Dead && tx.Run != "" && tx.Run != b.Run
			if err != nil || !ofOtherDeadRun {
				continue
			}

			var r *outcome.Result
			r, err = runner.settleOwner(ctx, tx, opened, reachable)
			switch {
			case errors.Is(err, publish.ErrSlotElsewhere):
				err = nil
				message.Warnf("earlier_run", "an interrupted run with other destinations holds a prepared transaction; rerun its job to finish it").
					Log(runner.Log, "run", tx.Run, "transaction", tx.ID)
				continue
			case err != nil:
				continue
			case r == nil:
				message.Warnf("recovering", "rolling back the prepared transaction of a run that died before its commit").
					Log(runner.Log, "run", tx.Run, "transaction", tx.ID)
			case r.Outcome == "":
				return finished, r.Err()
			case !r.Already:
				finished = append(finished, *r)
			}
			err = reconciler.Sweep(ctx, tx.Run, nil)
		}
		if err != nil {
			return finished, fmt.Errorf("reconcile the prepared transactions in %s: %w", b.Sinks[i].To, err)
		}
	}
	return finished, nil
}

// settleOwner decides the outcome of the dead run that holds a transaction or claim. If that run has
// committed, settleOwner finishes it and returns its result. Otherwise it fences the run, so that it
// can never commit, and returns nil.
//
// reachable reports whether a run's destinations can be reached through our sinks. If one that is
// needed cannot, the error is publish.ErrSlotElsewhere.
func (runner *Runner) settleOwner(ctx context.Context, tx stage.Transaction, ours []*features.Sink, reachable func(*runstate.Begun) bool) (*outcome.Result, error) {
	mark, err := publish.FenceOwner(ctx, tx, features.Sinks(ours))
	if err != nil || mark == nil {
		return nil, err
	}

	if !reachable(mark.State().Begun) {
		return nil, publish.ErrSlotElsewhere
	}
	return new(runner.settle(ctx, mark)), nil
}
