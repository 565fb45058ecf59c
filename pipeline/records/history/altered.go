package history

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// alteredNote names the note that says why an incremental job cannot rely on a table, although the
// table has the run's records. The note keeps the evidence after a missing column has been added
// again, or after the run has added its own rows.
func alteredNote(run runstate.Token) string { return stage.Hidden + "/altered-" + string(run) }

// NoteAltered makes a table count as Altered until a later run with rows has replaced the given one.
func NoteAltered(ctx context.Context, table *features.Sink, run runstate.Token, detail string) error {
	return sinks.PutNote(ctx, table, alteredNote(run), detail)
}

// MirrorColumns describes a table's mirrors as their last commit left them.
type MirrorColumns struct {
	origin.Written
	MayBeRenamed func(former, present string) bool // whether the job accepts a new name for a column
}

// change returns how the mirror with the given identity has lost what was written to it, or "".
func (c MirrorColumns) change(identity string, now origin.Stamp) string {
	renamed := c.StampOf(identity).Renames(now)
	maps.DeleteFunc(renamed, func(former, present string) bool { return !c.MayBeRenamed(former, present) })
	return c.Rename(renamed).StampOf(identity).Change(now)
}

// AlteredMirrors returns the ledger's tables that someone else has changed since a run. columns
// describes the tables as the last commit left them, and may be nil. Unlike MemberLosses, it looks
// only for the state Altered.
func (l *Ledger) AlteredMirrors(ctx context.Context, run runstate.Token, columns *MirrorColumns) (losses Losses, _ error) {
	for i, s := range l.Plans {
		detail, err := l.alteration(ctx, i, run, columns)
		if err != nil {
			return nil, outcome.DestinationFailure(s.To, err)
		}
		if detail != "" {
			losses = append(losses, Loss{Sink: s, Kind: Table, State: Altered, Detail: detail})
		}
	}
	return losses, nil
}

// alteration describes how someone else has changed the table with the given index since a run, or
// returns "" if no change is known. If columns is nil, only a change that is already noted is found.
func (l *Ledger) alteration(ctx context.Context, sink int, run runstate.Token, columns *MirrorColumns) (detail string, _ error) {
	table := l.Open[sink]
	if l.Plans[sink].Records == nil || run == "" {
		return "", nil
	}

	// A change that was noted earlier still counts, even if the table no longer shows it.
	data, err := table.Note(ctx, alteredNote(run))
	if err == nil {
		err = json.Unmarshal(data, &detail)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return detail, err
	}

	// Compare a mirror's current columns with the stamp that its last commit took of them.
	if columns == nil || !l.Plans[sink].Mirrors() {
		return "", nil
	}
	now, err := table.Mirror.Stamp(ctx, nil)
	if err != nil {
		return "", fmt.Errorf("read the table's columns: %w", err)
	}

	detail = columns.change(table.Identity(), now)
	if detail == "" || l.ReadOnly {
		return detail, nil
	}
	return detail, NoteAltered(ctx, table, run, detail)
}

// CarryLoss checks that a table still has the rows of an earlier run, when an unfinished run that
// adds to them is resumed. The new rows would hide a loss, so the table is then noted as altered
// under the unfinished run. A missing table is only noted as missing, because it may yet come back.
func CarryLoss(ctx context.Context, table *features.Sink, earlier, unfinished runstate.Token) error {
	state, err := tableState(ctx, table, earlier)
	switch {
	case err != nil || state == Present:
		return err
	case table.IsDropped():
		return sinks.PutNote(ctx, table, missingNote(earlier), struct{}{})
	}
	return NoteAltered(ctx, table, unfinished, fmt.Sprintf("it %s while run %s was unfinished", state, unfinished))
}
