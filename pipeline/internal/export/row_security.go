package export

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/ownership"
	"github.com/clinkctl/clinkctl/pipeline/internal/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// reviewSource records whether a row-level security policy applies to the run, and stops it if
// that would lose rows. Otherwise it logs the source's warnings. The sinks must be open.
func (n *newRun) reviewSource(ctx context.Context) error {
	p := &n.request.Plan
	p.Source.RowSecurity = rowSecurityOf(*p, n.request.Source)
	if p.Source.RowSecurity == plan.RowSecurityActive && (losesHiddenRows(*p) || len(n.begun.Supersedes) > 0) {
		if err := n.exporter.refuseNewPolicy(ctx, *p, n.sinks); err != nil {
			return err
		}
	}
	n.warnAboutSource()
	return nil
}

// warnAboutSource logs what the source may have left out.
func (n *newRun) warnAboutSource() {
	if reviewer, ok := n.request.Source.(features.SourceReviewer); ok && !n.continues {
		for _, w := range reviewer.Review() {
			n.exporter.Log.Warn(w.Detail + "; " + w.Fix)
		}
	}
}

// CheckRowSecurity returns the error with which a new row-level security policy would stop a run
// of p, given a source that has been split. It modifies nothing.
func (exporter *Exporter) CheckRowSecurity(ctx context.Context, p plan.Plan, src source.Source) error {
	if rowSecurityOf(p, src) != plan.RowSecurityActive || !losesHiddenRows(p) {
		return nil
	}
	at, _ := exporter.openExisting(ctx, p.RowSinks()) // the checks of the sinks report the error
	defer at.close()
	return exporter.refuseNewPolicy(ctx, p, at.open)
}

// losesHiddenRows reports whether a run deletes the rows that it cannot see, or moves a cursor past them.
func losesHiddenRows(p plan.Plan) bool { return p.DeletesAbsentRows() || p.Source.Cursor != nil }

func rowSecurityOf(p plan.Plan, src source.Source) plan.RowSecurity {
	secured, ok := src.(features.RowSecured)
	if !ok {
		return ""
	}
	switch active, known := secured.RowSecurity(); {
	case !known:
		return ""
	case !active:
		return plan.RowSecurityNone
	case p.Source.AcceptRowSecurity:
		return plan.RowSecurityAccepted
	}
	return plan.RowSecurityActive
}

// refuseNewPolicy fails if the job has committed an export without a policy, and has not accepted
// one since. A commit that only warned decides nothing, because the rows of the earlier ones are
// still there. Neither does one that recorded nothing: its policy may be as old as the job.
func (exporter *Exporter) refuseNewPolicy(ctx context.Context, p plan.Plan, open []*features.Sink) error {
	commits, err := history.ReadCommits(ctx, open)
	if err != nil {
		return outcome.Fail(outcome.Unavailable, "", err)
	}
	runs, err := exporter.Store.Runs(p.Name) // a file without a key has no commit record
	if err != nil {
		return err
	}
	for _, r := range runs {
		if r.Err == nil && r.View.State.Decision == runstate.Commit {
			commits[r.Run] = r.View.State
		}
	}
	for _, s := range commits.NewestFirst() {
		switch then, _ := plan.Decode(s.Begun.Plan); { // an unreadable plan has recorded nothing
		case !mayBeSameJob(p, then, s.Begun):
		case then.Source.RowSecurity == plan.RowSecurityAccepted:
			return nil
		case then.Source.RowSecurity == plan.RowSecurityNone:
			return newPolicy(p, s.Begun.Export())
		}
	}
	return nil
}

// newPolicy returns the failure for a policy that did not apply in an earlier run.
func newPolicy(p plan.Plan, before runstate.Token) error {
	verb := "delete"
	if p.Source.Cursor != nil {
		verb = "permanently skip"
	}
	return outcome.Failf(outcome.Usage, "", "a row-level security policy now applies to the source, but none did in run %s, so this run would %s "+
		"the rows that the policy hides; nothing was changed. Read as a role with BYPASSRLS, or add --accept-row-security to %[2]s them", before, verb)
}

// mayBeSameJob also matches a job whose generated name has changed with the role in its URL or,
// if this run deletes rows whichever job wrote them, with its query.
func mayBeSameJob(p, then plan.Plan, b *runstate.Begun) bool {
	v := run.Ownership(p, b)
	sameRows := then.Source.Table == p.Source.Table && then.Source.Query == p.Source.Query || p.DeletesAbsentRows()
	return !v.OtherValue && (v.Relation != ownership.Foreign || v.Unnamed && sameRows)
}
