package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/findings"
	"github.com/clinkctl/clinkctl/runstate"
)

// addFindings adds to the request's result what the job knows to be missing or stale.
func (c *command) addFindings(ctx context.Context, r *outcome.Result) {
	req := c.req
	r.Findings = append(r.Findings, c.findings...)
	why, _ := errors.AsType[cause.Cause](r.Err())
	if why == cause.LostRows && req.Key != "" && r.Run == "" {
		remedy := "Run the job with that key for the commands that repair this"
		if r.Next != nil {
			remedy = "Export it again with `" + r.Next.String() + "`"
		}
		r.Findings = append(r.Findings, lostKeysFinding(remedy, req.Key))
	}
	if r.Code != outcome.Done {
		return
	}

	r.Reviewed = !c.isOutdated(r)
	h := c.historyAfter(r)
	c.reportHeld(r)
	r.Missing = req.Missing
	r.Losses = findings.Losses(req.Plan, h)
	r.Findings = append(r.Findings, findings.Recorded(c.Env, req.Plan, h)...)
	r.Findings = append(r.Findings, lackingKeys(req, h.Tables)...)

	// A replace without rows may have kept the old ones. If a later run has followed, only the
	// findings about specific keys still apply.
	s := r.State()
	committedEmpty := r.Outcome == runstate.Done && s != nil && s.Rows() == 0
	if committedEmpty && c.Runner.LastOf(s.Begun) == s.Begun {
		kept := findings.KeptRows(ctx, c.Scanner, req.Plan, s)
		r.Findings = append(r.Findings, slices.DeleteFunc(kept, func(f health.Finding) bool { return !r.Reviewed && f.Keys == nil })...)
	}

	c.reportLeftoverColumns(ctx, r)
	req.ReportPostponed(r, h.Tables)
	c.exceptions.ReportPaused(r)
}

// reportLeftoverColumns adds the findings for columns that the job's latest commit has failed to drop.
func (c *command) reportLeftoverColumns(ctx context.Context, r *outcome.Result) {
	if !r.Reviewed {
		return
	}

	latest := r.State()
	if latest == nil && c.tables != nil {
		latest = c.tables.Previous
	}
	findings.AddLeftoverColumns(ctx, c.Scanner, c.req.Plan, latest, r)
}

// isOutdated reports whether r may not describe the job's latest commit. That is so if its key was
// skipped, or if it was committed earlier and the state has a later commit of the same job.
func (c *command) isOutdated(r *outcome.Result) bool {
	if !r.Already || r.State() == nil {
		return r.Already || r.LaterKey != ""
	}

	runs, _ := c.Store.WorkingSet(c.spec.Name) // the command has just read them
	return slices.ContainsFunc(runs, func(o runstore.Entry) bool {
		return o.Committed() && o.Export() > r.Run && c.req.Plan.MayHaveRun(o.Begun()) && !c.req.Compare(o.Begun()).OtherValue
	})
}

// historyAfter returns the losses and table records that the job has after the result r. They are
// empty if r has no run or is outdated, unless the job was up to date.
func (c *command) historyAfter(r *outcome.Result) plan.History {
	switch {
	case r.UpToDate && c.spec.ManyTables() && c.tables != nil:
		return plan.History{Tables: c.tables.Records()}
	case r.UpToDate:
		return plan.History{Losses: c.req.Cursors[""].Losses}
	case r.State() == nil || !r.Reviewed:
		return plan.History{}
	}

	// Read the history from the journal, because another command may have begun the run.
	return *cmp.Or(plan.HistoryOf(r.State().Begun), &plan.History{})
}

// reportHeld reports in r the rows that the job's cursors leave for a later run. It adds a finding
// for each table whose rows an overdue transaction holds back.
func (c *command) reportHeld(r *outcome.Result) {
	for _, member := range slices.Sorted(maps.Keys(c.req.Cursors)) {
		held := c.req.Cursors[member].Held
		if held == nil {
			continue
		}

		// The result has room for one hold. Prefer an overdue one, above all one that blocks rows.
		moreUrgent := held.Overdue && !r.Blocked()
		if r.Held == nil || moreUrgent {
			r.Held = held
		}
		if held.Overdue && held.Rows > 0 {
			r.Findings = append(r.Findings, health.Finding{Kind: health.HeldRows, Table: member, Count: held.Rows,
				Cause:  "an old transaction holds rows back, so the position cannot advance further",
				Remedy: fmt.Sprintf("In detail, %s. End that transaction, or increase --lag if such transactions are normal", held.Reason)})
		}
	}
}

// lostKeysFinding returns the finding for committed keys whose rows a destination no longer has.
func lostKeysFinding(remedy string, keys ...string) health.Finding {
	return health.Finding{
		Kind:   health.LostExport,
		Keys:   keys,
		Count:  int64(len(keys)),
		Cause:  "a destination has lost the exported rows",
		Remedy: remedy,
	}
}

// errRedoEmpty ends an attempt that finds its key committed by a replace that had no rows, and so kept
// the old ones, if the request now has on_empty: write. The next attempt exports that key again.
var errRedoEmpty = errors.New("the key must be exported again, to remove the old rows")

// redoesEmpty reports whether errRedoEmpty applies to a committed run.
func (c *command) redoesEmpty(s *runstate.State) bool {
	if c.req.Plan.OnEmpty != plan.EmptyWrite || len(findings.Unreplaced(s)) == 0 {
		return false
	}

	// The request must have the run's plan, apart from on_empty.
	skipping := *c.req
	skipping.Plan.OnEmpty = plan.EmptySkip
	return skipping.SamePlan(s.Begun)
}
