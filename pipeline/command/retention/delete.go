package retention

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"syscall"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// forgetAll deletes the exports that are not kept, and starts no more after an error.
func (f *retention) forgetAll(ctx context.Context) error {
	var expired []*Export
	for i := range f.exports {
		if f.exports[i].Kept == "" {
			expired = append(expired, &f.exports[i])
		}
	}

	width := 1
	if areIndependent(expired) {
		width = batch.Width
	}
	return batch.UntilError(ctx, len(expired), width, func(ctx context.Context, i int) error {
		if err := f.forget(batch.Alone(ctx), expired[i]); err != nil {
			return fmt.Errorf("delete the files of run %s: %w", expired[i].Run, err)
		}
		return nil
	})
}

// areIndependent reports whether each export has directories of its own on a server, so that deleting
// them concurrently is safe and saves time. Exports in one directory share markers and file names.
func areIndependent(exports []*Export) bool {
	users := map[string]*Export{} // by the ID of a directory
	for _, s := range exports {
		for _, root := range s.parts {
			for _, p := range append([]exportPart{root}, root.tables...) {
				id := p.at.Data.Identity()
				isShared := p.at.ManifestTo != nil || users[id] != nil && users[id] != s
				if isShared || !plan.IsShared(p.at.At.To) {
					return false
				}
				users[id] = s
			}
		}
	}
	return true
}

// forget deletes an export. It copies each manifest to a forget note, deletes the manifests so that
// the remainder never looks complete, then the files, and finally the notes. An interrupted call
// resumes from the notes. The key stays committed. The tables under a root go after its manifest.
//
// Where a quota leaves no room for a note, the manifest serves as one and is deleted last.
func (f *retention) forget(ctx context.Context, s *Export) error {
	slices.SortStableFunc(s.parts, func(a, b exportPart) int { return b.manifest.Checkpoint - a.manifest.Checkpoint })
	for i := range s.parts {
		if err := s.parts[i].date(ctx); err != nil {
			return err
		}
	}

	var noted, unnoted []exportPart
	for _, p := range s.parts {
		err := putOrLink(ctx, p.at.Notes, stage.ForgetNote(p.manifest.Run), p.note, runstate.ManifestName(p.manifest.Run))
		switch {
		case err == nil || p.begun && outOfSpace(err):
			noted = append(noted, p)
		case outOfSpace(err) && p.at.Layout != plan.LayoutDir:
			unnoted = append(unnoted, p)
		default:
			return err
		}
	}
	if err := removeManifests(ctx, noted); err != nil {
		return err
	}
	complete := true
	for _, p := range s.parts {
		all, err := f.removeTables(ctx, s, p)
		if err != nil {
			return err
		}
		if complete = complete && all; !all {
			continue
		}
		gone, err := f.removePart(ctx, s, p)
		if err != nil {
			return err
		}
		s.Forgotten = s.Forgotten || gone
	}
	if !complete { // the notes lead the next call to the remaining tables
		s.Forgotten = false
		return nil
	}
	if err := removeManifests(ctx, unnoted); err != nil {
		return err
	}
	for _, p := range noted { // last, or a retry could keep only some destinations
		if err := p.at.Notes.Directory.Remove(ctx, stage.ForgetNote(p.manifest.Run)); err != nil {
			return err
		}
	}
	return nil
}

// removePart deletes the files of a part, and then notes that a committed run is gone.
func (f *retention) removePart(ctx context.Context, s *Export, p exportPart) (gone bool, err error) {
	gone, left, err := f.remove(ctx, p)
	s.Left = append(append(s.Left, p.unlisted...), left...)
	if err != nil || !gone {
		return gone, err
	}
	name := stage.ForgottenNote(p.manifest.Run)
	if err = putOrLink(ctx, p.at.Notes, name, struct{}{}, stage.ForgetNote(p.manifest.Run)); outOfSpace(err) {
		err = publish.PutMarker(ctx, p.at.Notes, name) // an empty file needs no block
	}
	return true, err
}

// removeManifests deletes the parts' manifests, and then the markers that no other export needs.
// An atomic directory takes both with it instead.
func removeManifests(ctx context.Context, parts []exportPart) error {
	parts = slices.DeleteFunc(slices.Clone(parts), func(p exportPart) bool { return p.at.Layout == plan.LayoutDir })
	for _, p := range parts {
		if err := p.at.Notes.Directory.Remove(ctx, runstate.ManifestName(p.manifest.Run)); err != nil {
			return err
		}
	}
	for _, p := range parts {
		if err := removeMarker(ctx, p.at); err != nil {
			return err
		}
	}
	return nil
}

// putOrLink is putNote, but on a full disk links the note to an existing one instead.
func putOrLink(ctx context.Context, at *features.Sink, name string, v any, existing string) error {
	err := sinks.PutNote(ctx, at, name, v)
	if linker := at.NoteLinker; linker != nil && outOfSpace(err) {
		if failed := linker.LinkNote(ctx, existing, name); failed == nil || errors.Is(failed, fs.ErrExist) {
			return nil
		}
	}
	return err
}

func outOfSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// remove deletes the files of a manifest and returns those it kept because they were modified. An
// atomic directory is deleted entirely or not at all.
func (f *retention) remove(ctx context.Context, p exportPart) (gone bool, left []string, err error) {
	whole := p.at.Layout == plan.LayoutDir
	single, err := f.singleFilesOf(ctx, p)
	if err != nil {
		return false, nil, err
	}
	if err := single.removeTriggers(ctx); err != nil {
		return false, nil, err
	}
	var names []string
	for _, a := range p.manifest.Artifacts {
		same, err := f.same(ctx, p, a)
		missing := errors.Is(err, fs.ErrNotExist) // deleted by an earlier call
		if err != nil && !missing && !errors.Is(err, stage.ErrForeign) {
			return false, left, err
		}
		if a.As != "" && !missing && single.ofAnother(ctx, a, same) {
			continue
		}
		if !same && !missing {
			left = append(left, fmt.Sprintf("%s in %s was modified after it was exported", a.Final(), p.at.At.To))
			continue
		}
		names = append(names, a.Final())
		if !whole {
			if err := p.at.Data.Directory.Remove(ctx, a.Final()); err != nil {
				return false, left, err
			}
		}
	}
	if whole && len(left) == 0 {
		left, err = p.removeSet(ctx, names)
	}
	return !whole || len(left) == 0, left, err
}

// removeSet deletes an atomic directory, unless it holds other files.
func (p exportPart) removeSet(ctx context.Context, names []string) (left []string, err error) {
	names = append([]string{runstate.ManifestName(p.manifest.Run)}, names...)
	if m := p.at.Marker; m != "" {
		is, err := p.at.Data.Directory.File(ctx, m)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, stage.ErrForeign) {
			return nil, err
		}
		if is.Bytes == 0 && !errors.Is(err, stage.ErrForeign) { // otherwise it is not our marker
			names = append(names, m)
		}
	}
	err = p.at.Data.Set.Vanish(ctx, p.manifest.Run, names)
	if errors.Is(err, stage.ErrUnlisted) {
		return []string{fmt.Sprintf("%s was kept: %v", p.at.To, err)}, nil
	}
	return nil, err
}

// removeMarker deletes the success marker once no export remains.
func removeMarker(ctx context.Context, at *history.Site) error {
	others := func() (bool, error) {
		for _, notes := range []*features.Sink{at.Notes, at.Data} {
			names, err := notes.Manifests(ctx)
			if err != nil {
				return false, err
			}
			for _, name := range names {
				if _, err := runstate.ParseManifestName(name); err == nil {
					return true, nil
				}
			}
		}
		return false, nil
	}
	if at.Marker == "" {
		return nil
	}
	if counts, err := others(); err != nil || counts {
		return err
	}
	is, err := at.Data.Directory.File(ctx, at.Marker)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, stage.ErrForeign) || err == nil && is.Bytes > 0 {
		return nil
	}
	if err != nil {
		return err
	}
	if err := at.Data.Directory.Remove(ctx, at.Marker); err != nil {
		return err
	}
	if counts, err := others(); err != nil || !counts { // a concurrent run may have relied on it
		return err
	}
	return publish.PutMarker(ctx, at.Data, at.Marker)
}

// same reports whether a file matches its manifest entry. It computes the digest only if the
// metadata is inconclusive.
func (f *retention) same(ctx context.Context, p exportPart, a publish.ManifestArtifact) (bool, error) {
	is, err := p.at.Data.Directory.File(ctx, a.Final())
	if err != nil || is.Bytes != a.Bytes {
		return false, err
	}
	recognizer := p.at.Data.Recognizer
	if a.As == "" && p.at.ManifestTo == nil && is.Untouched(p.note.Published) {
		if f.isPristine(p) {
			return true, nil
		}
		if recognizer != nil {
			if run, err := recognizer.PublishedBy(ctx, a.Final()); err != nil || run == p.manifest.Run {
				return err == nil, err
			}
		}
	}
	digest, err := f.digest(ctx, p.at.Sink, a)
	if recognizer != nil && err != nil { // an archived object cannot be read
		run, err := recognizer.PublishedBy(ctx, a.Final())
		return run == p.manifest.Run, err
	}
	if err != nil || digest != a.Digest {
		return false, err
	}
	now, err := p.at.Data.Directory.File(ctx, a.Final()) // it may have been replaced while it was read
	return now == is, err
}

// digest hashes a published file.
func (f *retention) digest(ctx context.Context, at plan.Sink, a publish.ManifestArtifact) (digest string, err error) {
	verifier, err := runstate.Verifier(a.Digest)
	if err != nil {
		return "", err
	}
	store, err := f.Sinks.Files(ctx, at.Place())
	if err != nil {
		return "", err
	}
	r, err := store.Open(ctx, strings.TrimSuffix(at.Place().To, "/")+"/"+a.Final(), "", 0)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	if _, err := io.Copy(verifier, r); err != nil {
		return "", err
	}
	return verifier.Digest(), nil
}
