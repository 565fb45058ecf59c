package export

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/names/datekey"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/outline"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// lastRowWins reports whether the order of rows and runs decides what an upsert leaves in the table.
func lastRowWins(s plan.Sink) bool { return s.Upserts() && s.Records.VersionColumn == "" }

var digits = regexp.MustCompile(`[0-9]+`)

// warnFileOrder warns if an upsert reads numbered files out of order, such as part-11 before
// part-9, so that older rows may overwrite newer ones.
func (o *opened) warnFileOrder() {
	if !slices.ContainsFunc(o.req.Plan.Sinks, lastRowWins) {
		return
	}

	last := map[string]string{} // the previous path of each pattern (a path with its numbers masked)
	for _, f := range o.req.Files() {
		pattern := digits.ReplaceAllString(f.Path, "0")
		earlier := last[pattern]
		numericOrder := slices.CompareFunc(digits.FindAllString(earlier, -1), digits.FindAllString(f.Path, -1), compareNumbers)
		if numericOrder > 0 && earlier < f.Path {
			message.Warnf("key_order", "files are read in the text order of their names, so rows of a lower-numbered file overwrite those of a higher-numbered one; pad the numbers with zeros").
				Log(o.Log, "first", earlier, "then", f.Path)
			return
		}
		last[pattern] = f.Path
	}
}

// compareNumbers compares two strings of decimal digits, of any length, by their values.
func compareNumbers(a, b string) int {
	a, b = strings.TrimLeft(a, "0"), strings.TrimLeft(b, "0")
	return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
}

// replacesAll reports whether an export leaves nothing of the previous one at a destination.
func replacesAll(s plan.Sink) bool {
	replacesFile := s.File && s.Replace == plan.ReplaceOurs
	return history.ReplacesTable(s) || replacesFile
}

// errOutdated skips a key of a catch-up (a range of keys that a schedule repeats), because its rows
// would overwrite those of the later key in History.LaterKey.
var errOutdated = errors.New("a later key is committed")

// checkKeyOrder warns if the run's rows would overwrite those of a later date key, or returns
// errOutdated during a catch-up. It notes the later key in the run's history, because the job's
// next run may see only this run's commit.
func (o *opened) checkKeyOrder() error {
	p := o.req.Plan
	for i, s := range p.Sinks {
		if s.Rejects {
			continue
		}
		replaces := slices.ContainsFunc(p.SinksUnder(i), replacesAll)
		if !replaces && !slices.ContainsFunc(p.SinksUnder(i), lastRowWins) {
			continue
		}

		later := o.laterKey(i, replaces)
		if later == "" {
			continue
		}
		o.History.LaterKey = later
		if p.CatchUp {
			return errOutdated
		}

		effect := "so these older rows overwrite newer ones with the same primary key; afterwards, apply the later keys again in order with --again"
		if replaces {
			effect = "so this older export replaces its rows; afterwards, export the later key again with --again"
		}
		if s.Records != nil {
			message.Warnf("key_order", "the job has already committed a later key to this table, %s", effect).
				Log(o.Log, "key", o.req.Key, "later_key", later, "destination", s.To)
		}
	}
	return nil
}

// laterKey returns the latest date key after the run's own that the job has committed to the sink
// with the given index, or "". replaces means that the run replaces all rows there, instead of
// upserting.
func (o *opened) laterKey(sink int, replaces bool) (later string) {
	newest, dated := datekey.Parse(o.req.Key)
	if !dated {
		return ""
	}

	runs, _ := o.Store.WorkingSet(o.req.Plan.Name) // beginning the run reports the error
	committed := []*runstate.State{o.Previous}
	for _, r := range runs {
		if r.Committed() {
			committed = append(committed, r.View.State)
		}
	}

	for _, s := range committed {
		if s == nil || s.Undone() || !history.Wrote(s.Begun, o.root.Open[sink]) {
			continue
		}
		if !replaces && o.req.Compare(s.Begun).OtherValue { // a run with other variables has upserted other rows
			continue
		}

		// Consider the commit's own key, and the later key that it has noted.
		for _, text := range []string{s.Begun.Key, cmp.Or(outline.History(s.Begun), &plan.History{}).LaterKey} {
			if key, ok := datekey.Parse(text); ok && key.Series == newest.Series && key.Time.After(newest.Time) {
				newest, later = key, text
			}
		}
	}
	return later
}

// outdated returns the result for a key that errOutdated has skipped. If the later key has replaced
// everything, no rows are missing and a notice is enough. Otherwise the result has a finding.
func (o *opened) outdated() *outcome.Result {
	p, later := o.req.Plan, o.History.LaterKey
	r := &outcome.Result{Job: p.Name, Key: o.req.Key, LaterKey: later}
	for i := range p.RowSinks() {
		if slices.ContainsFunc(p.SinksUnder(i), func(s plan.Sink) bool { return !replacesAll(s) }) {
			r.Findings = []health.Finding{{
				Kind:   health.MissingKey,
				Keys:   []string{r.Key},
				Count:  1,
				Cause:  "it was skipped, because it would overwrite the later key " + later,
				Remedy: "To add its rows, run it with --key, and then the later keys again, in order, with --again",
			}}
			return r
		}
	}

	r.Warn(message.Notef("outdated_key", "key %s was skipped, because it would overwrite the later key %s", r.Key, later))
	return r
}

// reportBackfill repeats the warning of checkKeyOrder in the result of an upsert that has just completed.
func reportBackfill(p plan.Plan, r *outcome.Result) {
	table := slices.IndexFunc(p.Sinks, lastRowWins)
	if table < 0 || r.Outcome != runstate.Done || r.Already || r.Rows == 0 {
		return
	}
	if h := outline.History(r.State().Begun); h != nil && h.LaterKey != "" {
		r.Warn(message.Warnf("key_order", "key %s was upserted after the later key %s, so it may have reverted newer values in %s; "+
			"to restore them, run the later keys again, in order, with --again", r.Key, h.LaterKey, p.Sinks[table].To))
	}
}
