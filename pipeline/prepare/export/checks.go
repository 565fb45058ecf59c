package export

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/sources/rowchecks"
	"github.com/clinkctl/clinkctl/runstate"
)

// prepareChecks gives the run's checks the row counts of the previous export.
func (o *opened) prepareChecks(ctx context.Context) error {
	// A run that only moves the position, or completes an earlier export, is not checked. One that redoes
	// a source file is.
	isRepair := o.Empty || o.Narrow != nil
	var names []string
	for _, t := range o.all() {
		if isRepair {
			t.Plan.Checks = plan.Checks{}
		}
		if rowchecks.UsesPrevious(t.Plan.Checks) {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}

	counts, err := o.PreviousCounts(ctx, o.req.Plan, names, o.Previous)
	for _, t := range o.all() {
		t.Plan.Checks.Previous = counts[t.Name]
	}
	return err
}

// hasChecks reports whether any table of the run has a check.
func (o *opened) hasChecks() bool {
	return slices.ContainsFunc(o.all(), func(t *openTable) bool { return t.Plan.Checks.Any() })
}

// replacedRows returns, by table, the rows of the earlier files that the run overwrites or replaces.
func (o *opened) replacedRows() map[string]int64 {
	rows := map[string]int64{}
	counted := map[[2]string]bool{} // each destination has a manifest of the same rows
	for _, m := range o.replacedFiles {
		if id := [2]string{string(m.Run), m.Table}; !counted[id] && !m.Rejects {
			counted[id] = true
			rows[m.Table] += m.Rows
		}
	}

	for _, views := range o.overwritten {
		for name, old := range views {
			rows[name] = max(rows[name], old.Totals().Rows)
		}
	}

	replacesFile := func(s plan.Sink) bool { return s.Replace == plan.ReplaceOurs }
	if !slices.ContainsFunc(o.tables, func(t *table) bool { return slices.ContainsFunc(t.Plan.Sinks, replacesFile) }) {
		return rows
	}
	last := o.lastCommit(o.placement)
	if last == nil {
		return rows
	}

	views := history.Views(last)
	for _, t := range o.tables {
		old := views[t.Name]
		if old == nil {
			continue
		}
		for _, s := range t.Plan.Sinks {
			sameFile := slices.ContainsFunc(old.Begun.Sinks, func(id runstate.SinkID) bool { return id.To == s.To })
			if replacesFile(s) && sameFile {
				rows[t.Name] = max(rows[t.Name], old.Totals().Rows)
			}
		}
	}
	return rows
}
