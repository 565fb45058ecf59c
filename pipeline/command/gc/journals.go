package gc

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// journalGroup names the runs whose journals must go together. Of a key or a chain, the remaining
// ones would pass for the latest.
func journalGroup(b *runstate.Begun) string {
	if b.Key != "" {
		return runstore.ExportName(b.Key, "")
	}
	return string(b.Export())
}

// destinationsOf identifies a run's destinations. All directories of a template count as one, unless
// each has its own manifest_to.
func destinationsOf(b *runstate.Begun, p plan.Plan) []runstate.SinkID {
	ids := slices.Clone(b.OwnSinks())
	for i, s := range p.Sinks[:min(len(p.Sinks), len(ids))] {
		ids[i].Folders = "" // a partition may be named after the key
		ids[i].To = access.WithoutUser(ids[i].To)
		if s.Template != "" {
			ids[i].To, ids[i].Identity = s.Template, ""
		}
	}
	return ids
}

// collectJournals handles the job's old journals, oldest first.
func (c *collector) collectJournals(ctx context.Context) {
	ended := slices.DeleteFunc(slices.Clone(c.Journals), runstore.Entry.Open)
	needed := c.Store.NeededRuns(ended)
	seen := map[string][]string{}
	kept := map[string]string{}
	recent := func(r runstore.Entry) bool { return c.Retry.Now().Sub(r.LastRecord()) < c.KeepJournals }
	for _, r := range slices.Backward(c.Journals) {
		b := r.Begun()
		if b == nil {
			continue
		}
		p, err := plan.Decode(b.Plan)
		// forget learns a job's sources and destinations from its journals, and inference its columns.
		settings := fmt.Sprint(ownership.OriginWithoutUser(b, p), b.Position != nil, p.Infer, r.View.State.Decision, destinationsOf(b, p))
		// Two directories of a template show forget that the job's name does not stand for one.
		directories := fmt.Sprint(b.OwnSinks())
		latest := len(seen[settings]) < 2 && !slices.Contains(seen[settings], directories)
		if latest {
			seen[settings] = append(seen[settings], directories)
		}
		var why string
		switch {
		case c.Store.SharedState() && !c.Prune:
			why = "only --prune removes a journal from an object store"
		case err != nil || r.Open() || recent(r):
			why = "the same export has a recent or incomplete run"
		case c.Store.SharedState() && c.Marks[r.Run] == nil && !c.Fenced[r.Run] && !c.Pruned[r.Run] && !r.View.State.Yielded():
			why = "no commit record fences the run's stalled processes"
		case needed[r.Run]:
			why = "status and the next run rely on it"
		case latest && r.View.State.Decision == runstate.Commit:
			why = "the latest record of its source and destinations"
		case !c.Pruned[r.Run]:
			why = c.journalNeeded(ctx, r.View.State, p)
		}
		kept[journalGroup(b)] = cmp.Or(kept[journalGroup(b)], why)
	}

	old := slices.DeleteFunc(ended, recent)
	failures := c.removeJournals(ctx, old, kept)
	for _, r := range old {
		group := journalGroup(r.Begun())
		l := Leftover{Kind: "journal", In: strings.TrimSuffix(c.Store.Home, "/") + "/" + r.Job, Run: r.Run, Kept: kept[group]}
		c.collect(l.include(r.View.Size, r.LastRecord()), func() error {
			err := failures[r.Run]
			if err != nil {
				kept[group] = "an earlier run of the same export was not removed"
			}
			return err
		})
	}
}

// removeJournals removes the journals whose group has no reason to be kept, unless this is a dry run,
// and returns the errors by run. A group is removed oldest first, up to its first failure. In an object
// store, the groups are removed concurrently.
func (c *collector) removeJournals(ctx context.Context, runs []runstore.Entry, kept map[string]string) map[runstate.Token]error {
	var names []string
	groups := map[string][]runstore.Entry{}
	for _, r := range runs {
		name := journalGroup(r.Begun())
		if !c.Remove || kept[name] != "" {
			continue
		}
		if groups[name] == nil {
			names = append(names, name)
		}
		groups[name] = append(groups[name], r)
	}

	width := 1
	if c.Store.SharedState() {
		width = batch.Width
	}

	var mu sync.Mutex
	failures := map[runstate.Token]error{}
	batch.Each(ctx, len(names), width, func(ctx context.Context, i int) {
		for _, r := range groups[names[i]] {
			if err := outcome.IgnoreAbsent(c.Store.RemoveJournal(ctx, r)); err != nil {
				mu.Lock()
				failures[r.Run] = err
				mu.Unlock()
				return
			}
		}
	})
	return failures
}

// journalNeeded returns why the destinations cannot stand in for an ended run's journal, or "".
func (c *collector) journalNeeded(ctx context.Context, s *runstate.State, p plan.Plan) string {
	b, published := s.Begun, 0
	if s.Ended.Outcome == runstate.Partial || s.Decision == runstate.Abort && b.Continues() && !s.Yielded() {
		return "it records a partial export"
	}
	for i, id := range b.OwnSinks() { // the manifest of a root lists its tables
		sites := c.SitesWithID(id)
		at := slices.IndexFunc(sites, func(s *history.Site) bool { index, same := s.IndexIn(b); return same && index == i })
		switch {
		case at < 0:
			return "one of its destinations was replaced or is no longer in the job"
		case sites[at].Forgetting[b.Run]:
			return "the deletion of its export is incomplete"
		case sites[at].Manifests[b.Run] != nil:
			published++
		case s.Decision == runstate.Commit && b.MarkKey() != "" && !sites[at].Deleted(ctx, b.Run):
			return "its manifest is missing"
		}
	}
	switch {
	case s.Decision == runstate.Abort:
	case b.MarkKey() == "" && p.Source.Traits().Fingerprinted && published > 0:
		return "it keeps an export without a key from being repeated"
	case b.MarkKey() != "" && c.Marks[b.Run] == nil, strings.Contains(b.Guarantee, sinks.RetriesWithin):
		return "it keeps the key committed"
	case c.Plan != nil && published > 0 && len(p.RowSinks()) != len(c.Plan.RowSinks()):
		return "forget needs its list of destinations"
	}
	return ""
}
