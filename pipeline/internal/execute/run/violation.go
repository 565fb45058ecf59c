package run

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/internal/execute/task"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A table can reject a row after the commit decision. The run is then suspended: nothing more of it
// is applied, and it releases its claims (its locks on tables). If it has written nothing, it is
// retracted at once, which takes back its commit. Otherwise it stays suspended until it is resumed,
// or until a repeated command retracts it.

// ErrSuspended marks the failure of a run that has been suspended.
var ErrSuspended = errors.New("the run is suspended")

// prepareTables readies the tables of a resumed, decided run for more of its rows. It completes a
// retraction that was interrupted. Otherwise it lifts the run's suspension, unless the operator is
// resolving the run.
func (ar *Active) prepareTables(ctx context.Context, settler *publish.Settler, opts ResumeOptions) error {
	if ar.Fresh {
		return nil
	}

	tables := settler.Tables()
	slices.SortFunc(tables, func(a, b publish.Table) int { return ar.claimOrder(a.Sink, b.Sink) })
	var suspended []publish.Table
	for _, t := range tables {
		standing, err := t.Standing(ctx, ar.ID())
		ar.wasSuspended = ar.wasSuspended || standing.WasSuspended
		switch {
		case err != nil:
			return err
		case standing.Retracted:
			return settler.Retract(ctx, t)
		case standing.Suspended && opts.Resolve == nil:
			suspended = append(suspended, t)
		}
	}

	for _, t := range suspended {
		if err := ar.continueAt(ctx, settler, t, opts); err != nil {
			return err
		}
	}
	return nil
}

// continueAt lifts the run's suspension at a table, after claiming the table again unless the run
// only appends. If a newer run has written there in the meantime, only a command that is about this
// run may apply the remaining rows over the newer ones.
func (ar *Active) continueAt(ctx context.Context, settler *publish.Settler, t publish.Table, opts ResumeOptions) error {
	runner, to := ar.runner, ar.Plan.Sinks[t.Sink].To
	if !ar.Plan.Sinks[t.Sink].Appends() {
		err := ar.claimTable(ctx, t.Sink, ar.Export())
		aboutThisRun := opts.named || opts.requested != nil
		if errors.Is(err, stage.ErrSuperseded) && aboutThisRun {
			runner.Log.Warn("a newer run has written to the table since this one stopped; the remaining rows overwrite those with the same keys", "run", ar.Export(), "destination", to)

			// Claim the table as an export that begins now, which is newer than the other run.
			var now runstate.Token
			if now, err = runstate.NewToken(runner.Retry.Now(), runner.Random); err == nil {
				err = ar.claimTable(ctx, t.Sink, now)
			}
		}

		if errors.Is(err, stage.ErrSuperseded) {
			return ar.overtakenFailure(ctx, settler, to, err)
		}
		if err != nil {
			return err
		}
	}

	return t.Continue(ctx, ar.ID())
}

// suspendAfter handles an error from publishing. If err shows that the run cannot go on by itself,
// suspendAfter suspends or retracts the run, which frees its tables for other jobs, and returns a
// failure that explains how to continue. It returns other errors unchanged.
func (ar *Active) suspendAfter(ctx context.Context, settler *publish.Settler, err error) error {
	resume := ar.runner.Command("resume %s", ar.Export())
	t, rejection := rejectedAt(settler, err)
	otherRows := errors.Is(rejection, features.ErrOtherRows)
	failure, _ := errors.AsType[*outcome.Failure](ar.classify(err))
	stuckAgain := ar.wasSuspended && ar.State().Ended == nil && failure.Code == outcome.NeedsIntervention
	if rejection == nil && !stuckAgain {
		return err
	}

	if failed := settler.Suspend(ctx); failed != nil {
		return errors.Join(err, failed)
	}

	// otherRows means that the run would repeat what a retracted run has done. Here and below, the
	// verb %.0w wraps ErrSuspended without printing it.
	if otherRows {
		return outcome.Failf(outcome.NeedsIntervention, "", "%w, and run `%s --rebuild`%.0w", rejection, resume, ErrSuspended).Because(cause.Rejected)
	}
	if rejection == nil {
		return outcome.Failf(failure.Code, failure.Next, "%w%.0w", failure.Err, ErrSuspended).Because(outcome.ReasonOf(failure))
	}

	standing, failed := t.Standing(ctx, ar.ID())
	if failed != nil || !standing.Suspended {
		return errors.Join(err, failed)
	}
	retractable, failed := settler.Retractable(ctx)
	if failed != nil {
		return errors.Join(err, failed)
	}
	located, intact := ar.locate(ctx, t, rejection)

	// A run that has written nothing is taken back at once.
	sourceUnchanged := ar.Fresh || intact
	if retractable && sourceUnchanged && ar.wroteNothing(ctx, settler) {
		if failed := settler.Retract(ctx, t); !errors.Is(failed, publish.ErrRetracted) {
			return errors.Join(located, failed)
		}
		if errors.Is(located, stage.ErrSuperseded) {
			return outcome.Failf(outcome.NeedsIntervention, "", "%w\nNothing was written. Run the job again only if its rows should replace the newer ones", located).Because(cause.Overtaken)
		}

		code := outcome.Usage
		if _, data := errors.AsType[*format.DataError](located); data {
			code = outcome.BadData
		}
		return outcome.Failf(code, "", "%w\nThis run wrote nothing. Correct the source or the table, and run the same command again", located).
			Because(cause.Rejected)
	}

	// The run stays suspended. Tell the operator how far it came, and how to go on.
	fix := "Correct the source or the table, and run the same command again"
	if !retractable {
		fix = "Correct the table, and run the same command again"
	}
	done := outcome.Count(ar.earlierRows()+standing.Rows, "row", "rows")
	if standing.Missing > 0 {
		done += " and the deletion of " + outcome.Count(standing.Missing, "missing key", "missing keys")
	}
	state, rest := "Leave those rows in place; other jobs can write to the table", "the rest"
	if ar.Plan.ManyTables() {
		state = "Other upserted tables may have changed too, and nothing else has been written"
		rest = "the rest of every upserted table and write everything else"
	}
	return outcome.Failf(outcome.NeedsIntervention, resume, "%w\nThe export stopped after %s at %s. %s. %s. To skip %s, run `%s`%.0w",
		located, done, ar.Plan.Sinks[t.Sink].To, state, fix, rest, ar.skipCommand(), ErrSuspended).Because(cause.Rejected)
}

// earlierRows returns the number of rows that earlier checkpoints of the export have committed.
func (ar *Active) earlierRows() int64 {
	if chain := ar.State().Begun.Chain; chain != nil {
		return chain.Rows
	}
	return 0
}

// rejectedAt returns a table whose server has rejected the run according to err, and the server's
// error. That error is nil if there is no such table. A table that was only held back by another
// table's rejection does not count.
func rejectedAt(settler *publish.Settler, err error) (publish.Table, error) {
	if u, ok := errors.AsType[*publish.Unfinished](err); ok {
		rejections := slices.DeleteFunc(slices.Clone(u.Problems), func(p publish.Problem) bool {
			return !errors.Is(p.Err, stage.ErrRejected) || errors.Is(p.Err, publish.ErrHeldBack)
		})
		for _, t := range settler.Tables() {
			for _, p := range rejections {
				if p.Handle.Sink == t.Sink {
					return t, p.Err
				}
			}
		}
	}
	return publish.Table{}, nil
}

// wroteNothing reports whether the export has certainly changed no table. Only a server with
// transactions undoes a rejected batch.
func (ar *Active) wroteNothing(ctx context.Context, settler *publish.Settler) bool {
	if ar.State().Begun.Continues() {
		return false
	}

	for _, t := range settler.Tables() {
		standing, err := t.Standing(ctx, ar.ID())
		if err != nil || standing.Rows+standing.Missing > 0 || !standing.Atomic {
			return false
		}
	}
	return true
}

// locate turns a table's rejection into the error to show. A violation by a row becomes a data
// error, with the row's line in the source if that can be found. intact reports whether the source
// could be reopened and is still as the run read it.
func (ar *Active) locate(ctx context.Context, t publish.Table, rejection error) (_ error, intact bool) {
	if table := streams.TableOf(ar.State().Begun, t.Sink); table != "" {
		return rejectedInTable(table, ar.Plan.Sinks[t.Sink].To, rejection), false
	}

	s := ar.streams()[0]
	var cfg task.Config
	var err error
	intact = ar.Plan.Source.Traits().Rereadable
	if intact {
		s.Source, _, err = ar.runner.Catalog.Sources().Reopen(ctx, s.Plan, s.Fingerprint, s.Splits, ar.State().Staged())
		if err == nil {
			cfg, err = ar.taskConfig(ctx, ar.baseConfig(), s, ar.Sinks)
		}
		intact = err == nil
	}

	v, ok := errors.AsType[*stage.Violation](rejection)
	if !ok {
		return fmt.Errorf("destination %s: %w", ar.Plan.Sinks[t.Sink].To, rejection), intact
	}
	e := format.DataError{Offset: format.Unplaced, Row: v.Seq, Reason: v.Error()}
	if v.Seq < 1 { // the violation names no row
		return &e, intact
	}

	// v.Seq counts all of the run's rows at the table. Find the staged file that holds the row, and
	// read that file's source ranges again.
	for _, h := range t.Handles {
		if e.Row <= h.Rows && intact && len(ar.State().Resolved) == 0 {
			u := slices.IndexFunc(ar.State().Units, func(u runstate.UnitState) bool {
				return u.Subtask == h.Subtask && u.Checkpoint == h.Checkpoint
			})
			if located := task.LocateRow(ctx, cfg, ar.State().Units[u].Ranges, e); located != nil {
				return located, intact
			}
			break
		}
		e.Row -= h.Rows
	}

	unplaced := &format.DataError{Offset: format.Unplaced, Reason: v.Error()}
	return fmt.Errorf("row %d of the export: %w", ar.earlierRows()+v.Seq, unplaced), intact
}

// rejectedInTable returns the error to show for a rejection in a run of many tables. Their snapshot
// cannot be read again, so the error gives only the table and the row's number.
func rejectedInTable(table, to string, rejection error) error {
	v, ok := errors.AsType[*stage.Violation](rejection)
	if !ok {
		return tablename.Wrap(table, fmt.Errorf("destination %s: %w", to, rejection))
	}

	where := "table " + table
	if v.Seq > 0 {
		where += fmt.Sprintf(", row %d", v.Seq)
	}
	return &tablename.Error{Table: table, Err: fmt.Errorf("%s: %w", where, &format.DataError{Offset: format.Unplaced, Reason: v.Error()})}
}

// Retract takes back a suspended run, and reports whether it did. It calls wanted to confirm a
// retraction that is possible and has not begun yet. It closes ar in any case.
func (runner *Runner) Retract(ctx context.Context, ar *Active, wanted func() bool) (bool, error) {
	err := ar.retract(ctx, wanted)
	if errors.Is(err, publish.ErrRetracted) {
		return true, ar.Close()
	}
	return false, errors.Join(err, ar.Close())
}

// retract completes an interrupted retraction, or retracts a run that is suspended at an incomplete
// table if wanted returns true. It returns publish.ErrRetracted on success, and nil if it leaves the
// run as it is.
func (ar *Active) retract(ctx context.Context, wanted func() bool) error {
	if err := ar.openSinks(ctx); err != nil || ar.State().Ended != nil {
		return err
	}

	settler := ar.settler()
	for _, t := range settler.Tables() {
		standing, err := t.Standing(ctx, ar.ID())
		if err != nil {
			return err
		}
		if standing.Retracted {
			return settler.Retract(ctx, t)
		}
		if !standing.Suspended || standing.Complete {
			continue
		}

		retractable, err := settler.Retractable(ctx)
		if !retractable || !wanted() {
			return err
		}
		return settler.Retract(ctx, t)
	}
	return nil
}
