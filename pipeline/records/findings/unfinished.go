package findings

import (
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline/base/outline"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// OfCopies returns a finding for each unfinished copy.
func OfCopies(copies []plan.TableCopy) (found []health.Finding) {
	for _, c := range copies {
		f := health.Finding{Kind: health.UnfinishedCopy, Table: c.Table, Count: 1}
		f.Cause = fmt.Sprintf("its copy is %d%% complete", c.Percent())
		f.Remedy = "The job continues it whenever it runs"
		f.RemedyForAll = "The job continues them whenever it runs"

		if c.Paused != "" {
			f.Cause += ", and is paused: " + c.Paused
			f.Remedy = RepairPostponed(c.Paused) + ", and the copy continues"
			f.RemedyForAll = ""
		}
		found = append(found, f)
	}
	return found
}

// OfLatestCopies returns the unfinished copies of a job's latest commit, among its runs in the state and
// its exports at the destinations. They change with every step, and a killed command could not record
// them, so the state does not keep them as it does other findings.
func OfLatestCopies(runs []runstore.Entry, exports []history.Export) (open health.Open) {
	var latest *runstate.Begun
	if len(exports) > 0 {
		latest = exports[len(exports)-1].Unjournaled
	}
	for _, r := range slices.Backward(runs) {
		if latest == nil && r.Committed() {
			latest = r.Begun()
		}
	}
	if latest == nil || latest.Position == nil || latest.Position.Cursor != runstate.LogCursor {
		return open
	}

	p, _ := outline.Plan(latest) // an unreadable plan has no history
	if p.History == nil {
		return open
	}

	// Like a postponed table, a paused copy requires intervention, regardless of the job's on_incomplete.
	anyPaused := slices.ContainsFunc(p.History.Unfinished, func(c plan.TableCopy) bool { return c.Paused != "" })
	for _, f := range OfCopies(p.History.Unfinished) {
		f.Job = latest.Job
		open.Findings = append(open.Findings, f)
		open.Fails = p.FailIncomplete || anyPaused
	}
	return open
}
