// Package history answers what a job has exported, from the commit records, manifests and notes at
// its destinations.
package history

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/process"
	"github.com/clinkctl/clinkctl/pipeline/internal/runstore"
	"github.com/clinkctl/clinkctl/pipeline/internal/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Scanner surveys destinations.
type Scanner struct {
	*process.Env
	Store *runstore.Store
	Sinks *sinks.Opener
}

// Scope selects what Verify and GC examine: a job or a destination.
type Scope struct {
	Job         string
	Plan        *plan.Plan // of Job, if its file was given
	Destination *plan.Sink
	Key         string // "" means all exports
}

// Survey is what the destinations of a Scope, and the state if there is any, say about their runs.
type Survey struct {
	Scope
	scanner  *Scanner
	Activity *Activity
	Sites    []*Site
	Journals []runstore.Entry                   // oldest first within each job
	Marks    map[runstate.Token]*runstate.State // of all sites
	Fenced   map[runstate.Token]bool
}

// Site is one directory, table or topic.
type Site struct {
	plan.Sink
	At          stage.Place    // without a single file's name
	Data, Notes *features.Sink // nil if it could not be opened
	Err         error          // why it could not be read; absence is no error
	Manifests   map[runstate.Token]*publish.Manifest
	Forgetting  map[runstate.Token]bool
	Damaged     map[string]error // by note name
}

// Exists reports whether anything has been exported to the site.
func (s *Site) Exists() bool { return s.Data != nil && stage.HasID(s.Data) }

// IndexIn returns the site's position among a run's sinks, or -1. same is false if only the address
// matches, as when the directory was deleted.
func (s *Site) IndexIn(b *runstate.Begun) (index int, same bool) {
	if s.Exists() {
		if i := slices.IndexFunc(b.Sinks, func(id runstate.SinkID) bool { return stage.FolderOf(id.Identity) == s.Data.Identity() }); i >= 0 {
			return i, true
		}
	}
	return slices.IndexFunc(b.Sinks, func(id runstate.SinkID) bool {
		return id.To == s.At.To+strings.TrimPrefix(id.Identity, stage.FolderOf(id.Identity))
	}), false
}

// Deleted reports whether forget or --overwrite has certainly removed a run's output.
func (s *Site) Deleted(ctx context.Context, run runstate.Token) bool {
	if s.Notes == nil {
		return false
	}
	_, err := s.Notes.Note(ctx, stage.ForgottenNote(run))
	return err == nil
}

// Scan reads the scope's journals, marks and manifests. The caller closes the result.
func (scanner *Scanner) Scan(ctx context.Context, scope Scope, activity *Activity) (*Survey, error) {
	v := &Survey{Scope: scope, scanner: scanner, Activity: activity, Marks: map[runstate.Token]*runstate.State{}, Fenced: map[runstate.Token]bool{}}
	if err := v.readJournals(); err != nil {
		scanner.Log.Warn("cannot read the state; using only the destinations", "error", err)
	}
	if scope.Destination != nil {
		scanner.Sinks.UseCredentials(plan.Plan{Sinks: []plan.Sink{*scope.Destination}})
		if s := v.add(ctx, v.complete(ctx, *scope.Destination)); s.Records == nil && !s.File && s.Err == nil && len(s.Manifests) == 0 {
			for _, dir := range append(v.exportDirs(ctx, s), v.journaledDirs(s)...) {
				below := *scope.Destination
				below.To = dir
				v.add(ctx, v.complete(ctx, below))
			}
		}
		return v, nil
	}
	if scope.Plan != nil {
		for _, s := range scope.Plan.Sinks {
			if s.To == "" {
				v.Close()
				return nil, outcome.Failf(outcome.Usage, "", "a destination's URL is missing or invalid; check the job with clinkctl plan")
			}
			if len(plan.VariablesOf(s.Place().To)) == 0 {
				v.add(ctx, s)
			}
		}
	}
	v.addJournaled(ctx)
	if scope.Plan != nil {
		for _, s := range scope.Plan.Sinks {
			v.addExpansions(ctx, s)
		}
	} else if len(v.Journals) == 0 {
		return nil, outcome.Failf(outcome.Usage, scanner.Command("status"), "job %s has no runs in %s; pass the job file or the destination", scope.Job, scanner.Store.Home)
	}
	return v, nil
}

func (v *Survey) readJournals() (err error) {
	if v.scanner.Store.FS == nil {
		return nil
	}
	v.Activity.Begin("reading the state", 0)
	jobs := []string{v.Job}
	if v.Job == "" {
		jobs, err = v.scanner.Store.Jobs()
	}
	for _, job := range jobs {
		runs, failed := v.scanner.Store.Runs(job)
		v.Journals, err = append(v.Journals, runs...), cmp.Or(err, failed)
	}
	return err
}

// complete adds to a destination the settings that only a job file states.
func (v *Survey) complete(ctx context.Context, s plan.Sink) plan.Sink {
	for _, r := range slices.Backward(v.Journals) {
		if b := r.Begun(); b != nil && slices.ContainsFunc(b.Sinks, func(id runstate.SinkID) bool { return id.To == s.To }) {
			if then, err := sinks.SinkOf(b, runstate.SinkID{To: s.To}); err == nil {
				if len(s.Reach) > 0 {
					then.Reach = s.Reach
				}
				return then
			}
		}
	}
	if backend, err := v.scanner.Catalog.Backend(s.To); err == nil && backend.NoSets == "" && !s.File {
		at := s.Place()
		at.Set, at.Passive = true, true
		if sink, err := v.scanner.Sinks.Open(ctx, at, false); err == nil {
			defer sink.Close()
			if stage.HasID(sink) {
				s.Layout = plan.LayoutDir
			}
		}
	}
	return s
}

// addJournaled adds the destinations that the job's runs have used.
func (v *Survey) addJournaled(ctx context.Context) {
	for _, r := range slices.Backward(v.Journals) {
		b := r.Begun()
		if b == nil || v.Key != "" && b.Key != v.Key {
			continue
		}
		p, _ := plan.Decode(b.Plan) // an unreadable plan has no sinks
		for _, s := range p.Sinks {
			if v.Plan != nil {
				if _, ok := v.Plan.Reaches(s.To, b); !ok {
					continue
				}
			}
			v.add(ctx, s)
		}
	}
}

// addExpansions searches the storage for the directories that a templated destination has produced.
func (v *Survey) addExpansions(ctx context.Context, s plan.Sink) {
	template := s.Place().To
	names := plan.VariablesOf(template)
	if len(names) == 0 || s.Records != nil {
		return
	}
	fixed, _, _ := strings.Cut(template, "{"+names[0]+"}")
	root := &Site{At: stage.Place{To: fixed[:max(strings.LastIndexByte(fixed, '/'), 0)], Reach: s.Reach, Shape: s.Shape, Passive: true}}
	v.Activity.Begin("searching "+root.At.To, 0)
	if root.Data, root.Err = v.scanner.Sinks.Open(ctx, root.At, false); root.Err == nil {
		defer root.Data.Close()
		literal := regexp.QuoteMeta(plan.Expand(template, func(string) string { return "\x00" }))
		pattern := regexp.MustCompile("^" + strings.ReplaceAll(literal, "\x00", ".+") + "$")
		for _, dir := range v.exportDirs(ctx, root) {
			if found := s; pattern.MatchString(dir) {
				found.To = dir + strings.TrimPrefix(s.To, template)
				v.add(ctx, found)
			}
		}
	}
	if root.Err != nil {
		v.Sites = append(v.Sites, &Site{At: root.At, Err: root.Err})
	}
}

// IsManifest reports whether a path names a manifest.
func IsManifest(name string) bool {
	_, err := runstate.ParseManifestName(path.Base(name))
	return err == nil
}

// add opens and reads a destination, once.
func (v *Survey) add(ctx context.Context, sink plan.Sink) *Site {
	at := sink.Place()
	at.File, at.Ours, at.Passive = "", false, true
	if i := slices.IndexFunc(v.Sites, func(s *Site) bool { return s.At.To == at.To }); i >= 0 {
		return v.Sites[i]
	}
	s := &Site{Sink: sink, At: at, Manifests: map[runstate.Token]*publish.Manifest{}, Forgetting: map[runstate.Token]bool{}, Damaged: map[string]error{}}
	v.Sites = append(v.Sites, s)
	v.Activity.Begin("reading the manifests in "+at.To, 0)
	s.Err = outcome.IgnoreAbsent(v.read(ctx, s))
	return s
}

func (v *Survey) read(ctx context.Context, s *Site) error {
	data, err := v.scanner.Sinks.Open(ctx, s.At, false)
	if err != nil {
		return err
	}
	s.Data, s.Notes = data, data
	if s.ManifestTo != nil {
		at := s.ManifestTo.Place()
		at.Passive = true
		notes, err := v.scanner.Sinks.Open(ctx, at, false)
		if err != nil {
			return err
		}
		s.Notes = notes
	}
	slots, err := ReadSlots(ctx, s.Data) // first, so that a run that ends meanwhile has its manifest
	if outcome.IgnoreAbsent(err) != nil {
		return err
	}
	for _, slot := range slots {
		switch {
		case slot.Damage != nil:
			s.Damaged[slot.Name] = slot.Damage
		case slot.Commit != nil:
			v.Marks[slot.Commit.Begun.Run] = slot.Commit
		case slot.Fenced != "":
			v.Fenced[slot.Fenced] = true
		}
	}
	manifests, err := readManifests(ctx, s.Notes)
	for _, m := range manifests {
		switch {
		case m.Forgetting != "":
			s.Forgetting[m.Forgetting] = true
		case m.Damage != nil:
			s.Damaged[m.Name] = m.Damage
		case m.Name != runstate.ManifestName(m.Manifest.Run):
			s.Damaged[m.Name] = fmt.Errorf("it describes run %s", m.Manifest.Run)
		default:
			s.Manifests[m.Manifest.Run] = m.Manifest
		}
	}
	return err
}

// Close closes the sites.
func (v *Survey) Close() {
	for _, s := range v.Sites {
		_ = sinks.CloseAll(slices.Compact([]*features.Sink{s.Data, s.Notes})) // nothing is buffered
	}
}
