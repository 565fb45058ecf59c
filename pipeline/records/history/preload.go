package history

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/objectcache"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// forget and gc judge every export of a job, and are scheduled as often as the job. In an object
// store, their surveys therefore list all directories of a template at once, and read only the
// records that the job's cache lacks. They see the same records as without it; see objectcache.

// Cached returns a context whose reads may be answered by the survey's listings. It must not be
// passed to anything that writes or deletes.
func (v *Survey) Cached(ctx context.Context) context.Context { return objectcache.With(ctx, v.cache) }

// SaveCache stores the records that the survey has read, for the job's next forget or gc. A failure
// only makes that command slower, so it is logged.
func (v *Survey) SaveCache() {
	if v.cache == nil || v.Job == "" || len(v.Journals) == 0 { // or the state would gain a job without runs
		return
	}
	if err := v.Store.SaveCache(v.Job, v.cache); err != nil {
		message.Warnf("not_recorded", "cannot store the job's cache in the state, so the next command reads every record again").
			Log(v.Log, "error", err)
	}
}

// preload searches for the directories of some destinations, which lists their records if they are in
// an object store. The later search for the sites reports any error.
func (v *Survey) preload(ctx context.Context, destinations []plan.Sink) {
	if v.cache == nil {
		return
	}

	for _, s := range destinations {
		if s.Records != nil || !plan.IsShared(s.To) || patternOf(s).firstVariable() < 0 {
			continue
		}

		// The directories share the root's client, which lasts as long as one of its sinks is open.
		root, err := v.Sinks.Open(ctx, rootOf(s), false)
		if err != nil {
			continue
		}
		v.preloaded = append(v.preloaded, root)
		_ = v.eachDirectory(ctx, s, -1, func(plan.Sink) error { return nil })
	}
}

// journaledTemplates returns the templated destinations of the job's runs.
func (v *Survey) journaledTemplates() (templates []plan.Sink) {
	for _, r := range slices.Backward(v.Journals) {
		if r.Begun() == nil {
			continue
		}

		p, _ := plan.Decode(r.Begun().Plan) // an unreadable plan has no sinks
		for _, s := range p.Sinks {
			isKnown := slices.ContainsFunc(templates, func(t plan.Sink) bool { return t.Template == s.Template })
			if s.Template != "" && !isKnown {
				templates = append(templates, unexpanded(s))
			}
		}
	}
	return templates
}

// maxOpenedAhead is how many directories of a search are read together.
const maxOpenedAhead = 64

// openAhead reads some directories concurrently, so that takeOpened has them ready. It skips those
// that the survey already has.
func (v *Survey) openAhead(ctx context.Context, directories []plan.Sink) {
	var pending []plan.Sink
	seen := map[string]bool{}
	for _, s := range directories {
		address := v.addressOf(s)
		if !seen[address] && v.byAddress[address] == nil && v.opened[address] == nil {
			seen[address] = true
			pending = append(pending, s)
		}
	}

	sites := make([]*Site, len(pending))
	batch.Each(ctx, len(pending), batch.Width, func(ctx context.Context, i int) {
		sites[i] = v.openAndList(ctx, pending[i], !v.deleting)
	})
	v.loadManifests(ctx, sites)

	for _, s := range sites {
		v.opened[v.addressOf(s.Sink)] = s
	}
}

// takeOpened returns the site that openAhead has read at a destination, or else reads it now.
func (v *Survey) takeOpened(ctx context.Context, sink plan.Sink) *Site {
	address := v.addressOf(sink)
	s := v.opened[address]
	if s == nil {
		return v.open(ctx, sink, !v.deleting)
	}

	delete(v.opened, address)
	return s
}
