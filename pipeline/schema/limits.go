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
	if !r.Plan.Extend || !r.canReadAgain() {
		return
	}

	for _, c := range f.input.Source {
		misfit := f.misfit(v, c)
		if misfit == "" || r.declares(r.sourceName(c.Name)) || r.exceeded(f.table, c.Name) != nil {
			continue
		}

		r.addLimit(f.table, c.Name, misfit)
		f.input.Limited = append(f.input.Limited, c.Name)
		f.input.Narrow = slices.DeleteFunc(f.input.Narrow, func(n tablechange.Narrow) bool { return n.Name == c.Name })
		f.narrow = slices.DeleteFunc(f.narrow, func(d Difference) bool { return d.Column == c.Name })
	}
}

// limitComputedText returns the columns to write to a table. Nothing tells the length of a text that is
// computed from text, so each gets a limit, and the length at which earlier attempts have stopped.
func (r *resolution) limitComputedText(t *table, columns []columnar.Column) []columnar.Column {
	if !r.rules.text || !r.Plan.Evolve || !r.canReadAgain() {
		return columns
	}

	columns = slices.Clone(columns)
	for i, c := range columns {
		at := tablechange.FindColumn(t.columns, c.Name, t.exact...)
		if at < 0 || t.columns[at].Length == 0 || c.Type.Kind != columnar.String || c.Sample != nil {
			continue
		}

		// Doubling from the second time on bounds the number of attempts.
		length := 0
		for _, x := range r.exceeded(t, c.Name) {
			length = max(2*length, x.Length)
		}
		if length > 0 {
			columns[i].Sample = &columnar.Sample{Extent: columnar.Extent{Values: 1, Length: length}}
		}
		r.addLimit(t, c.Name, isLonger(c.Name, max(length, t.columns[at].Length)))
	}
	return columns
}

func (r *resolution) addLimit(t *table, column, misfit string) {
	limit := plan.Limit{Table: t.sink.To, Column: column, Misfit: misfit}
	r.Plan.Resolved.Limits = append(slices.Clip(r.Plan.Resolved.Limits), limit)
}

// exceeded returns the limits of a column that have stopped earlier attempts.
func (r *resolution) exceeded(t *table, column string) (found []plan.Exceeded) {
	for _, x := range r.Exceeded {
		if x.Table == t.sink.To && x.Column == column {
			found = append(found, x)
		}
	}
	return found
}

func isLonger(column string, length int) string {
	return fmt.Sprintf("length(%s) > %d", sqlparse.QuoteName(column), length)
}

// canReadAgain reports whether a run that exceeds a limit can start over.
func (r *resolution) canReadAgain() bool {
	p := r.Plan
	readsOnce := p.Source.Capabilities().Stream || p.CapturesChanges()
	keepsParts := p.CommitCheckpoints || p.Source.ByRanges
	return !readsOnce && !keepsParts && !r.Distributed
}

// misfit returns the condition that a value of a column would change in its table. It is "" unless
// the verdict widens the column without having seen such a value.
func (f *fitting) misfit(v tablechange.Verdict, c columnar.Column) string {
	widens := v.Widths[c.Name] == tablechange.Widens || slices.Contains(v.Before.Widen, c.Name)
	if !widens || slices.ContainsFunc(f.narrowColumns(c.Name), Difference.isSampled) {
		return ""
	}

	own := f.table.columns[tablechange.FindColumn(f.table.columns, c.Name, f.table.exact...)]
	if c.Type.Kind == columnar.String && own.Length > 0 {
		return isLonger(c.Name, own.Length)
	}
	if _, areNumbers := widen.Number(own.Type, c.Type); !areNumbers {
		return ""
	}

	column := sqlparse.QuoteName(c.Name)
	from, to := sqlparse.TypeName(c.Type), sqlparse.TypeName(own.Type)
	value := fmt.Sprintf("TRY_CAST(%s AS %s)", column, from) // it may be read as text
	return fmt.Sprintf("%s IS NOT NULL AND (TRY_CAST(TRY_CAST(%s AS %s) AS %s) = %[2]s) IS NOT TRUE", column, value, to, from)
}
