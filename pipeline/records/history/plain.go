package history

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// OfPlain returns the losses of an ended plain export. Its manifests decide, and not its commit record,
// because whoever empties a directory by hand leaves the hidden records.
func (l *Ledger) OfPlain(ctx context.Context, s *runstate.State) (losses Losses, _ error) {
	// A directory that has lost only its hidden files still has the export.
	for _, absent := range l.Absent {
		isListed, err := l.hasManifest(ctx, absent, s.Begun.Run)
		if err != nil {
			return nil, outcome.DestinationFailure(absent.To, err)
		}
		if !isListed || absent.ManifestTo != nil {
			losses = append(losses, l.lossAt(absent, Unrecorded))
		}
	}

	for i, sink := range l.Plans {
		state, err := l.plainState(ctx, i, s)
		var isListed bool
		if err == nil {
			isListed, err = l.hasManifest(ctx, sink, s.Begun.Run)
		}
		if err != nil {
			return nil, outcome.DestinationFailure(sink.To, err)
		}

		// Files that have lost only their manifest are still there, and must not be exported again.
		hasFiles := state == Present && sink.AddsRows() && sink.Records == nil && s.Rows() > 0 && l.lossAt(sink, state).Kind == Directory
		if !isListed && !hasFiles {
			state = Unrecorded
		}
		if state != Present {
			losses = append(losses, l.lossAt(sink, state))
		}
	}
	return losses, nil
}

// hasManifest reports whether a sink has a run's manifest. It fails if forget has left the run partly deleted.
func (l *Ledger) hasManifest(ctx context.Context, s plan.Sink, run runstate.Token) (found bool, _ error) {
	err := l.Sinks.Peek(ctx, manifestPlace(s), func(notes *features.Sink) (err error) {
		found, err = hasNote(ctx, notes, runstate.ManifestName(run))
		if found || err != nil {
			return err
		}

		isForgetting, err := hasNote(ctx, notes, stage.ForgetNote(run))
		if isForgetting {
			return errors.New("an interrupted `clinkctl forget` left the previous export partly deleted; repeat that command, then retry")
		}
		return err
	})
	return found, outcome.IgnoreAbsent(err)
}

// plainState returns what sink i still has of a run's rows or files, regardless of the run's
// manifest.
func (l *Ledger) plainState(ctx context.Context, i int, s *runstate.State) (State, error) {
	sink, open := l.Plans[i], l.Open[i]
	if displaced, err := l.displaced(ctx, i, s); displaced || err != nil {
		return Displaced, err
	}

	if sink.Records != nil {
		state, err := tableState(ctx, open, LastRows(s))
		noteErr := l.keepEvidence(ctx, open, LastRows(s), state == Dropped)
		return state, cmp.Or(err, noteErr)
	}

	// Look for each file, if the sink can do that. A receiver always takes the files, so their
	// absence means nothing there.
	if open.Directory == nil || l.lossAt(sink, Present).Kind == Receiver {
		return Present, nil
	}
	for h := range s.Kept() {
		if id := s.Begun.Sinks[h.Sink]; id.To != sink.To && id.Identity != open.Identity() {
			continue
		}
		// No other error proves that the file is gone.
		if _, err := open.Directory.File(ctx, h.Final()); errors.Is(err, fs.ErrNotExist) {
			if sink.File && sink.Marker == "" { // nobody waits to take it
				return Dropped, nil
			}
			return Consumed, nil
		}
	}
	return Present, nil
}

// Replaces reports whether each export to a sink replaces its file, its table or a part of its
// table.
func Replaces(s plan.Sink) bool {
	return s.Replace == plan.ReplaceOurs || s.Scoped() || ReplacesTable(s)
}

// displaced reports whether a later export has written to the file or rows that a run has replaced.
func (l *Ledger) displaced(ctx context.Context, sink int, s *runstate.State) (bool, error) {
	if !Replaces(l.Plans[sink]) || s.Totals().Files == 0 {
		return false, nil
	}
	for _, err := range l.ExportsAfter(ctx, sink, s.Begun.Run) {
		return err == nil, err
	}
	return false, nil
}

// LastPlain returns the latest plain commit that isOwn accepts, or nil. It looks only at the recent
// manifests of the ledger's first table, and at the last commit under PlainKey.
func (l *Ledger) LastPlain(ctx context.Context, p plan.Plan, isOwn func(*runstate.Begun) bool) (*runstate.State, error) {
	var last *runstate.State
	var after runstate.Token
	mark, err := l.LastCommit(ctx, l.PlainKey(p))
	if mark != nil && isOwn(mark.State().Begun) {
		last, after = mark.State(), mark.Run
	}

	i := slices.IndexFunc(l.Plans, func(s plan.Sink) bool { return s.Records != nil })
	if i < 0 || err != nil {
		return last, err
	}

	// Any other such run has its commit record under its own ID.
	for m, err := range l.ExportsAfter(ctx, i, after) {
		var mark *publish.Mark
		if err == nil {
			mark, err = l.LastCommit(ctx, l.Key(publish.ReservedKey+string(m.Run), 0))
		}
		if err != nil {
			return nil, outcome.DestinationFailure(l.Plans[i].To, err)
		}
		if mark != nil && isOwn(mark.State().Begun) {
			return mark.State(), nil
		}
	}
	return last, nil
}
