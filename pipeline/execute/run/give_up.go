package run

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// This file advises the operator on a committed run that still has rows to apply. Those rows are
// best skipped if newer runs have reloaded the run's tables, or if a table is gone. A run is
// suspended when a table has rejected one of its rows.

// skipCommand returns the command with which the operator gives up the run's remaining rows.
func (ar *Active) skipCommand() shell.Words {
	return ar.runner.Command("resolve %s --all --as lost --reason '...'", ar.Export())
}

// Reassess retries the runs in results that were suspended when a newer run began, and updates their
// results in place. The newer run has since completed, so resuming them may now overwrite its rows.
func (runner *Runner) Reassess(ctx context.Context, results []outcome.Result) {
	for i, r := range results {
		if !errors.Is(r.Err(), ErrSuspended) || r.State() == nil || runner.Stopped() {
			continue
		}

		// If the run cannot be locked, its result stands.
		b := r.State().Begun
		if l, err := runner.Store.Lock(runner.Store.Entry(b.Job, b.Run)); err == nil {
			results[i] = runner.Finish(ctx, runner.Attach(l), ResumeOptions{})
		}
	}
}

// overtakenFailure explains the choices for a suspended run after a newer one has written to a table.
func (ar *Active) overtakenFailure(ctx context.Context, settler *publish.Settler, to string, failure error) error {
	resume, skip := ar.runner.Command("resume %s", ar.Export()), ar.skipCommand()
	if ar.reloaded(ctx, settler) {
		return outcome.Failf(outcome.NeedsIntervention, skip, "run %s stopped at a rejected row and is %w to %s. Its tables have been loaded in full since, so skip its remaining rows with `%s`",
			ar.Export(), failure, to, skip).Because(cause.Rejected)
	}
	return outcome.Failf(outcome.NeedsIntervention, nil, "run %s stopped at a rejected row and is %w to %s. To apply its remaining rows over the newer ones, run `%s`; to skip them, run `%s`",
		ar.Export(), failure, to, resume, skip).Because(cause.Rejected)
}

// reloaded reports whether the job's newer runs have loaded in full every table that the run has rows left for.
func (ar *Active) reloaded(ctx context.Context, settler *publish.Settler) bool {
	b := ar.State().Begun

	// Collect the full loads of newer runs. Only advice depends on them, so an error is ignored.
	reloads := history.Reloads{}
	runs, _ := ar.runner.Store.WorkingSet(b.Job)
	for _, r := range runs {
		if r.Run <= b.Run || r.Open() {
			continue
		}
		state := r.View.State
		completed := state.Ended.Outcome == runstate.Done && !state.Undone()
		if completed && state.Totals().Files > 0 {
			for _, view := range history.Views(state) {
				reloads.Add(view.Begun)
			}
		}
	}

	views := history.Views(ar.State())
	for _, t := range settler.Tables() {
		view := views[streams.TableOf(b, t.Sink)]
		wasReloaded := reloads.After(view.Begun, b.RootOf(t.Sink)) != ""
		if wasReloaded || ar.Sinks[t.Sink].IsDropped() {
			continue
		}

		standing, err := t.Standing(ctx, ar.ID())
		if err != nil || !standing.Complete {
			return false
		}
	}
	return true
}

// adviseSkipping returns failure, which the caller has made from the publishing error err. If err
// shows that resuming cannot succeed, because a table was dropped or it is too late to commit there,
// the returned failure suggests skipping the remaining rows instead.
func (ar *Active) adviseSkipping(err, failure error) error {
	u, ok := errors.AsType[*publish.Unfinished](err)
	if !ok || ar.State().Ended != nil {
		return failure
	}

	for _, p := range u.Problems {
		stuck := p.Fate == publish.Lost || errors.Is(p.Err, stage.ErrRejected)
		sink := p.Handle.Sink
		dropped := ar.Sinks[sink].IsDropped() && !ar.Fresh // a new run has created the table that it found missing
		if stuck && dropped {
			rest := "its remaining rows"
			if ar.Plan.ManyTables() {
				rest += ", also those of any tables that wait for this one,"
			}
			err := advice.Errorf("%s %s, so run %s cannot finish. Skip %s with `%s`, or restore the table and run `%s`",
				ar.Plan.Sinks[sink].To, history.Dropped, ar.Export(), rest, ar.skipCommand(), ar.runner.Command("resume %s", ar.Export()))
			return outcome.Fail(outcome.NeedsIntervention, ar.skipCommand(), cause.Tag(err, failure)).Because(cause.LostRows)
		}

		if errors.Is(p.Err, features.ErrTooLate) {
			return outcome.Failf(outcome.NeedsIntervention, ar.skipCommand(), "%w", failure).Because(cause.LostRows)
		}
	}
	return failure
}
