package status

import (
	"maps"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/names/datekey"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
)

// Only the state records a failure. Without it, a key that has failed shows as a gap between the date keys
// at the destinations. But so does a key that was skipped on purpose, and nothing could accept that one.
// Gaps therefore count only where they break the job's schedule, and only for a limited time.

const (
	// lastingState is the age at which a state is taken for a persistent one. Such a state has every
	// failure, although gc may have removed its earlier journals.
	lastingState = 24 * time.Hour

	// gapsCountFor is how long a gap counts after the export that follows it.
	gapsCountFor = 30 * 24 * time.Hour
)

// datedExport is an export with a date key.
type datedExport struct {
	history.Export
	key datekey.Key
}

// findUnrecordedKeys is unrecordedKeys for a state. It omits the keys that runs already has.
func findUnrecordedKeys(e *pipeline.Engine, job string, runs []Run, exports []history.Export) ([]FailedKey, error) {
	now := e.Patience.Now()
	if len(unrecordedKeys(job, nil, exports, now)) == 0 {
		return nil, nil
	}

	journals, err := e.Store().Summaries(job, "")
	return slices.DeleteFunc(unrecordedKeys(job, journals, exports, now), func(k FailedKey) bool {
		return slices.ContainsFunc(runs, func(r Run) bool { return r.Key == k.Key && maps.Equal(r.Variables, k.Variables) })
	}), err
}

// unrecordedProblems returns the problem of the scope's unrecorded keys, if it has any.
func (s Scope) unrecordedProblems() []Problem {
	if len(s.Unrecorded) == 0 {
		return nil
	}

	job := s.Unrecorded[0].Job
	text := failedKeysText(s.Unrecorded) + " (or skipped; only the gap at the destination is known)"
	return []Problem{{outcome.Unavailable, text, s.command("history", job)}}
}

// unrecordedKeys returns the keys that seem to have failed before the job's state was created. journals
// has the state's runs, and exports the job's whole history.
func unrecordedKeys(job string, journals []runstore.Entry, exports []history.Export, now time.Time) (failed []FailedKey) {
	if slices.ContainsFunc(journals, func(r runstore.Entry) bool { return now.Sub(r.Run.Began()) > lastingState }) {
		return nil
	}

	for _, series := range seriesOf(exports) {
		isScheduled := scheduleOf(series)
		for i, after := range series[1:] {
			before := series[i]
			isWitnessed := slices.ContainsFunc(journals, func(r runstore.Entry) bool { return r.Run <= before.Run })
			if isWitnessed || now.Sub(after.Began) > gapsCountFor {
				continue
			}

			for key := before.key.Add(1); key.Time.Before(after.key.Time); key = key.Add(1) {
				if isScheduled(key.Time) {
					failed = append(failed, FailedKey{Job: job, Key: key.String(), Variables: after.Variables})
				}
			}
		}
	}
	return failed
}

// seriesOf groups exports by their variable values and the form of their key. Each group is sorted, and has
// the first export of each key.
func seriesOf(exports []history.Export) (all [][]datedExport) {
	for _, x := range exports {
		key, isDated := datekey.Parse(x.Key)
		if !isDated {
			continue
		}

		at := slices.IndexFunc(all, func(series []datedExport) bool {
			return series[0].key.Series == key.Series && variablesSuffix(series[0].Variables) == variablesSuffix(x.Variables)
		})
		if at < 0 {
			at = len(all)
			all = append(all, nil)
		}
		all[at] = append(all[at], datedExport{x, key})
	}

	for i, series := range all {
		slices.SortStableFunc(series, func(a, b datedExport) int { return a.key.Time.Compare(b.key.Time) })
		all[i] = slices.CompactFunc(series, func(a, b datedExport) bool { return a.key.Time.Equal(b.key.Time) })
	}
	return all
}

// scheduleOf returns a function that reports whether a job normally exports the key for a time.
func scheduleOf(series []datedExport) func(time.Time) bool {
	const day, week = 24 * time.Hour, 7 * 24 * time.Hour

	hasNeighbours := false
	hours, weekdays := map[int]bool{}, map[time.Weekday]bool{}
	for i, x := range series {
		hasNeighbours = hasNeighbours || i > 0 && x.key.Sub(series[i-1].key) == 1
		hours[x.key.Time.Hour()] = true
		weekdays[x.key.Time.Weekday()] = true
	}

	// Keys that are never consecutive belong to a longer period, as when a monthly job is keyed by a day.
	hasLongerPeriod := len(series) > 2 && !hasNeighbours
	first, last := series[0].key, series[len(series)-1].key
	isMonthly := first.Add(1).Time.Sub(first.Time) > day

	// A weekday or an hour is left out if it has come twice without a key.
	return func(at time.Time) bool {
		hasRecurred := func(period time.Duration) bool {
			return at.Sub(first.Time) > period || last.Time.Sub(at) > period
		}
		skipsWeekday := !isMonthly && !weekdays[at.Weekday()] && hasRecurred(week)
		skipsHour := !hours[at.Hour()] && hasRecurred(day)
		return !hasLongerPeriod && !skipsWeekday && !skipsHour
	}
}
