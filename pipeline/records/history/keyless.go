package history

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/internal/clockskew"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/scope"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// OfKeyless returns the losses of an ended export without a key. The manifests of such an export
// stand in for a commit record. unrecorded has the addresses at which WithoutManifest found no
// manifest.
func (l *Ledger) OfKeyless(ctx context.Context, s *runstate.State, unrecorded []string) (losses Losses, _ error) {
	for _, absent := range l.Absent {
		losses = append(losses, l.lossAt(absent, Unrecorded))
	}

	for i, sink := range l.Plans {
		state, err := l.keylessState(ctx, i, s)
		if err != nil {
			return nil, outcome.DestinationFailure(sink.To, err)
		}

		hasFiles := state == Present && sink.Records == nil && s.Rows() > 0
		if slices.Contains(unrecorded, sink.To) {
			state = Unrecorded
			if hasFiles {
				state = Unlisted
			}
		}
		if state != Present {
			losses = append(losses, l.lossAt(sink, state))
		}
	}
	return losses, nil
}

// keylessState returns what sink i still has of a run's rows or files, regardless of the run's
// manifest.
func (l *Ledger) keylessState(ctx context.Context, i int, s *runstate.State) (State, error) {
	sink, open := l.Plans[i], l.Open[i]
	if displaced, err := l.displaced(ctx, sink, s); displaced || err != nil {
		return Displaced, err
	}

	if sink.Records != nil {
		state, err := tableState(ctx, open, LastRows(s))
		noteErr := l.keepEvidence(ctx, open, LastRows(s), state == Dropped)
		return state, cmp.Or(err, noteErr)
	}

	// Look for each file, if the sink can do that. A receiver always takes the files, so their
	// absence means nothing there.
	if open.Remover == nil || l.lossAt(sink, Present).Kind == Receiver {
		return Present, nil
	}
	for h := range s.Kept() {
		if s.Begun.Sinks[h.Sink].To != sink.To {
			continue
		}
		// No other error proves that the file is gone.
		if _, err := open.Remover.File(ctx, h.Final()); errors.Is(err, fs.ErrNotExist) {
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
func (l *Ledger) displaced(ctx context.Context, sink plan.Sink, s *runstate.State) (found bool, _ error) {
	if !Replaces(sink) || s.Totals().Files == 0 {
		return false, nil
	}

	err := l.Sinks.Visit(ctx, manifestPlace(sink), func(notes *features.Sink) error {
		if notes.ManifestLister == nil {
			return nil
		}

		names, err := notes.ManifestLister.Manifests(ctx)
		for _, name := range names {
			run, invalid := runstate.ParseManifestName(name)
			if found || invalid != nil || run <= s.Begun.Run {
				continue
			}
			m, err := readManifest(ctx, notes, name)
			if err != nil {
				return err
			}
			found = m != nil && writesTo(m, sink)
		}
		return err
	})
	return found, outcome.IgnoreAbsent(err)
}

// writesTo reports whether a manifest at a sink has output for that sink's file or part of the table.
func writesTo(m *publish.Manifest, sink plan.Sink) bool {
	if m.Rejects || len(m.Artifacts) == 0 {
		return len(m.Tables) > 0
	}

	theirs, _ := scope.Parse(m.ReplaceWhere) // an empty scope is the whole table
	if sink.Tables != "" {
		return true // the sink is the root of many tables
	}
	return m.SingleFile() == sink.Place().File && theirs.Overlaps(sink.ReplaceWhere())
}

// KeylessManifests returns the manifests of the exports to a sink that have neither a key nor a
// position, and that were not overwritten. It also derives manifests from the job's recent journals,
// in case the stored ones are gone, so a run may appear twice.
func (l *Ledger) KeylessManifests(ctx context.Context, sink int, job string) ([]*publish.Manifest, error) {
	all, err := l.Manifests(ctx, l.Plans[sink])
	if err != nil {
		return nil, err
	}

	runs, err := l.Store.WorkingSet(job)
	for _, r := range runs {
		if !r.Committed() || r.Open() || r.View.State.Undone() || !Wrote(r.Begun(), l.Open[sink]) {
			continue
		}
		// A run that is dated in the future would remain the latest even after it is replaced.
		if clockskew.InFuture(r.Run.Began(), l.Retry.Now()) {
			continue
		}

		m, err := publish.ExpectedManifest(r.View.State, SinkIndex(r.Begun(), l.Open[sink]))
		if err != nil {
			return nil, err
		}
		all = append(all, m)
	}

	// A table keeps the manifests of overwritten runs, so those runs must be filtered out.
	replaced := map[runstate.Token]bool{}
	for _, m := range all {
		for _, run := range m.Supersedes {
			replaced[run] = true
		}
	}
	return slices.DeleteFunc(all, func(m *publish.Manifest) bool {
		return m.Key != "" || m.Position != "" || replaced[m.Run] || !writesTo(m, l.Plans[sink])
	}), err
}

// LastKeyless returns the latest commit without a key that isOwn accepts, or nil. It looks only at the
// recent manifests of the first table.
func (l *Ledger) LastKeyless(ctx context.Context, isOwn func(*runstate.Begun) bool) (*runstate.State, error) {
	const recent = 100
	i := slices.IndexFunc(l.Plans, func(s plan.Sink) bool { return s.Records != nil })
	if i < 0 || l.Open[i].ManifestLister == nil {
		return nil, nil
	}

	names, err := manifestNames(ctx, l.Open[i])
	if outcome.IgnoreAbsent(err) != nil {
		return nil, outcome.DestinationFailure(l.Plans[i].To, err)
	}

	// If such a run has a commit record, it is under a reserved key that contains the run's ID.
	for _, name := range slices.Backward(names[max(0, len(names)-recent):]) {
		mark, err := l.Lookup(ctx, publish.ReservedKey+string(runOfManifest(name)), 0)
		// An error about the key itself only means that the run had other sinks.
		if err != nil && outcome.KeyFailure(err) == nil {
			return nil, outcome.DestinationFailure(l.Plans[i].To, err)
		}
		if mark != nil && isOwn(mark.State().Begun) {
			return mark.State(), nil
		}
	}
	return nil, nil
}
