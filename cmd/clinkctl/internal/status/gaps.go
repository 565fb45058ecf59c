package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/names/datekey"
	"github.com/clinkctl/clinkctl/runstate"
)

// Gap is a range of consecutive date keys that were never committed.
type Gap struct {
	Job       string            `json:"job"`
	Variables map[string]string `json:"variables,omitempty"`
	First     string            `json:"first"`
	Last      string            `json:"last"`
	Keys      int               `json:"keys"`
}

// String describes the gap in one line.
func (g Gap) String() string {
	keys := g.First
	if g.Keys > 1 {
		keys += ".." + g.Last
	}
	return fmt.Sprintf("gap: %s %s%s (%s)", g.Job, keys, variablesSuffix(g.Variables), ui.Plural(int64(g.Keys), "key", "keys"))
}

// uncommitted lists the outcomes that leave a key without an export.
var uncommitted = []string{stateFailed, string(runstate.Aborted), stateAborting, stateReading, statePrepared, stateDamaged, stateNewer, stateUnreadable}

// missingKeys returns an entry for each key that is known to be missing from the jobs of some entries,
// so that the keys that --keys never reached count as a gap.
func missingKeys(findings []health.Finding, entries []HistoryEntry) (missing []HistoryEntry) {
	for _, f := range findings {
		isOwn := func(x HistoryEntry) bool { return x.Job == f.Job && maps.Equal(x.Variables, f.Variables) }
		if f.Kind != health.MissingKey || !slices.ContainsFunc(entries, isOwn) {
			continue
		}

		for _, key := range f.Keys {
			missing = append(missing, HistoryEntry{Job: f.Job, Key: key, Variables: f.Variables, Outcome: stateFailed})
		}
	}
	return missing
}

// timeline holds the date keys of one job, set of variable values and form of key.
type timeline struct {
	Gap         // without a range
	first, last datekey.Key
	committed   []datekey.Key
}

// gapsOf returns the gaps between the first and last key of each timeline. If job is set, entries
// with another name are its earlier exports.
func gapsOf(entries []HistoryEntry, job string) []Gap {
	type id struct {
		job, variables string
		series         datekey.Series
	}
	byID := map[id]*timeline{}
	var timelines []*timeline
	for _, x := range entries {
		key, ok := datekey.Parse(x.Key)
		if !ok {
			continue
		}
		at := id{cmp.Or(job, x.Job), variablesSuffix(x.Variables), key.Series}
		t := byID[at]
		if t == nil {
			t = &timeline{Gap: Gap{Job: at.job, Variables: x.Variables}, first: key, last: key}
			byID[at], timelines = t, append(timelines, t)
		}
		if key.Time.Before(t.first.Time) {
			t.first = key
		}
		if key.Time.After(t.last.Time) {
			t.last = key
		}
		if !slices.Contains(uncommitted, x.Outcome) {
			t.committed = append(t.committed, key)
		}
	}
	gaps := []Gap{}
	for _, t := range timelines {
		gaps = append(gaps, t.gaps()...)
	}
	return gaps
}

func (t *timeline) gaps() (gaps []Gap) {
	slices.SortFunc(t.committed, func(a, b datekey.Key) int { return a.Time.Compare(b.Time) })
	next := t.first
	for _, key := range append(t.committed, t.last.Add(1)) {
		if n := key.Sub(next); n > 0 {
			gaps = append(gaps, Gap{t.Job, t.Variables, next.String(), key.Add(-1).String(), n})
		}
		next = key.Add(1)
	}
	return gaps
}
