package pipeline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Scope selects what Verify and GC examine: a job or a destination.
type Scope struct {
	Job         string
	Plan        *plan.Plan // of Job, if its file was given
	Destination *plan.Sink
	Key         string // "" means all exports
}

// Activity is the progress of Verify, Doctor or GC. It is safe for concurrent use.
type Activity struct {
	step        atomic.Value
	done, total atomic.Int64
}

// Snapshot returns the current step, and its finished and total bytes if it reads data.
func (a *Activity) Snapshot() (step string, done, total int64) {
	step, _ = a.step.Load().(string)
	return step, a.done.Load(), a.total.Load()
}

func (a *Activity) begin(step string, total int64) {
	a.step.Store(step)
	a.done.Store(0)
	a.total.Store(total)
}

func (a *Activity) advance(bytes int64) { a.done.Add(bytes) }

// survey is what the destinations of a Scope, and the state if there is any, say about their runs.
type survey struct {
	Scope
	engine   *Engine
	activity *Activity
	sites    []*site
	journals []Entry                            // oldest first within each job
	marks    map[runstate.Token]*runstate.State // of all sites
	fenced   map[runstate.Token]bool
}

// site is one directory, table or topic.
type site struct {
	plan.Sink
	at          stage.Place    // without a single file's name
	data, notes *features.Sink // nil if it could not be opened
	err         error          // why it could not be read; absence is no error
	manifests   map[runstate.Token]*publish.Manifest
	forgetting  map[runstate.Token]bool
	damaged     map[string]error // by note name
}

func (s *site) exists() bool { return s.data != nil && stage.HasID(s.data) }

// indexIn returns the site's position among a run's sinks, or -1. same is false if only the address
// matches, as when the directory was deleted.
func (s *site) indexIn(b *runstate.Begun) (index int, same bool) {
	if s.exists() {
		if i := slices.IndexFunc(b.Sinks, func(id runstate.SinkID) bool { return stage.FolderOf(id.Identity) == s.data.Identity() }); i >= 0 {
			return i, true
		}
	}
	return slices.IndexFunc(b.Sinks, func(id runstate.SinkID) bool {
		return id.To == s.at.To+strings.TrimPrefix(id.Identity, stage.FolderOf(id.Identity))
	}), false
}

// deleted reports whether forget or --overwrite has certainly removed a run's output.
func (s *site) deleted(ctx context.Context, run runstate.Token) bool {
	if s.notes == nil {
		return false
	}
	_, err := s.notes.Note(ctx, stage.ForgottenNote(run))
	return err == nil
}

// survey reads the scope's journals, marks and manifests. The caller closes the result.
func (e *Engine) survey(ctx context.Context, scope Scope, activity *Activity) (*survey, error) {
	v := &survey{Scope: scope, engine: e, activity: activity, marks: map[runstate.Token]*runstate.State{}, fenced: map[runstate.Token]bool{}}
	if err := v.readJournals(); err != nil {
		e.Log.Warn("cannot read the state; using only the destinations", "error", err)
	}
	if scope.Destination != nil {
		e.UseCredentials(plan.Plan{Sinks: []plan.Sink{*scope.Destination}})
		if s := v.add(ctx, v.complete(ctx, *scope.Destination)); s.Records == nil && !s.File && s.err == nil && len(s.manifests) == 0 {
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
				v.close()
				return nil, failf(Usage, "", "a destination's URL is missing or invalid; check the job with clinkctl plan")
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
	} else if len(v.journals) == 0 {
		return nil, failf(Usage, e.command("status"), "job %s has no runs in %s; pass the job file or the destination", scope.Job, e.Home)
	}
	return v, nil
}

func (v *survey) readJournals() (err error) {
	if v.engine.FS == nil {
		return nil
	}
	v.activity.begin("reading the state", 0)
	jobs := []string{v.Job}
	if v.Job == "" {
		jobs, err = v.engine.Jobs()
	}
	for _, job := range jobs {
		runs, failed := v.engine.Runs(job)
		v.journals, err = append(v.journals, runs...), cmp.Or(err, failed)
	}
	return err
}

// complete adds to a destination the settings that only a job file states.
func (v *survey) complete(ctx context.Context, s plan.Sink) plan.Sink {
	for _, r := range slices.Backward(v.journals) {
		if b := r.begun(); b != nil && slices.ContainsFunc(b.Sinks, func(id runstate.SinkID) bool { return id.To == s.To }) {
			if then, err := sinkOf(b, runstate.SinkID{To: s.To}); err == nil {
				if len(s.Reach) > 0 {
					then.Reach = s.Reach
				}
				return then
			}
		}
	}
	if backend, err := v.engine.Catalog.Backend(s.To); err == nil && backend.NoSets == "" && !s.File {
		at := s.Place()
		at.Set, at.Passive = true, true
		if sink, err := v.engine.openPlace(ctx, at, false); err == nil {
			defer sink.Close()
			if stage.HasID(sink) {
				s.Layout = plan.LayoutDir
			}
		}
	}
	return s
}

// addJournaled adds the destinations that the job's runs have used.
func (v *survey) addJournaled(ctx context.Context) {
	for _, r := range slices.Backward(v.journals) {
		b := r.begun()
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
func (v *survey) addExpansions(ctx context.Context, s plan.Sink) {
	template := s.Place().To
	names := plan.VariablesOf(template)
	if len(names) == 0 || s.Records != nil {
		return
	}
	fixed, _, _ := strings.Cut(template, "{"+names[0]+"}")
	root := &site{at: stage.Place{To: fixed[:max(strings.LastIndexByte(fixed, '/'), 0)], Reach: s.Reach, Shape: s.Shape, Passive: true}}
	v.activity.begin("searching "+root.at.To, 0)
	if root.data, root.err = v.engine.openPlace(ctx, root.at, false); root.err == nil {
		defer root.data.Close()
		literal := regexp.QuoteMeta(plan.Expand(template, func(string) string { return "\x00" }))
		pattern := regexp.MustCompile("^" + strings.ReplaceAll(literal, "\x00", ".+") + "$")
		for _, dir := range v.exportDirs(ctx, root) {
			if found := s; pattern.MatchString(dir) {
				found.To = dir + strings.TrimPrefix(s.To, template)
				v.add(ctx, found)
			}
		}
	}
	if root.err != nil {
		v.sites = append(v.sites, &site{at: root.at, err: root.err})
	}
}

func isManifest(name string) bool {
	_, err := runstate.ParseManifestName(path.Base(name))
	return err == nil
}

// add opens and reads a destination, once.
func (v *survey) add(ctx context.Context, sink plan.Sink) *site {
	at := sink.Place()
	at.File, at.Ours, at.Passive = "", false, true
	if i := slices.IndexFunc(v.sites, func(s *site) bool { return s.at.To == at.To }); i >= 0 {
		return v.sites[i]
	}
	s := &site{Sink: sink, at: at, manifests: map[runstate.Token]*publish.Manifest{}, forgetting: map[runstate.Token]bool{}, damaged: map[string]error{}}
	v.sites = append(v.sites, s)
	v.activity.begin("reading the manifests in "+at.To, 0)
	s.err = ignoreAbsent(v.read(ctx, s))
	return s
}

func ignoreAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (v *survey) read(ctx context.Context, s *site) error {
	data, err := v.engine.openPlace(ctx, s.at, false)
	if err != nil {
		return err
	}
	s.data, s.notes = data, data
	if s.ManifestTo != nil {
		at := s.ManifestTo.Place()
		at.Passive = true
		notes, err := v.engine.openPlace(ctx, at, false)
		if err != nil {
			return err
		}
		s.notes = notes
	}
	slots, err := readSlots(ctx, s.data) // first, so that a run that ends meanwhile has its manifest
	if ignoreAbsent(err) != nil {
		return err
	}
	for _, slot := range slots {
		switch {
		case slot.Damage != nil:
			s.damaged[slot.Name] = slot.Damage
		case slot.Commit != nil:
			v.marks[slot.Commit.Begun.Run] = slot.Commit
		case slot.Fenced != "":
			v.fenced[slot.Fenced] = true
		}
	}
	manifests, err := readManifests(ctx, s.notes)
	for _, m := range manifests {
		switch {
		case m.Forgetting != "":
			s.forgetting[m.Forgetting] = true
		case m.Damage != nil:
			s.damaged[m.Name] = m.Damage
		case m.Name != runstate.ManifestName(m.Manifest.Run):
			s.damaged[m.Name] = fmt.Errorf("it describes run %s", m.Manifest.Run)
		default:
			s.manifests[m.Manifest.Run] = m.Manifest
		}
	}
	return err
}

func (v *survey) close() {
	for _, s := range v.sites {
		_ = closeAll(slices.Compact([]*features.Sink{s.data, s.notes})) // nothing is buffered
	}
}
