package gc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/sink/rehearse"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// GCOptions configures GC.
type GCOptions struct {
	Remove       bool          // otherwise only list
	KeepJournals time.Duration // how long the journal of a finished run stays
	Prune        bool          // also remove superseded position lists, a mirror's old commit records, and journals in an object store
	Maintain     bool          // also compact Iceberg tables and expire their snapshots
}

// Leftover is something that runs have left behind.
type Leftover struct {
	Kind    string         `json:"kind"` // staged, spool, probe, temporary, bookkeeping, position, records, journal, compaction, snapshots or orphans
	In      string         `json:"in"`   // a destination or local directory
	Name    string         `json:"name"` // a run ID or file name
	Run     runstate.Token `json:"run,omitempty"`
	Files   int            `json:"files"`
	Bytes   int64          `json:"bytes"`
	Since   time.Time      `json:"since"`
	Age     int64          `json:"age_seconds"`
	Kept    string         `json:"kept,omitempty"` // why it must stay
	Removed bool           `json:"removed"`
}

// include adds a file. A group is as old as its newest file.
func (l Leftover) include(bytes int64, modified time.Time) Leftover {
	l.Files, l.Bytes = l.Files+1, l.Bytes+bytes
	if modified.After(l.Since) {
		l.Since = modified
	}
	return l
}

// collector is the state of one GC call.
type collector struct {
	*history.Survey
	GCOptions
	jobs  []string
	found []Leftover
	errs  []error

	unlisted sync.Once // one warning serves all tables

	// A run of many tables has leftovers at each, so these are looked up once.
	journals map[runstate.Token]runstore.Entry
	finished map[runstate.Token]bool
}

// GC lists what runs have left behind, and removes what none can need again. It continues after
// errors and returns them with the list.
//
// Every reason for a removal is permanent, such as the end of a run, so GC is safe beside live runs.
func GC(ctx context.Context, scanner *history.Scanner, scope history.Scope, opts GCOptions, activity *history.Activity) ([]Leftover, error) {
	jobs, err := scanner.Store.Jobs()
	if err != nil {
		return nil, err
	}
	found, err := scanner.ScanForLeftovers(ctx, scope, activity)
	if err != nil {
		return nil, err
	}
	defer found.Close()
	c := &collector{Survey: found, GCOptions: opts, jobs: jobs, found: []Leftover{},
		journals: map[runstate.Token]runstore.Entry{}, finished: map[runstate.Token]bool{}}
	spools := map[string]bool{}
	for _, s := range c.Sites {
		activity.Begin("examining "+s.At.To, 0)
		if s.Err == nil && s.Data != nil {
			s.Err = errors.Join(c.maintain(ctx, s), c.staged(ctx, s), c.scratch(ctx, s.At.To, s.Data), c.bookkeeping(ctx, s), c.positionLists(ctx, s))
		}
		if s.Err == nil && s.Notes != s.Data {
			s.Err = c.scratch(ctx, s.ManifestTo.To, s.Notes)
		}
		switch dir := c.Sinks.Localize(s.At).Spool; {
		case s.Records == nil || spools[dir]:
		case location.Server(dir) != "":
			spools[dir], s.Err = true, errors.Join(s.Err, c.sharedSpool(ctx, dir))
		default:
			spools[dir], s.Err = true, errors.Join(s.Err, c.spool(ctx, dir))
		}
		if s.Err != nil {
			c.errs = append(c.errs, fmt.Errorf("destination %s: %w", s.At.To, s.Err))
		}
	}
	for i := 0; i < len(c.Sites) && len(c.errs) == 0; i++ {
		c.commitRecords(ctx, c.Sites[i])
	}
	if d := scope.Destination; d != nil && len(c.errs)+len(c.found) == 0 && !slices.ContainsFunc(c.Sites, (*history.Site).Exists) {
		message.Warnf("nothing_found", "nothing has been exported to this destination; check its address, or --state if you meant a job").
			Log(c.Log, "destination", d.To)
	}
	if opts.Maintain && len(c.errs) == 0 && !slices.ContainsFunc(c.Sites, maintainable) {
		message.Warnf("no_effect", "--maintain has no effect, because no Iceberg table was found").Log(c.Log)
	}
	if scope.Job != "" && len(c.errs) == 0 { // a journal may be the only proof that a leftover is garbage
		activity.Begin("examining "+c.Store.Home, 0)
		c.collectJournals(ctx)
		err = errors.Join(c.collectBases(ctx), c.clusterRecords(ctx))
	}
	if opts.Remove {
		c.SaveCache()
	}
	return c.found, errors.Join(append(c.errs, err)...)
}

// collect lists a leftover, and removes it if that is allowed.
func (c *collector) collect(l Leftover, remove func() error) {
	if l.Since.IsZero() {
		l.Since = l.Run.Began()
	}
	l.Since, l.Age = l.Since.UTC(), int64(c.Retry.Now().Sub(l.Since).Seconds())
	l.Name = cmp.Or(l.Name, string(l.Run))
	if c.Remove && l.Kept == "" {
		err := outcome.IgnoreAbsent(remove())
		l.Removed = err == nil
		if errors.Is(err, runstore.ErrInUse) {
			l.Kept = err.Error()
		} else if err != nil {
			c.errs = append(c.errs, fmt.Errorf("remove %s %s in %s: %w", l.Kind, l.Name, l.In, err))
		}
	}
	c.found = append(c.found, l)
}

// journalOf finds a run in any job of the state, since jobs may share a destination.
func (c *collector) journalOf(run runstate.Token) (runstore.Entry, bool) {
	r, asked := c.journals[run]
	for i := 0; !asked && i < len(c.jobs); i++ {
		if e := c.Store.Entry(c.jobs[i], run); !errors.Is(e.Err, runstate.ErrNoRun) {
			r, asked = e, true
		}
	}
	c.journals[run] = r
	return r, r.Run != ""
}

// needed returns why a run's staged data must stay, or "" if the run has ended or lost its slot.
func (c *collector) needed(ctx context.Context, run runstate.Token, remedy string) string {
	r, known := c.journalOf(run)
	switch {
	case c.IsForeign(run, r.Begun()):
		return "the run is another job's"
	case known && r.Open():
		return "the run is in progress or can be resumed"
	case known && r.View.State.Decision == runstate.Commit, c.finishedEverywhere(ctx, run):
		return ""
	case c.Marks[run] != nil:
		return "the run is committed; rerun its job to finish it"
	case known || c.Fenced[run]:
		return ""
	}
	return "the run is not in this state; if it is dead, " + remedy
}

// finishedEverywhere reports whether each site that a run may have used has its manifest or its
// done note. One is not enough, because an atomic directory at another sink may not have appeared yet.
func (c *collector) finishedEverywhere(ctx context.Context, run runstate.Token) bool {
	finished, known := c.finished[run]
	if known {
		return finished
	}
	for _, s := range c.sitesOf(run) {
		if finished = s.Manifests[run] != nil || s.Done(ctx, run) || s.Deleted(ctx, run); !finished {
			break
		}
	}
	c.finished[run] = finished
	return finished
}

// sitesOf returns the sites that a run may have used. A root stands for its tables, which finish before it.
func (c *collector) sitesOf(run runstate.Token) []*history.Site {
	mark := c.Marks[run]
	hasRoot := slices.ContainsFunc(c.Sites, func(s *history.Site) bool { return s.SetOf(run) != nil })
	return slices.DeleteFunc(slices.Clone(c.Sites), func(s *history.Site) bool {
		if mark == nil {
			return hasRoot && !s.IsRoot() && !s.Rejects || s.Root(run) != nil
		}
		i, _ := s.IndexIn(mark.Begun)
		return i < 0 || s.Root(run) != nil
	})
}

// staged handles staged files, uploads and prepared transactions.
func (c *collector) staged(ctx context.Context, s *history.Site) error {
	finder := s.Data.Finder
	if finder == nil {
		return nil
	}
	all, err := finder.Found(c.Cached(ctx))
	if errors.Is(err, features.ErrCannotListStaged) {
		c.unlisted.Do(func() {
			message.Warnf("not_deleted", "skipping staged files; let a lifecycle rule abort incomplete uploads").Log(c.Log, "error", err)
		})
		return nil
	}

	runs := map[runstate.Token]Leftover{}
	for _, f := range all {
		runs[f.Run] = runs[f.Run].include(f.Bytes, f.Since)
	}
	for _, run := range slices.Sorted(maps.Keys(runs)) {
		l := runs[run]
		l.Kind = "staged"
		l.In = s.At.To
		l.Run = run
		l.Kept = c.needed(ctx, run, "use clinkctl abandon --from-sink")
		if err := sinks.CheckLinks(ctx, s.Data, []string{path.Join(stage.Hidden, string(run), "staged")}); err != nil {
			l.Kept = err.Error()
		}
		c.collect(l, func() error { return c.sweep(ctx, s, run) })
	}
	return outcome.IgnoreAbsent(err)
}

func (c *collector) sweep(ctx context.Context, s *history.Site, run runstate.Token) (err error) {
	sink := s.Data
	if s.At.Set && s.Manifests[run] == nil { // after a swap, the run's hidden directory is not its own
		if sink, err = c.Sinks.Open(ctx, s.At.Of(run), false); err != nil {
			return err
		}
		defer sink.Close()
	}
	return sink.Sweep(ctx, run, nil)
}

var scratchName = regexp.MustCompile(`^` + regexp.QuoteMeta(stage.Hidden) + `/(probe|doctor|tmp)-[^/]+`)

// scratch handles probes and half-written notes. They precede any journal, so only age can tell.
func (c *collector) scratch(ctx context.Context, to string, sink *features.Sink) error {
	tree := sink.Directory
	if tree == nil {
		return nil
	}
	groups := map[string]Leftover{}
	err := tree.Walk(c.Cached(ctx), stage.Hidden, func(e stage.Entry) {
		if m := scratchName.FindStringSubmatch(e.Name); m != nil {
			l := groups[m[0]].include(e.Bytes, e.ModTime)
			l.Kind = "probe"
			if m[1] == "tmp" {
				l.Kind = "temporary"
			}
			if e.Dir {
				l.Files--
			}
			groups[m[0]] = l
		}
	})
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		l := groups[name]
		l.In, l.Name = to, name
		if c.Retry.Now().Sub(l.Since) < stage.ScratchAge {
			l.Kept = "less than a day old"
		}
		c.collect(l, func() error { return rehearse.RemoveAll(ctx, tree, name) })
	}
	return nil
}

func (c *collector) bookkeeping(ctx context.Context, s *history.Site) error {
	sink := s.Data.Collector
	if sink == nil {
		return nil
	}
	items, err := sink.Garbage(c.Cached(ctx))
	if errors.Is(err, features.ErrCannotListStaged) { // staged has warned of it
		return nil
	}

	for _, item := range items {
		l := Leftover{Kind: "bookkeeping", In: s.At.To, Name: item.Name, Run: item.Run}.include(item.Bytes, item.Since)
		if scratchName.MatchString(item.Name) {
			l.Kind = "probe"
		}
		c.collect(l, func() error { return sink.Collect(ctx, item) })
	}
	return err
}
