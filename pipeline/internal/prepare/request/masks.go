package request

import (
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// ChangesMasks reports whether a run must commit even without rows, to record which masked columns a
// table has. Otherwise a later run would not notice that it has lost one.
func (ts *Tables) ChangesMasks() bool {
	return slices.ContainsFunc(ts.Records(), func(r plan.TableRecord) bool {
		return !r.Masked.Equal(ts.Known[r.Table].Masked)
	})
}

// CheckMasks fails if a table has gained a masked column since it was planned, because its plan would
// publish that column. The tables' columns must be resolved.
func (ts *Tables) CheckMasks() error {
	for _, t := range ts.All {
		if column := ts.masks.Unmasked(t.Plan); column != "" {
			return outcome.Failf(outcome.Unavailable, "", "table %s gained the masked column %s while the run started; run the command again", t.Name, column).
				Because(cause.AlteredAtStart)
		}
	}
	return nil
}
