package history

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// jobPlan returns the plan of the scope's job. Without a job file, the plan comes from the job's
// latest run, with every variable unset.
func (v *Survey) jobPlan() *plan.Plan {
	var p plan.Plan
	if v.Plan != nil {
		p = *v.Plan
	} else {
		p = latestPlan(v.Journals)
	}
	p.Name = v.Job
	return &p
}

// latestPlan returns the plan of the newest run that has recorded its job's identity, without the
// values of the variables. It returns the zero plan if there is no such run.
func latestPlan(runs []runstore.Entry) plan.Plan {
	for _, r := range slices.Backward(runs) {
		if r.Begun() == nil {
			continue
		}
		if x := ownership.Recorded(r.Begun()); x.Identity != nil {
			p := *x.Plan
			p.Origin = x.Origin
			p.Owns = nil // a claim may have been meant for one command
			for name := range p.Identity.Variables {
				p.Identity.Variables[name] = ""
			}
			return p
		}
	}
	return plan.Plan{}
}

// claims reports whether the job file's owns setting lists a job name or an export.
func (v *Survey) claims(job string, export runstate.Token) bool {
	return v.Plan != nil && (slices.Contains(v.Plan.Owns, job) || slices.Contains(v.Plan.Owns, string(export)))
}

// SinksOf returns those of a run's destinations that are the job's, by address or by ID. Each has
// the address under which the survey has found it.
func (v *Survey) SinksOf(b *runstate.Begun) (reached []plan.Sink) {
	p, _ := plan.Decode(b.Plan) // an unreadable plan has no sinks
	for i, s := range p.Sinks {
		if v.deleting && s.Records != nil {
			continue
		}

		// A directory is recognized by its ID, and may have moved since the run.
		if site := v.siteOf(b, i); site != nil && s.Records == nil {
			s.To = site.At.To
			if s.File {
				s.To += fileOf(b.Sinks[i])
			}
		}
		if v.reaches(s.To, b) || v.reaches(p.Sinks[i].To, b) {
			reached = append(reached, s)
		}
	}
	return reached
}

// reaches reports whether the job would have written a run to an address. Without a job file, every
// address counts.
func (v *Survey) reaches(to string, b *runstate.Begun) bool {
	if v.Plan == nil {
		return true
	}

	job := plan.Plan{Origin: v.Plan.Origin, Sinks: v.templates}
	// A run that the job claims may have had another source.
	if v.claims(b.Job, b.Export()) {
		job.Origin = b.Origin
	}
	_, ok := job.Reaches(to, b)
	return ok
}

// learnOwner sets up v.Owner, which decides whether an export is the job's.
func (v *Survey) learnOwner() {
	v.Owner = ownership.Job{Plan: v.job, Origins: map[string]bool{}}

	// Without a job file, the name stands for every source that the state has run under it.
	for _, r := range v.Journals {
		if b := r.Begun(); b != nil && v.Plan == nil {
			v.Owner.Origins[b.Origin] = true
		}
	}

	if v.Plan == nil {
		return
	}
	var seen []ownership.Export
	for _, commit := range v.Commits {
		if b := commit.Begun; b.Job == v.Job {
			seen = append(seen, outlineOf(b))
		}
	}
	v.Owner.Learn(seen)
}

// outlineOf describes a run with only the source of its plan, in little memory.
func outlineOf(b *runstate.Begun) ownership.Export {
	x := ownership.Recorded(b)
	if x.Plan != nil {
		source := x.Plan.Source
		source.Access = ownership.AccessOf(*x.Plan)
		x.Plan = &plan.Plan{Source: source, Where: x.Plan.Where}
	}
	return x
}

// Describe returns what a manifest says about its export's job.
func Describe(m *publish.Manifest) ownership.Export {
	return ownership.Export{
		Run:      cmp.Or(m.Export, m.Run),
		Key:      m.Key,
		Name:     m.Job,
		Origin:   m.Origin,
		Identity: m.Identity,
		Sources:  m.Sources,
	}
}

// Selects reports whether the export of a site's manifest is in the scope.
func (v *Survey) Selects(s *Site, m *publish.Manifest) bool {
	// A single file shares its directory with the manifests of other files.
	if d := v.Destination; d != nil && d.File {
		isDestination := func(a publish.ManifestArtifact) bool { return a.As == d.Place().File }
		if !slices.ContainsFunc(m.Artifacts, isDestination) {
			return false
		}
	}

	if v.Key != "" && m.Key != v.Key {
		return false
	}
	return !v.isForeign(m.Run, func() ownership.Export { return Describe(m) })
}

// IsForeign reports whether a run is known to be another job's. b is its journal's first record, or nil.
func (v *Survey) IsForeign(run runstate.Token, b *runstate.Begun) bool {
	if state := v.Commits[run]; state != nil {
		b = state.Begun
	}
	if b != nil {
		return v.isForeign(run, func() ownership.Export { return ownership.Recorded(b) })
	}

	for _, s := range v.Sites {
		if m := s.Manifests[run]; m != nil {
			return v.isForeign(run, func() ownership.Export { return Describe(m) })
		}
	}
	return false
}

// isForeign reports whether a run is another job's, and caches the answer. It judges by the run's
// commit, and calls describe only if the survey has none. In a scope without a job, no run is
// foreign.
func (v *Survey) isForeign(run runstate.Token, describe func() ownership.Export) bool {
	foreign, known := v.foreign[run]
	if known || v.Job == "" {
		return foreign
	}

	if state := v.Commits[run]; state != nil {
		describe = func() ownership.Export { return ownership.Recorded(state.Begun) }
	}
	v.foreign[run] = v.Owner.Classify(describe()).Relation == ownership.Foreign
	return v.foreign[run]
}
