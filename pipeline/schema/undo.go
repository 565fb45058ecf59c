package schema

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// A run alters its tables before it reads the source, and commits that at once, so that it holds no
// exclusive lock while it reads. Its plan therefore has the edits that undo those alterations. A mirror
// keeps them, because it cannot skip a migration of its source, and its next run would repeat them.

// planUndo records the original definition of each column that the run's changes alter.
func (r *resolution) planUndo() {
	for _, t := range r.tables {
		var undo features.Edits
		for _, c := range r.Changes {
			if c.Table == t.sink.To && !t.sink.Mirrors() {
				t.addUndo(&undo, c)
			}
		}
		if undo.IsEmpty() {
			continue
		}

		if r.Plan.Resolved.Undo == nil {
			r.Plan.Resolved.Undo = map[string]features.Edits{}
		}
		r.Plan.Resolved.Undo[t.sink.To] = undo
	}
}

func (t *table) addUndo(undo *features.Edits, c Change) {
	names := slices.Concat(c.loosen.Widen, c.loosen.Relax)
	for _, change := range c.alter {
		names = append(names, change.Name)
	}

	for _, name := range names {
		was := features.Original{Name: name}
		if at := t.find(name); at >= 0 {
			own := t.columns[at]
			was = features.Original{Name: own.Name, Declared: own.Declared, NotNull: !own.Nullable, Collation: t.definition.Collations[own.Name]}
		}
		if !slices.Contains(undo.Revert, was) {
			undo.Revert = append(undo.Revert, was)
		}
	}

	for _, own := range t.columns {
		if own.Key && c.loosen.DropKey {
			undo.AddKey = append(undo.AddKey, own.Name)
		}
	}
}

// Undo gives the tables of a run that has not committed their original definitions. It can be repeated.
// It warns if that is impossible, as when another writer has stored a value in a new column.
func (resolver *Resolver) Undo(ctx context.Context, run runstate.Token, plans []plan.Plan) {
	if !slices.ContainsFunc(plans, func(p plan.Plan) bool { return p.Resolved.Undo != nil }) {
		return
	}

	const consequence = "the table keeps the columns that this run has added or widened"
	runs, err := resolver.Store.WorkingSet(plans[0].Name)
	if err == nil && slices.ContainsFunc(runs, func(e runstore.Entry) bool { return e.Run != run && e.Open() }) {
		resolver.Log.Info(consequence + ", because an unfinished run of the job may need them")
		return
	}

	var changes []Change
	for _, p := range plans {
		for _, s := range p.RowSinks() {
			backend, _ := resolver.Catalog.Backend(s.To) // the run has opened it
			c := Change{sink: s, tighten: p.Resolved.Undo[s.To]}
			c.redefiner, _ = backend.Tables.(features.Redefiner)
			changes = append(changes, c)
		}
	}

	for _, group := range byRoot(changes) {
		if err := resolver.redefineIfPossible(ctx, group, consequence, func(c Change) features.Edits { return c.tighten }); err != nil {
			message.Warnf("table_definition", "%s: %s", consequence, err.Error()).Log(resolver.Log)
		}
	}
}
