package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// The functions in this file look for a run at the addresses that the run has recorded, which may no
// longer be the job's.

// Outcome returns the worst outcome in a run's manifests, or "" if one is missing. A replaced rejects
// directory is ignored, since any manifest implies that all files were published.
func (scanner *Scanner) Outcome(ctx context.Context, b *runstate.Begun) (runstate.Outcome, error) {
	worst := runstate.Done
	for _, id := range b.OwnSinks() {
		data, err := scanner.noteAt(ctx, b, id, runstate.ManifestName(b.Run))
		switch {
		case id.Rejects && errors.Is(err, stage.ErrElsewhere):
			message.Warnf("replaced_destination", "the run's rejects directory has been replaced").
				Log(scanner.Log, "run", b.Run, "destination", id.To)
			continue
		case err != nil:
			return "", outcome.IgnoreAbsent(fmt.Errorf("read the manifest of run %s in %s: %w", b.Run, id.To, err))
		}

		m, err := publish.ReadManifest(data)
		if err != nil {
			return "", fmt.Errorf("the manifest of run %s in %s: %w", b.Run, id.To, err)
		}
		if m.Outcome != runstate.Done {
			worst = runstate.Partial
		}
	}
	return worst, nil
}

// Ending returns how a run has ended, according to its manifests. If a manifest is missing,
// forgotten reports whether clinkctl has deleted or is deleting the output. Failing that, the
// outcome comes from the run's done notes, which remain when a consumer takes the manifests. ended
// is "" if nothing shows the outcome.
func (scanner *Scanner) Ending(ctx context.Context, b *runstate.Begun) (ended runstate.Outcome, forgotten bool, err error) {
	if ended, err = scanner.Outcome(ctx, b); ended != "" || err != nil {
		return ended, false, err
	}

	for _, id := range b.OwnSinks() {
		for _, name := range []string{stage.ForgetNote(b.Run), stage.ForgottenNote(b.Run)} {
			if _, err := scanner.noteAt(ctx, b, id, name); !errors.Is(err, fs.ErrNotExist) {
				return "", err == nil, err
			}
		}
	}

	ended, err = scanner.doneOutcome(ctx, b)
	return ended, false, err
}

// Forgotten reports whether clinkctl has certainly deleted, or is deleting, a committed run's output.
func (scanner *Scanner) Forgotten(ctx context.Context, b *runstate.Begun) bool {
	ctx, cancel := context.WithTimeout(ctx, sinks.LookupTimeout)
	defer cancel()
	_, forgotten, _ := scanner.Ending(ctx, b) // an unreachable destination proves nothing
	return forgotten
}

// doneOutcome returns the outcome in a run's done notes, which the run writes after all its
// manifests. It returns "" unless every row sink shows that the run has ended.
func (scanner *Scanner) doneOutcome(ctx context.Context, b *runstate.Begun) (found runstate.Outcome, _ error) {
	for _, id := range b.OwnSinks() {
		if id.Rejects {
			continue
		}

		s, err := sinks.SinkOf(b, id)
		if err != nil {
			return "", err
		}
		sink, err := scanner.Sinks.Reopen(ctx, s.Place(), id)
		if err != nil {
			return "", outcome.IgnoreAbsent(err)
		}

		trace, traceErr := publish.EndAt(ctx, sink, b.Run)
		recorded, doneErr := publish.DoneOutcome(ctx, sink, b.Run)
		if err := errors.Join(traceErr, doneErr, sink.Close()); err != nil || trace == publish.NoTrace {
			return "", err
		}
		found = cmp.Or(found, recorded)
	}
	return found, nil
}

// MissingManifests returns the destinations that no longer have a run's manifest. It checks the
// run's own destinations and, if those all have the manifest, the directories of its tables. An
// unreachable destination proves nothing, and is not returned.
func (l *Ledger) MissingManifests(ctx context.Context, b *runstate.Begun) Losses {
	// missing returns a loss for each of the sinks that lacks the manifest. One that is gone itself gets the given state.
	missing := func(ids []runstate.SinkID, state State) Losses {
		losses := make(Losses, len(ids))
		batch.Each(ctx, len(ids), batch.Width, func(ctx context.Context, i int) {
			id := ids[i]
			s, err := sinks.SinkOf(b, id)
			checkedByOfKey := state == Replaced && s.Records != nil
			if err != nil || id.Rejects || checkedByOfKey {
				return
			}

			switch _, err := l.noteAt(ctx, b, id, runstate.ManifestName(b.Run)); {
			case errors.Is(err, errOnlyNoteGone):
				losses[i] = l.lossAt(s, Consumed)
			case sinks.Deleted(err):
				losses[i] = l.lossAt(s, state)
			}
		})

		// The entries that were not set have the zero state, Present.
		return slices.DeleteFunc(losses, func(loss Loss) bool { return loss.State == Present })
	}

	if losses := missing(b.OwnSinks(), Consumed); len(losses) > 0 {
		return losses
	}
	return missing(b.Sinks[len(b.OwnSinks()):], Replaced)
}

// noteAt reads a note from the place where a run has its manifest for one sink. That place must
// still have the ID that the run recorded.
func (scanner *Scanner) noteAt(ctx context.Context, b *runstate.Begun, id runstate.SinkID, name string) (_ []byte, err error) {
	s, err := sinks.SinkOf(b, id)
	if err != nil {
		return nil, err
	}
	sink, err := scanner.Sinks.Open(ctx, manifestPlace(s), false)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, sink.Close()) }()

	if err := sinks.CheckIdentity(sink, cmp.Or(id.Manifests, id.Identity)); err != nil {
		return nil, err
	}

	data, err := sink.Note(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		err = cause.Tag(err, errOnlyNoteGone)
	}
	return data, err
}

// errOnlyNoteGone marks an error of noteAt for a place that still exists.
var errOnlyNoteGone = errors.New("the note is gone")

// LostTables returns the tables of which a partial run has lost rows. A run's only table has the
// name "". If a manifest cannot be read, any table may be affected, so all are returned.
func (scanner *Scanner) LostTables(ctx context.Context, b *runstate.Begun) map[string]bool {
	if len(b.Streams) == 0 {
		return map[string]bool{"": true}
	}

	lost := map[string]bool{}
	for _, id := range b.OwnSinks() {
		if id.Rejects {
			continue
		}

		var m *publish.Manifest
		data, err := scanner.noteAt(ctx, b, id, runstate.ManifestName(b.Run))
		if err == nil {
			m, err = publish.ReadManifest(data)
		}
		if err != nil {
			for _, s := range b.Streams {
				lost[s.Table] = true
			}
			return lost
		}

		for _, t := range m.Tables {
			lost[t.Table] = lost[t.Table] || len(t.Lost) > 0
		}
	}
	return lost
}
