package schema

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// The tables under one root are edited together, because foreign keys may join them.

func (resolver *Resolver) redefinition(c Change, edits features.Edits) features.Redefinition {
	return features.Redefinition{At: resolver.Sinks.Localize(c.sink.Place()), Columns: c.columns, Edits: edits}
}

// tryRedefine returns the statements that would make some edits.
func (resolver *Resolver) tryRedefine(ctx context.Context, c Change, edits features.Edits) ([]string, error) {
	if edits.IsEmpty() {
		return nil, nil
	}
	return c.redefiner.Redefine(ctx, []features.Redefinition{resolver.redefinition(c, edits)}, true)
}

// byRoot groups the changes of tables that can be redefined.
func byRoot(changes []Change) (groups [][]Change) {
	found := map[string][]Change{}
	for _, c := range changes {
		if c.redefiner != nil {
			root := cmp.Or(c.sink.Under, c.sink.To)
			found[root] = append(found[root], c)
		}
	}
	for _, root := range slices.Sorted(maps.Keys(found)) {
		groups = append(groups, found[root])
	}
	return groups
}

// redefine makes the edits that choose returns for each table of a group.
func (resolver *Resolver) redefine(ctx context.Context, group []Change, choose func(Change) features.Edits) error {
	var tables []features.Redefinition
	for _, c := range group {
		tables = append(tables, resolver.redefinition(c, choose(c)))
	}
	first := slices.IndexFunc(tables, func(t features.Redefinition) bool { return !t.IsEmpty() })
	if first < 0 {
		return nil
	}

	to := group[first].sink.To
	several := slices.ContainsFunc(tables[first+1:], func(t features.Redefinition) bool { return !t.IsEmpty() })
	if several {
		to = group[first].sink.Under // the error names the table
	}

	defer stall.Wait(ctx, "alter the table of destination", to)()
	statements, err := group[0].redefiner.Redefine(ctx, tables, false)
	if err != nil && !several && group[first].sink.Under != "" && tablename.Errors(err) == nil {
		err = &tablename.Error{Table: to, Err: err}
	}
	if err != nil {
		return alterFailure(to, err)
	}

	action := "altered the table"
	if tables[first].Revert != nil {
		action = "restored the table, since the run has not committed"
	}
	for _, statement := range statements {
		message.Warnf("altered_destination", "%s: %s", action, statement).AboutTables(alteredTable(statement)).Log(resolver.Log)
	}
	return nil
}

// alteredTable returns the table of an ALTER TABLE statement, or "" for any other.
func alteredTable(statement string) string {
	rest, isAlter := strings.CutPrefix(statement, "ALTER TABLE ")
	if !isAlter {
		return ""
	}
	table, _, _ := strings.Cut(rest, " ")
	return table
}

// redefineIfPossible is redefine for edits that the rows do not depend on. If the server refuses them,
// it makes those that it can, table by table, and warns about the others.
func (resolver *Resolver) redefineIfPossible(ctx context.Context, group []Change, consequence string, choose func(Change) features.Edits) error {
	if err := resolver.redefine(ctx, group, choose); !errors.Is(err, stage.ErrRefused) {
		return err
	}

	for _, only := range group {
		err := resolver.redefine(ctx, group, func(c Change) features.Edits {
			if c.sink.To != only.sink.To {
				return features.Edits{}
			}
			return choose(c)
		})
		if errors.Is(err, stage.ErrRefused) {
			message.Warnf("table_definition", "%s: %s", consequence, err.Error()).Log(resolver.Log)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// Unloaded returns changes that tell Loosen which other tables belong to the job, although the run does
// not load them. dropped means that the source has lost those tables.
func (resolver *Resolver) Unloaded(sinks []plan.Sink, dropped bool) (changes []Change) {
	for _, s := range sinks {
		backend, _ := resolver.Catalog.Backend(s.To) // opening their root has reported the error
		c := Change{sink: s, loosen: features.Edits{Detach: dropped && tablechange.Creates(s)}}
		c.redefiner, _ = backend.Tables.(features.Redefiner)
		changes = append(changes, c)
	}
	return changes
}

// Loosen makes the edits that the tables of a run need before its load. They keep every row.
func (resolver *Resolver) Loosen(ctx context.Context, changes []Change) (err error) {
	loosening := func(c Change) features.Edits { return c.loosen }
	for _, group := range byRoot(changes) {
		if group[0].optional {
			err = resolver.redefineIfPossible(ctx, group, "a value that does not fit will fail the run", loosening)
		} else {
			err = resolver.redefine(ctx, group, loosening)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Tighten gives the tables whose rows a run has replaced their new definitions. It can be repeated.
// replaced reports whether the run has loaded a sink of one of its plans.
func (resolver *Resolver) Tighten(ctx context.Context, run runstate.Token, plans []plan.Plan, replaced func(plan.Sink) bool) error {
	if !slices.ContainsFunc(plans, func(p plan.Plan) bool { return p.Resolved.Tighten != nil }) {
		return nil
	}

	var changes []Change
	for _, p := range plans {
		own, err := resolver.tightenings(ctx, run, p, replaced)
		if err != nil {
			return err
		}
		changes = append(changes, own...)
	}

	for _, group := range byRoot(changes) {
		err := resolver.redefineIfPossible(ctx, group, "the rows are loaded, but the table lacks its new definition", func(c Change) features.Edits {
			c.tighten.Drop = nil // a view of such a column must not keep the table from its key
			return c.tighten
		})
		if err != nil {
			return err
		}

		err = resolver.redefineIfPossible(ctx, group, "the table keeps a column that its source has lost", func(c Change) features.Edits {
			return features.Edits{Drop: c.tighten.Drop}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// tightenings returns a change for each table of a journaled plan.
func (resolver *Resolver) tightenings(ctx context.Context, run runstate.Token, p plan.Plan, replaced func(plan.Sink) bool) (changes []Change, _ error) {
	p.Resolved.Verbatim = nil
	schema, err := p.Schema()
	if err != nil {
		return nil, err
	}

	for _, s := range p.RowSinks() {
		backend, err := resolver.Catalog.Backend(s.To)
		if err != nil {
			return nil, err
		}

		c := Change{sink: s, columns: schema.Columns}
		c.redefiner, _ = backend.Tables.(features.Redefiner)
		edits, wanted := p.Resolved.Tighten[s.To]
		if !replaced(s) {
			// A mirror may simply have had no changes. It still drops columns, but the other edits rely on new rows.
			edits = features.Edits{Drop: edits.Drop}
			wanted = wanted && s.Mirrors()
		}

		if wanted && !edits.IsEmpty() {
			manifests, err := resolver.Manifests(ctx, s)
			if err != nil {
				return nil, err
			}
			// The rows of a later run may have other types again.
			if !slices.ContainsFunc(manifests, func(m *publish.Manifest) bool { return m.Run > run }) {
				c.tighten = edits
			}
		}

		changes = append(changes, c)
	}
	return changes, nil
}
