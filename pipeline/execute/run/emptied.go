package run

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Operators often empty or recreate a half-loaded table before they retry. The table's receipts,
// which record how much of a run has been applied, do not show that. A partly applied run then
// starts over. If the missing rows are no longer staged, the export stops instead, until the
// operator gives it up or declares those rows consumed.
//
// A note is a small named record at a destination. A link is one of the consecutive runs of an
// export with `commit: checkpoint`, and a mark is a run's commit record.

// emptiedNote names the note which records that an export found its table emptied. The note keeps
// the export stopped even after other runs have written to the table again.
func emptiedNote(export runstate.Token) string { return stage.Hidden + "/emptied-" + string(export) }

// consumedNote names the note that lets an export continue into an empty table.
func consumedNote(export runstate.Token) string { return stage.Hidden + "/consumed-" + string(export) }

// checkEmptied fails if a table has lost rows that the export wrote earlier and cannot write again,
// unless the operator has said how to go on. It runs before a process continues an export. If it
// acts on the verdict in opts.Resolve, it sets that field to nil.
func (ar *Active) checkEmptied(ctx context.Context, settler *publish.Settler, opts *ResumeOptions) error {
	s, verdict := ar.State(), opts.Resolve
	if ar.Fresh && !s.Begun.Continues() {
		ar.tablesChecked = true // the export has written nothing yet
	}
	if ar.tablesChecked || s.Decision == runstate.Abort {
		return nil
	}

	// says reports whether the operator's verdict is of the given kind and covers all files of a
	// sink.
	says := func(as runstate.Verdict, sink int) bool {
		if verdict == nil || verdict.Artifact != "" || verdict.As != as {
			return false
		}
		return verdict.Sink == "" || verdict.Sink == s.Begun.Sinks[sink].To
	}

	checked := true
	for i, table := range ar.Sinks {
		if table.Populated == nil {
			continue
		}

		applied, err := ar.appliedAt(ctx, i)
		if err != nil {
			return err
		}
		if applied { // this run writes no more to the table, so the next link, if any, has to check it
			checked = false
			continue
		}

		emptied, err := ar.detectEmptied(ctx, i)
		switch {
		case err != nil:
			err = fmt.Errorf("check the rows of %s: %w", s.Begun.Sinks[i].To, err)
		case !emptied:
		case says(runstate.AsPublished, i):
			err = putNote(ctx, table, consumedNote(ar.Export()), verdict.Reason)
			opts.Resolve = nil
		case says(runstate.AsLost, i):
			err = ar.discardRest(ctx, settler, i, verdict.Reason)
			opts.Resolve = nil
		case opts.Abandon && s.Decision == runstate.Undecided:
			err = ar.recordLoss(ctx, table)
			checked = false // the run may yet turn out to be decided
		default:
			err = ar.emptiedFailure(i)
		}
		if err != nil {
			return err
		}
	}

	// Before the decision, a verdict can only be about an emptied table, and none has matched it.
	if opts.Resolve != nil && s.Decision == runstate.Undecided {
		return outcome.Failf(outcome.Usage, ar.runner.Command("resume %s", ar.Export()),
			"run %s has not started to commit; resume or abandon it", ar.Export()).Because(cause.WrongRunState)
	}

	ar.tablesChecked = checked
	return nil
}

// appliedAt reports whether the run has committed and has no rows left to write to a sink.
func (ar *Active) appliedAt(ctx context.Context, sink int) (bool, error) {
	if ar.State().Decision != runstate.Commit {
		return false, nil
	}

	for _, h := range slices.Backward(ar.State().Outstanding()) {
		if h.Sink != sink {
			continue
		}
		if e, err := ar.Sinks[sink].Inspect(ctx, h); err != nil || e.State != stage.Published {
			return false, err
		}
	}
	return true, nil
}

// detectEmptied reports whether a table has lost rows of the export that the run cannot apply again,
// and records such a loss in a note. If the run can apply the rows again, detectEmptied rewinds it
// and reports false.
func (ar *Active) detectEmptied(ctx context.Context, sink int) (bool, error) {
	table := ar.Sinks[sink]

	// A note from an earlier check settles the question.
	if _, err := table.Note(ctx, consumedNote(ar.Export())); !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	if _, err := table.Note(ctx, emptiedNote(ar.Export())); !errors.Is(err, fs.ErrNotExist) {
		return err == nil, err
	}

	emptied, err := ar.lacksEarlierLinks(ctx, sink)
	if !emptied && err == nil {
		emptied, err = ar.rewind(ctx, sink)
	}
	if !emptied || err != nil {
		return false, err
	}

	return true, putNote(ctx, table, emptiedNote(ar.Export()), "")
}

// lacksEarlierLinks reports whether a table is empty although the links before this one wrote rows.
func (ar *Active) lacksEarlierLinks(ctx context.Context, sink int) (bool, error) {
	b, table := ar.State().Begun, ar.Sinks[sink]
	if !b.Continues() || b.Chain.Rows == 0 {
		return false, nil
	}

	found, err := table.Populated.HasRows(ctx)
	if errors.Is(err, stage.ErrUnverifiable) {
		return false, nil
	}
	if found || err != nil {
		return false, err
	}

	// The earlier rows may all have been deletes. Only the table's counts can rule that out.
	if ar.Plan.Sinks[sink].Upserts() {
		if table.Claimer == nil {
			return false, nil
		}
		if changes, err := table.Claimer.Changes(ctx, b.Follows); changes.Upserts == 0 || err != nil {
			return false, err
		}
	}

	// If another process has continued the export, this link only has to yield.
	tail, err := publish.KeyOf(b, features.Sinks(ar.Sinks)).Begin(ctx)
	if err != nil || tail.Mark == nil {
		return false, err
	}
	isNextLink := tail.Mark.Run == b.Follows && !tail.Closed
	committedLast := tail.Mark.Run == b.Run
	return isNextLink || committedLast, nil
}

// rewind starts a partly applied run over if its table is empty. It reports whether that was needed
// but impossible.
func (ar *Active) rewind(ctx context.Context, sink int) (impossible bool, _ error) {
	rewinder, s := ar.Sinks[sink].Retractor, ar.State()
	if rewinder == nil {
		return false, nil
	}

	// The files that the journal counts as finished cannot be rebuilt, so starting over is possible
	// only if the sink still has their staged data.
	pending := map[runstate.HandleID]bool{}
	for _, h := range s.Outstanding() {
		pending[h.ID()] = true
	}
	var finished []runstate.Handle
	for h := range s.Kept() {
		if h.Sink == sink && s.Decision == runstate.Commit && !pending[h.ID()] {
			finished = append(finished, h)
		}
	}

	rewound, err := rewinder.Rewind(ctx, ar.ID(), finished)
	if errors.Is(err, stage.ErrRestage) {
		return true, nil
	}
	if rewound {
		message.Warnf("starting_over", "the table is empty although this run had written to it, so all its rows are being written again").
			Log(ar.runner.Log, "run", ar.Export(), "destination", s.Begun.Sinks[sink].To)
	}
	return false, err
}

// recordLoss marks the earlier links as lost at a table, which then accepts --overwrite.
func (ar *Active) recordLoss(ctx context.Context, table *features.Sink) error {
	b := ar.State().Begun
	if !b.Continues() {
		return nil
	}

	var failed error
	err := publish.KeyOf(b, features.Sinks(ar.Sinks)).Marks(ctx, 0, b.Slot, func(m *publish.Mark) bool {
		failed = putNote(ctx, table, stage.DroppedNote(m.Run), "")
		return failed == nil && m.State().Begun.Continues()
	})
	return errors.Join(failed, err)
}

// discardRest declares a decided run lost at a table, without writing any more of its rows.
func (ar *Active) discardRest(ctx context.Context, settler *publish.Settler, sink int, reason string) error {
	table := ar.Sinks[sink]
	if err := errors.Join(ar.recordLoss(ctx, table), putNote(ctx, table, stage.DroppedNote(ar.ID()), "")); err != nil {
		return err
	}

	for _, h := range ar.State().Outstanding() {
		if h.Sink != sink {
			continue
		}

		if table.Claimer != nil {
			if err := table.Claimer.Fence(ctx, h); err != nil {
				return err
			}
		}
		err := table.Abort(ctx, h)
		if err == nil {
			err = settler.Resolve(ctx, h.ID(), runstate.AsLost, reason)
		}
		if err != nil && !errors.Is(err, stage.ErrPublished) {
			return err
		}
	}
	return nil
}

// emptiedFailure returns the failure for a table that was emptied in the middle of an export, with
// the commands that reload the table or continue anyway.
func (ar *Active) emptiedFailure(sink int) error {
	runner, b := ar.runner, ar.State().Begun
	end := runner.Command("abandon %s", ar.Export())
	if ar.State().Decision == runstate.Commit {
		end = ar.skipCommand()
	}

	reload := fmt.Sprintf("repeat the export with --again %d", b.Again+1)
	if b.Position != nil {
		reload = "move the job's position back with `" + runner.positionCommand(b, shell.Format("--move-to beginning")).String() + "`"
	}
	if len(ar.Plan.RowSinks()) > 1 {
		reload += ", which also writes to the job's other destinations again"
	}

	return outcome.Failf(outcome.NeedsIntervention, end, "%s was emptied or recreated after export %s had written part of its rows, so continuing would leave it incomplete.\n"+
		"To load everything again, run `%s`, then %s.\nIf a consumer has taken those rows, continue with `%s`",
		b.Sinks[sink].To, ar.Export(), end, reload, runner.Command("resolve %s --all --as published --reason '...'", ar.Export())).Because(cause.LostRows)
}

// putNote stores a note at a table. An existing note of that name is kept, and is not an error.
func putNote(ctx context.Context, table *features.Sink, name, text string) error {
	if err := table.PutNote(ctx, name, []byte(text)); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// checkRestored ends an interrupted run if a destination has lost the output that the run adds to,
// as after a restore from a backup. If the run can go on, it records the tables that were emptied in
// the meantime.
func (ar *Active) checkRestored(ctx context.Context, settler *publish.Settler) error {
	if ar.Fresh || ar.Plan.History == nil {
		return nil
	}

	b := ar.State().Begun
	lost, err := history.LostPredecessor(ctx, ar.Sinks, b)
	if err != nil {
		return err
	}
	if err := settler.CheckRestored(ctx, history.Builds(b), lost); err != nil {
		return err
	}

	return ar.noteGaps(ctx)
}
