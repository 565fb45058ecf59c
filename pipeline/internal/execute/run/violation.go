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

// A run whose table rejects a row after the decision is retracted at once if it has written nothing.
// Otherwise it stays suspended, without a claim, until it is resumed or a repeated command retracts it.

// ErrSuspended marks the failure of a run that has been suspended.
var ErrSuspended = errors.New("the run is suspended")

// prepareTables readies the tables of a decided run for more of its rows.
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

// continueAt claims a table for a suspended run. Only a command that is about this run applies it over
// the rows of a newer one.
func (ar *Active) continueAt(ctx context.Context, settler *publish.Settler, t publish.Table, opts ResumeOptions) error {
	runner, to := ar.runner, ar.Plan.Sinks[t.Sink].To
	if !ar.Plan.Sinks[t.Sink].Appends() {
		err := ar.claimTable(ctx, t.Sink, ar.Export())
		aboutThisRun := opts.named || opts.requested != nil
		if errors.Is(err, stage.ErrSuperseded) && aboutThisRun {
			runner.Log.Warn("a newer run has written to the table since this one stopped; the remaining rows overwrite those with the same keys", "run", ar.Export(), "destination", to)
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

// suspendAfter releases the tables if err shows that the run cannot go on by itself, and explains it.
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
	if otherRows {
		return outcome.Failf(outcome.NeedsIntervention, "", "%w, and run `%s --rebuild`%.0w", rejection, resume, ErrSuspended).Because(cause.Rejected)
	}
	if rejection == nil {
		return outcome.Failf(failure.Code, failure.Next, "%w%.0w", failure.Err, ErrSuspended)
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
		return outcome.Failf(code, "", "%w\nThis run wrote nothing. Correct the source or the table, and run the same command again", located)
	}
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

func (ar *Active) earlierRows() int64 {
	if chain := ar.State().Begun.Chain; chain != nil {
		return chain.Rows
	}
	return 0
}

// rejectedAt returns a table whose server has rejected the run, and its error.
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

// locate turns a violation into a data error, with its line if the source is still as it was read.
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
	if v.Seq < 1 {
		return &e, intact
	}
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

// rejectedInTable is locate for one table of a snapshot, which cannot be read again.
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

// Retract takes back a run if it is suspended and wanted agrees, and reports whether it did. It
// releases the run.
func (runner *Runner) Retract(ctx context.Context, ar *Active, wanted func() bool) (bool, error) {
	err := ar.retract(ctx, wanted)
	if errors.Is(err, publish.ErrRetracted) {
		return true, ar.Close()
	}
	return false, errors.Join(err, ar.Close())
}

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
