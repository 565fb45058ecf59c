package export

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/datekey"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// lastRowWins reports whether the order of rows and runs decides what an upsert leaves in the table.
func lastRowWins(s plan.Sink) bool { return s.Upserts() && s.Records.VersionColumn == "" }

var digits = regexp.MustCompile(`[0-9]+`)

// warnFileOrder warns if an upsert reads part-11 before part-9.
func (n *newRun) warnFileOrder() {
	if !slices.ContainsFunc(n.request.Plan.Sinks, lastRowWins) {
		return
	}
	last := map[string]string{} // by the path without its numbers
	for _, f := range n.request.files() {
		pattern := digits.ReplaceAllString(f.Path, "0")
		earlier := last[pattern]
		if slices.CompareFunc(digits.FindAllString(earlier, -1), digits.FindAllString(f.Path, -1), compareNumbers) > 0 && earlier < f.Path {
			n.exporter.Log.Warn("files are read in the text order of their names, so rows of a lower-numbered file overwrite those of a higher-numbered one; pad the numbers with zeros",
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
func (n *newRun) warnBackfill() {
	p := n.request.Plan
	own, dated := datekey.Parse(n.request.Key)
	i := 0
	for i < len(p.Sinks) && !slices.ContainsFunc(p.SinksUnder(i), func(s plan.Sink) bool { return lastRowWins(s) || s.ReplacesAll() }) {
		i++
	}
	if !dated || i == len(p.Sinks) {
		return
	}
	runs, _ := n.exporter.Store.WorkingSet(p.Name) // only a warning depends on them
	commits := []*runstate.State{n.previous}
	for _, r := range runs {
		if r.Err == nil && r.View.State.Decision == runstate.Commit {
			commits = append(commits, r.View.State)
		}
	}
	newest := own
	for _, s := range commits {
		if s == nil || s.Undone() || !history.Wrote(s.Begun, n.sinks[i]) {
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
	n.history.LaterKey = newest.String()
	effect := "so these older rows overwrite newer ones with the same primary key; afterwards, apply the later keys again in order with --again"
	if slices.ContainsFunc(p.SinksUnder(i), plan.Sink.ReplacesAll) {
		effect = "so this older export replaces its rows; afterwards, export the later key again with --again"
	}
	n.exporter.Log.Warn("the job has already committed a later key to this table, "+effect, "key", n.request.Key, "later_key", n.history.LaterKey, "destination", p.Sinks[i].To)
}
