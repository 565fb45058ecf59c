package run

import (
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// UnfinishedLoad reports whether r is about a range of a cursor that succeeded and was not the last of
// its load. Only the job's run command can continue that, since it needs the source's credentials.
func UnfinishedLoad(r outcome.Result) bool {
	return r.Code == outcome.Done && r.Outcome == runstate.Done && r.State() != nil && plan.HistoryOf(r.State().Begun).CursorRange().More
}
