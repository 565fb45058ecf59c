package history

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// ListedManifest is a manifest of which only the name is known.
type ListedManifest struct {
	Run runstate.Token
	Dir string // the address of its directory
}

// ListManifests finds the manifests in the directories that match the template of s and, with below, in
// all directories under its root. It reads none of them, and makes no request for each directory of an
// object store.
func (scanner *Scanner) ListManifests(ctx context.Context, s plan.Sink, below bool) (found []ListedManifest, _ error) {
	pattern := patternOf(s)
	isTemplate := pattern.firstVariable() >= 0
	at := sitePlace(s, true)
	if isTemplate {
		at = rootOf(s)
	}

	add := func(name string) {
		run, err := runstate.ParseManifestName(path.Base(name))
		if err != nil || strings.Contains("/"+name, "/"+stage.Hidden+"/") {
			return
		}

		dir := at.To
		if parent := path.Dir(name); parent != "." {
			dir = strings.TrimSuffix(dir, "/") + "/" + parent
		}
		if _, matches := pattern.match(dir); matches || below {
			found = append(found, ListedManifest{Run: run, Dir: dir})
		}
	}

	err := scanner.Sinks.Peek(ctx, at, func(sink *features.Sink) error {
		if (isTemplate || below) && sink.Directory != nil {
			return sink.Directory.Walk(ctx, "", func(e stage.Entry) { add(e.Name) })
		}

		names, err := manifestNames(ctx, sink)
		for _, name := range names {
			add(name)
		}
		return err
	})
	return found, outcome.IgnoreAbsent(err)
}

// WithLayout returns a destination that was given by its address, with layout: dir if it is an atomic
// directory.
func (scanner *Scanner) WithLayout(ctx context.Context, s plan.Sink) plan.Sink {
	return scanner.newSurvey(Scope{}, &Activity{}).withLayout(ctx, s)
}

// Predecessors reads all commit records in a directory, and returns the commit that each run follows.
func (scanner *Scanner) Predecessors(ctx context.Context, at stage.Place) (map[runstate.Token]runstate.Token, error) {
	follows := map[runstate.Token]runstate.Token{}
	err := scanner.Sinks.Peek(ctx, at, func(sink *features.Sink) error {
		slots, err := readSlots(ctx, sink)
		for _, slot := range slots {
			if slot.Commit != nil {
				follows[slot.Commit.Begun.Run] = slot.Commit.Begun.Follows
			}
		}
		return err
	})
	return follows, outcome.IgnoreAbsent(err)
}

// LatestPlan returns the plan of a job's latest run, with the templates of its destinations. It returns nil
// if the state has no such run.
func (scanner *Scanner) LatestPlan(job string) (*plan.Plan, error) {
	runs, err := scanner.Store.RecentRuns(job)
	p := latestPlan(runs)
	if len(p.Sinks) == 0 {
		return nil, err
	}

	for i, s := range p.Sinks {
		p.Sinks[i] = unexpanded(s)
	}
	p.Name = job
	return &p, nil
}

// FirstManifest returns the oldest manifest of a destination, or nil if it has none or that is damaged.
func (scanner *Scanner) FirstManifest(ctx context.Context, s plan.Sink) (first *publish.Manifest, err error) {
	err = scanner.Sinks.Peek(ctx, manifestPlace(s), func(notes *features.Sink) error {
		names, err := manifestNames(ctx, notes)
		i := slices.IndexFunc(names, IsManifest)
		if err == nil && i >= 0 {
			first, err = readManifest(ctx, notes, names[i])
		}
		return err
	})
	return first, outcome.IgnoreAbsent(err)
}
