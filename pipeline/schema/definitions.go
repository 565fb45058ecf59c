package schema

import (
	"context"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
)

// Definition is what a destination table keeps and loses of its source's types and collations. Lost
// has only what no earlier run has reported.
type Definition struct {
	features.TypeMatch
	To    string
	IsNew bool // the run creates the table
}

// keeperOf returns nil unless a sink is a SQL table.
func keeperOf(r *resolution, s plan.Sink) features.DefinitionKeeper {
	backend, _ := r.Catalog.Backend(s.To) // opening the sink reports the error
	keeper, _ := backend.Tables.(features.DefinitionKeeper)
	return keeper
}

// keepsTypes reports whether a table follows its source's special types. A table that has them keeps
// following even without keep_definitions, because an outdated type could reject rows or merge keys.
func keepsTypes(r *resolution) bool {
	databases := 0
	for _, s := range r.Plan.RowSinks() {
		if keeperOf(r, s) != nil {
			databases++
		}
	}

	hasKeptTypes := r.written.KeepsTypes && databases == 1 && len(r.tables) > 0
	return r.Plan.KeepDefinitions || hasKeptTypes
}

// matchDefinitions sets r.Definitions, and gives the plan's columns the types that they keep.
func matchDefinitions(ctx context.Context, r *resolution, natives []nativeColumn) error {
	if len(natives) == 0 {
		return nil
	}

	r.Definitions = nil
	for _, s := range r.Plan.RowSinks() {
		keeper := keeperOf(r, s)
		at := slices.IndexFunc(r.tables, func(t *table) bool { return t.sink.To == s.To })
		isNew := at < 0
		hasWork := isNew || keepsTypes(r)
		if keeper == nil || !tablechange.Creates(s) || !hasWork {
			continue
		}

		columns := describedOutputs(r, natives)
		if len(columns) == 0 {
			return nil
		}

		done := stall.Wait(ctx, "read the types of destination", s.To)
		match, err := keeper.MatchTypes(ctx, r.Sinks.Localize(s.Place()), columns, keepsTypes(r))
		done()
		if err != nil && keepsTypes(r) {
			return outcome.DestinationFailure(s.To, err)
		}
		if err != nil {
			continue // only a message depends on it, and opening the sink reports the error
		}

		switch {
		case isNew, match.Demoted:
		case r.written.KeepsTypes:
			forgetPresentColumns(match.Lost, r.tables[at])
		case !r.job().TakesDefinition(s) && !r.Copy.InPlace:
			addUnconverted(r, match, r.tables[at], columns)
		}

		if !isNew && len(match.Statements) > 0 {
			r.Changes = append(r.Changes, Change{Table: s.To, DDL: match.Statements, sink: s})
		}
		if len(match.Kept) > 0 {
			r.Plan.Resolved.Definitions = match.Kept
		}
		r.Definitions = append(r.Definitions, Definition{TypeMatch: match, To: s.To, IsNew: isNew})
	}
	return nil
}

// describedOutputs returns the output columns. Those that the job passes on unchanged have their
// source's description.
func describedOutputs(r *resolution, natives []nativeColumn) []columnar.Column {
	output, err := r.Plan.Schema()
	if err != nil {
		return nil // an invalid select list is reported elsewhere
	}

	descriptions := map[string]string{}
	for _, c := range natives {
		for _, name := range c.outputs {
			descriptions[name] = c.Native.Definition
		}
	}

	columns := slices.Clone(output.Columns)
	for i, c := range columns {
		columns[i].Native.Definition = descriptions[c.Name]
	}
	return columns
}

// forgetPresentColumns leaves only the losses of the columns that the run adds.
func forgetPresentColumns(lost tabledef.Losses, t *table) {
	for what, names := range lost {
		lost[what] = slices.DeleteFunc(names, func(name string) bool { return t.find(name) >= 0 })
	}
	maps.DeleteFunc(lost, func(_ string, names []string) bool { return len(names) == 0 })
}

// addUnconverted adds to the losses the columns that were created before keep_definitions was set.
func addUnconverted(r *resolution, match features.TypeMatch, t *table, columns []columnar.Column) {
	why := "the column exists already"
	if r.Plan.CapturesChanges() {
		why = advice.Textf("%s converts an existing column", advice.Flags("--resync")).String()
	}

	for _, c := range columns {
		at := t.find(c.Name)
		c.Native.Definition = match.Kept[c.Name]
		if at >= 0 && c.Native.Definition != "" && t.definition.Fit(at, c).Wanted != "" {
			match.Lost.Add(c.Name, "type or collation", why)
		}
	}
}
