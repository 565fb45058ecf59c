package export

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// checkRowSecurity records what the database user can see of the table, and stops the run if a new
// row-level security policy would lose rows. ledger has the table's open sinks.
func (r *resolved) checkRowSecurity(ctx context.Context, t *table, ledger *history.Ledger) error {
	p := &t.Plan
	if reporter, ok := t.Source.(access.Reporter); ok && !r.Continues {
		var err error
		p.Source.Access, err = reporter.Access(ctx)
		if p.Amendment != nil { // a change of position reads no rows, and must work without the source
			return nil
		}
		if err != nil {
			return outcome.SourceFailure(err)
		}
	}

	p.Source.RowSecurity = rowSecurityOf(*p, t.Source)
	switch p.Source.RowSecurity {
	case plan.RowSecurityNone:
		t.Record.Unrestricted = t.Run
	case plan.RowSecurityAccepted:
		t.Record.Unrestricted = ""
	case plan.RowSecurityActive:
		// A key is used up like a position: repeating it later would not export the hidden rows.
		if !losesHiddenRows(*p) && len(r.Supersedes) == 0 && t.Key == "" {
			return nil
		}
		if t.Name == "" { // only the tables of a job of many have a stored Record
			return checkEarlierPolicy(ctx, *p, ledger, r.Previous)
		}
		return newPolicyError(*p, t.Record.Unrestricted)
	}
	return nil
}

// CheckRowSecurity returns the error with which a new row-level security policy would stop a run
// of p, given a source that has been split. It modifies nothing.
func (exporter *Exporter) CheckRowSecurity(ctx context.Context, p plan.Plan, src source.Source) error {
	if rowSecurityOf(p, src) != plan.RowSecurityActive || !losesHiddenRows(p) {
		return nil
	}

	ledger, _ := exporter.OpenLedger(ctx, p.RowSinks(), true) // the checks of the sinks report the error
	defer ledger.Release()
	return checkEarlierPolicy(ctx, p, ledger, nil)
}

// losesHiddenRows reports whether a run deletes the rows that it cannot see, or moves a cursor past them.
func losesHiddenRows(p plan.Plan) bool { return p.DeletesAbsentRows() || p.Source.Cursor != nil }

// rowSecurityOf returns whether a row-level security policy applies to a source and, if so, whether
// the job accepts it. It returns "" if the source cannot tell.
func rowSecurityOf(p plan.Plan, src source.Source) plan.RowSecurity {
	secured, ok := src.(features.RowSecured)
	if !ok {
		return ""
	}

	active, known := secured.RowSecurity()
	switch {
	case !known:
		return ""
	case !active:
		return plan.RowSecurityNone
	case p.Source.AcceptRowSecurity:
		return plan.RowSecurityAccepted
	}
	return plan.RowSecurityActive
}

// checkEarlierPolicy fails if the job has committed an export without a row-level security policy,
// and has not accepted a policy since. previous is the job's latest commit, which may be at another key's
// destinations, or nil.
func checkEarlierPolicy(ctx context.Context, p plan.Plan, ledger *history.Ledger, previous *runstate.State) error {
	all, err := ledger.Commits(ctx)
	if err != nil {
		return outcome.Fail(outcome.Unavailable, nil, err).Because(cause.Records)
	}
	if previous != nil {
		all[previous.Begun.Run] = previous
	}

	runs, err := ledger.Store.Runs(p.Name) // a file without a key has no commit record
	if err != nil {
		return err
	}
	for _, r := range runs {
		if r.Committed() {
			all[r.Run] = r.View.State
		}
	}

	// A commit that only warned about a policy decides nothing, because the rows of the earlier
	// commits are still there. Neither does a commit that recorded nothing, since its policy may be
	// as old as the job.
	for _, s := range all.NewestFirst() {
		then, _ := plan.Decode(s.Begun.Plan) // an unreadable plan has recorded nothing
		if !mayBeSameJob(p, then, s.Begun) {
			continue
		}
		switch then.Source.RowSecurity {
		case plan.RowSecurityAccepted:
			return nil
		case plan.RowSecurityNone:
			return newPolicyError(p, s.Begun.Export())
		}
	}
	return nil
}

// newPolicyError returns the failure for a new policy. before is an earlier run to which no policy
// applied. If before is "", there is no such run, and the result is nil.
func newPolicyError(p plan.Plan, before runstate.Token) error {
	if before == "" {
		return nil
	}

	verb := "leave out"
	if p.Source.Cursor != nil {
		verb = "permanently skip"
	} else if p.DeletesAbsentRows() || p.Overwrite {
		verb = "delete"
	}
	return outcome.Failf(outcome.Usage, nil, "a row-level security policy now applies to the source, but none did in run %s, so this run would %s "+
		"the rows that the policy hides; nothing was changed. Read as a role with BYPASSRLS, or add --accept-row-security to %[2]s those rows", before, verb).Because(cause.RowSecurity)
}

// mayBeSameJob reports whether the run b, whose plan is then, may belong to the job of p. A
// generated job name changes with the role in the URL, so such a job is matched by its table or
// query. If p deletes rows whichever job wrote them, even the query may differ.
func mayBeSameJob(p, then plan.Plan, b *runstate.Begun) bool {
	v := run.Ownership(p, b)
	sameQuery := then.Source.Table == p.Source.Table && then.RestoredFrom(p).Source.Query == p.Source.Query
	sameRows := sameQuery || p.DeletesAbsentRows()
	renamed := v.Unnamed && sameRows
	related := v.Relation != ownership.Foreign || renamed
	return related && !v.OtherValue
}
