package retention

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// singleFiles is what other runs have done to the single files of a part, whose names they may reuse.
type singleFiles struct {
	part     exportPart
	before   map[string]stage.File                 // the files' metadata before the manifests were listed
	pending  map[string]bool                       // the names that an incomplete run will publish
	listed   map[string][]publish.ManifestArtifact // by the other manifests
	triggers map[string]bool                       // of the other manifests
}

// singleFilesOf reads the other manifests in a part's directory, once for all its files.
func (f *retention) singleFilesOf(ctx context.Context, p exportPart) (*singleFiles, error) {
	files := &singleFiles{p, map[string]stage.File{}, map[string]bool{}, map[string][]publish.ManifestArtifact{}, map[string]bool{}}
	for _, a := range p.manifest.Artifacts {
		if a.As != "" {
			files.before[a.As], _ = p.at.Data.Directory.File(ctx, a.As) // same reports the error
		}
	}
	if len(files.before)+len(p.manifest.Triggers) == 0 {
		return files, nil
	}
	for _, r := range f.runs {
		if r.Open() && r.Run != p.manifest.Run && r.View != nil {
			for h := range r.View.State.Kept() {
				files.pending[h.As] = true
			}
		}
	}
	names, err := p.at.Notes.Manifests(ctx)
	for _, name := range names {
		if run, invalid := runstate.ParseManifestName(name); invalid != nil || run == p.manifest.Run {
			continue
		}
		m, err := f.manifest(ctx, manifestAt{p.at.Notes, name})
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		for _, a := range m.Artifacts {
			files.listed[a.As] = append(files.listed[a.As], a)
		}
		for _, name := range m.Triggers {
			files.triggers[name] = true
		}
	}
	return files, err
}

// removeTriggers deletes the part's trigger files, unless they have content or another export shares them.
func (files *singleFiles) removeTriggers(ctx context.Context) error {
	data := files.part.at.Data.Directory
	for _, name := range files.part.manifest.Triggers {
		if files.triggers[name] || stage.CheckFinal(name) != nil {
			continue
		}
		is, err := data.File(ctx, name)
		if err == nil && is.Bytes == 0 {
			err = data.Remove(ctx, name)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, stage.ErrForeign) {
			return err
		}
	}
	return nil
}

// ofAnother reports whether a single file may now belong to another run. same means that its content
// matches the part's manifest.
func (files *singleFiles) ofAnother(ctx context.Context, a publish.ManifestArtifact, same bool) bool {
	if files.pending[a.As] || slices.ContainsFunc(files.listed[a.As], func(o publish.ManifestArtifact) bool {
		return !same || o.Bytes == a.Bytes && o.Digest == a.Digest
	}) {
		return true
	}
	now, err := files.part.at.Data.Directory.File(ctx, a.As)
	return err == nil && now != files.before[a.As]
}

// manifestAt names a manifest in a directory.
type manifestAt struct {
	notes *features.Sink
	name  string
}

// manifest reads and caches a manifest.
func (f *retention) manifest(ctx context.Context, at manifestAt) (*publish.Manifest, error) {
	if m, ok := f.read.Load(at); ok {
		return m.(*publish.Manifest), nil
	}
	text, err := at.notes.Note(ctx, at.name)
	if err != nil {
		return nil, err
	}
	m, err := publish.ReadManifest(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", at.name, err)
	}
	f.read.Store(at, m)
	return m, nil
}
