package schema

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
	"github.com/clinkctl/clinkctl/stage"
)

// This file collects the facts for tablechange.Plan, and tries its verdict in dry runs. It decides nothing.

// job describes the plan for the planner.
func (r *resolution) job() tablechange.Job {
	job := tablechange.JobOf(r.Plan, r.Copies)
	job.InPlace = r.Copy.InPlace
	job.Completes = r.Copy.Phase == plan.CopyComplete
	return job
}

// fitOutput is fitTables for a plan whose columns are already known.
func (r *resolution) fitOutput(ctx context.Context) error {
	schema, err := r.Plan.Schema()
	if err != nil {
		return nil // an invalid select list is reported elsewhere
	}
	for i := range schema.Columns {
		schema.Columns[i].Declared = true
	}

	// A column that the select list only copies is judged by its values, as it is without one.
	for _, c := range r.found {
		at := indexOf(schema.Columns, r.Plan.ExportedName(c.Name))
		if at >= 0 && c.Sample != nil && r.rules.text && !r.declares(c.Name) && r.inEveryTable(schema.Columns[at].Name) {
			schema.Columns[at].Sample = c.Sample
			schema.Columns[at].Declared = false
		}
	}
	return r.fitTables(ctx, schema.Columns)
}

// fitTables compares the columns to write with each table, and plans the changes that the job allows.
func (r *resolution) fitTables(ctx context.Context, columns []columnar.Column) error {
	if len(columns) == 0 {
		return nil
	}
	r.distinguishTwins(columns)
	for _, t := range r.tables {
		f, err := r.newFitting(t, r.limitComputedText(t, columns))
		if err == nil {
			err = f.run(ctx)
		}
		if err != nil {
			return outcome.DestinationFailure(t.sink.To, err)
		}
	}
	return nil
}

// fitting is the state of planning the Change of one table.
type fitting struct {
	r      *resolution
	table  *table
	input  tablechange.Input
	change Change
	narrow []Difference // for input.Narrow
	grown  []Difference // the changes inside nested columns

	beforeRefusal error            // of the dry run
	widenRefusals map[string]error // likewise, by column
}

func (r *resolution) newFitting(t *table, columns []columnar.Column) (*fitting, error) {
	if t.sink.Mirrors() {
		columns = slices.DeleteFunc(slices.Clone(columns), func(c columnar.Column) bool { return changecolumn.Is(c.Name) })
	}
	grown, err := r.grownColumns(t, columns)
	if err != nil {
		return nil, err
	}

	f := &fitting{r: r, table: t, grown: grown, widenRefusals: map[string]error{}}
	f.change = Change{Table: t.sink.To, Diff: r.rules.compareTable(columns, t.columns, t.exact...), sink: t.sink}

	// A column that the source has dropped gets no more values, so it need not be widened.
	isAbsent := func(d Difference) bool { return slices.Contains(r.absent(), d.Column) }
	f.narrow = slices.DeleteFunc(f.change.Widened, isAbsent)
	f.change.Widened = nil

	f.input = tablechange.Input{Job: r.job(), Table: tablechange.Table{Sink: t.sink, Exact: t.exact}, Written: r.written, New: columnsOf(f.change.Added)}
	switch {
	case r.rules.text:
	case t.redefiner == nil:
		r.protectRetypedText(t, columns)
	default:
		f.input.Table.Definition = t.definition
		f.change.redefiner = t.redefiner
		f.change.columns = columns
		f.change.follows = f.input.Job.Policy == tablechange.Follow
	}
	f.describeColumns(columns)
	f.input.Doubtful = r.Plan.Extend && f.hasDoubtfulHeader()
	return f, nil
}

// hasDoubtfulHeader reports whether the new columns of a file are probably a mistake: one is another
// spelling of a column that would get no values, or the file and the table share few of their columns.
func (f *fitting) hasDoubtfulHeader() bool {
	p := f.r.Plan
	namesFromFile := p.Source.Format != "" && p.Infer && p.Select == "" && len(p.Selected) == 0
	if !namesFromFile {
		return false
	}

	// Records of JSON often have only a few of a table's columns.
	hasAllColumns := !f.r.rules.text || f.r.rules.untyped
	added := len(f.change.Added)
	shared := len(f.input.Source) - added
	sharesFew := shared < added && shared < len(f.table.columns)-shared
	return len(f.renameFlags()) > 0 || hasAllColumns && sharesFew
}

// describeColumns adds the facts about single columns to the input.
func (f *fitting) describeColumns(columns []columnar.Column) {
	r, in := f.r, &f.input
	in.Source = slices.DeleteFunc(slices.Clone(columns), func(c columnar.Column) bool { return slices.Contains(r.absent(), c.Name) })
	in.Defaults = slices.Collect(maps.Keys(r.Migration.Defaults))
	in.Unrelated = !slices.ContainsFunc(columns, func(c columnar.Column) bool {
		return tablechange.FindColumn(f.table.columns, c.Name) >= 0 || tablechange.FindColumn(f.table.columns, r.sourceName(c.Name)) >= 0
	})

	for _, d := range f.narrow {
		in.Narrow = append(in.Narrow, tablechange.Narrow{Name: d.Column, Text: d.change.Length > 0, Sampled: d.isSampled(),
			CanReject: r.Plan.RejectsBadRows() && r.canReject(d)})
	}
	for _, d := range f.grown {
		if casts(d.source.Type, d.change.Type) {
			in.Grown = append(in.Grown, d.Column)
		}
	}
	for _, c := range r.earlier {
		if c.Guessed() {
			in.Guessed = append(in.Guessed, r.Plan.ExportedName(c.Name))
		}
	}
}

// isSampled reports whether values show that a column is too narrow, and not just the source's type.
func (d Difference) isSampled() bool {
	return d.source.Sample != nil && (!d.source.Declared || d.change.Length > 0)
}

// run plans, tries the edits, and plans again with what the server has refused.
func (f *fitting) run(ctx context.Context) error {
	r, c := f.r, &f.change
	if err := f.findViews(ctx); err != nil {
		return err
	}
	if err := f.reclaimColumns(ctx); err != nil {
		return err
	}
	f.noteAddedColumns()

	v := tablechange.Plan(f.input)
	if v.Action == tablechange.Alter || len(f.grown) > 0 {
		var err error
		if f.input.Job, err = r.jobFor(ctx, f.table); err != nil {
			return err
		}
		f.deferWidening(tablechange.Plan(f.input))
		v = tablechange.Plan(f.input)
	}
	if f.input.Job.Policy != r.job().Policy && len(f.grown) > 0 {
		return f.refuseGrowth()
	}

	if err := unmatchedKey(v.Refusal); err != nil {
		return err
	}
	if err := f.adoptEdits(v); err != nil {
		return err
	}
	if err := f.tryEdits(ctx, v); err != nil {
		return err
	}
	if err := f.tryMigration(ctx, v); err != nil {
		return err
	}

	v = tablechange.Plan(f.input)
	if v.Action == tablechange.Refuse {
		return f.refuse(ctx, v)
	}

	defer func() { r.Compared = append(r.Compared, *c) }()
	f.adoptWidths(v)
	f.adoptBlocked(v)
	r.noteVerdict(v)

	altered := slices.Concat(c.addedAsNull(), c.Widened)
	statements, err := r.tryAlter(ctx, f.table, altered)
	if err != nil {
		return err
	}

	f.table.changes = changesOf(altered)
	if statements != nil {
		c.alter = f.table.changes
	}
	c.DDL = append(c.DDL, statements...)

	if !c.isEmpty() || c.DDL != nil {
		r.Changes = append(r.Changes, *c)
	}
	return nil
}

// tryEdits adds the results of dry runs to the input.
func (f *fitting) tryEdits(ctx context.Context, v tablechange.Verdict) (err error) {
	r, c := f.r, &f.change
	c.DDL, err = r.tryRedefine(ctx, *c, c.loosen)
	if errors.Is(err, stage.ErrRefused) {
		f.input.Refused.Before = true
		f.beforeRefusal = err
	} else if err != nil {
		return err
	}

	for _, d := range f.narrow {
		if v.Widths[d.Column] == 0 {
			continue
		}
		_, err := r.tryAlter(ctx, f.table, []Difference{d})
		if err == nil && d.isSampled() && r.rules.frozen && d.change.Length == 0 {
			err = stage.Refuse(fmt.Errorf("column %q cannot be widened to %s, because the job also writes Parquet files, which must keep their types", d.Column, d.To))
		}

		if errors.Is(err, stage.ErrRefused) {
			f.input.Refused.Widen = append(f.input.Refused.Widen, d.Column)
			f.widenRefusals[d.Column] = err
		} else if err != nil {
			return err
		}
	}
	return nil
}

// differences describes some columns of a verdict.
func (f *fitting) differences(v tablechange.Verdict, names []string) (all []Difference) {
	for _, name := range names {
		if t, retyped := v.Types[name]; retyped {
			all = append(all, Difference{Column: name, From: t.From, To: t.To, source: t.Source, known: columnar.Column{Type: t.Stored},
				change: stage.ColumnChange{Name: name, Type: t.Source.Type}})
		} else {
			all = append(all, f.narrowColumns(name)...)
		}
	}
	return all
}

func (f *fitting) narrowColumns(names ...string) []Difference {
	return slices.DeleteFunc(slices.Clone(f.narrow), func(d Difference) bool { return !slices.Contains(names, d.Column) })
}
