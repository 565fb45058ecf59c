package status

import (
	"cmp"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/runstate"
)

// recentRuns is the number of finished runs shown per job.
const recentRuns = 5

// Query selects the runs of one state location.
type Query struct {
	Names  []string // jobs and run IDs; none selects every job
	All    bool     // include every finished run, not only the latest of each job
	Health bool     // read only the runs that determine a job's health
	// NoFailedKeys omits the failures that a later attempt has followed.
	NoFailedKeys bool
	// Exports holds what the destinations of some jobs record, by job.
	Exports map[string][]pipeline.PastExport
}

// List returns the selected runs, oldest first within each job, and the names that match nothing.
func List(e *pipeline.Engine, q Query) (runs []Run, unknown []string, err error) {
	jobs, err := e.Jobs()
	if err != nil {
		return nil, nil, err
	}
	jobs = slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(jobs, maps.Keys(q.Exports)))))
	found := map[string]bool{}
	namesRun := slices.ContainsFunc(q.Names, func(name string) bool {
		_, err := runstate.ParseToken(name)
		return err == nil
	})
	read := e.Runs
	if q.Health && !namesRun {
		read = e.RecentRuns
	}
	for _, job := range jobs {
		if len(q.Names) > 0 && !namesRun && !slices.Contains(q.Names, job) {
			continue
		}
		entries, err := read(job)
		if err != nil {
			return nil, nil, err
		}
		attempts, err := e.Attempts(pipeline.AttemptQuery{Job: job, OnlyLatest: q.NoFailedKeys, Exports: q.Exports[job]})
		if err != nil {
			return nil, nil, err
		}
		all := withExports(e, job, statusesOf(e, job, entries, q.Exports[job]), q.Exports[job])
		all = withUpToDate(e, job, withAttempts(e, all, attempts))
		slices.SortStableFunc(all, Run.compare)
		runs = append(runs, q.requested(job, all, entries, found)...)
	}
	return runs, slices.DeleteFunc(slices.Clone(q.Names), func(name string) bool { return found[name] }), nil
}

// requested returns the runs of a job that q asks for. Unless it asks for all, the finished ones are
// the most recent and those that --check reports.
func (q Query) requested(job string, all []Run, entries []pipeline.Entry, found map[string]bool) (runs []Run) {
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
		if ended <= recentRuns || q.All || named[s.Run] || !s.Finished() || s.Code != pipeline.Done || s.FailedKey {
			runs = append(runs, s)
		}
	}
	slices.Reverse(runs)
	return runs
}

// statusesOf returns a row for each export in a job's journals.
func statusesOf(e *pipeline.Engine, job string, entries []pipeline.Entry, exports []pipeline.PastExport) (runs []Run) {
	replaced := replacedRuns(entries)
	entries = onePerExport(entries)
	failed := latestFailure(entries)
	for i, r := range entries {
		s := statusOf(r, e)
		if i == len(entries)-1 && s.Finished() && r.View.State.Begun.Position != nil {
			if at := lastUpToDate(e, job); at.After(s.Ended) {
				s.UpToDate = at
			}
		}
		if by := cmp.Or(replaced[s.Run], replaced[r.Run]); by != "" && s.Finished() {
			s.State, s.Reason = stateReplaced, "replaced by run "+string(by)
		} else if r.Run == failed && (s.UpToDate.IsZero() || s.State == string(runstate.Partial)) && !s.committedElsewhere(exports) {
			s.Code = s.failureCode()
		}
		runs = append(runs, s)
	}
	return runs
}

// latestFailure returns the job's latest run if it is aborted or partial, or "". An abort does not
// count if another run committed the same key or slot, as happens when two hosts race for it.
func latestFailure(entries []pipeline.Entry) runstate.Token {
	entries = slices.DeleteFunc(slices.Clone(entries), func(r pipeline.Entry) bool {
		return r.Err != nil || r.View == nil || r.View.State.Begun == nil
	})
	if len(entries) == 0 {
		return ""
	}
	latest := slices.MaxFunc(entries, func(a, b pipeline.Entry) int {
		// A run ID has the start time in whole seconds only.
		return cmp.Or(a.Run.Began().Compare(b.Run.Began()), a.View.Records[0].At.Compare(b.View.Records[0].At))
	}).View.State
	endedAs := func(s *runstate.State, outcome runstate.Outcome) bool {
		return s.Ended != nil && s.Ended.Outcome == outcome
	}
	keyCommitted := latest.Begun.Key != "" && len(latest.Begun.Supersedes) == 0 && slices.ContainsFunc(entries, func(r pipeline.Entry) bool {
		s := r.View.State
		return endedAs(s, runstate.Done) && s.Begun.Key == latest.Begun.Key && s.Begun.Again == latest.Begun.Again
	})
	if endedAs(latest, runstate.Partial) || endedAs(latest, runstate.Aborted) && !keyCommitted && !latest.Yielded() {
		return latest.Begun.Run
	}
	return ""
}
