// Package history answers what a job has exported, from the commit records, manifests and notes at
// its destinations.
package history

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/ownership"
	"github.com/clinkctl/clinkctl/pipeline/internal/process"
	"github.com/clinkctl/clinkctl/pipeline/internal/runstore"
	"github.com/clinkctl/clinkctl/pipeline/internal/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Scanner surveys destinations.
type Scanner struct {
	*process.Env
	Store *runstore.Store
	Sinks *sinks.Opener
}

// Scope selects what a command examines: a job or a destination.
type Scope struct {
	Job         string
	Plan        *plan.Plan // of Job, if its file was given
	Destination *plan.Sink
	Key         string // "" means all exports
}

// Survey is what the destinations of a Scope, and the state if there is any, say about their runs.
type Survey struct {
	Scope
	Activity *Activity
	Owner    ownership.Job
	Sites    []*Site
	Journals []runstore.Entry // oldest first within each job
	Claimed  []runstore.Entry // of the other names and the runs in Plan.Owns

	Marks     map[runstate.Token]*runstate.State // the commit records of all sites
	Fenced    map[runstate.Token]bool
	Journaled map[runstate.Token]runstore.Entry  // the committed runs among Journals and Claimed
	Commits   map[runstate.Token]*runstate.State // of Journaled, or else Marks

	scanner      *Scanner
	deleting     bool
	templates    []plan.Sink // the destinations of Plan, as they are searched for
	byAddress    map[string]*Site
	byID         map[string][]*Site
	manifestDirs map[string]manifestDir
	foreign      map[runstate.Token]bool
	moves        map[runstate.Token]bool
	sequences    map[string][]*runstate.Begun // of Commits, by the key of their commit records
}

// Scan reads the scope's journals, commit records and manifests, and writes nothing. The caller
// closes the result.
func (scanner *Scanner) Scan(ctx context.Context, scope Scope, activity *Activity) (*Survey, error) {
	v := &Survey{Scope: scope, scanner: scanner, Activity: activity}
	if err := v.readJournals(); err != nil {
		scanner.Log.Warn("cannot read the state; using only the destinations", "error", err)
	}
	return v.scan(ctx)
}

// ScanForDeletion is Scan for a job whose files are to be deleted. It opens the directories for
// writing, and no table or topic. It also reads the directories of other keys than the plan's,
// since they can show that an export is another job's.
func (scanner *Scanner) ScanForDeletion(ctx context.Context, job string, spec *plan.Plan) (*Survey, error) {
	v := &Survey{Scope: Scope{Job: job, Plan: spec}, scanner: scanner, Activity: &Activity{}, deleting: true}
	if err := v.readJournals(); err != nil {
		return nil, outcome.Fail(outcome.Unavailable, "", err)
	}
	return v.scan(ctx)
}

func (v *Survey) scan(ctx context.Context) (*Survey, error) {
	v.Marks, v.Fenced, v.foreign = map[runstate.Token]*runstate.State{}, map[runstate.Token]bool{}, map[runstate.Token]bool{}
	v.byAddress, v.byID, v.manifestDirs = map[string]*Site{}, map[string][]*Site{}, map[string]manifestDir{}
	switch {
	case v.Destination != nil:
		v.addDestination(ctx, *v.Destination)
	case v.Plan == nil && len(v.Journals) == 0:
		return nil, outcome.Failf(outcome.Usage, v.scanner.Command("status"), "job %s has no runs in %s; pass the job file instead of the name", v.Job, v.scanner.Store.Home)
	case v.Plan == nil:
		v.addJournaled(ctx)
	case slices.ContainsFunc(v.Plan.Sinks, func(s plan.Sink) bool { return s.To == "" }):
		return nil, outcome.Failf(outcome.Usage, "", "a destination's URL is missing or invalid; check the job with clinkctl plan")
	default:
		v.addPlanned(ctx)
	}
	v.Journaled, v.Commits, v.sequences = map[runstate.Token]runstore.Entry{}, maps.Clone(v.Marks), map[string][]*runstate.Begun{}
	for _, r := range slices.Concat(v.Journals, v.Claimed) {
		if r.Err == nil && r.View.State.Decision == runstate.Commit && !r.View.State.Undone() {
			v.Journaled[r.Run], v.Commits[r.Run] = r, r.View.State
		}
	}
	v.moves = map[runstate.Token]bool{}
	for run, state := range v.Commits {
		if key := state.Begun.MarkKey(); key != "" {
			v.sequences[key] = append(v.sequences[key], state.Begun)
		}
		v.moves[run] = isMove(state.Begun)
	}
	v.findCopies(ctx)
	for _, s := range v.Sites {
		if s.ManifestTo != nil && s.Err == nil && !v.deleting {
			s.dropOthersManifests(ctx)
		}
	}
	v.learnOwner()
	return v, nil
}

func (v *Survey) readJournals() (err error) {
	store := v.scanner.Store
	if store.FS == nil {
		return nil
	}
	v.Activity.Begin("reading the state", 0)
	jobs := []string{v.Job}
	if v.Job == "" || v.Plan != nil && len(v.Plan.Owns) > 0 {
		jobs, err = store.Jobs()
	}
	for _, job := range jobs {
		runs, failed := store.Runs(job)
		if err = cmp.Or(err, failed); v.Job == "" || job == v.Job {
			v.Journals = append(v.Journals, runs...)
		} else {
			v.Claimed = append(v.Claimed, slices.DeleteFunc(runs, func(r runstore.Entry) bool { return !v.claims(r.Job, r.Export()) })...)
		}
	}
	return err
}

// addDestination adds a destination or, if it has no exports, the directories below it that do.
func (v *Survey) addDestination(ctx context.Context, to plan.Sink) {
	v.scanner.Sinks.UseCredentials(plan.Plan{Sinks: []plan.Sink{to}})
	if s := v.add(ctx, v.complete(ctx, to)); s.Records == nil && !s.File && s.Err == nil && len(s.Manifests) == 0 {
		for _, to.To = range append(v.exportDirs(ctx, s), v.journaledDirs(s)...) {
			v.add(ctx, v.complete(ctx, to))
		}
	}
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

// addPlanned adds the destinations of the job file. For a template, those are the directories in
// the state, which may have been deleted, and those in the storage.
func (v *Survey) addPlanned(ctx context.Context) {
	for _, s := range v.Plan.Sinks {
		if v.deleting && s.Records != nil {
			continue
		}
		if patternOf(s).root() < 0 {
			v.add(ctx, s)
		}
		if v.deleting {
			s = unexpanded(s)
		}
		v.templates = append(v.templates, s)
	}
	v.addJournaled(ctx)
	for _, s := range v.templates {
		v.addMatching(ctx, s)
	}
}

// addJournaled adds the destinations that the job's runs have used, each under its latest address.
func (v *Survey) addJournaled(ctx context.Context) {
	tried := map[string]bool{}
	for _, r := range slices.Backward(slices.Concat(v.Claimed, v.Journals)) {
		b := r.Begun()
		if b == nil || v.Key != "" && b.Key != v.Key {
			continue
		}
		p, _ := plan.Decode(b.Plan) // an unreadable plan has no sinks
		for i, s := range p.Sinks[:min(len(p.Sinks), len(b.Sinks))] {
			if v.deleting && s.Records != nil || !v.reaches(s.To, b) {
				continue
			}
			holders, dir := v.byID[stage.FolderOf(b.Sinks[i].Identity)], s.Place().To
			if len(holders) == 0 || slices.ContainsFunc(holders, func(o *Site) bool { return o.At.To == dir }) {
				v.add(ctx, s)
			} else if !tried[dir] && s.Records == nil {
				tried[dir] = true
				if _, copied := v.compare(ctx, s, holders[0]); copied {
					v.add(ctx, s)
				}
			}
		}
	}
}

// addMatching searches the storage for the directories that a templated destination has produced.
func (v *Survey) addMatching(ctx context.Context, template plan.Sink) {
	root := rootOf(template)
	v.Activity.Begin("searching "+root.To, 0)
	err := v.scanner.eachDirectory(ctx, template, -1, func(found plan.Sink) error {
		if v.byAddress[v.addressOf(found)] != nil {
			return nil
		}
		s := v.open(ctx, found, !v.deleting)
		if s.Searched = true; s.Err != nil || s.Exists() || s.ManifestTo == nil && len(s.Stored) > 0 {
			v.include(s)
		} else {
			s.close()
		}
		return ctx.Err()
	})
	if outcome.IgnoreAbsent(err) != nil {
		v.Sites = append(v.Sites, &Site{At: root, Err: err, Searched: true, survey: v})
	}
}

// IsManifest reports whether a path names a manifest.
func IsManifest(name string) bool {
	_, err := runstate.ParseManifestName(path.Base(name))
	return err == nil
}

// addressOf tells sites apart. A directory's files can be deleted through each location that its
// manifests have had, but they are checked only once.
func (v *Survey) addressOf(s plan.Sink) string {
	if v.deleting && s.ManifestTo != nil {
		return s.Place().To + "\x00" + s.ManifestTo.To
	}
	return s.Place().To
}

// add opens and reads a destination, once.
func (v *Survey) add(ctx context.Context, sink plan.Sink) *Site {
	if v.byAddress[v.addressOf(sink)] == nil {
		v.include(v.open(ctx, sink, !v.deleting))
	}
	return v.byAddress[v.addressOf(sink)]
}

func (v *Survey) include(s *Site) {
	if v.Sites, v.byAddress[v.addressOf(s.Sink)] = append(v.Sites, s), s; s.Exists() {
		v.byID[s.Data.Identity()] = append(v.byID[s.Data.Identity()], s)
	}
	for _, slot := range s.slots {
		if slot.Commit != nil {
			v.Marks[slot.Commit.Begun.Run] = slot.Commit
		} else if slot.Fenced != "" {
			v.Fenced[slot.Fenced] = true
		}
	}
}

// Close closes the sites.
func (v *Survey) Close() {
	for _, s := range v.Sites {
		s.close()
	}
	for _, dir := range v.manifestDirs {
		_ = sinks.CloseAll([]*features.Sink{dir.sink}) // nothing is buffered
	}
}
