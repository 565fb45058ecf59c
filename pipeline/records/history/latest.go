package history

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// LatestManifests returns the manifests of any job's latest exports with rows at a sink, newest first.
// Of the last manifestsSearched, it reads the wanted ones, and omits damaged ones.
func (l *Ledger) LatestManifests(ctx context.Context, sink int, wanted func(runstate.Token) bool) (latest []*publish.Manifest, err error) {
	s := l.Plans[sink]
	read := func(notes *features.Sink) error {
		names, err := manifestNames(ctx, notes)
		if err != nil {
			return err
		}
		names = slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(name, stage.Hidden) })
		names = names[max(0, len(names)-manifestsSearched):]
		names = slices.DeleteFunc(names, func(name string) bool { return !wanted(runOfManifest(name)) })

		stored, err := readNotes(ctx, notes, names, decodeManifest)
		for _, m := range slices.Backward(stored) {
			if m.Damage == nil && len(m.Manifest.Artifacts) > 0 && m.Manifest.Rows > 0 && writesTo(m.Manifest, s) {
				latest = append(latest, m.Manifest)
			}
		}
		return err
	}

	if s.ManifestTo == nil {
		err = read(l.Open[sink])
	} else {
		err = l.Sinks.Peek(ctx, manifestPlace(s), read)
	}
	return latest, outcome.IgnoreAbsent(err)
}

// FirstManifest returns the oldest manifest of a destination, or nil if it has none or that is damaged.
func (scanner *Scanner) FirstManifest(ctx context.Context, s plan.Sink) (first *publish.Manifest, err error) {
	err = scanner.Sinks.Peek(ctx, manifestPlace(s), func(notes *features.Sink) error {
		names, err := manifestNames(ctx, notes)
		names = slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(name, stage.Hidden) })
		if err != nil || len(names) == 0 {
			return err
		}

		stored, err := readNotes(ctx, notes, names[:1], decodeManifest)
		if len(stored) > 0 && stored[0].Damage == nil {
			first = stored[0].Manifest
		}
		return err
	})
	return first, outcome.IgnoreAbsent(err)
}

// MayHold reports whether a sink may still have the output of one of its LatestManifests. A consumer
// may have taken the files, and several directories can share one manifest_to.
func (l *Ledger) MayHold(ctx context.Context, sink int, m *publish.Manifest) bool {
	if l.Plans[sink].Records != nil {
		has, err := l.Has(ctx, sink, m.Run)
		return has || err != nil
	}

	files := l.Open[sink].Remover
	if files == nil {
		return true
	}
	_, err := files.File(ctx, m.Artifacts[0].Final())
	return !errors.Is(err, fs.ErrNotExist)
}
