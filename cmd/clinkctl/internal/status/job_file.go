package status

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/attempts"
)

// ofJobFile removes from a name's runs those of other jobs, if one of plans has that name. It returns the
// plan that selects the job's records, or nil.
func ofJobFile(e *pipeline.Engine, plans []plan.Plan, job string, entries []runstore.Entry) (*plan.Plan, []runstore.Entry, error) {
	i := slices.IndexFunc(plans, func(p plan.Plan) bool { return p.Name == job })
	if i < 0 {
		return nil, entries, nil
	}
	p := plans[i]
	own := runsOf(p, entries)
	if slices.ContainsFunc(own, runstore.Entry.Committed) {
		return &p, own, nil
	}
	entries, err := e.Store().Runs(job) // the others may have displaced it from the recent runs
	if err != nil {
		return nil, nil, err
	}
	attempts, err := e.Attempts().Read(attempts.Query{Job: job, Plan: &p})
	if own = runsOf(p, entries); len(attempts)+len(own) > 0 {
		return &p, own, err
	}
	p = fromAnyDirectory(p)
	own = runsOf(p, entries)
	sameSource := func(r runstore.Entry) bool { return r.Begun() != nil && r.Begun().Origin == p.Origin }
	if len(own) == 0 && slices.ContainsFunc(entries, sameSource) { // the file is run with --to
		return nil, entries, err
	}
	return &p, own, err
}

func runsOf(p plan.Plan, entries []runstore.Entry) []runstore.Entry {
	return slices.DeleteFunc(slices.Clone(entries), func(r runstore.Entry) bool { return !p.MayHaveRun(r.Begun()) })
}

// fromAnyDirectory makes a plan's relative destinations match under any working directory.
func fromAnyDirectory(p plan.Plan) plan.Plan {
	dir, _ := filepath.Abs(".") // a plan has been resolved against it
	dir, _ = filepath.EvalSymlinks(dir)
	prefix := strings.TrimSuffix(filepath.ToSlash(dir), "/") + "/"
	p.Sinks = slices.Clone(p.Sinks)
	for i, s := range p.Sinks {
		if relative, ok := strings.CutPrefix(cmp.Or(s.Template, s.To), prefix); ok {
			p.Sinks[i].Template = "{directory}/" + relative
		}
	}
	return p
}
