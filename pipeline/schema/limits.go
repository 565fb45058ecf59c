package schema

import (
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/widen"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
)

// deferWidening replaces with a plan.Limit each widening that only the type of a column asks for, and
// not yet a value.
func (f *fitting) deferWidening(v tablechange.Verdict) {
	r := f.r
	if !r.widensByValue() {
		return
	}

	for _, c := range f.input.Source {
		misfit := f.misfit(v, c)
		limit := plan.Limit{Table: f.table.sink.To, Column: c.Name, Misfit: misfit}
		if misfit == "" || r.declares(r.sourceName(c.Name)) || slices.Contains(r.Exceeded, limit) {
			continue
		}

		r.Plan.Resolved.Limits = append(slices.Clip(r.Plan.Resolved.Limits), limit)
		f.input.Limited = append(f.input.Limited, c.Name)
		f.input.Narrow = slices.DeleteFunc(f.input.Narrow, func(n tablechange.Narrow) bool { return n.Name == c.Name })
		f.narrow = slices.DeleteFunc(f.narrow, func(d Difference) bool { return d.Column == c.Name })
	}
}

// widensByValue reports whether the job's policy widens a column only for a value, and whether a run
// that meets one can start over.
func (r *resolution) widensByValue() bool {
	p := r.Plan
	readsOnce := p.Source.Capabilities().Stream || p.CapturesChanges()
	keepsParts := p.CommitCheckpoints || p.Source.ByRanges
	return p.Extend && !readsOnce && !keepsParts && !r.Distributed
}

// misfit returns the condition that a value of a column would change in its table. It is "" unless
// the verdict widens the column without having seen such a value.
func (f *fitting) misfit(v tablechange.Verdict, c columnar.Column) string {
	widens := v.Widths[c.Name] == tablechange.Widens || slices.Contains(v.Before.Widen, c.Name)
	if !widens || slices.ContainsFunc(f.narrowColumns(c.Name), Difference.isSampled) {
		return ""
	}

	own := f.table.columns[tablechange.FindColumn(f.table.columns, c.Name, f.table.exact...)]
	column := sqlparse.QuoteName(c.Name)
	if c.Type.Kind == columnar.String && own.Length > 0 {
		return fmt.Sprintf("length(%s) > %d", column, own.Length)
	}
	if _, areNumbers := widen.Number(own.Type, c.Type); !areNumbers {
		return ""
	}

	from, to := sqlparse.TypeName(c.Type), sqlparse.TypeName(own.Type)
	value := fmt.Sprintf("TRY_CAST(%s AS %s)", column, from) // it may be read as text
	return fmt.Sprintf("%s IS NOT NULL AND (TRY_CAST(TRY_CAST(%s AS %s) AS %s) = %[2]s) IS NOT TRUE", column, value, to, from)
}
