package findings

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// OfCommit returns the findings of a job whose latest commit is s. p is the job as it is now.
func OfCommit(ctx context.Context, scanner *history.Scanner, p plan.Plan, s *runstate.State) []health.Finding {
	h := cmp.Or(plan.HistoryOf(s.Begun), &plan.History{})
	return slices.Concat(Recorded(scanner.Env, p, *h), OfCopies(h.Unfinished), KeptRows(ctx, scanner, p, s))
}

// PostponedElsewhere returns the tables that the newest of a job's exports has postponed, if the state
// does not have that run. Other findings may have been accepted in the state that does.
func PostponedElsewhere(env *process.Env, p *plan.Plan, exports []history.Export) (found []health.Finding) {
	if p == nil || len(exports) == 0 || exports[len(exports)-1].Unjournaled == nil {
		return nil
	}

	h := cmp.Or(plan.HistoryOf(exports[len(exports)-1].Unjournaled), &plan.History{})
	for _, f := range Recorded(env, *p, *h) {
		if f.Kind == health.PostponedTable {
			f.Job = p.Name
			found = append(found, f)
		}
	}
	return found
}

// Recorded returns the findings in h, the history that each commit passes on to the next. These are
// losses (ranges of a position in which the job may have missed rows) and stale tables. Only the
// tables that p selects count.
func Recorded(env *process.Env, p plan.Plan, h plan.History) []health.Finding {
	found := ofLosses(env, p, "", h.Losses)

	selects := p.TableSelector()
	for _, r := range h.Tables {
		if !selects(r) {
			continue
		}
		if t, stale := outcome.StaleTableOf(r); stale {
			found = append(found, ofStaleTable(r, t))
		}
		if r.Position != nil {
			found = append(found, ofLosses(env, p, r.Table, r.Position.Losses)...)
		}
	}

	return found
}

// Losses returns the losses from which Recorded makes findings. The loss of one of many tables has
// that table's name.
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

// ofStaleTable returns the finding for a table that is no longer kept up to date, because it is
// postponed after a failure, or has been renamed or is missing at the source.
func ofStaleTable(r plan.TableRecord, t outcome.StaleTable) health.Finding {
	f := health.Finding{Kind: health.MissingTable, Table: t.Table, Count: 1, Cause: t.Reason, Evidence: string(r.Missing)}
	repair := "Restore the table or its grant"
	if t.State == outcome.Postponed {
		f.Kind = health.PostponedTable
		f.Cause = health.PostponedPrefix + t.Reason
		repair = RepairPostponed(t.Reason)
	} else if r.RenamedTo != "" {
		repair = "The job treats " + r.RenamedTo + " as a separate, new table. To update the old data again, rename the table back"
	}

	f.Remedy = fmt.Sprintf("Its exported data stays, and has been stale since %s. %s, or give it up for good by adding %s to --exclude-tables (source.exclude_tables)",
		t.Since.UTC().Format(time.RFC3339), repair, shell.Quote(tablename.Exact(t.Table)))
	return f
}

// RepairPostponed says how to bring back the tables that were postponed for a stored reason.
func RepairPostponed(reason string) string {
	switch cause.Of(reason) {
	case cause.ReplicaIdentity:
		return "Add --set set_replica_identity=true to the job"
	case cause.ZeroDates:
		return "Add --zero-dates null to the job"
	}
	return "Remove the cause as the job's runs advise"
}

// ofLosses returns a finding for each loss of one position, with the commands that repair or accept
// it. member names the position's table in a job of many tables, and is "" for the job's own
// position.
func ofLosses(env *process.Env, p plan.Plan, member string, losses []cursorcheck.Loss) (found []health.Finding) {
	for _, loss := range losses {
		f := health.Finding{Kind: health.MissedRows, Table: member, Count: max(1, loss.Rows), Cause: loss.Cause()}

		accept := env.MoveCommand(member, plan.CurrentPosition)
		repair := fmt.Sprintf("To export the range again, which duplicates the rows that a destination has unless they are upserted, run `%s`. "+
			"To accept this and continue with the rows written from now on, run `%s`",
			env.MoveCommand(member, repairFrom(losses)), accept)
		switch loss.Kind {
		case cursorcheck.LostFiles:
			repair = fmt.Sprintf("Put them back, and the next run exports them. Then, or to accept the loss, run `%s`", accept)
		case cursorcheck.LateRows, cursorcheck.DeclaredLost:
			// After the other losses, the source is unlikely to have the earlier rows.
			if p.CanOverwritePosition() {
				repair = fmt.Sprintf("To export everything again, and then delete the job's earlier output, run `%s`. %s",
					env.OverwriteCommand(p, nil, nil), repair)
			}
		case cursorcheck.StaleRows:
			f.Kind = health.StaleRows
		}

		f.Remedy = "In detail, " + loss.String() + ". " + repair
		found = append(found, f)
	}
	return found
}

// repairFrom returns the position from which to export again. It must lie before all losses,
// because moving the position clears them all. losses is in the order in which they were found, and
// must not be empty.
func repairFrom(losses []cursorcheck.Loss) string {
	// The position has only advanced since the first loss was found, so that loss normally starts
	// earliest. But a later loss can reach further back if the cursor has regressed, or if the loss
	// has no lower bound.
	mayReachFurtherBack := func(l cursorcheck.Loss) bool { return l.Kind == cursorcheck.Regressed || l.After == "" }
	if slices.ContainsFunc(losses[1:], mayReachFurtherBack) {
		return plan.StartBeginning
	}

	return cmp.Or(losses[0].After, plan.StartBeginning)
}
