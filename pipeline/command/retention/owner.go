package retention

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
)

// concerns reports whether a manifest may be the job's. Other jobs' exports are not listed.
func (f *retention) concerns(m *publish.Manifest) bool {
	p := f.Owner.Plan
	return m.Job == p.Name || m.Origin == p.Origin && p.Origin != "" ||
		slices.Contains(p.Owns, m.Job) || slices.Contains(p.Owns, string(cmp.Or(m.Export, m.Run)))
}

// describe returns what an export's commit record or else its manifests say about its job.
func (f *retention) describe(parts []exportPart) ownership.Export {
	m := parts[0].manifest
	if state := f.Commits[m.Run]; state != nil {
		return ownership.Recorded(state.Begun)
	}
	return history.Describe(m)
}

// seriesOf names the exports that the rules count together.
func (f *retention) seriesOf(s *Export) string {
	series := s.verdict.Series
	for _, p := range s.parts { // an export from before the job had a variable has its value only in its path
		for _, sink := range f.sinks {
			sink.File = false
			values, _ := history.Match(sink, p.address(), s.Key, s.Run)
			for _, name := range slices.Sorted(maps.Keys(values)) {
				if !strings.Contains(" "+series, " "+name+"=") {
					series += name + "=" + plan.HideValue(values[name]) + " "
				}
			}
		}
	}
	if job := f.Owner.Plan; len(job.Sinks) > 0 {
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
	s := unclaimed[0]
	message.Warnf("not_deleted", "an older export is never deleted, because it %s; %s", s.verdict.Why, f.remedy(s)).
		Log(f.Log, "run", s.Run, "exports", len(unclaimed))
}

// checkKey warns if the job has no export of a key. It fails if a related export has the key, which
// is probably the one that was meant.
func (f *retention) checkKey(key string) error {
	if key == "" {
		return nil
	}
	var related *Export
	for i := range f.exports {
		switch s := &f.exports[i]; {
		case s.Key != key:
		case s.verdict.Relation == ownership.Own:
			return nil
		case s.verdict.Relation == ownership.Related:
			related = s
		}
	}
	if related != nil {
		return outcome.Failf(outcome.Usage, nil, "cannot delete key %q: its export, run %s, %s; %s", key, related.Run, related.verdict.Why, f.remedy(related)).
			Because(cause.ForeignExport)
	}
	message.Warnf("nothing_found", "the job has no published export with this key, so there is nothing to delete").
		Log(f.Log, "key", key)
	return nil
}

// remedy says how to claim a related export.
func (f *retention) remedy(s *Export) string {
	job, x := *f.Owner.Plan, f.describe(s.parts)
	job.Owns = append(slices.Clone(job.Owns), x.Name)
	switch {
	case f.Plan == nil:
		return fmt.Sprintf("if it is this job's, pass the job file and add --owns %s", s.Run)
	case (ownership.Job{Plan: &job}).Classify(x).Relation == ownership.Own:
		return fmt.Sprintf("if it is this job's, add `owns: [%s]` to the job file, or --owns %s for this export alone", x.Name, s.Run)
	}
	return fmt.Sprintf("if it is this job's, add --owns %s", s.Run)
}

// warnSingletons warns if a variable seems to change with every run, so that nothing is ever deleted.
func (f *retention) warnSingletons(complete map[string][]*Export, keep Retention) {
	var unset []string
	for _, series := range complete {
		unset = series[0].verdict.Unset
		if len(series) > 1 {
			return
		}
	}
	if len(complete) > max(keep.Last, 1) && len(unset) > 0 {
		message.Warnf("not_deleted", "every export has its own variable values, and each is counted separately, so none is deleted; use {key} for a value that changes with every run").
			Log(f.Log, "example", strings.Join(unset, ", "))
	}
}
