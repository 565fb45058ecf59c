package history

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/sinks"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// alteredNote says why a position cannot rely on a table although that has the run. It keeps the
// evidence once a missing column has been added again, or the run has added its own rows.
func alteredNote(run runstate.Token) string { return stage.Hidden + "/altered-" + string(run) }

// NoteAltered makes a table count as Altered until a later run with rows has replaced the given one.
func NoteAltered(ctx context.Context, table *features.Sink, run runstate.Token, detail string) error {
	return sinks.PutNote(ctx, table, alteredNote(run), detail)
}

// AlteredMirrors is the part of MemberLosses that finds the state Altered, for the ledger's own sinks.
func (l *Ledger) AlteredMirrors(ctx context.Context, run runstate.Token, columns *origin.Written) (losses Losses, _ error) {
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

// alteration returns why a sink that has a run is Altered, or "". columns may be nil.
func (l *Ledger) alteration(ctx context.Context, sink int, run runstate.Token, columns *origin.Written) (detail string, _ error) {
	table := l.Open[sink]
	if l.Plans[sink].Records == nil || run == "" {
		return "", nil
	}
	data, err := table.Note(ctx, alteredNote(run))
	if err == nil {
		err = json.Unmarshal(data, &detail)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return detail, err
	}
	if columns == nil || !l.Plans[sink].Mirrors() {
		return "", nil
	}
	now, err := table.Stamper.Stamp(ctx, nil)
	if err != nil {
		return "", fmt.Errorf("read the table's columns: %w", err)
	}
	detail = columns.StampOf(table.Identity()).Change(now)
	if detail == "" || l.ReadOnly {
		return detail, nil
	}
	return detail, NoteAltered(ctx, table, run, detail)
}

// CarryLoss looks for the rows of an earlier run at a table to which an unfinished run adds. The latter's
// rows would hide their loss, so it is noted under that run. A missing table may yet come back.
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
