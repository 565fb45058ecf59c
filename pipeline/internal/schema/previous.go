package schema

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// manifestsSearched limits how many of a destination's latest manifests are read to find the job's.
const manifestsSearched = 32

// previousExport looks up what a job exported last. The destination is asked at most once, and only
// if the state does not know.
type previousExport struct {
	resolver *Resolver
	plan     plan.Plan

	searched bool
	latest   *publish.Manifest
}

// withoutDetection reports whether the job's previous export read its files only as the options said.
func (p *previousExport) withoutDetection(ctx context.Context) (bool, error) {
	runs, err := p.resolver.Store.WorkingSet(p.plan.Name)
	if err != nil {
		return false, err
	}
	for _, r := range slices.Backward(p.resolver.Store.WithCommit(runs, p.resolver.Latest)) {
		if b := r.Begun(); b != nil && r.View.State.Decision != runstate.Abort {
			return !publish.ReadingOf(b).Detect, nil
		}
	}
	m := p.manifest(ctx)
	return m != nil && m.Job == p.plan.Name && !m.Detect, nil
}

// manifest returns the job's latest manifest with files of the planned format. Failing that, it
// returns the latest of any job in a destination directory, or nil.
func (p *previousExport) manifest(ctx context.Context) *publish.Manifest {
	if p.searched {
		return p.latest
	}
	p.searched = true
	for _, s := range p.plan.RowSinks() {
		if s.Records != nil {
			continue // a table checks columns itself
		}
		if err := p.search(ctx, s); err != nil && !errors.Is(err, errors.ErrUnsupported) && !errors.Is(err, fs.ErrNotExist) && ctx.Err() == nil {
			p.resolver.Log.Warn("cannot read the destination's manifests, so the columns were not compared with earlier exports", "destination", s.To, "error", err)
		}
		if p.latest != nil && p.latest.Job == p.plan.Name {
			break
		}
	}
	return p.latest
}

func (p *previousExport) search(ctx context.Context, s plan.Sink) error {
	at := s.Place()
	if s.ManifestTo != nil {
		at = s.ManifestTo.Place()
	}
	sink, err := p.resolver.Sinks.Open(ctx, at, false)
	if err != nil {
		return nil // it is new, or opening it for the run reports the error
	}
	defer sink.Close() // read-only
	lister := sink.Remover
	if lister == nil {
		return nil
	}
	names, err := latestManifests(ctx, lister)
	if err != nil {
		return err
	}
	for _, name := range names {
		m, err := history.ReadManifest(ctx, sink, name)
		if err != nil {
			return err
		}
		if m == nil || m.Rejects || len(m.Artifacts) == 0 || format.Extension(m.Artifacts[0].Name) != format.Extension("."+s.Ext) {
			continue
		}
		if m.Job == p.plan.Name {
			p.latest = m
			return nil
		}
		if p.latest == nil && !s.File && m.Artifacts[0].As == "" && s.ManifestTo == nil {
			p.latest = m
		}
	}
	return nil
}

// latestManifests returns manifest names, newest first. Run IDs have a resolution of one second, so
// modification times order the runs of the last second.
func latestManifests(ctx context.Context, at stage.Remover) ([]string, error) {
	names, err := at.Manifests(ctx)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(name, stage.Hidden) })
	slices.Sort(names)
	slices.Reverse(names)
	names = names[:min(len(names), manifestsSearched)]
	began := func(name string) time.Time {
		run, _ := runstate.ParseManifestName(name) // Manifests has checked the name
		return run.Began()
	}
	modified := map[string]time.Time{}
	for _, name := range names {
		if len(names) > 1 && began(name).Equal(began(names[0])) {
			f, _ := at.File(ctx, name) // reading it reports the error
			modified[name] = f.ModTime
		}
	}
	slices.SortStableFunc(names, func(a, b string) int { return modified[b].Compare(modified[a]) })
	return names, nil
}
