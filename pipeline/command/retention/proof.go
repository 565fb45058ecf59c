package retention

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Users can edit a manifest, so it is not enough to prove that a file may be deleted.

// authenticate replaces a part's manifest with what the run committed, as far as that is known.
func (f *retention) authenticate(p *exportPart) {
	stored := p.manifest
	m := *stored
	if want := f.expected(*p); want != nil && stored.Outcome == runstate.Done {
		m = *want
		if partial := p.begun && len(want.Tables) > 0; !partial && !history.SameArtifacts(stored, want) { // see remainder
			message.Warnf("edited_manifest", "a manifest has been edited; using the list of files that was committed").
				Log(f.Log, "run", stored.Run, "destination", p.at.At.To)
		}
	}
	m.Artifacts = slices.DeleteFunc(slices.Clone(m.Artifacts), func(a publish.ManifestArtifact) bool {
		name, err := runstate.ParseName(a.Name)
		return err != nil || name.Run != m.Run
	})
	committed := map[string]bool{}
	for _, a := range m.Artifacts {
		committed[a.Final()] = true
	}
	for _, a := range stored.Artifacts {
		if !committed[a.Final()] {
			p.unlisted = append(p.unlisted, fmt.Sprintf("%s in %s is listed in the manifest, but the run did not write it", a.Final(), p.at.At.To))
		}
	}
	p.manifest = &m
}

// date notes when the manifests of a part and its tables were written, which can show that their
// files are unchanged. That takes a request for each, so it is done only before a deletion. Without a
// time, the files are read to recognize them.
func (p *exportPart) date(ctx context.Context) error {
	batch.Each(ctx, len(p.tables), batch.Width, func(ctx context.Context, i int) {
		_ = p.tables[i].date(ctx) // deleting the table's manifest reports a lasting error
	})
	if p.undated == "" {
		return nil
	}

	published, err := p.at.Notes.Directory.File(ctx, p.undated)
	switch {
	case err == nil:
		p.note.Published = published
	case errors.Is(err, fs.ErrNotExist): // deleted concurrently
	case errors.Is(err, stage.ErrForeign): // a symbolic link has no usable time
	default:
		return fmt.Errorf("%s: %w", p.undated, err)
	}
	return nil
}

// isPristine reports whether the journal shows that the time of a part's manifest is the original one.
func (f *retention) isPristine(p exportPart) bool {
	r, ok := f.Journaled[p.manifest.Run]
	published := p.note.Published
	if !ok || r.Open() || published.Changed.IsZero() {
		return false
	}
	return !published.Changed.After(r.LastRecord()) && !published.ModTime.After(published.Changed)
}

// expected returns the manifest that a part's run committed at its destination, or nil.
func (f *retention) expected(p exportPart) (found *publish.Manifest) {
	state := f.Commits[p.manifest.Run]
	if p.at.Root(p.manifest.Run) != nil || state != nil && len(state.Begun.Streams) > 0 {
		return p.at.Expected(p.manifest.Run)
	}
	if state != nil {
		for i, id := range state.Begun.Sinks {
			if stage.FolderOf(id.Identity) == p.at.Data.Identity() {
				found, _ = publish.ExpectedManifest(state, i) // nil after an error
			}
		}
	}
	return found
}

// keepIfLinked keeps an export that would be deleted through a symbolic link.
func (s *Export) keepIfLinked(ctx context.Context, log *slog.Logger) error {
	parts := slices.Clone(s.parts)
	for _, p := range s.parts {
		parts = append(parts, p.tables...)
	}
	for _, p := range parts {
		if s.Kept != "" {
			break
		}
		var names []string
		for _, a := range p.manifest.Artifacts {
			names = append(names, a.Final())
		}
		if err := sinks.CheckLinks(ctx, p.at.Data, names); errors.Is(err, stage.ErrLinked) {
			s.Kept = "a partition is a symbolic link"
			message.Warnf("not_deleted", "an export was not deleted: %s", err.Error()).Log(log, "run", s.Run)
		} else if err != nil {
			return err
		}
	}
	return nil
}
