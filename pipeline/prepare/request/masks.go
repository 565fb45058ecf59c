package request

import (
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// ChangesMasks reports whether a run must commit even without rows, to record which masked columns a
// table has. Otherwise a later run would not notice that it has lost one.
func (ts *Tables) ChangesMasks() bool {
	return slices.ContainsFunc(ts.Records(), func(r plan.TableRecord) bool {
		return !r.Masked.Equal(ts.Known[r.Table].Masked)
	})
}
