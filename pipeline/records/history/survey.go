package history

import (
	"cmp"
	"context"
	"path"
	"slices"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/objectcache"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Scanner reads a job's history from its journals and destinations. It opens ledgers and surveys.
type Scanner struct {
	*process.Env
	Store *runstore.Store
	Sinks *sinks.Opener
}

// Scope selects what a command examines: a job or a destination.
type Scope struct {
	Job         string
	Plan        *plan.Plan // the plan of Job, if its file was given
	Destination *plan.Sink
	Key         string         // "" means all exports
	Since       runstate.Token // omits the exports with a lower ID
}

// Survey is what the destinations of a Scope, and the journals if there are any, say about their
// runs.
type Survey struct {
	*Scanner
	Scope
	Activity *Activity
	Owner    ownership.Job    // decides whether an export is the job's
	Sites    []*Site          // the directories, tables and topics that were found
	Journals []runstore.Entry // oldest first within each job
	Claimed  []runstore.Entry // the journals of the other job names and runs in Plan.Owns

	Marks     map[runstate.Token]*runstate.State // the commit records of all sites
	Fenced    map[runstate.Token]bool            // the runs that a tombstone keeps from committing
	Pruned    map[runstate.Token]bool            // the journaled runs whose records gc has pruned
	Journaled map[runstate.Token]runstore.Entry  // the committed runs among Journals and Claimed
	Commits   map[runstate.Token]*runstate.State // each run's state from Journaled, or else from Marks

	deleting   bool         // set by ScanForDeletion
	leftovers  bool         // also find the tables of runs that did not commit
	onlyLosses bool         // omit the members that have lost nothing
	job        *plan.Plan   // Plan, or else the plan of the job's latest run
	templates  []plan.Sink  // the destinations of Plan, as they are searched for
	recent     []IndexedRun // the keyed runs back to Since; nil if they are unknown

	cache     *objectcache.Cache // nil unless the survey is for forget or gc
	preloaded []*features.Sink   // the roots that preload has opened
	opened    map[string]*Site   // the results of openAhead, keyed by addressOf

	byAddress    map[string]*Site                   // keyed by addressOf
	byID         map[string][]*Site                 // copies of a directory share an ID
	manifestDirs batch.Memo[string, manifestDir]    // by manifest_to address
	foreign      map[runstate.Token]bool            // the cached results of isForeign
	moves        map[runstate.Token]map[string]bool // the tables whose positions each run has moved
	sequences    map[string][]*runstate.Begun       // the runs of Commits, by the key of their commit records
	runsByName   map[string][]runstate.Token        // the runs of Commits, by their sinks' IDs and addresses
	firstKept    map[string]*runstate.Begun         // each mirror's first unpruned commit, keyed as sequences is
	sets         map[rootOfRun]*Set                 // what each run of many tables wrote under each root
	memberSinks  map[recordedMember]*plan.Sink      // the cached results of memberSink
	belowRoots   []plan.Sink                        // found directories, to be added unless they are members

	// These cache the results of sinksByName, expectedAt and viewsOf.
	sinkIndexes memo[*runstate.Begun, map[string][]int]
	expected    memo[*runstate.State, func(sink int) *publish.Manifest]
	views       memo[*runstate.State, []*runstate.State]
}

func (scanner *Scanner) newSurvey(scope Scope, activity *Activity) *Survey {
	return &Survey{
		Scanner:     scanner,
		Scope:       scope,
		Activity:    activity,
		Marks:       map[runstate.Token]*runstate.State{},
		Fenced:      map[runstate.Token]bool{},
		Pruned:      map[runstate.Token]bool{},
		foreign:     map[runstate.Token]bool{},
		byAddress:   map[string]*Site{},
		byID:        map[string][]*Site{},
		opened:      map[string]*Site{},
		memberSinks: map[recordedMember]*plan.Sink{},
		sets:        map[rootOfRun]*Set{},
	}
}

// Scan reads the scope's journals, commit records and manifests, and writes nothing. The caller
// closes the result.
func (scanner *Scanner) Scan(ctx context.Context, scope Scope, activity *Activity) (*Survey, error) {
	return scanner.newSurvey(scope, activity).read(ctx)
}

// ScanForLeftovers surveys a scope as Scan does, and also finds the directories of tables in which
// no export is recorded. A run that did not commit may have left staged files there.
func (scanner *Scanner) ScanForLeftovers(ctx context.Context, scope Scope, activity *Activity) (*Survey, error) {
	v := scanner.newSurvey(scope, activity)
	v.leftovers = true
	v.cache = scanner.Store.LoadCache(scope.Job)
	return v.read(v.Cached(ctx))
}

// read fills the survey from the journals and the destinations. Unreadable journals only cause a
// warning.
func (v *Survey) read(ctx context.Context) (*Survey, error) {
	if err := v.readJournals(ctx); err != nil {
		message.Warnf("incomplete_view", "cannot read the state; using only the destinations").Log(v.Log, "error", err)
	}
	return v.scan(ctx)
}

// ScanForDeletion surveys a job whose files are to be deleted. spec is the job's plan, or nil.
// Unlike Scan, it fails if the journals are unreadable, opens the directories for writing, and opens
// no table or topic. It also reads the directories of other keys than the plan's, since they can
// show that an export is another job's.
func (scanner *Scanner) ScanForDeletion(ctx context.Context, job string, spec *plan.Plan) (*Survey, error) {
	v := scanner.newSurvey(Scope{Job: job, Plan: spec}, &Activity{})
	v.deleting = true
	v.cache = scanner.Store.LoadCache(job)
	ctx = v.Cached(ctx)

	if err := v.readJournals(ctx); err != nil {
		return nil, outcome.Fail(outcome.Unavailable, nil, err).Because(cause.State)
	}
	return v.scan(ctx)
}

// scan finds and reads the scope's sites, and indexes their runs. The journals must have been read.
func (v *Survey) scan(ctx context.Context) (*Survey, error) {
	v.job = v.jobPlan()
	v.recent = v.recentKeys(ctx)
	v.indexJournals()

	switch {
	case v.Destination != nil:
		v.addDestination(ctx, *v.Destination)
	case v.Plan == nil && len(v.Journals) == 0:
		return nil, outcome.Failf(outcome.Usage, v.Command("status"),
			"job %s has no runs in %s; pass the job file instead of the name", v.Job, v.Store.Home).Because(cause.UnknownRun)
	case v.Plan == nil:
		v.preload(ctx, v.journaledTemplates())
		v.addJournaled(ctx)
		v.addUnjournaled(ctx)
	case slices.ContainsFunc(v.Plan.Sinks, func(s plan.Sink) bool { return s.To == "" }):
		return nil, outcome.Failf(outcome.Usage, nil, "a destination's URL is missing or invalid; check the job with clinkctl plan").
			Because(cause.InvalidURL)
	default:
		v.addPlanned(ctx)
	}

	v.dropPruned()
	v.indexCommits()
	v.findCopies(ctx)

	// A site may be the root of runs of many tables. Add the sites of those tables, the members.
	roots := len(v.Sites)
	v.addSets(ctx)
	for _, found := range v.belowRoots {
		v.addFound(ctx, found)
	}
	if v.leftovers && v.Destination == nil {
		v.searchMembers(ctx)
	}
	if len(v.Sites) > roots { // other jobs may have committed at the new sites
		v.indexCommits()
		v.findCopies(ctx)
	}
	v.adoptRebuilt(ctx)

	for _, s := range v.Sites {
		if s.ManifestTo != nil && s.Err == nil && !v.deleting {
			s.dropOthersManifests(ctx)
		}
	}
	v.learnOwner()
	return v, nil
}

// readJournals fills Journals and Claimed, if there is a state directory. It reads as much as it
// can, and returns the first error.
func (v *Survey) readJournals(ctx context.Context) (err error) {
	store := v.Store
	if store.FS == nil {
		return nil
	}
	v.Activity.Begin("reading the state", 0)

	jobs := []string{v.Job}
	claimsOthers := v.Plan != nil && len(v.Plan.Owns) > 0
	if v.Job == "" || claimsOthers {
		jobs, err = store.Jobs()
	}
	read := func(job string) ([]runstore.Entry, error) {
		if v.deleting {
			return store.Snapshot(ctx, job).Runs(job)
		}
		return store.Snapshot(ctx, job).Summaries(job, v.Since)
	}

	for _, job := range jobs {
		runs, failed := read(job)
		err = cmp.Or(err, failed)

		// Drop the runs before Since, but keep the last run, which leads to the job's destinations.
		for len(runs) > 1 && runs[0].Run < v.Since {
			runs = runs[1:]
		}

		if v.Job == "" || job == v.Job {
			v.Journals = append(v.Journals, runs...)
		} else {
			unclaimed := func(r runstore.Entry) bool { return !v.claims(r.Job, r.Export()) }
			v.Claimed = append(v.Claimed, slices.DeleteFunc(runs, unclaimed)...)
		}
	}
	return err
}

// addDestination adds a destination and, if it has no manifests, the directories below it that have
// exports. A survey for leftovers always searches below the root of many tables.
func (v *Survey) addDestination(ctx context.Context, to plan.Sink) {
	v.Sinks.UseCredentials(plan.Plan{Sinks: []plan.Sink{to}})
	s := v.add(ctx, v.withJobSettings(ctx, to))
	if s.Records != nil || s.File || s.Err != nil {
		return
	}
	searchBelow := len(s.Manifests) == 0 || (v.leftovers && s.IsRoot())
	if !searchBelow {
		return
	}

	dirs := append(v.exportDirs(ctx, s), v.journaledDirs(s)...)
	slices.Sort(dirs)

	// Parents sort before their children. A directory below a root is put off until the root's
	// members have been added, because it may be one of them.
	roots := map[string]bool{s.At.To: s.IsRoot()}
	for _, address := range slices.Compact(dirs) {
		to.To = address
		if slices.ContainsFunc(Parents(to.To), func(dir string) bool { return roots[dir] }) {
			v.belowRoots = append(v.belowRoots, to)
		} else {
			roots[to.To] = v.addFound(ctx, to).IsRoot()
		}
	}
}

// addFound adds a directory of which only the address is known.
func (v *Survey) addFound(ctx context.Context, s plan.Sink) *Site {
	if site := v.byAddress[v.addressOf(s)]; site != nil {
		return site
	}
	return v.add(ctx, v.withJobSettings(ctx, s))
}

// withJobSettings completes a destination that was given by its address with the settings that only
// a job file states. It takes them from the newest journal that has the address, but keeps any
// connection options of s. Without such a journal, it only detects the layout.
func (v *Survey) withJobSettings(ctx context.Context, s plan.Sink) plan.Sink {
	for _, r := range slices.Backward(v.Journals) {
		b := r.Begun()
		if b == nil {
			continue
		}

		for _, i := range v.sinksByName(b)[s.Place().To] {
			stream := b.Sinks[i].Stream
			// A single file may share its directory with other tables, so find the file's own table.
			if s.File && len(b.Streams) > 0 {
				if j := slices.IndexFunc(b.Sinks, func(id runstate.SinkID) bool { return id.To == s.To }); j >= 0 {
					stream = b.Sinks[j].Stream
				}
			}

			if then, err := sinks.SinkOf(b, runstate.SinkID{To: s.To, Stream: stream}); err == nil {
				if len(s.Reach) > 0 {
					then.Reach = s.Reach
				}
				return then
			}
		}
	}

	return v.withLayout(ctx, s)
}

// withLayout returns s with layout: dir if the destination has the records of an atomic directory,
// which is a directory that is published as a whole.
func (v *Survey) withLayout(ctx context.Context, s plan.Sink) plan.Sink {
	if backend, err := v.Catalog.Backend(s.To); err == nil && backend.NoSets == "" && !s.File {
		at := s.Place()
		at.Set = true
		if atomic, _ := v.HasID(ctx, at); atomic { // opening the site reports the error
			s.Layout = plan.LayoutDir
		}
	}
	return s
}

// HasID reports whether anything has been exported to a destination.
func (scanner *Scanner) HasID(ctx context.Context, at stage.Place) (has bool, _ error) {
	err := scanner.Sinks.Peek(ctx, at, func(sink *features.Sink) error {
		has = stage.HasID(sink)
		return nil
	})
	return has, outcome.IgnoreAbsent(err)
}

// addPlanned adds the destinations of the job file. For an address with variables, it adds the
// directories that the journals name, which may have been deleted, and the matching directories in
// the storage.
func (v *Survey) addPlanned(ctx context.Context) {
	for _, s := range v.Plan.Sinks {
		if v.deleting && s.Records != nil {
			continue
		}

		// An address can be opened as it is unless it has variables. In the root of many tables,
		// variables such as {table} do not count.
		needsValue := func(name string) bool { return s.Tables == "" || !plan.IsTableVariable(name) }
		if !slices.ContainsFunc(patternOf(s).names, needsValue) {
			v.add(ctx, s)
		}

		// A deletion also searches the directories of other keys and dates.
		if v.deleting {
			s = unexpanded(s)
		}
		v.templates = append(v.templates, s)
	}

	v.preload(ctx, v.templates)
	v.addJournaled(ctx)
	for _, s := range v.templates {
		v.addProduced(ctx, s)
	}
}

// usedSink is a destination of a journaled run.
type usedSink struct {
	plan.Sink
	id string // of its directory, table or topic
}

// usedSinks returns the destinations in the scope that the job's runs have used, the latest first.
func (v *Survey) usedSinks() (used []usedSink) {
	for _, r := range slices.Backward(slices.Concat(v.Claimed, v.Journals)) {
		b := r.Begun()
		if b == nil {
			continue
		}
		if v.Key != "" && b.Key != v.Key {
			continue
		}

		p, _ := plan.Decode(b.Plan) // an unreadable plan has no sinks
		for i, s := range p.Sinks[:min(len(p.Sinks), len(b.Sinks))] {
			skipTable := v.deleting && s.Records != nil
			if !skipTable && v.reaches(s.To, b) {
				used = append(used, usedSink{s, stage.FolderOf(b.Sinks[i].Identity)})
			}
		}
	}
	return used
}

// addJournaled adds the destinations that the job's runs have used, each under its latest address.
func (v *Survey) addJournaled(ctx context.Context) {
	used := v.usedSinks()

	// A template has a directory for each key, so read those together.
	var directories []plan.Sink
	seen := map[string]bool{}
	for _, s := range used {
		if s.Template != "" && s.Records == nil && !seen[s.id] && len(v.byID[s.id]) == 0 {
			directories = append(directories, s.Sink)
		}
		seen[s.id] = true
	}
	v.openAhead(ctx, directories)

	// If the survey has an ID only under other addresses, an address is added only if it holds a
	// separate copy of the directory.
	tried := map[string]bool{}
	for _, s := range used {
		holders, dir := v.byID[s.id], s.Place().To
		if len(holders) == 0 || slices.ContainsFunc(holders, func(o *Site) bool { return o.At.To == dir }) {
			v.add(ctx, s.Sink)
		} else if !tried[dir] && s.Records == nil {
			tried[dir] = true
			if _, copied := v.compareDirectory(ctx, s.Sink, holders[0]); copied {
				v.add(ctx, s.Sink)
			}
		}
	}
}

// addUnjournaled searches for further directories that match the templates of the sites found so
// far. gc may have removed the journals that named those directories.
func (v *Survey) addUnjournaled(ctx context.Context) {
	searched := map[string]bool{}
	for _, s := range v.Sites {
		if s.Template != "" && !searched[s.Template] && s.ManifestTo == nil {
			searched[s.Template] = true
			v.addProduced(ctx, unexpanded(s.Sink))
		}
	}
}

// addMatching searches the storage for the directories that a templated destination has produced. A
// failed search is added as a site with an error.
func (v *Survey) addMatching(ctx context.Context, template plan.Sink) {
	root := rootOf(template)
	v.Activity.Begin("searching "+root.To, 0)

	var directories []plan.Sink
	err := v.eachDirectory(ctx, template, -1, func(found plan.Sink) error {
		directories = append(directories, found)
		return ctx.Err()
	})

	// The directories without exports are closed again, so only some are open at once.
	for some := range slices.Chunk(directories, maxOpenedAhead) {
		v.openAhead(ctx, some)
		for _, found := range some {
			v.addSearched(ctx, found)
		}
	}

	err = cmp.Or(err, ctx.Err())
	if outcome.IgnoreAbsent(err) != nil {
		v.Sites = append(v.Sites, &Site{At: root, Err: err, Searched: true, survey: v})
	}
}

// addSearched adds a directory that matches a template, if anything was exported to it or it cannot
// be read.
func (v *Survey) addSearched(ctx context.Context, found plan.Sink) {
	if v.byAddress[v.addressOf(found)] != nil {
		return
	}

	s := v.takeOpened(ctx, found)
	s.Searched = true
	hasManifests := s.ManifestTo == nil && len(s.Stored) > 0
	if s.Err != nil || s.Exists() || hasManifests {
		v.include(s)
	} else {
		s.close()
	}
}

// IsManifest reports whether a path names a manifest.
func IsManifest(name string) bool {
	_, err := runstate.ParseManifestName(path.Base(name))
	return err == nil
}

// addressOf returns a destination's key in byAddress. In a survey for a deletion, the key includes
// manifest_to, because a directory's files can be deleted through each location that its manifests
// have had. Other surveys check a directory only once.
func (v *Survey) addressOf(s plan.Sink) string {
	if v.deleting && s.ManifestTo != nil {
		return s.Place().To + "\x00" + s.ManifestTo.To
	}
	return s.Place().To
}

// add returns the site of a destination, which it opens and reads unless the survey already has it.
func (v *Survey) add(ctx context.Context, sink plan.Sink) *Site {
	if v.byAddress[v.addressOf(sink)] == nil {
		v.include(v.takeOpened(ctx, sink))
	}
	return v.byAddress[v.addressOf(sink)]
}

// include makes an opened site, with its commit records and tombstones, part of the survey.
func (v *Survey) include(s *Site) {
	v.Sites = append(v.Sites, s)
	v.byAddress[v.addressOf(s.Sink)] = s
	if s.Exists() {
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

// SitesWithID returns the sites that have the ID of a run's sink.
func (v *Survey) SitesWithID(id runstate.SinkID) []*Site { return v.byID[stage.FolderOf(id.Identity)] }

// HasDirectory reports whether an address is that of a site other than a single file.
func (v *Survey) HasDirectory(to string) bool {
	s := v.byAddress[to]
	return s != nil && !s.File
}

// Close closes the sites.
func (v *Survey) Close() {
	for _, s := range v.Sites {
		s.close()
	}
	for _, s := range v.opened {
		s.close()
	}
	_ = sinks.CloseAll(v.preloaded) // they are read-only
	for dir := range v.manifestDirs.Values() {
		_ = sinks.CloseAll([]*features.Sink{dir.sink}) // nothing is buffered
	}
}
