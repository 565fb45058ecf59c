package history

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Loss is the reason why a destination no longer has a committed run's rows. It completes a sentence
// that starts with the destination.
type Loss string

// The kinds of loss. The zero value means that there is no evidence of any.
const (
	Dropped    Loss = "was dropped or renamed"
	RolledBack Loss = "was rolled back"
	Restored   Loss = "was restored from an older backup"
)

// LossAt reports whether an open table has lost a run's rows although it has the run's records.
func LossAt(ctx context.Context, table *features.Sink, run runstate.Token) (Loss, error) {
	if table.Droppable != nil {
		if table.Droppable.Dropped() {
			return Dropped, nil
		}
		if found, err := hasNote(ctx, table, stage.DroppedNote(run)); found || err != nil {
			return Dropped, err
		}
		if recreated, err := emptySinceMissing(ctx, table, run); recreated || err != nil {
			return Dropped, err
		}
	}
	if table.Revertible != nil {
		if undone, err := table.Revertible.RolledBack(ctx, run); undone || err != nil {
			return RolledBack, err
		}
	}
	return "", nil
}

func hasNote(ctx context.Context, at stage.Notes, name string) (bool, error) {
	_, err := at.Note(ctx, name)
	return err == nil, outcome.IgnoreAbsent(err)
}

// missingNote records that a table was seen to be missing. That alone is no loss, since it may have
// been renamed for a moment.
func missingNote(run runstate.Token) string { return stage.Hidden + "/missing-" + string(run) }

// emptySinceMissing reports whether a table was missing after a run, and has come back empty.
func emptySinceMissing(ctx context.Context, table *features.Sink, run runstate.Token) (bool, error) {
	if seen, err := hasNote(ctx, table, missingNote(run)); !seen || err != nil || table.Populated == nil {
		return false, err
	}
	populated, err := table.Populated.HasRows(ctx)
	if errors.Is(err, stage.ErrUnverifiable) {
		return false, nil
	}
	return !populated && err == nil, err
}

// KeepEvidence makes sure that a dropped table's loss of a run is still noticed after an operator has
// created the table again, and after it has received other rows.
func KeepEvidence(ctx context.Context, table *features.Sink, run runstate.Token) error {
	if table.Droppable == nil {
		return nil
	}
	if table.Droppable.Dropped() {
		return sinks.PutNote(ctx, table, missingNote(run), struct{}{})
	}
	if noted, err := hasNote(ctx, table, stage.DroppedNote(run)); noted || err != nil {
		return err
	}
	_, err := noteDropped(ctx, table, func() (bool, error) { return emptySinceMissing(ctx, table, run) })
	return err
}

// RecordDrop notes that the rows of every export to a missing table are gone, before a run creates it
// again. It returns the number of those that had any. reopen must open the table anew: a concurrent run may have created it.
func RecordDrop(ctx context.Context, table *features.Sink, reopen func() (*features.Sink, error)) (exports int, err error) {
	if table.Droppable == nil || !table.Droppable.Dropped() {
		return 0, nil
	}
	return noteDropped(ctx, table, func() (bool, error) {
		now, err := reopen()
		if err != nil {
			return false, err
		}
		dropped := now.Droppable.Dropped()
		return dropped, now.Close()
	})
}

// noteDropped lists a table's exports and then, if gone holds, notes them all as dropped.
func noteDropped(ctx context.Context, table *features.Sink, gone func() (bool, error)) (exports int, _ error) {
	if table.ManifestLister == nil {
		return 0, nil
	}
	names, err := table.ManifestLister.Manifests(ctx)
	if err != nil || len(names) == 0 {
		return 0, err
	}
	if ok, err := gone(); !ok || err != nil {
		return 0, err
	}
	for _, name := range names {
		if run, invalid := runstate.ParseManifestName(name); invalid == nil {
			if err := sinks.PutNote(ctx, table, stage.DroppedNote(run), struct{}{}); err != nil {
				return exports, err
			}
			if m, _ := ReadManifest(ctx, table, name); m == nil || m.Rows > 0 { // only a warning depends on it
				exports++
			}
		}
	}
	return exports, nil
}

// PredecessorLoss reports whether a table has lost the rows that a run adds to. It is for a run that
// has not finished, whose own rows would hide that.
func PredecessorLoss(ctx context.Context, table *features.Sink, b *runstate.Begun) (Loss, error) {
	if !Builds(b) {
		return "", nil
	}
	run := plan.HistoryOf(b).LastRows
	if b.Continues() {
		run = b.Follows
	}
	if run == "" {
		return "", nil
	}
	return LossAt(ctx, table, run)
}
