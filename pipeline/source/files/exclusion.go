package files

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// pushFilter lets the reader of a file skip what the plan's filter drops, unless all rows must be read.
func (t table) pushFilter(reading *format.Reading, f file, projection *projection) error {
	checksFilteredRows := t.plan.Changelog() || len(t.plan.Resolved.Numeric)+len(t.plan.Resolved.Exact) > 0
	if t.plan.Where == "" || checksFilteredRows || t.plan.Uses(plan.VarRow) { // {row} has no bounds
		return nil
	}
	x, err := t.plan.Expressions()
	if err != nil {
		return err
	}
	where, scope := x.Where, x.Scope
	var projected columnar.Batch
	project := func(stored *columnar.Batch) bool {
		return projection.Apply(stored, &projected, plan.Position{Path: f.Path}) == nil // reading the rows reports it
	}
	if excludes := transform.Exclusion(where, scope); excludes != nil && f.SkipsGroups {
		reading.Excludes = func(stored *columnar.Batch) bool { return project(stored) && excludes(&projected) }
	}
	program, errs := transform.Compile(where, nil, scope)
	if len(errs) > 0 || !f.SkipsValues || t.plan.Vars == nil {
		return nil
	}
	wanted := func(stored *columnar.Batch, wanted []byte) {
		var verdicts []transform.Verdict
		if project(stored) {
			verdicts = program.Verdicts(&projected)
		}
		for i := range wanted {
			wanted[i] = 0
			if verdicts == nil || verdicts[i] == transform.True {
				wanted[i] = 1
			}
		}
	}
	reading.Filter = &format.RowFilter{Columns: t.columnsUsedBy(where, scope, projection.Read), Wanted: wanted}
	return nil
}

// columnsUsedBy returns the indexes of the file's columns that an expression depends on.
func (t table) columnsUsedBy(e *sqlparse.Expr, scope transform.Scope, stored *columnar.Schema) (indexes []int) {
	names, storedNames := transform.Names(scope.Columns), transform.Names(stored.Columns)
	e.Walk(func(e *sqlparse.Expr) {
		at := sqlparse.Lookup(names, e.Text)
		if e.Op != sqlparse.Column || at < 0 || at >= len(t.plan.Columns) { // the others are generated
			return
		}
		c := t.plan.Columns[at]
		if i := slices.Index(storedNames, cmp.Or(c.From, c.Name)); i >= 0 && !slices.Contains(indexes, i) {
			indexes = append(indexes, i)
		}
	})
	return indexes
}
