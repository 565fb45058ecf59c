package retention

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/internal/ownership"
	"github.com/clinkctl/clinkctl/pipeline/internal/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// readRuns reads the journals of the job and of the names and runs that it claims. Without a plan,
// the job is as its latest run describes it, with every variable unset.
func (f *retention) readRuns(spec *plan.Plan) (err error) {
	pruner := f.pruner
	if f.runs, err = pruner.Store.Runs(f.job); err != nil {
		return err
	}
	job := plan.Plan{}
	if spec != nil {
		job = *spec
	} else {
		job = latestPlan(f.runs)
	}
	job.Name = f.job
	f.owner = ownership.Job{Plan: &job, Origins: map[string]bool{}}
	if len(job.Owns) > 0 {
		all, err := pruner.Store.Named(nil)
		if err != nil {
			return err
		}
		f.runs = append(f.runs, slices.DeleteFunc(all, func(r runstore.Entry) bool {
			return r.Job == f.job || !slices.Contains(job.Owns, r.Job) && !slices.Contains(job.Owns, string(r.Export()))
		})...)
	}
	for _, r := range f.runs {
		if r.Err == nil && r.View.State.Decision == runstate.Commit {
			f.commits[r.Run] = journaledCommit(r.View)
		}
	}
	return nil
}

func latestPlan(runs []runstore.Entry) plan.Plan {
	for _, r := range slices.Backward(runs) {
		if r.Begun() == nil {
			continue
		}
		if x := ownership.Recorded(r.Begun()); x.Identity != nil {
			p := *x.Plan
			p.Origin, p.Owns = x.Origin, nil // a claim may have been meant for one command
			for name := range p.Identity.Variables {
				p.Identity.Variables[name] = ""
			}
			return p
		}
	}
	return plan.Plan{}
}

// concerns reports whether a manifest may be the job's. Other jobs' exports are not listed.
func (f *retention) concerns(m *publish.Manifest) bool {
	p := f.owner.Plan
	return m.Job == p.Name || m.Origin == p.Origin && p.Origin != "" ||
		slices.Contains(p.Owns, m.Job) || slices.Contains(p.Owns, string(cmp.Or(m.Export, m.Run)))
}

// describe returns what an export's commit record or else its manifests say about its job.
func (f *retention) describe(parts []exportPart) ownership.Export {
	m := parts[0].manifest
	if c, ok := f.commits[m.Run]; ok {
		return ownership.Recorded(c.state.Begun)
	}
	x := ownership.Export{Run: cmp.Or(m.Export, m.Run), Key: m.Key, Name: m.Job, Origin: m.Origin, Identity: m.Identity}
	for _, p := range parts {
		x.Sources, x.To = append(x.Sources, p.manifest.Sources...), append(x.To, p.at.plan.To)
		if !p.manifest.Rejects {
			x.Columns = p.manifest.Columns
		}
	}
	return x
}

// findRivals looks at the published exports, and at the runs in the state that reached the job's
// destinations, whose exports may have been deleted.
func (f *retention) findRivals() {
	var history []ownership.Export
	for _, s := range f.exports {
		history = append(history, f.describe(s.parts))
	}
	for _, r := range f.runs {
		if len(f.runSinks[r.Run]) > 0 {
			history = append(history, ownership.Recorded(r.Begun()))
		}
	}
	f.owner.FindRivals(history)
}

// seriesOf names the exports that the rules count together.
func (f *retention) seriesOf(s *Export) string {
	series := s.verdict.Series + f.series[s.Run]
	if job := f.owner.Plan; len(job.Sinks) > 0 {
		return series
	}
	// Neither a job file nor a journal has the templates, so any difference may be a variable's.
	if x := f.describe(s.parts); x.Plan != nil && x.Identity == nil {
		fields := x.Plan.Fields()
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			series += "\x00" + strings.ReplaceAll(fields[name], cmp.Or(s.Key, "\x00"), "")
		}
	}
	return series
}

// warnUnclaimed warns about related exports that predate the job's own, since they were probably
// made before it was renamed or moved and will never be deleted.
func (f *retention) warnUnclaimed() {
	var unclaimed []*Export
	for i := range f.exports { // newest first
		switch s := &f.exports[i]; s.verdict.Relation {
		case ownership.Own:
			unclaimed = nil
		case ownership.Related:
			unclaimed = append(unclaimed, s)
		}
	}
	if len(unclaimed) == 0 {
		return
	}
	s, job := unclaimed[0], *f.owner.Plan
	x := f.describe(s.parts)
	remedy := fmt.Sprintf("to count it, add --owns %s", s.Run)
	job.Owns = append(slices.Clone(job.Owns), x.Name)
	if (ownership.Job{Plan: &job}).Classify(x).Relation == ownership.Own {
		remedy = fmt.Sprintf("if it is this job's, add `owns: [%s]` to the job file", x.Name)
	}
	f.pruner.Log.Warn(fmt.Sprintf("an older export is never deleted, because it %s; %s", s.verdict.Why, remedy), "run", s.Run, "exports", len(unclaimed))
}

// warnSingletons warns if a variable seems to change with every run, so that nothing is ever deleted.
func (f *retention) warnSingletons(complete map[string][]*Export, keep Retention) {
	var unset []string
	for _, series := range complete {
		if unset = series[0].verdict.Unset; len(series) > 1 {
			return
		}
	}
	if len(complete) > max(keep.Last, 1) && len(unset) > 0 {
		f.pruner.Log.Warn("every export has its own variable values, and each is counted separately, so none is deleted; use {key} for a value that changes with every run",
			"example", strings.Join(unset, ", "))
	}
}
