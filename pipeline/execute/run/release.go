package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A prepared transaction keeps its locks after its process has exited, and that of a replace keeps the
// application from writing to the table. An undecided run therefore rolls it back before it stops. The
// run stays incomplete, and reads those rows again when it is resumed.

// releaseTimeout bounds that rollback, which must also follow a cancellation.
const releaseTimeout = 10 * time.Second

// releaseReplaces rolls back the prepared replaces of a run that err has left undecided, and returns
// the error to report. If the source cannot be read again, the run is aborted.
func releaseReplaces(ctx context.Context, ar *Active, err error) error {
	if ar.Sinks == nil || ar.State().Decision != runstate.Undecided {
		return err
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	settler := ar.settler()
	settler.Stop = nil

	rolledBack, failed := rollBackPrepared(ctx, ar, settler, func(sink int) bool { return replaces(ar.Plan.Sinks[sink]) })
	if failed != nil {
		message.Warnf("held_locks", "could not roll back the run's replace, which may block writes to its table until the run is resumed or abandoned").
			Log(ar.runner.Log, "run", ar.ID(), "error", failed)
	}
	if !rolledBack || ar.Plan.Source.Traits().Resumable {
		return err
	}

	err = fmt.Errorf("%w; %w", err, outcome.ErrPartialRead)
	return errors.Join(err, ar.abort(ctx, settler, outcome.WithoutValues(err)))
}

func replaces(s plan.Sink) bool { return s.Records != nil && s.Records.Replaces }

// rollBackPrepared rolls back an undecided run's prepared transactions at the selected sinks, and
// reports whether there were any. If the run turns out to have a commit record, it keeps them.
func rollBackPrepared(ctx context.Context, ar *Active, settler *publish.Settler, selected func(sink int) bool) (bool, error) {
	var holding []int
	for i, sink := range ar.Sinks {
		if sink.Reconciler == nil || !selected(i) {
			continue
		}
		transactions, err := sink.Reconciler.Transactions(ctx, false)
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(transactions, func(tx stage.Transaction) bool { return tx.Run == ar.ID() }) {
			holding = append(holding, i)
		}
	}
	if len(holding) == 0 {
		return false, nil
	}

	if err := publish.FindDecision(ctx, settler); err != nil || ar.State().Decision != runstate.Undecided {
		return false, err
	}
	for _, i := range holding {
		if err := ar.Sinks[i].Reconciler.Sweep(ctx, ar.ID(), nil); err != nil {
			return false, err
		}
	}

	// Without these records, resuming the run would find the checkpoints missing, and warn about that.
	for _, u := range slices.Clone(ar.State().Units) {
		isLost := slices.ContainsFunc(u.Handles, func(h runstate.Handle) bool { return slices.Contains(holding, h.Sink) })
		if u.Dropped || !isLost {
			continue
		}
		dropped := runstate.Dropped{UnitID: u.ID(), Why: "its transaction was rolled back to release its locks"}
		if err := ar.Journal.Append(runstate.Record{Dropped: &dropped}); err != nil {
			return true, err
		}
	}
	return true, nil
}
