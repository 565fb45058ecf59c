package history

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// tableState returns Dropped or RolledBack if an open table has lost a run's rows although it has
// the run's records, and otherwise Present. If run is "", there is nothing to lose.
func tableState(ctx context.Context, table *features.Sink, run runstate.Token) (State, error) {
	if run == "" {
		return Present, nil
	}

	// A table counts as dropped while it is missing, and also after it was created again.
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
	return Present, nil
}

// hasNote reports whether a note, a small named record at a destination, exists.
func hasNote(ctx context.Context, at stage.Notes, name string) (bool, error) {
	_, err := at.Note(ctx, name)
	return err == nil, outcome.IgnoreAbsent(err)
}

// missingNote names the note that records that a table was seen to be missing after a run. That
// alone is not a loss, since the table may have been renamed for a moment.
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

// keepEvidence writes notes so that a dropped table's loss of a run is still noticed after an
// operator has created the table again, and after the table has received other rows. lost says
// whether the caller has found the run's rows missing; if not, keepEvidence does nothing.
func (l *Ledger) keepEvidence(ctx context.Context, table *features.Sink, run runstate.Token, lost bool) error {
	if !lost || l.ReadOnly || run == "" || table.Droppable == nil {
		return nil
	}
	if table.Droppable.Dropped() {
		return sinks.PutNote(ctx, table, missingNote(run), struct{}{})
	}

	// The table exists. If it has come back empty, the rows of all its exports are gone.
	if noted, err := hasNote(ctx, table, stage.DroppedNote(run)); noted || err != nil {
		return err
	}
	_, err := noteDropped(ctx, table, func() (bool, error) { return emptySinceMissing(ctx, table, run) })
	return err
}

// RecordDrop notes that the rows of every export to a missing table are gone, before a run creates
// the table again. It returns how many of those exports had rows.
func (l *Ledger) RecordDrop(ctx context.Context, sink int) (exports int, _ error) {
	if !l.Open[sink].IsDropped() {
		return 0, nil
	}

	return noteDropped(ctx, l.Open[sink], func() (bool, error) {
		// Check again, because a concurrent run may have created the table.
		now, err := l.Sinks.Open(ctx, l.Plans[sink].Place(), false)
		if err != nil {
			return false, err
		}
		dropped := now.IsDropped()
		return dropped, now.Close()
	})
}

// noteDropped notes all of a table's exports as dropped, provided that gone confirms the loss. It
// returns how many of the exports had rows.
func noteDropped(ctx context.Context, table *features.Sink, gone func() (bool, error)) (exports int, _ error) {
	// List before calling gone, so that an export that arrives after the check is not noted.
	names, err := table.Manifests(ctx)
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
			// Only a warning depends on the count, so an unreadable manifest counts as having rows.
			if m, _ := readManifest(ctx, table, name); m == nil || m.Rows > 0 {
				exports++
			}
		}
	}
	return exports, nil
}

// OverwrittenRows counts the rows that a table received from the exports which a run overwrites. It
// leaves out exports that had a replace_where scope, and exports whose rows are lost. Only a warning
// depends on the result, so it also skips the manifests that it cannot read.
func OverwrittenRows(ctx context.Context, table *features.Sink, b *runstate.Begun) (total int64) {
	rows, earlier := map[runstate.Token]int64{}, map[runstate.Token]bool{}
	for _, old := range b.Supersedes {
		m, _ := readManifest(ctx, table, runstate.ManifestName(old.Run))
		if m == nil {
			continue
		}
		for _, run := range m.Supersedes {
			earlier[run] = true
		}
		if state, _ := tableState(ctx, table, old.Run); state == Present && m.ReplaceWhere == "" {
			rows[old.Run] = m.Rows
		}
	}

	// Leave out the runs that an earlier overwrite has already replaced.
	for run, n := range rows {
		if !earlier[run] {
			total += n
		}
	}
	return total
}
