package run

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/execute/task"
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

	if err := continueTakingBack(ctx, ar, settler); err != nil {
		return err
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
// only appends. If a newer run has written there in the meantime, only a command that names this
// run may apply the remaining rows over the newer ones.
func (ar *Active) continueAt(ctx context.Context, settler *publish.Settler, t publish.Table, opts ResumeOptions) error {
	runner, to := ar.runner, ar.Plan.Sinks[t.Sink].To
	if !ar.Plan.Sinks[t.Sink].Appends() {
		err := ar.claimTable(ctx, t.Sink, ar.Export())
		if errors.Is(err, stage.ErrSuperseded) && opts.named {
			message.Warnf("overtaken", "a newer run has written to the table since this one stopped; the remaining rows overwrite those with the same keys").
				Log(runner.Log, "run", ar.Export(), "destination", to)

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

// earlierRows returns the number of rows that earlier checkpoints of the export have committed.
func (ar *Active) earlierRows() int64 {
	if chain := ar.State().Begun.Chain; chain != nil {
		return chain.Rows
	}
	return 0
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
		s.Source, err = ar.runner.Catalog.Sources().Reopen(ctx, s.Plan, s.Fingerprint, s.Splits, ar.State().Staged())
		if err == nil {
			cfg, err = ar.taskConfig(ctx, ar.baseConfig(), s, ar.Sinks)
		}
		intact = err == nil
	}

	v, ok := errors.AsType[*stage.Violation](rejection)
	if !ok {
		return fmt.Errorf("destination %s: %w", ar.Plan.Sinks[t.Sink].To, rejection), intact
	}
	e := format.DataError{Offset: format.Unplaced, Row: v.Seq, Reason: advice.Plain(v.Error()), ByServer: true}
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

	unplaced := &format.DataError{Offset: format.Unplaced, Reason: advice.Plain(v.Error()), ByServer: true}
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
	return &tablename.Error{Table: table, Err: fmt.Errorf("%s: %w", where, &format.DataError{Offset: format.Unplaced, Reason: advice.Plain(v.Error()), ByServer: true})}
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
