package schema

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
	"github.com/clinkctl/clinkctl/stage"
)

// relaxTables plans to drop the NOT NULL constraints that one of many tables has lost at the source, or
// fails if the job may not. Those that only the destination ever had are left alone.
func (r *resolution) relaxTables(ctx context.Context) error {
	if len(r.Relaxed) > 0 && !r.Plan.Infer && !r.Plan.AddColumns { // nothing else has needed them
		if err := r.describeTables(ctx); err != nil {
			return err
		}
	}
	for _, t := range r.tables {
		if err := r.relaxTable(ctx, t); err != nil {
			return outcome.DestinationFailure(t.sink.To, err)
		}
	}
	return nil
}

func (r *resolution) relaxTable(ctx context.Context, t *table) error {
	stale := r.staleNotNull(t)
	in := tablechange.Input{Job: r.job(), Table: tablechange.Table{Sink: t.sink, Definition: t.definition}, Nullable: columnsOf(stale)}
	if tablechange.Plan(in).Action == tablechange.Keep {
		return nil
	}

	var err error
	if in.Job, err = r.jobFor(ctx, t); err != nil {
		return err
	}
	v := tablechange.Plan(in)

	statements, err := r.tryAlter(ctx, t, stale)
	if err != nil || statements == nil {
		return err
	}

	text := fmt.Sprintf("the table requires a value in %s, but the source no longer does; have the table's owner run: %s;", outcome.Abbreviate(columnsOf(stale)), strings.Join(statements, "; "))
	switch v.Refusal.Cause {
	case tablechange.NotNull:
		return stage.Refuse(cause.OfColumns(columnsOf(stale)...).Mark(advice.Errorf("%s%s%s", text, acceptLine, advice.Flags("--on-schema-change evolve"))))
	case tablechange.OwnersNotNull:
		return stage.Refuse(cause.OfColumns(columnsOf(stale)...).Mark(errors.New(text)))
	}
	r.Changes = append(r.Changes, Change{Table: t.sink.To, Diff: Diff{Widened: stale}, DDL: statements, sink: t.sink, alter: changesOf(stale)})
	return nil
}

// staleNotNull returns a table's NOT NULL columns, other than keys, that may now receive NULL.
func (r *resolution) staleNotNull(t *table) (stale []Difference) {
	names := slices.Concat(r.Relaxed, r.Plan.Resolved.Optional)
	if len(names) == 0 {
		return nil
	}

	output, err := r.Plan.Schema()
	if err != nil {
		return nil // an invalid select list is reported elsewhere
	}

	written := columnar.Numbers(output.Columns)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		unchanged := r.Plan.ExportedName(name)
		name = cmp.Or(unchanged, name)
		at := t.find(name)
		if at < 0 {
			continue
		}

		c := t.columns[at]
		hasValue := c.Default
		if i, ok := written[name]; ok {
			hasValue = unchanged == "" || output.Columns[i].Required
		}

		isKey := c.Key || t.sink.Upserts() && slices.Contains(t.sink.Records.PrimaryKey, name)
		if !c.Nullable && !hasValue && !isKey {
			stale = append(stale, Difference{Column: c.Name, From: c.Declared + " NOT NULL", To: c.Declared, change: stage.ColumnChange{Name: c.Name, Nullable: true}})
		}
	}
	return stale
}
