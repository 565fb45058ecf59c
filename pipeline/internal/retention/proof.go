package retention

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/sinks"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Users can edit a manifest, so it is not enough to prove that a file may be deleted.

// commit is a committed run according to its journal or commit record.
type commit struct {
	state *runstate.State
	ended time.Time // zero if unknown
}

func journaledCommit(v *runstate.View) commit {
	c := commit{state: v.State}
	if v.State.Ended != nil {
		c.ended = v.Records[len(v.Records)-1].At
	}
	return c
}

// authenticate replaces a part's manifest with what the run committed, as far as that is known.
func (f *retention) authenticate(ctx context.Context, p *exportPart) error {
	stored := p.manifest
	_, known := f.commits[stored.Run]
	if !known && (stored.Key != "" || stored.Identity == nil && (stored.Position != "" || stored.Export != "")) {
		if err := f.readCommitRecords(ctx); err != nil {
			return err
		}
	}
	m := *stored
	if want := f.expected(*p); want != nil && stored.Outcome == runstate.Done {
		m = *want
		if !history.SameArtifacts(stored, want) {
			f.pruner.Log.Warn("a manifest has been edited; using the list of files that was committed", "run", stored.Run, "destination", p.at.folder())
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
			p.unlisted = append(p.unlisted, fmt.Sprintf("%s in %s is listed in the manifest, but the run did not write it", a.Final(), p.at.folder()))
		}
	}
	published := p.note.Published
	p.manifest, p.pristine = &m, !published.Changed.IsZero() && !published.Changed.After(f.commits[m.Run].ended) && !published.ModTime.After(published.Changed)
	return nil
}

// expected returns the manifest that a part's run committed at its destination, or nil.
func (f *retention) expected(p exportPart) *publish.Manifest {
	c, ok := f.commits[p.manifest.Run]
	if !ok {
		return nil
	}
	var found *publish.Manifest
	for i, id := range c.state.Begun.Sinks {
		if stage.FolderOf(id.Identity) == stage.FolderOf(p.at.sink.Identity()) {
			found, _ = publish.ExpectedManifest(c.state, i) // nil after an error
		}
	}
	return found
}

// readCommitRecords adds the commits that the state does not know, once. A damaged record is
// skipped; verify reports it.
func (f *retention) readCommitRecords(ctx context.Context) error {
	if f.searched {
		return nil
	}
	f.searched = true
	for _, at := range f.places {
		slots, err := history.ReadSlots(ctx, at.sink)
		if err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
		for _, slot := range slots {
			if slot.Commit != nil && f.commits[slot.Commit.Begun.Run].state == nil {
				f.commits[slot.Commit.Begun.Run] = commit{state: slot.Commit}
			}
		}
	}
	return nil
}

// keepIfLinked keeps an export that would be deleted through a symbolic link.
func (s *Export) keepIfLinked(ctx context.Context, log *slog.Logger) error {
	for _, p := range s.parts {
		if s.Kept != "" {
			break
		}
		var names []string
		for _, a := range p.manifest.Artifacts {
			names = append(names, a.Final())
		}
		if err := sinks.CheckLinks(ctx, p.at.sink, names); errors.Is(err, stage.ErrLinked) {
			s.Kept = "a partition is a symbolic link"
			log.Warn("an export was not deleted: "+err.Error(), "run", s.Run)
		} else if err != nil {
			return err
		}
	}
	return nil
}
