package history

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/sink/splitsink"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Ledger says what a job has exported to some destinations, and what they still have of it. It keeps
// nothing that it has read, because another process may commit at any time.
type Ledger struct {
	*Scanner
	// ReadOnly forbids the notes with which the ledger preserves the evidence of a loss.
	ReadOnly bool

	Plans  []plan.Sink      // the destinations for rows, as opposed to rejects, that exist
	Open   []*features.Sink // the open sink for each of Plans; a parameter "sink int" indexes both
	Absent []plan.Sink      // the destinations for rows that do not exist

	former []*features.Sink // destinations that the job no longer has
	roots  []plan.Sink      // the job's own sinks, if this is the ledger of one of many tables
}

// OpenLedger opens row sinks without creating any. The caller releases the result even after an error.
func (scanner *Scanner) OpenLedger(ctx context.Context, rows []plan.Sink, readOnly bool) (*Ledger, error) {
	l := &Ledger{Scanner: scanner, ReadOnly: readOnly}
	for _, s := range rows {
		sink, err := scanner.Sinks.Open(ctx, s.Place(), false)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			l.Absent = append(l.Absent, s)
		case err != nil:
			return l, outcome.DestinationFailure(s.To, err)
		default:
			l.Add(s, sink)
		}
	}
	return l, nil
}

// Add includes an open row sink.
func (l *Ledger) Add(s plan.Sink, sink *features.Sink) {
	l.Plans = append(l.Plans, s)
	l.Open = append(l.Open, sink)
}

// AddFormer opens a destination that has commit records of the job, but no longer receives its rows.
func (l *Ledger) AddFormer(ctx context.Context, s plan.Sink) error {
	l.Sinks.UseCredentials(plan.Plan{Sinks: []plan.Sink{s}})
	sink, err := l.Sinks.Open(ctx, s.Place(), false)
	if err != nil {
		return outcome.DestinationFailure(s.To, err)
	}
	l.former = append(l.former, sink)
	return nil
}

// Reachable returns the row sinks and the former ones.
func (l *Ledger) Reachable() []stage.Sink { return features.Sinks(slices.Concat(l.Open, l.former)) }

// Release closes the sinks and ignores errors. That is safe, because no data is staged through a
// ledger.
func (l *Ledger) Release() { _ = l.Close() }

// Close closes the sinks.
func (l *Ledger) Close() error { return sinks.CloseAll(slices.Concat(l.Open, l.former)) }

// Key returns the sequence of commits that has the given name at the ledger's sinks.
func (l *Ledger) Key(name string, again int) publish.Key {
	return publish.Key{Name: name, Again: again, Sinks: features.Sinks(l.Open)}
}

// Lookup returns the latest commit record of a key, or nil. It returns a *publish.KeyTakenError if
// the key was committed to another set of sinks.
func (l *Ledger) Lookup(ctx context.Context, name string, again int) (*publish.Mark, error) {
	if len(l.Open) == 0 {
		return nil, nil
	}

	mark, err := l.Key(name, again).Lookup(ctx)
	if mark != nil && len(l.Absent) > 0 { // the key was committed without the absent sinks
		return nil, &publish.KeyTakenError{Key: name, Again: again, Run: mark.Run}
	}
	return mark, err
}

// Manifests reads all manifests of a destination. An absent destination has none. A damaged
// manifest is an error.
func (scanner *Scanner) Manifests(ctx context.Context, s plan.Sink) (manifests []*publish.Manifest, err error) {
	at := manifestPlace(s)
	notes, err := scanner.Sinks.Open(ctx, at, false)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, outcome.DestinationFailure(at.To, err)
	}
	defer func() { err = errors.Join(err, notes.Close()) }()

	stored, err := readManifests(ctx, notes)
	if errors.Is(err, errors.ErrUnsupported) {
		return nil, nil
	}
	for _, m := range stored {
		if m.Damage != nil {
			return nil, fmt.Errorf("%s: %w", m.Name, m.Damage)
		}
		manifests = append(manifests, m.Manifest)
	}
	return manifests, err
}

// lossAt returns a Loss with the given state, and with the Kind that the destination has.
func (scanner *Scanner) lossAt(s plan.Sink, state State) Loss {
	loss := Loss{Sink: s, Kind: Directory, State: state}
	if backend, err := scanner.Catalog.Backend(s.To); err == nil && backend.Delivers {
		loss.Kind = Receiver
	} else if s.Records != nil {
		loss.Kind = Table
	}
	return loss
}

// Unrecorded returns the loss that decides what to do about a commit of p that only a journal knows.
// A receiver takes precedence, because it keeps the files that it has collected, and the rows cannot
// be exported again to the other destinations alone.
func (scanner *Scanner) Unrecorded(p plan.Plan) Loss {
	for _, s := range p.RowSinks() {
		if loss := scanner.lossAt(s, Unrecorded); loss.Kind == Receiver {
			return loss
		}
	}
	return scanner.lossAt(p.Sinks[0], Unrecorded)
}

// RecordsRestored returns the loss that decides what to do when the commit records have gone back to
// an earlier commit. A directory that stores its records elsewhere (metadata_to) still has the later
// files then, so it counts as a receiver.
func (scanner *Scanner) RecordsRestored(p plan.Plan) Loss {
	for _, s := range p.RowSinks() {
		if splitsink.Base(s.Reach).To != "" {
			return Loss{Sink: s, Kind: Receiver, State: Unrecorded}
		}
	}
	return scanner.Unrecorded(p)
}

// Wrote reports whether a sink has the identity of one of a run's destinations.
func Wrote(b *runstate.Begun, sink stage.Sink) bool { return SinkIndex(b, sink) >= 0 }

// SinkIndex returns the index of a sink in b.Sinks, or -1.
func SinkIndex(b *runstate.Begun, sink stage.Sink) int {
	return slices.IndexFunc(b.Sinks, func(id runstate.SinkID) bool { return id.Identity == sink.Identity() })
}
