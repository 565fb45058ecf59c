package retention

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/stage"
)

// destination is an open sink that the job has exported to.
type destination struct {
	plan  plan.Sink
	sink  *features.Sink
	notes *features.Sink // location of the manifests
	read  map[string]*publish.Manifest
}

// folder returns the directory that holds the files.
func (p *destination) folder() string { return p.plan.Place().To }

// exportPart is an export's output at one destination.
type exportPart struct {
	at       *destination
	manifest *publish.Manifest
	note     history.ForgetNote
	begun    bool     // its deletion has started
	pristine bool     // the journal shows that the manifest's time is the original one
	unlisted []string // names that only an edited manifest has
}

// withoutTables returns a copy of sinks without the tables and topics. If no row sink would remain,
// they stay, so that opening them reports that forget cannot delete rows.
func withoutTables(sinks []plan.Sink) []plan.Sink {
	files := slices.DeleteFunc(slices.Clone(sinks), func(s plan.Sink) bool { return s.Records != nil })
	if countRowSinks(files) == 0 {
		return slices.Clone(sinks)
	}
	return files
}

// open opens the existing destinations of the plan and of the runs that match it. Without a plan,
// all runs must share their destinations, since several jobs may have the same name.
func (f *retention) open(ctx context.Context, spec *plan.Plan) error {
	var sinks []plan.Sink
	if spec != nil {
		sinks = withoutTables(spec.Sinks)
		f.planSinks = countRowSinks(sinks)
		sinks = slices.DeleteFunc(sinks, func(s plan.Sink) bool { return len(plan.VariablesOf(s.To)) > 0 }) // the runs supply the expansions
	}
	if err := f.readRuns(spec); err != nil {
		return outcome.Fail(outcome.Unavailable, "", err)
	}
	folders := map[string]bool{}
	for _, r := range f.runs {
		b := r.Begun()
		if b == nil {
			continue
		}
		p, err := plan.Decode(b.Plan)
		if err != nil {
			return outcome.Fail(outcome.NeedsIntervention, "", err)
		}
		reached := slices.DeleteFunc(withoutTables(p.Sinks), func(s plan.Sink) bool {
			if spec == nil {
				return false
			}
			reaching := *spec
			if slices.Contains(spec.Owns, r.Job) || slices.Contains(spec.Owns, string(b.Export())) {
				reaching.Origin = b.Origin
			}
			values, ok := reaching.Reaches(s.To, b)
			f.series[r.Run] += strings.Join(values, "/")
			return !ok
		})
		f.rowSinks[r.Run] = countRowSinks(reached)
		if len(reached) == 0 {
			continue
		}
		if spec == nil {
			f.planSinks = f.rowSinks[r.Run]
		}
		if sinks = append(sinks, reached...); r.Job == f.job {
			f.owner.Origins[b.Origin] = true
		}
		for _, s := range p.Sinks {
			f.runSinks[r.Run] = append(f.runSinks[r.Run], s.Place().To)
		}
		folders[strings.Join(f.runSinks[r.Run], " ")] = true
	}
	if spec == nil && len(folders) > 1 {
		return outcome.Failf(outcome.Usage, "", "jobs named %s have exported to different destinations; pass the job file instead of the name", f.job)
	}
	seen := map[string]bool{}
	for _, s := range sinks {
		name := s.Place().To // single files are grouped by directory
		if s.ManifestTo != nil {
			name += " " + s.ManifestTo.To
		}
		if seen[name] {
			continue
		}
		seen[name] = true
		if err := f.openOne(ctx, s); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return outcome.DestinationFailure(s.To, err)
		}
	}
	switch {
	case len(seen) > 0:
		return nil
	case spec != nil:
		return outcome.Failf(outcome.Usage, "", "cannot locate the exports of job %s: its destination is a template, and %s has no matching runs", f.job, f.pruner.Store.Home)
	}
	return outcome.Failf(outcome.Usage, f.pruner.Command("status"), "job %s has no runs in %s; pass the job file instead of the name", f.job, f.pruner.Store.Home)
}

func (f *retention) openOne(ctx context.Context, s plan.Sink) error {
	sink, err := f.pruner.Sinks.OpenRemovable(ctx, s.Place())
	if err != nil {
		return err
	}
	at := &destination{plan: s, sink: sink, notes: sink, read: map[string]*publish.Manifest{}}
	if s.ManifestTo != nil {
		if at.notes, err = f.pruner.Sinks.OpenRemovable(ctx, s.ManifestTo.Place()); err != nil {
			return errors.Join(err, sink.Close())
		}
	}
	f.places = append(f.places, at)
	return nil
}

func (f *retention) close() {
	for _, at := range f.places {
		_ = at.sink.Close() // every deletion was already acknowledged
		if at.notes != at.sink {
			_ = at.notes.Close()
		}
	}
}

// scan finds the job's exports at a destination.
func (f *retention) scan(ctx context.Context, at *destination) error {
	from := at.folder()
	if at.plan.ManifestTo != nil {
		from = at.plan.ManifestTo.To
	}
	if _, read := f.notes[from]; !read {
		parts, err := f.readParts(ctx, at.notes)
		if err != nil {
			return err
		}
		f.notes[from] = parts
	}
	for _, p := range f.notes[from] {
		p.at = at
		here, err := f.isHere(ctx, p)
		if err != nil {
			return err
		}
		if !here {
			continue
		}
		p.note.To = at.folder()
		if err := f.authenticate(ctx, &p); err != nil {
			return err
		}
		f.add(p)
	}
	return nil
}

// isHere reports whether a manifest belongs to this destination, since several can share a
// manifest_to directory.
func (f *retention) isHere(ctx context.Context, p exportPart) (bool, error) {
	runSinks, known := f.runSinks[p.manifest.Run]
	switch {
	case p.note.To != "":
		return p.note.To == p.at.folder(), nil
	case p.at.plan.ManifestTo == nil || len(p.manifest.Artifacts) == 0:
		return true, nil
	case known:
		return slices.Contains(runSinks, p.at.folder()), nil
	}
	for _, a := range p.manifest.Artifacts {
		_, err := p.at.sink.Remover.File(ctx, a.Final())
		if err == nil || errors.Is(err, stage.ErrForeign) {
			return true, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
	}
	return false, nil
}

// readParts returns the manifests in one directory that may be the job's.
func (f *retention) readParts(ctx context.Context, notes *features.Sink) (parts []exportPart, err error) {
	stored, err := history.ReadIntactManifests(ctx, notes)
	for _, m := range stored {
		if !f.concerns(m.Manifest) {
			continue
		}
		p := exportPart{manifest: m.Manifest, note: m.Note, begun: m.Forgetting != ""}
		if p.note.To == "" {
			var err error
			if p.note.Published, err = notes.Remover.File(ctx, m.Name); errors.Is(err, fs.ErrNotExist) { // deleted concurrently
				continue
			} else if err != nil && !errors.Is(err, stage.ErrForeign) { // a symbolic link has no usable time
				return nil, fmt.Errorf("%s: %w", m.Name, err)
			}
		}
		parts = append(parts, p)
	}
	return parts, err
}

func countRowSinks(sinks []plan.Sink) (n int) {
	for _, s := range sinks {
		if !s.Rejects {
			n++
		}
	}
	return n
}

// final reports whether the manifest is the last or only one of its export.
func (p exportPart) final() bool { return p.manifest.Export == "" || p.manifest.Final }
