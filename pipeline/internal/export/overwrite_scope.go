package export

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// checkScopes fails if an overwrite would leave rows of a replace that it supersedes in a table. An
// export without replace_where does not say where its rows are, so its count is compared afterwards.
func (n *newRun) checkScopes(ctx context.Context, old *runstate.State) error {
	then, _ := plan.Decode(old.Begun.Plan) // reading the mark has checked it
	for i, now := range n.request.Plan.RowSinks() {
		table := n.rowSinks[i]
		at := slices.IndexFunc(old.Begun.Sinks, func(id runstate.SinkID) bool { return id.Identity == table.Identity() })
		if !now.Scoped() || at < 0 || old.Rows() == 0 {
			continue
		}
		was := then.Sinks[at]
		if was.Records == nil || !was.Records.Replaces || now.ReplaceWhere().Covers(was.ReplaceWhere()) {
			continue
		}
		has, err := history.Has(ctx, table, old.Begun.Run)
		switch {
		case err != nil:
			return outcome.DestinationFailure(now.To, err)
		case has && was.Scoped():
			return outcome.Failf(outcome.Usage, "", "cannot overwrite key %q: run %s wrote the rows of %s where %s, and replace_where (%s) would leave some of them. "+
				"Use the earlier condition or, to move the key, first overwrite it with that condition, a source without rows and --on-empty write",
				old.Begun.Key, old.Begun.Export(), now.To, was.Records.Scope, now.Records.Scope)
		case has:
			return outcome.Failf(outcome.Usage, "", "cannot overwrite key %q: run %s replaced all of %s, and replace_where (%s) would leave some of its rows. To replace only that part, use a new key",
				old.Begun.Key, old.Begun.Export(), now.To, now.Records.Scope)
		}
	}
	return nil
}
