package capture

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
	"github.com/clinkctl/clinkctl/runstate"
)

// tableCheck examines the destinations of one table before the log is read.
type tableCheck struct {
	*request.Table
	known    plan.TableRecord // the table's record in the previous commit
	previous *runstate.State  // the job's previous commit, or nil

	resynced bool // --resync names the table
	copied   bool // the run copies the table again, for --resync or another reason
	partial  bool // the previous commit has lost the table's staged changes

	refiltered bool // the previous commit has exported the table with another filter

	owned map[string]int // receives the takeovers of each mirror that the job may write to, by address
}

// run returns why the log cannot bring the table's destinations up to date, or "". It fails if one of
// them is the mirror of another job. root is the ledger of the job's own sinks.
func (t tableCheck) run(ctx context.Context, root *history.Ledger) (gap string, err error) {
	// A job's only table, whose name is "", uses the job's sinks. One of many has its own.
	ledger := root
	if t.Name != "" {
		ledger, err = root.OpenMember(ctx, t.Plan.RowSinks())
		defer ledger.Release()
		if err != nil {
			return "", err
		}
	}

	changedOwner, err := t.claimMirrors(ctx, ledger)
	if err != nil || t.copied {
		return "", err
	}

	wasLeftOut := t.wasLeftOut()
	hasMoved := t.known.Position != nil && !strings.EqualFold(t.known.Schema, t.Listed.Name.Schema)
	switch {
	case wasLeftOut && t.known.Postponed != nil:
		return "it was postponed", nil
	case wasLeftOut && t.known.Position == nil:
		return "its destinations have the rows of the table that it succeeds", nil
	case wasLeftOut:
		return "it was missing or excluded in an earlier run", nil
	case t.partial:
		return "run " + string(t.previous.Begun.Run) + " has lost staged changes", nil
	case hasMoved: // all databases of a MySQL server share one log, so the position fits any of them
		return "its destinations have the rows of another database, " + t.known.Schema, nil
	case t.refiltered && !t.Plan.OnlyMirrors(): // a mirror has a stamp of its filter
		return "its filter has changed", nil
	case changedOwner:
		return "another job has written to its mirror", nil
	}

	losses, err := t.losses(ctx, ledger)
	if action, loss := losses.Decide(history.Incremental); action == history.Refuse {
		return loss.String(), nil
	}
	return "", err
}

// wasLeftOut reports whether a commit has skipped the table's changes, which clears the High of its position.
func (t tableCheck) wasLeftOut() bool {
	return t.Record.Position != nil && t.Record.Position.High == ""
}

// written returns what the table's last commit has written, or nil.
func (t tableCheck) written() *origin.Written {
	if t.Name == "" {
		return schema.WrittenBy(t.previous)
	}
	return t.Record.Written
}

// mirrorColumns returns the columns that the table's mirrors must still have, or nil if they are unknown.
func (t tableCheck) mirrorColumns() *history.MirrorColumns {
	written := t.written()
	if written == nil {
		return nil
	}

	// An interrupted run may have renamed a column. If the source has dropped one and added another
	// instead, the run finds that the mirror has other values in the new one.
	allowed := tablechange.ShortcutsOf(t.Plan)
	mayBeRenamed := func(former, present string) bool {
		_, wasWritten := written.Types[former]
		matchesSource := !slices.Contains(t.Listed.Columns, former) && slices.Contains(t.Listed.Columns, present)
		return allowed.KeepsRows && allowed.Renames && wasWritten && matchesSource
	}
	return &history.MirrorColumns{Written: *written, MayBeRenamed: mayBeRenamed}
}

// stamps returns what the table's last commit recorded about each mirror that the job has written
// to, by the mirror's identity. It is nil if there is no such record.
func (t tableCheck) stamps() map[string]origin.Stamp {
	return cmp.Or(t.written(), &origin.Written{}).Mirrors
}

// losses returns the destinations that no longer have the rows behind the table's position.
func (t tableCheck) losses(ctx context.Context, ledger *history.Ledger) (losses history.Losses, err error) {
	var lastRows runstate.Token
	switch at := t.Record.Position; {
	case at != nil && at.LastRows != "":
		lastRows = at.LastRows
		losses, err = ledger.MemberLosses(ctx, at.Sinks, lastRows, t.mirrorColumns())
	case t.Name == "" && t.previous != nil:
		// Reading the position has checked the sinks of a job's only table, apart from their contents.
		lastRows = history.LastRows(t.previous)
		losses, err = ledger.AlteredMirrors(ctx, lastRows, t.mirrorColumns())
	}
	if err != nil || len(losses) > 0 {
		return losses, err
	}

	rows, err := ledger.CheckRows(ctx, lastRows)
	t.Populated = rows.Populated

	// Releases up to 0.5.0 did not note that a run had left a mirror empty. A copy settles that doubt,
	// but must not be forced on destinations other than mirrors.
	if !t.Plan.OnlyMirrors() && !t.isStampedBy(lastRows) {
		return nil, err
	}
	return rows.Emptied, err
}

// isStampedBy reports whether the stamp of any of the table's mirrors names the given run.
func (t tableCheck) isStampedBy(run runstate.Token) bool {
	for _, stamp := range t.stamps() {
		if stamp.Run == string(run) {
			return true
		}
	}
	return false
}
