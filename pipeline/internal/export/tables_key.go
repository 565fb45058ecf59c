package export

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// checkKeyTables fails if a database table has lost its rows of a key that is committed for many tables.
func (exporter *Exporter) checkKeyTables(ctx context.Context, req Request, commit *runstate.State) error {
	var errs []error
	for _, view := range commit.ByStream() {
		if view.Rows() == 0 {
			continue
		}
		then, err := plan.Decode(view.Begun.Plan)
		if err != nil {
			return err
		}
		tables := slices.DeleteFunc(then.RowSinks(), func(s plan.Sink) bool { return s.Records == nil })
		at, loss, err := exporter.lossAt(ctx, tables, identities(view.Begun), commit.Begun.Run, false)
		if err != nil {
			return err
		}
		if loss != "" && loss != history.RolledBack {
			errs = append(errs, exporter.lostKey(req, at, loss))
		}
	}
	return outcome.Combine(errs)
}

func identities(b *runstate.Begun) (all []string) {
	for _, id := range b.Sinks {
		all = append(all, id.Identity)
	}
	return all
}

// replaced is the loss of a destination that no longer has its ID.
const replaced history.Loss = "was deleted or replaced"

// lossAt returns the first of a table's sinks that lacks the rows of a run, which wrote to those with the
// given identities.
func (exporter *Exporter) lossAt(ctx context.Context, sinks []plan.Sink, written []string, run runstate.Token, readOnly bool) (plan.Sink, history.Loss, error) {
	at, err := exporter.openExisting(ctx, sinks)
	defer at.close()
	if err != nil {
		return plan.Sink{}, "", err
	}
	if len(at.absent) > 0 {
		return at.absent[0], replaced, nil
	}
	for i, sink := range at.open {
		if !slices.Contains(written, sink.Identity()) {
			return at.plans[i], replaced, nil
		}
		loss, err := history.LossAt(ctx, sink, run)
		if err == nil && loss == history.Dropped && !readOnly {
			err = history.KeepEvidence(ctx, sink, run)
		}
		if err != nil {
			return at.plans[i], "", outcome.DestinationFailure(at.plans[i].To, err)
		}
		if loss != "" {
			return at.plans[i], loss, nil
		}
	}
	return plan.Sink{}, "", nil
}

// chooseOverwritten is chooseTables for many tables. An appended table cannot give up a key's rows, so it
// is left out while it has them. That is allowed only to refill another table, which has lost them.
func (n *newRun) chooseOverwritten(ctx context.Context) error {
	if len(n.begun.Supersedes) == 0 {
		return nil
	}
	var refills atomic.Bool
	err := n.tables.each(ctx, func(t *tableRun, ctx context.Context) error {
		t.request.Plan = replacingFiles(t.request.Plan)
		at, err := t.exporter.openExisting(ctx, slices.DeleteFunc(t.request.Plan.RowSinks(), func(s plan.Sink) bool { return s.Records == nil }))
		defer at.close()
		lost := len(at.absent) > 0
		for i, sink := range at.open {
			has := false
			if err == nil {
				has, err = n.hasOverwritten(ctx, sink)
			}
			t.intact, lost = t.intact || has && at.plans[i].Appends(), lost || !has
		}
		if lost && slices.ContainsFunc(n.overwritten, func(views map[string]*runstate.State) bool { return views[t.table.Ref] != nil }) {
			refills.Store(true)
		}
		return err
	})
	intact := slices.IndexFunc(n.tables.all, func(t *tableRun) bool { return t.intact })
	if err != nil || intact < 0 {
		return err
	}
	refusal := outcome.Failf(outcome.Usage, "", "%s", n.tables.all[intact].request.Plan.OverwriteRefusal())
	n.tables.leaveOut(func(t *tableRun) bool { return t.intact })
	if !refills.Load() || len(n.tables.all) == 0 {
		return refusal
	}
	n.exporter.Log.Warn("the appended tables that still have this key's rows are left as they are, so they and the others come from different snapshots", "tables", len(n.tables.left))
	return nil
}

// hasOverwritten reports whether a table has rows of a run that the new one replaces.
func (n *newRun) hasOverwritten(ctx context.Context, table *features.Sink) (bool, error) {
	for _, old := range n.begun.Supersedes {
		has, err := history.Has(ctx, table, old.Run)
		if err == nil && !has {
			err = history.KeepEvidence(ctx, table, old.Run)
		}
		if has || err != nil {
			return has, err
		}
	}
	return false, nil
}

// supersedeTables is supersede for many tables. It lists every commit of the key, since a table that
// one overwrite lacked has kept its older files.
func (n *newRun) supersedeTables(ctx context.Context, key publish.Key, tail publish.Tail) error {
	var earlier []runstate.Superseded
	defer func() { n.inheritUnrecorded(earlier) }()
	return key.Marks(ctx, 0, tail.Next, func(m *publish.Mark) bool {
		earlier = append(earlier, m.State().Begun.Supersedes...)
		old := superseded(m.State())
		for _, view := range m.State().ByStream() {
			for id, files := range superseded(view).Files {
				old.Files[id] = files
			}
		}
		n.begun.Supersedes, n.overwritten = append(n.begun.Supersedes, old), append(n.overwritten, history.Views(m.State()))
		return m.State().Begun.Follows != ""
	})
}
