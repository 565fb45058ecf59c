package export

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/datekey"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// lastRowWins reports whether the order of rows and runs decides what an upsert leaves in the table.
func lastRowWins(s plan.Sink) bool { return s.Upserts() && s.Records.VersionColumn == "" }

var digits = regexp.MustCompile(`[0-9]+`)

// warnFileOrder warns if an upsert reads part-11 before part-9.
func (d *draft) warnFileOrder() {
	if !slices.ContainsFunc(d.req.Plan.Sinks, lastRowWins) {
		return
	}
	last := map[string]string{} // by the path without its numbers
	for _, f := range d.req.Files() {
		pattern := digits.ReplaceAllString(f.Path, "0")
		earlier := last[pattern]
		if slices.CompareFunc(digits.FindAllString(earlier, -1), digits.FindAllString(f.Path, -1), compareNumbers) > 0 && earlier < f.Path {
			d.Log.Warn("files are read in the text order of their names, so rows of a lower-numbered file overwrite those of a higher-numbered one; pad the numbers with zeros",
				"first", earlier, "then", f.Path)
			return
		}
		last[pattern] = f.Path
	}
}

func compareNumbers(a, b string) int {
	a, b = strings.TrimLeft(a, "0"), strings.TrimLeft(b, "0")
	return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
}

// warnBackfill warns if the run's rows will overwrite those of a later date key. It notes that key in
// the run's history, because the next run may see only this one.
func (d *draft) warnBackfill() {
	p := d.req.Plan
	own, dated := datekey.Parse(d.req.Key)
	i := 0
	for i < len(p.Sinks) && !slices.ContainsFunc(p.SinksUnder(i), func(s plan.Sink) bool { return lastRowWins(s) || s.ReplacesAll() }) {
		i++
	}
	if !dated || i == len(p.Sinks) {
		return
	}
	runs, _ := d.Store.WorkingSet(p.Name) // only a warning depends on them
	committed := []*runstate.State{d.Previous}
	for _, r := range runs {
		if r.Committed() {
			committed = append(committed, r.View.State)
		}
	}
	newest, replaces := own, slices.ContainsFunc(p.SinksUnder(i), plan.Sink.ReplacesAll)
	for _, s := range committed {
		if s == nil || s.Undone() || !history.Wrote(s.Begun, d.root.Open[i]) {
			continue
		}
		if !replaces && d.req.Compare(s.Begun).OtherValue { // it has upserted other rows
			continue
		}
		for _, text := range []string{s.Begun.Key, cmp.Or(plan.HistoryOf(s.Begun), &plan.History{}).LaterKey} {
			if key, ok := datekey.Parse(text); ok && key.Series == own.Series && key.Time.After(newest.Time) {
				newest = key
			}
		}
	}
	if !newest.Time.After(own.Time) {
		return
	}
	d.History.LaterKey = newest.String()
	effect := "so these older rows overwrite newer ones with the same primary key; afterwards, apply the later keys again in order with --again"
	if replaces {
		effect = "so this older export replaces its rows; afterwards, export the later key again with --again"
	}
	d.Log.Warn("the job has already committed a later key to this table, "+effect, "key", d.req.Key, "later_key", d.History.LaterKey, "destination", p.Sinks[i].To)
}

// reportBackfill repeats the warning of warnBackfill in the result of an upsert that has just completed.
func reportBackfill(p plan.Plan, r *outcome.Result) {
	table := slices.IndexFunc(p.Sinks, lastRowWins)
	if table < 0 || r.Outcome != runstate.Done || r.Already || r.Rows == 0 {
		return
	}
	if h := plan.HistoryOf(r.State().Begun); h != nil && h.LaterKey != "" {
		r.Warnings = append(r.Warnings, fmt.Sprintf("key %s was upserted after the later key %s, so it may have reverted newer values in %s; "+
			"to restore them, run the later keys again, in order, with --again", r.Key, h.LaterKey, p.Sinks[table].To))
	}
}
