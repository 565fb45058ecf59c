package status

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/clockskew"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/attempts"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// RecentRuns is the number of finished runs shown per job.
const RecentRuns = 5

// Query selects the runs of one state location.
type Query struct {
	Names  []string // jobs and run IDs; none selects every job
	All    bool     // include every finished run, not only the latest of each job
	Health bool     // read only the runs that determine a job's health
	Gaps   bool     // Exports has whole histories, whose gaps may be failed keys
	// Plans has the jobs that were given as files. Other jobs with their names are omitted.
	Plans []plan.Plan
	// Since allows All to omit the finished runs with a lower ID.
	Since runstate.Token
	// Exports holds what the destinations of some jobs record, by job.
	Exports map[string][]history.Export
}

// IsRunID reports whether one of a query's names selects a run instead of a job.
func IsRunID(name string) bool {
	_, err := runstate.ParseToken(name)
	return err == nil
}

// Listing is the result of List.
type Listing struct {
	Runs    []Run         // oldest first within each job
	Open    []health.Open // for each job
	Unknown []string      // the names that match nothing

	Unrecorded []FailedKey // with Query.Gaps, the keys that seem to have failed before the state was created
}

// Findings returns the open findings of all jobs.
func (l Listing) Findings() (all []health.Finding) {
	for _, open := range l.Open {
		all = append(all, open.Findings...)
	}
	return all
}

// List returns the selected runs and the findings of the selected jobs.
func List(e *pipeline.Engine, q Query) (l Listing, _ error) {
	jobs, err := e.Store().Jobs()
	if err != nil {
		return Listing{}, err
	}
	jobs = slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(jobs, maps.Keys(q.Exports)))))
	found := map[string]bool{}
	namesRun := slices.ContainsFunc(q.Names, IsRunID)
	read := func(job string) ([]runstore.Entry, error) {
		switch {
		case q.Health && !namesRun:
			return e.Store().RecentRuns(job)
		case q.All || namesRun:
			return e.Store().Summaries(job, q.Since)
		}
		return e.Store().LatestSummaries(job, RecentRuns)
	}
	for _, job := range jobs {
		if len(q.Names) > 0 && !namesRun && !slices.Contains(q.Names, job) {
			continue
		}
		entries, err := read(job)
		if err != nil {
			return Listing{}, err
		}
		file, entries, err := ofJobFile(e, q.Plans, job, entries)
		if err != nil {
			return Listing{}, err
		}
		upToDate := lastUpToDate(e, job, file)
		query := attempts.Query{Job: job, Plan: file, Exports: q.Exports[job], Runs: entries}
		tried, err := e.Attempts().Read(query)
		if err != nil {
			return Listing{}, err
		}
		all := withExports(e, job, statusesOf(e, upToDate, entries, q.Exports[job]), q.Exports[job])
		all = withAttempts(e, all, tried)
		for i, r := range all {
			all[i].inFuture = clockskew.InFuture(r.Ended, e.Patience.Now())
		}
		all = withSubmissions(e, job, withUpToDate(e, job, all, upToDate))
		slices.SortStableFunc(all, Run.compare)
		markRestarts(e, all)
		l.Runs = append(l.Runs, q.requested(job, all, entries, found)...)
		if len(q.Names) == 0 || slices.Contains(q.Names, job) {
			earlier := slices.DeleteFunc(tried, func(a attempts.Attempt) bool { return a.Latest }) // that is the job's failure
			l.Open = append(l.Open, e.OpenFindings(query, earlier))
		}
		if q.Gaps {
			unrecorded, err := findUnrecordedKeys(e, job, all, q.Exports[job])
			if err != nil {
				return Listing{}, err
			}
			l.Unrecorded = append(l.Unrecorded, unrecorded...)
		}
	}
	l.Unknown = slices.DeleteFunc(slices.Clone(q.Names), func(name string) bool { return found[name] })
	return l, nil
}

// requested returns the runs of a job that q asks for. Unless it asks for all, the finished ones are
// the most recent and those that --check reports.
func (q Query) requested(job string, all []Run, entries []runstore.Entry, found map[string]bool) (runs []Run) {
	found[job] = true
	named := map[runstate.Token]bool{} // by the ID of the export or of any link
	for _, r := range entries {
		if slices.Contains(q.Names, string(r.Run)) {
			found[string(r.Run)], named[exportID(r)] = true, true
		}
	}
	ended := 0
	for _, s := range slices.Backward(all) {
		if s.Run != "" && slices.Contains(q.Names, string(s.Run)) {
			found[string(s.Run)], named[s.Run] = true, true
		}
		if len(q.Names) > 0 && !named[s.Run] && !slices.Contains(q.Names, job) {
			continue
		}
		if s.Finished() {
			ended++
		}
		if ended <= RecentRuns || q.All || named[s.Run] || !s.Finished() || s.Code != outcome.Done || s.FailedKey {
			runs = append(runs, s)
		}
	}
	slices.Reverse(runs)
	return runs
}

// statusesOf returns a row for each export in a job's journals.
func statusesOf(e *pipeline.Engine, upToDate time.Time, entries []runstore.Entry, exports []history.Export) (runs []Run) {
	replaced := replacedRuns(entries)
	entries = onePerExport(entries)
	latest := latestRun(entries, e.Patience.Now())
	for _, r := range entries {
		s := statusOf(r, e)
		if r.Run == latest.Run && s.Finished() && r.View.State.Begun.Position != nil {
			if upToDate.After(s.Ended) {
				s.UpToDate = upToDate
			}
		}
		cleared := !s.UpToDate.IsZero() && s.State != string(runstate.Partial)
		if by := cmp.Or(replaced[s.Run], replaced[r.Run]); by != "" && s.Finished() {
			s.State, s.Reason = stateReplaced, "replaced by run "+string(by)
		} else if r.Run == latest.Run && hasFailed(r.View.State, entries) && !cleared && !s.committedElsewhere(exports) {
			s.Code = s.failureCode()
		}
		runs = append(runs, s)
	}
	return runs
}

// latestRun returns the readable run that began last, or the zero value. A run that is dated in the
// future is the latest only if all are.
func latestRun(entries []runstore.Entry, now time.Time) runstore.Entry {
	entries = slices.DeleteFunc(slices.Clone(entries), unreadable)
	if len(entries) == 0 {
		return runstore.Entry{}
	}
	past := slices.DeleteFunc(slices.Clone(entries), func(r runstore.Entry) bool { return clockskew.InFuture(r.Run.Began(), now) })
	if len(past) > 0 {
		entries = past
	}
	return slices.MaxFunc(entries, func(a, b runstore.Entry) int {
		// A run ID has the start time in whole seconds only.
		return cmp.Or(a.Run.Began().Compare(b.Run.Began()), a.View.Records[0].At.Compare(b.View.Records[0].At))
	})
}

func unreadable(r runstore.Entry) bool { return r.Err != nil || r.Begun() == nil }

// hasFailed reports whether a run is aborted or partial. An abort does not count if another run
// committed the same key or slot, as happens when two hosts race for it.
func hasFailed(run *runstate.State, entries []runstore.Entry) bool {
	endedAs := func(s *runstate.State, outcome runstate.Outcome) bool {
		return s.Ended != nil && s.Ended.Outcome == outcome
	}
	b := run.Begun
	keyCommitted := b.Key != "" && len(b.Supersedes) == 0 && slices.ContainsFunc(entries, func(r runstore.Entry) bool {
		return !unreadable(r) && endedAs(r.View.State, runstate.Done) && r.Begun().Key == b.Key && r.Begun().Again == b.Again
	})
	return endedAs(run, runstate.Partial) || endedAs(run, runstate.Aborted) && !keyCommitted && !run.Yielded()
}
