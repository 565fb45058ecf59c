package history

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A table keeps its commit records when it is truncated or recreated, so only its rows show the loss.
// An upserted table is expected to have rows after a run that wrote to it, unless that run has noted
// that its own deletes left none. An appended table is checked only for a repeated key, because a consumer may drain it.

// leftEmptyNote names the note that records that a run's own deletes left a table without rows.
func leftEmptyNote(run runstate.Token) string { return stage.Hidden + "/left-empty-" + string(run) }

// foundEmptyNote names the note that records that a table was found empty after a run. The note is
// needed because a later run of upserts may add rows and then be retracted, along with the commit
// record that reports the loss. A mirror needs no note, since its next rows are a whole copy.
func foundEmptyNote(run runstate.Token) string { return stage.Hidden + "/found-empty-" + string(run) }

// NoteLeftEmpty records that a table has no rows after a run. Call it before the run's manifest is written.
func NoteLeftEmpty(ctx context.Context, table *features.Sink, run runstate.Token) error {
	return sinks.PutNote(ctx, table, leftEmptyNote(run), struct{}{})
}

// RowCheck is the result of Ledger.CheckRows.
type RowCheck struct {
	Populated []string // the identities of the tables that have rows
	Emptied   Losses   // the tables from which someone else has removed all rows
}

// CheckRows looks for rows in the ledger's upserted tables. run is the last one that has written to
// them, or "" if there is none.
func (l *Ledger) CheckRows(ctx context.Context, run runstate.Token) (RowCheck, error) {
	var check RowCheck
	for i, table := range l.Open {
		sink := l.Plans[i]
		if run == "" || !sink.Upserts() || table.Populated == nil || table.IsDropped() {
			continue
		}

		populated, err := table.Populated.HasRows(ctx)
		switch {
		case errors.Is(err, stage.ErrUnverifiable):
			continue
		case err != nil:
			// A lock on a table without changes must not stop the job. The next run checks again.
			message.Warnf("check_skipped", "cannot check whether the table still has rows").
				Log(l.Log, "destination", sink.To, "error", err)
			continue
		case populated:
			check.Populated = append(check.Populated, table.Identity())
		}

		emptied, err := l.wasEmptied(ctx, i, run, populated)
		if err != nil {
			return check, outcome.DestinationFailure(sink.To, err)
		}
		if emptied {
			check.Emptied = append(check.Emptied, Loss{Sink: sink, Kind: Table, State: Altered, Detail: "it was emptied or recreated"})
		}
	}
	return check, nil
}

// wasEmptied reports whether a table has lost all rows since a run, and keeps the evidence in a
// note. populated says whether the table has rows now, in which case only that note can show a loss.
func (l *Ledger) wasEmptied(ctx context.Context, sink int, run runstate.Token, populated bool) (bool, error) {
	table := l.Open[sink]
	usesNote := !l.Plans[sink].Mirrors()
	if populated && usesNote {
		return hasNote(ctx, table, foundEmptyNote(run))
	}
	if populated {
		return false, nil
	}

	emptied, err := leftRows(ctx, table, run)
	if err != nil || !emptied || !usesNote || l.ReadOnly {
		return emptied, err
	}
	return true, sinks.PutNote(ctx, table, foundEmptyNote(run), struct{}{})
}

// leftRows reports whether a table had rows when a run finished. It is false for a run that is
// unfinished, or whose rows were declared lost.
func leftRows(ctx context.Context, table *features.Sink, run runstate.Token) (bool, error) {
	manifest, err := readManifest(ctx, table, runstate.ManifestName(run))
	if err != nil || manifest == nil || len(manifest.Lost) > 0 {
		return false, err
	}

	leftEmpty, err := hasNote(ctx, table, leftEmptyNote(run))
	return !leftEmpty, err
}

// LostByEmptying returns the manifests of the exports whose rows an emptied table should have, oldest first.
// It returns none unless the job of the run b has written the table's latest export, and that had rows. For an
// appended table, notes keep the evidence, so that the loss of b is still found after other keys have added rows.
func (scanner *Scanner) LostByEmptying(ctx context.Context, table plan.Sink, b *runstate.Begun, readOnly bool) ([]*publish.Manifest, error) {
	l, err := scanner.OpenLedger(ctx, []plan.Sink{table}, readOnly)
	defer l.Release()
	if err != nil || len(l.Open) == 0 || l.Open[0].Populated == nil {
		return nil, err
	}

	populated, err := l.Open[0].Populated.HasRows(ctx)
	switch {
	case err != nil, populated && !table.Appends():
		return nil, nil // a table that cannot be read shows no loss
	case populated:
		return l.notedAsEmptied(ctx, b.Run)
	}

	manifests, err := l.Manifests(ctx, table)
	isOther := func(m *publish.Manifest) bool { return m.Job != b.Job || m.Rows == 0 }
	if len(manifests) == 0 || isOther(manifests[len(manifests)-1]) || err != nil {
		return nil, err
	}
	if ReplacesTable(table) {
		return manifests[len(manifests)-1:], nil
	}

	manifests = slices.DeleteFunc(manifests, isOther)
	for i := 0; i < len(manifests) && err == nil && table.Appends() && !readOnly; i++ {
		err = sinks.PutNote(ctx, l.Open[0], foundEmptyNote(manifests[i].Run), struct{}{})
	}
	return manifests, err
}

// notedAsEmptied returns the manifests of a run's key, if the ledger's only table was found empty after the last of them.
func (l *Ledger) notedAsEmptied(ctx context.Context, run runstate.Token) ([]*publish.Manifest, error) {
	if noted, err := hasNote(ctx, l.Open[0], foundEmptyNote(run)); !noted || err != nil {
		return nil, err
	}

	manifests, err := l.Manifests(ctx, l.Plans[0])
	at := slices.IndexFunc(manifests, func(m *publish.Manifest) bool { return m.Run == run })
	if at < 0 || err != nil {
		return nil, err
	}

	key := manifests[at].Key
	manifests = slices.DeleteFunc(manifests, func(m *publish.Manifest) bool { return m.Key != key })
	if noted, err := hasNote(ctx, l.Open[0], foundEmptyNote(manifests[len(manifests)-1].Run)); !noted || err != nil {
		return nil, err
	}
	return manifests, nil
}
