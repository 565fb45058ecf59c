package history

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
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
