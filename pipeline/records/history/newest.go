package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/scope"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A job's exports are recorded in three places, any of which may lack some: the manifests at a
// destination, the commit records that the job's index leads to, and the journals in the state. This
// file reads them as one lazy sequence, newest first. Reading one more export costs about one request.

// These bound the cost of a search that finds nothing.
const (
	manifestsSearched = 32 // in one directory, and in the job's index
	siblingsSearched  = 8  // directories of other keys or dates, and listings to find them
)

// Found is a committed run at one destination.
type Found struct {
	*publish.Manifest             // the stored one, or else the one that the commit implies
	At                stage.Place // the directory or table of its rows
}

// Exported is a lazy sequence of committed runs, newest first. It goes on after an error, which may
// concern only one record.
type Exported = iter.Seq2[Found, error]

// ErrDamaged reports a manifest that cannot be decoded.
var ErrDamaged = errors.New("damaged manifest")

// unread is a run whose record has not been read yet. read returns no manifest if the record is gone.
type unread struct {
	run  runstate.Token
	read func() (Found, error)
}

// readAll merges sequences of runs, each newest first, and reads the runs that are later than after.
// Of several records of one run, it uses the first that exists.
func readAll(after runstate.Token, sources ...iter.Seq[unread]) Exported {
	return func(yield func(Found, error) bool) {
		heads := make([]unread, len(sources))
		next := make([]func() (unread, bool), len(sources))
		for i, source := range sources {
			var stop func()
			next[i], stop = iter.Pull(source)
			defer stop()
			heads[i], _ = next[i]()
		}

		var last runstate.Token
		for {
			newest := slices.MaxFunc(heads, func(a, b unread) int { return cmp.Compare(a.run, b.run) })
			if newest.run <= after {
				return
			}

			if newest.run != last {
				found, err := newest.read()
				if found.Manifest != nil {
					last = newest.run
				}
				if (found.Manifest != nil || err != nil) && !yield(found, err) {
					return
				}
			}

			i := slices.IndexFunc(heads, func(u unread) bool { return u.run == newest.run })
			heads[i], _ = next[i]()
		}
	}
}

// failed returns a record that sorts first, and whose reading fails.
func failed(err error) unread { return unread{"~", func() (Found, error) { return Found{}, err }} }

// storedManifests lists the latest manifests of a destination. notes is the open place of its manifests,
// or nil to open that for as long as the sequence is used.
func (scanner *Scanner) storedManifests(ctx context.Context, s plan.Sink, notes *features.Sink) iter.Seq[unread] {
	return func(yield func(unread) bool) {
		list := func(notes *features.Sink) error {
			names, err := manifestNames(ctx, notes)
			names = slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(name, stage.Hidden) })

			for _, name := range slices.Backward(names[max(0, len(names)-manifestsSearched):]) {
				read := func() (Found, error) { return readFound(ctx, notes, name, s.Place()) }
				if !yield(unread{runOfManifest(name), read}) {
					return nil
				}
			}
			return err
		}

		var err error
		if notes != nil && s.ManifestTo == nil {
			err = list(notes)
		} else {
			err = scanner.Sinks.Peek(ctx, manifestPlace(s), list)
		}
		if outcome.IgnoreAbsent(err) != nil && !errors.Is(err, errors.ErrUnsupported) {
			yield(failed(err))
		}
	}
}

func readFound(ctx context.Context, notes *features.Sink, name string, at stage.Place) (Found, error) {
	text, err := notes.Note(ctx, name)
	if err != nil {
		return Found{}, outcome.IgnoreAbsent(err)
	}

	m, err := publish.ReadManifest(text)
	if err != nil {
		return Found{}, fmt.Errorf("%w %s: %w", ErrDamaged, name, err)
	}
	return Found{m, at}, nil
}

// foundOf describes a commit at its first destination.
func foundOf(commit *runstate.State) Found {
	s, _ := sinks.SinkOf(commit.Begun, commit.Begun.Sinks[0]) // an unreadable plan names no place
	return Found{publish.ExpectedManifests(commit)(0), s.Place()}
}

// journaled lists the latest commits in a job's state, together with last, which may be nil.
func (scanner *Scanner) journaled(job string, last *runstate.State) iter.Seq[unread] {
	return func(yield func(unread) bool) {
		runs, err := scanner.Store.WorkingSet(job)
		if err != nil && !yield(failed(err)) {
			return
		}

		for _, r := range slices.Backward(scanner.Store.WithCommit(runs, last)) {
			read := func() (Found, error) { return foundOf(r.View.State), nil }
			if r.Committed() && !r.View.State.Undone() && !yield(unread{r.Run, read}) {
				return
			}
		}
	}
}

// indexed lists the job's latest keys, whose commit records outlast their manifests.
func (scanner *Scanner) indexed(ctx context.Context, p plan.Plan) iter.Seq[unread] {
	return func(yield func(unread) bool) {
		count := 0
		scanner.eachIndexed(ctx, &p, func(r IndexedRun) bool {
			count++
			return yield(unread{r.Run, func() (Found, error) { return scanner.readKey(ctx, p, r) }}) && count < manifestsSearched
		})
	}
}

// readKey reads the latest commit record of a run's key.
func (scanner *Scanner) readKey(ctx context.Context, p plan.Plan, r IndexedRun) (Found, error) {
	ledger, err := scanner.OpenLedger(ctx, p.ForKey(r.Key).RowSinks(), true)
	defer ledger.Release()
	if err != nil {
		return Found{}, err
	}

	// An error about the key itself only means that it was exported to other destinations.
	mark, err := ledger.Lookup(ctx, r.Key, r.Again)
	if mark != nil {
		return foundOf(mark.State()), nil
	}
	if outcome.KeyFailure(err) != nil {
		return Found{}, nil
	}
	return Found{}, err
}

// withSiblings continues a sequence with the exports in a few other directories that the template of s has
// produced, the greatest names first.
func (scanner *Scanner) withSiblings(ctx context.Context, s plan.Sink, first Exported) Exported {
	return func(yield func(Found, error) bool) {
		yieldAll := func(exports Exported) bool {
			for x, err := range exports {
				if !yield(x, err) {
					return false
				}
			}
			return true
		}
		if !yieldAll(first) || s.Template == "" || s.ManifestTo != nil {
			return
		}

		remaining := siblingsSearched
		err := scanner.eachDirectory(ctx, unexpanded(s), siblingsSearched, func(sibling plan.Sink) error {
			if sibling.Place().To == s.Place().To {
				return nil
			}
			remaining--
			if !yieldAll(readAll("", scanner.storedManifests(ctx, sibling, nil))) || remaining == 0 {
				return errEnough
			}
			return nil
		})
		if outcome.IgnoreAbsent(err) != nil && !errors.Is(err, errors.ErrUnsupported) {
			yield(Found{}, err)
		}
	}
}

// ExportsAfter returns any job's latest runs with rows at a sink that began after the given one, which
// may be "". It skips damaged manifests, and does not read those of the known runs.
func (l *Ledger) ExportsAfter(ctx context.Context, sink int, after runstate.Token, known ...runstate.Token) iter.Seq2[*publish.Manifest, error] {
	s := l.Plans[sink]
	unknown := func(yield func(unread) bool) {
		for u := range l.storedManifests(ctx, s, l.Open[sink]) {
			if !slices.Contains(known, u.run) && !yield(u) {
				return
			}
		}
	}

	return func(yield func(*publish.Manifest, error) bool) {
		for x, err := range readAll(after, unknown) {
			skips := errors.Is(err, ErrDamaged) || err == nil && !writesTo(x.Manifest, s)
			if !skips && !yield(x.Manifest, err) {
				return
			}
		}
	}
}

// writesTo reports whether a manifest at a sink has output for that sink's file, directory or part of the table.
func writesTo(m *publish.Manifest, sink plan.Sink) bool {
	if sink.Tables != "" { // the root of many tables
		return len(m.Tables) > 0 || !m.Rejects && len(m.Artifacts) > 0
	}
	if m.Rejects || len(m.Artifacts) == 0 {
		return false
	}
	if sink.File {
		return slices.ContainsFunc(m.Artifacts, func(a publish.ManifestArtifact) bool { return a.As == sink.Place().File })
	}

	theirs, _ := scope.Parse(m.ReplaceWhere) // an empty scope is the whole table
	return m.SingleFile() == "" && theirs.Overlaps(sink.ReplaceWhere())
}
