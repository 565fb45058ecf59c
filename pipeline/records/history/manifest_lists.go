package history

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
)

// manifestNames lists a sink's manifests and forget notes in the survey's range.
func (v *Survey) manifestNames(ctx context.Context, sink *features.Sink) ([]string, error) {
	names, err := manifestNames(ctx, sink)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(names, func(name string) bool { return runOfManifest(name) < v.Since }), nil
}

// manifestList is the manifests to read at one sink, and the result.
type manifestList struct {
	sink  *features.Sink
	names []string

	stored  []StoredManifest      // without those that have been deleted since they were listed
	failure atomic.Pointer[error] // the first, after which no more of this list are read
}

func (l *manifestList) err() error {
	if err := l.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// readManifests reads the manifests of some lists together. It keeps their text only for a deletion,
// since nothing else needs it.
func (v *Survey) readManifests(ctx context.Context, lists ...*manifestList) {
	type entry struct {
		list  *manifestList
		name  string
		found *StoredManifest
	}

	var entries []entry
	width := min(len(lists), batch.Width)
	for _, list := range lists {
		for _, name := range list.names {
			entries = append(entries, entry{list: list, name: name})
			width = max(width, list.sink.Wide())
		}
	}

	batch.Each(ctx, len(entries), width, func(ctx context.Context, i int) {
		e := &entries[i]
		if e.list.err() != nil {
			return
		}

		text, err := e.list.sink.Note(ctx, e.name)
		if outcome.IgnoreAbsent(err) != nil {
			e.list.failure.CompareAndSwap(nil, &err)
		}
		if err != nil {
			return
		}

		e.found = new(decodeManifest(e.name, text))
		if !v.deleting {
			e.found.Note.Manifest = ""
		}
	})

	for _, e := range entries {
		if e.found != nil && !v.precedesRange(*e.found) {
			e.list.stored = append(e.list.stored, *e.found)
		}
	}
}

// precedesRange reports whether a manifest is a checkpoint of an export that began before the survey's range.
func (v *Survey) precedesRange(m StoredManifest) bool {
	return m.Damage == nil && m.Manifest.Export != "" && m.Manifest.Export < v.Since
}
