package export

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/rowchecks"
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
