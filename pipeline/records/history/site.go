package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/objectcache"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Site is one directory, table or topic of a survey, with the records that were read from it.
type Site struct {
	plan.Sink
	At stage.Place // the site's place, without a single file's name
	// Data is the destination itself, and Notes is where its manifests are. They differ only with
	// manifest_to. Both are nil if the site could not be opened.
	Data, Notes *features.Sink
	Err         error // why the site could not be read; absence is not an error
	// Searched is set if only a search led here, so that the directory may be another job's.
	Searched bool

	// Stored has everything in the manifests' directory, which other sites may share.
	Stored     []StoredManifest
	Manifests  map[runstate.Token]*publish.Manifest // the valid manifests
	Forgetting map[runstate.Token]bool              // the runs whose deletion is in progress
	Damaged    map[string]error                     // the invalid records, by note name
	Sets       []*Set                               // the runs of many tables with this root, oldest first

	survey *Survey
	unread []string                // the names of the manifests that loadManifests has yet to read
	slots  []storedSlot            // the commit records, tombstones and claims
	marked map[runstate.Token]bool // the runs whose commit record is here
	copies map[string]bool         // journaled addresses that have the site's ID but other contents

	memberOf map[runstate.Token]membership // the runs of many tables that have a table here
	notes    batch.Memo[noteIn, bool]      // the cached results of hasNote

	findReloads sync.Once // fills reloads
	reloads     Reloads
}

// noteIn identifies a note at one sink.
type noteIn struct {
	sink *features.Sink
	name string
}

// manifestDir is an open directory of manifests.
type manifestDir struct {
	sink   *features.Sink
	stored []StoredManifest
	err    error
}

// open reads a destination, and stores any error in the site's Err. With passive, opening it writes
// nothing. The site is not yet part of the survey.
func (v *Survey) open(ctx context.Context, sink plan.Sink, passive bool) *Site {
	s := v.openAndList(ctx, sink, passive)
	v.loadManifests(ctx, []*Site{s})
	return s
}

// sitePlace returns the place at which a survey opens a sink.
func sitePlace(sink plan.Sink, passive bool) stage.Place {
	at := sink.Place()
	at.File, at.Ours = "", false
	at.Passive = passive
	return at
}

// openAndList is the part of open that precedes loadManifests.
func (v *Survey) openAndList(ctx context.Context, sink plan.Sink, passive bool) *Site {
	at := sitePlace(sink, passive)
	s := &Site{
		Sink:       sink,
		At:         at,
		survey:     v,
		Manifests:  map[runstate.Token]*publish.Manifest{},
		Forgetting: map[runstate.Token]bool{},
		Damaged:    map[string]error{},
		marked:     map[runstate.Token]bool{},
		copies:     map[string]bool{},
		memberOf:   map[runstate.Token]membership{},
	}

	v.Activity.Begin("reading the manifests in "+at.To, 0)
	s.Err = outcome.IgnoreAbsent(s.read(ctx))
	return s
}

// read opens the site, loads its commit records, and lists its manifests.
func (s *Site) read(ctx context.Context) (err error) {
	if s.Data, err = s.survey.Sinks.Open(ctx, s.At, false); err != nil {
		return err
	}
	s.Notes = s.Data

	// Read the commit records first, so that a run that ends meanwhile is not seen without its
	// manifest.
	s.slots, err = s.survey.readSlots(ctx, s.Data)
	if err != nil {
		return err
	}
	excuseExpired(s.slots)
	for _, slot := range s.slots {
		if slot.Damage != nil {
			s.Damaged[slot.Name] = slot.Damage
		} else if slot.Commit != nil {
			s.marked[slot.Commit.Begun.Run] = true
		}
	}

	if s.ManifestTo == nil {
		s.unread, err = s.survey.manifestNames(ctx, s.Data)
	} else {
		dir := s.survey.manifestsIn(ctx, s.ManifestTo, s.At.Passive)
		s.Notes = cmp.Or(dir.sink, s.Data)
		s.Stored, err = dir.stored, dir.err
	}
	return err
}

// loadManifests reads the listed manifests of some sites, all together. It stores an error in its site.
func (v *Survey) loadManifests(ctx context.Context, sites []*Site) {
	var lists []*manifestList
	for _, s := range sites {
		lists = append(lists, &manifestList{sink: s.Data, names: s.unread})
	}
	v.readManifests(ctx, lists...)

	for i, s := range sites {
		if s.ManifestTo == nil {
			s.Stored = lists[i].stored
		}
		s.Err = cmp.Or(s.Err, lists[i].err())
		s.unread = nil
		s.indexManifests()
	}
}

// indexManifests sorts Stored into Manifests, Forgetting and Damaged.
func (s *Site) indexManifests() {
	for _, m := range s.Stored {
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
}

// manifestsIn opens and reads a manifest_to directory. Sites can share such a directory, so it is
// read only once, and stays open until the survey is closed.
func (v *Survey) manifestsIn(ctx context.Context, location *plan.Location, passive bool) manifestDir {
	return v.manifestDirs.Get(ctx, location.To, func() (dir manifestDir) {
		at := location.Place()
		at.Passive = passive
		dir.sink, dir.err = v.Sinks.Open(ctx, at, false)
		if dir.err != nil {
			return dir
		}

		names, err := v.manifestNames(ctx, dir.sink)
		list := &manifestList{sink: dir.sink, names: names}
		v.readManifests(ctx, list)
		dir.stored = list.stored
		dir.err = cmp.Or(err, list.err())
		return dir
	})
}

func (s *Site) close() {
	_ = sinks.CloseAll([]*features.Sink{s.Data}) // nothing is buffered
}

// Exists reports whether anything has been exported to the site.
func (s *Site) Exists() bool { return s.Data != nil && stage.HasID(s.Data) }

// hasRecordOf reports whether the site itself has a run's commit record, manifest or forget note. A
// manifest_to directory does not count, since other sites may share it.
func (s *Site) hasRecordOf(run runstate.Token) bool {
	hasManifest := s.ManifestTo == nil && (s.Manifests[run] != nil || s.Forgetting[run])
	return s.marked[run] || hasManifest
}

// isCopyOf reports whether two sites have the same ID but different records. With the same records,
// they count as one directory under two addresses.
func (s *Site) isCopyOf(o *Site) bool {
	if s.Err != nil || !s.Exists() || s.Data.Identity() != o.Data.Identity() {
		return false
	}

	sameName := func(a, b StoredManifest) bool { return a.Name == b.Name }
	sameRecords := maps.Equal(s.marked, o.marked) && slices.EqualFunc(s.Stored, o.Stored, sameName)
	return !sameRecords
}

// directoryOf returns the recorded address of a destination, without a single file's name.
func directoryOf(id runstate.SinkID) string {
	return cmp.Or(strings.TrimSuffix(id.To, fileOf(id)), "/")
}

// fileOf returns the slash and name of a single-file destination, or "".
func fileOf(id runstate.SinkID) string {
	return strings.TrimPrefix(id.Identity, stage.FolderOf(id.Identity))
}

// IndexIn returns the site's index in b.Sinks, or -1 if the run did not write to the site. A
// destination is recognized by its ID, whatever its address, but a copy of a directory has only the
// runs from before it was made. same is false if only the address matches, as when the directory was
// deleted.
func (s *Site) IndexIn(b *runstate.Begun) (index int, same bool) {
	if m := s.memberOf[b.Run]; m.set != nil && m.index >= 0 {
		return m.index, s.Exists() && s.Data.Identity() == stage.FolderOf(b.Sinks[m.index].Identity)
	}

	index = -1
	for _, i := range entriesForSite(s, s.survey.sinksByName(b)) {
		id := b.Sinks[i]
		holders := s.survey.byID[stage.FolderOf(id.Identity)]
		dir := directoryOf(id)
		receivedRun := func(site *Site) bool { return site.At.To == dir || site.hasRecordOf(b.Run) }

		switch {
		case !slices.Contains(holders, s):
			// The site lacks the recorded ID. Its address counts only if no other site has that ID.
			if dir == s.At.To && len(holders) == 0 && index < 0 {
				index = i
			}
		case receivedRun(s):
			return i, true
		case !s.copies[dir] && !slices.ContainsFunc(holders, receivedRun):
			// Nothing shows that the run went to another copy, so the directory has moved here.
			return i, true
		}
	}
	return index, false
}

// Holds reports whether there is evidence that one of the stored manifests describes this site. That
// is in doubt only for a manifest_to directory, which several sites may share.
func (s *Site) Holds(ctx context.Context, m *publish.Manifest) (bool, error) {
	if s.ManifestTo == nil || s.memberOf[m.Run].set != nil {
		return true, nil
	}
	if state := s.survey.Commits[m.Run]; state != nil {
		i, _ := s.IndexIn(state.Begun)
		return i >= 0, nil
	}
	if len(m.Tables) > 0 && s.isRootFor(m) {
		return true, nil
	}

	// No record says where the run wrote, so look for any of the manifest's files.
	if s.Data == nil || s.Data.Directory == nil {
		return false, nil
	}
	for _, a := range m.Artifacts {
		_, err := s.Data.Directory.File(ctx, a.Final())
		if err == nil || errors.Is(err, stage.ErrForeign) {
			return true, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
	}
	return false, nil
}

// dropOthersManifests removes from Manifests the entries that describe other sites with the same
// manifest_to directory. If the job file names the site's exact address, a manifest of the job whose
// commit is unknown always stays, so that its absent files count as missing.
func (s *Site) dropOthersManifests(ctx context.Context) {
	v := s.survey
	fixed := v.Plan != nil && slices.ContainsFunc(v.Plan.Sinks, func(p plan.Sink) bool { return p.To == s.To })
	maps.DeleteFunc(s.Manifests, func(run runstate.Token, m *publish.Manifest) bool {
		if fixed && m.Job == v.Job && v.Commits[run] == nil {
			return false
		}
		held, err := s.Holds(ctx, m)
		s.Err = cmp.Or(s.Err, err)
		return !held
	})
}

// Deleted reports whether forget or --overwrite has certainly removed a run's output.
func (s *Site) Deleted(ctx context.Context, run runstate.Token) bool {
	return s.hasNote(ctx, s.Notes, stage.ForgottenNote(run))
}

// hasNote reports whether a sink certainly has a note, and caches the answer. An error counts as
// false. at is s.Data or s.Notes, and may be nil.
func (s *Site) hasNote(ctx context.Context, at *features.Sink, name string) bool {
	if at == nil {
		return false
	}
	read := func() bool {
		found, _ := hasNote(objectcache.WithoutContent(s.survey.Cached(ctx)), at, name)
		return found
	}

	// Many tables wait for one note of their root, so it is read alone. A member's own note joins the
	// requests of the other members, and so must be read before anyone can wait for it.
	key := noteIn{at, name}
	if len(s.memberOf) == 0 || s.notes.Has(key) {
		return s.notes.Get(ctx, key, read)
	}
	found := read()
	return s.notes.Get(ctx, key, func() bool { return found })
}

// Done reports whether a run has certainly written all its manifests, which may be gone by now.
func (s *Site) Done(ctx context.Context, run runstate.Token) bool {
	if root := s.Root(run); root != nil {
		return root.Done(ctx, run)
	}
	return s.hasNote(ctx, s.Data, stage.DoneNote(run)) || s.hasNote(ctx, s.Notes, stage.DoneNote(run))
}
