// Package findings derives what a job knows to be missing or stale from its commits and destinations,
// so that it survives the loss of the state. Package attempts keeps the findings between commands.
package findings

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/process"
	"github.com/clinkctl/clinkctl/pipeline/internal/records/history"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// OfCommit returns the findings of a job whose latest commit is s. p is the job as it is now.
func OfCommit(ctx context.Context, scanner *history.Scanner, p plan.Plan, s *runstate.State) []health.Finding {
	h := cmp.Or(plan.HistoryOf(s.Begun), &plan.History{})
	return append(Recorded(scanner.Env, p, *h), KeptRows(ctx, scanner, p, s)...)
}

// Recorded returns the findings that each commit hands on to the next: the losses of the job's own
// position, and the records of its tables, as far as p selects those.
func Recorded(env *process.Env, p plan.Plan, h plan.History) []health.Finding {
	found := ofLosses(env, "", h.Losses)
	selects := p.TableSelector()
	for _, r := range h.Tables {
		if !selects(r) {
			continue
		}
		if t, stale := outcome.StaleTableOf(r); stale {
			found = append(found, ofStaleTable(r, t))
		}
		if r.Position != nil {
			found = append(found, ofLosses(env, r.Table, r.Position.Losses)...)
		}
	}
	return found
}

// Losses returns the losses behind Recorded.
func Losses(p plan.Plan, h plan.History) []cursorcheck.Loss {
	all := slices.Clone(h.Losses)
	selects := p.TableSelector()
	for _, r := range h.Tables {
		if r.Position == nil || !selects(r) {
			continue
		}
		for _, loss := range r.Position.Losses {
			loss.Table = r.Table
			all = append(all, loss)
		}
	}
	return all
}

func ofStaleTable(r plan.TableRecord, t outcome.StaleTable) health.Finding {
	f := health.Finding{Kind: health.MissingTable, Table: t.Table, Count: 1, Cause: t.Reason, Evidence: string(r.Missing)}
	repair := "Restore the table or its grant"
	if t.State == outcome.Postponed {
		f.Kind = health.PostponedTable
		f.Cause = "it is postponed: " + t.Reason
		repair = "Remove the cause, which the job's runs print"
	} else if r.RenamedTo != "" {
		repair = "That is exported as a new table. Rename it back"
	}
	f.Remedy = fmt.Sprintf("Its exported data stays, and has been stale since %s. %s, or give it up for good by adding %s to --exclude-tables (source.exclude_tables)",
		t.Since.UTC().Format(time.RFC3339), repair, shell.Quote(tablename.Exact(t.Table)))
	return f
}

// ofLosses describes the losses of one position. member is "" for the job's own.
func ofLosses(env *process.Env, member string, losses []cursorcheck.Loss) (found []health.Finding) {
	for _, loss := range losses {
		f := health.Finding{Kind: health.MissedRows, Table: member, Count: max(1, loss.Rows), Cause: loss.Cause()}
		accept := env.MoveCommand(member, plan.CurrentPosition)
		repair := fmt.Sprintf("To export the range again, which duplicates the rows that a destination has unless they are upserted, run `%s`. "+
			"To accept this and continue with the rows written from now on, run `%s`",
			env.MoveCommand(member, repairFrom(losses)), accept)
		switch loss.Kind {
		case cursorcheck.LostFiles:
			repair = fmt.Sprintf("Put them back, and the next run exports them. Then, or to accept the loss, run `%s`", accept)
		case cursorcheck.StaleRows:
			f.Kind = health.StaleRows
		}
		f.Remedy = "In detail, " + loss.String() + ". " + repair
		found = append(found, f)
	}
	return found
}

// repairFrom returns a position before all losses, since a move clears them all.
func repairFrom(losses []cursorcheck.Loss) string {
	// The position has only advanced since the first was found, but a later one can reach further back.
	mayReachFurtherBack := func(l cursorcheck.Loss) bool { return l.Kind == cursorcheck.Regressed || l.After == "" }
	if slices.ContainsFunc(losses[1:], mayReachFurtherBack) {
		return plan.StartBeginning
	}
	return cmp.Or(losses[0].After, plan.StartBeginning)
}
