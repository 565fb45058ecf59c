package attempts

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// Unplanned is a command that has failed before it had a plan, as when its job is invalid.
type Unplanned struct {
	Result    outcome.Result    // the failure, with the job's name
	Keys      []string          // the keys that the command was meant to export
	Variables map[string]string // the values as the command received them

	// In a command with --keys, these are the plan of another key and the value of --again.
	Plan  *plan.Plan
	Again int
}

// RecordUnplanned records a command that failed before it had a plan, using the plan of the job's
// last run instead. It does nothing for a job without runs, so that a mistyped command leaves
// nothing behind.
func (l Log) RecordUnplanned(u Unplanned) error {
	now := l.Store.Retry.Now()

	p, found, err := l.planFor(u)
	if err != nil || !found {
		return err
	}

	// A key that is already committed has not failed.
	commits, err := l.commitsFor(Query{Job: u.Result.Job}, u.Keys)
	if err != nil {
		return err
	}
	keys := slices.DeleteFunc(slices.Clone(u.Keys), func(key string) bool {
		a := describe(Request{Plan: p, Key: key}, u.Result)
		return slices.ContainsFunc(commits, func(c commit) bool { return c.Key == key && a.sameValues(c) })
	})

	// Record a failure for each remaining key or, if there is none, one failure without a key.
	if len(keys) == 0 {
		return l.store(Request{Plan: p}, now, u.Result)
	}
	for _, key := range keys {
		if err := l.store(Request{Plan: p.ForKey(key), Key: key, Again: u.Again}, now, u.Result); err != nil {
			return err
		}
	}
	return nil
}

// planFor returns the plan that stands in for a command's own.
func (l Log) planFor(u Unplanned) (_ plan.Plan, found bool, _ error) {
	if u.Plan != nil {
		return *u.Plan, true, nil
	}

	// Try the recent runs first. If they all have other variable values, search every run.
	runs, err := l.Store.RecentRuns(u.Result.Job)
	p, found := lastPlan(runs, u.Variables)
	if !found && len(runs) > 0 {
		runs, err = l.Store.Summaries(u.Result.Job, "")
		p, found = lastPlan(runs, u.Variables)
	}
	return p, found, err
}

// lastPlan returns the plan of the latest run whose variables agree with values. A variable that
// only one side has does not count as a difference.
func lastPlan(runs []runstore.Entry, values map[string]string) (_ plan.Plan, found bool) {
	for _, r := range slices.Backward(runs) {
		if r.Begun() == nil {
			continue
		}

		p, err := plan.Decode(r.Begun().Plan)
		if err != nil {
			continue
		}
		p.Origin = r.Begun().Origin

		found = true
		for name, value := range cmp.Or(p.Identity, noIdentity).Variables {
			given, isGiven := values[name]
			if isGiven && plan.HideValue(given) != plan.HideValue(value) {
				found = false
				break
			}
		}
		if found {
			return p, true
		}
	}

	return plan.Plan{}, false
}
