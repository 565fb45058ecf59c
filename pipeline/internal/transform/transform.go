// Package transform applies a job's filter and select list to batches, a column at a time.
package transform

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/internal/sqlparse"
)

// Program is a compiled filter and select list. It is not safe for concurrent use.
type Program struct {
	Output []columnar.Column

	input  []columnar.Column
	filter predicate // nil keeps every row
	items  []value
	used   []bool // input columns that the items read

	frame    frame
	selected selection
	kept     columnar.Batch
	rows     []int32 // input row of each output row
}

// frame is the batch under evaluation.
type frame struct {
	*columnar.Batch
	failed []*format.DataError // of casts; Row counts from 1
}

// Compile checks and compiles a filter and a select list, either of which may be nil. It also
// corrects the case of the column names in them. The program must not be applied if there are
// errors; the type of an invalid output column has Kind 0.
func Compile(where *sqlparse.Expr, items []sqlparse.Item, scope Scope) (*Program, []*sqlparse.Error) {
	c := &compiler{Scope: scope, names: Names(scope.Columns), used: make([]bool, len(scope.Columns))}
	p := &Program{input: scope.Columns}
	seen := map[string]bool{}
	for _, item := range ExpandStars(items, scope.Columns) {
		v := c.value(item.Expr)
		name := cmp.Or(item.Name, defaultName(item.Expr))
		switch {
		case name == "":
			c.fail(item.Expr, "%.80s has no name; add AS and a name", item.Expr)
		case seen[name]:
			c.fail(item.Expr, "column %s is selected twice; rename one with AS", name)
		}
		if seen[name] = true; item.Required && !v.Required {
			v = c.cast(item.Expr, v, columnar.Column{Name: name, Type: v.Type, Required: true}, false)
		}
		p.items = append(p.items, v)
		p.Output = append(p.Output, columnar.Column{Name: name, Type: v.Type, Required: v.Required})
	}
	p.used = slices.Clone(c.used)
	if where != nil {
		p.filter = c.predicate(where)
	}
	return p, c.errs
}

// defaultName returns the name of the column that e refers to or casts, or "".
func defaultName(e *sqlparse.Expr) string {
	switch e.Op {
	case sqlparse.Column:
		return e.Text
	case sqlparse.Cast, sqlparse.TryCast:
		return defaultName(e.Args[0])
	}
	return ""
}

// Names returns the names of columns.
func Names(columns []columnar.Column) []string {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = c.Name
	}
	return names
}

// ExpandStars replaces * with the columns. No items means *. A second * is kept, for Compile to
// report.
func ExpandStars(items []sqlparse.Item, columns []columnar.Column) []sqlparse.Item {
	if items == nil {
		items = []sqlparse.Item{{Expr: &sqlparse.Expr{Op: sqlparse.Star}}}
	}
	i := slices.IndexFunc(items, func(item sqlparse.Item) bool { return item.Expr.Op == sqlparse.Star })
	if i < 0 {
		return items
	}
	all, star := slices.Clone(items[:i]), items[i].Expr
	for _, c := range columns {
		all = append(all, sqlparse.Item{Expr: &sqlparse.Expr{Pos: star.Pos, Op: sqlparse.Column, Table: star.Table, Text: c.Name}})
	}
	return append(all, items[i+1:]...)
}

// Apply fills out, which shares memory with in and with p. It omits the rows for which a cast
// fails, and returns one error for each, in order. Their Row is the input row, from 1.
func (p *Program) Apply(in, out *columnar.Batch) []*format.DataError {
	f := &p.frame
	*f = frame{Batch: in}
	truth := p.selected.all(in.Rows)
	if p.filter != nil {
		truth = p.filter(f)
	}
	// Failures in the select list are rare, so it is simply evaluated again without their rows.
	for handled := -1; handled < len(f.failed); {
		for _, e := range f.failed {
			truth[e.Row-1] = isFalse
		}
		handled = len(f.failed)
		f.Batch = p.keep(in, truth)
		out.Columns = out.Columns[:0]
		for _, item := range p.items {
			out.Columns = append(out.Columns, *item.eval(f))
		}
		for _, e := range f.failed[handled:] {
			e.Row = p.InputRow(e.Row)
		}
	}
	out.Rows, out.Data = f.Rows, f.Data
	slices.SortStableFunc(f.failed, func(a, b *format.DataError) int { return cmp.Compare(a.Row, b.Row) })
	return slices.CompactFunc(f.failed, func(a, b *format.DataError) bool { return a.Row == b.Row })
}

// Verdict is the filter's result for a row.
type Verdict = byte

// The verdicts.
const (
	False, Null, True Verdict = isFalse, isUnknown, isTrue
)

// Evaluate is Apply without removing any row: a value whose cast fails is NULL. It returns the
// filter's verdicts, the failures of the filter, and those of the select list, each in any order.
func (p *Program) Evaluate(in, out *columnar.Batch) (verdicts []Verdict, filterFailed, selectFailed []*format.DataError) {
	f := &p.frame
	*f = frame{Batch: in}
	verdicts = p.selected.all(in.Rows)
	if p.filter != nil {
		verdicts = p.filter(f)
	}
	filterFailed, f.failed = f.failed, nil
	out.Columns = out.Columns[:0]
	for _, item := range p.items {
		out.Columns = append(out.Columns, *item.eval(f))
	}
	out.Rows, out.Data = f.Rows, f.Data
	return verdicts, filterFailed, f.failed
}

// keep returns the rows of in whose truth value is true. It omits the columns that no item reads.
func (p *Program) keep(in *columnar.Batch, truth []byte) *columnar.Batch {
	if p.rows = p.selected.set(truth); len(p.rows) == in.Rows {
		return in
	}
	p.kept.Reset(p.input)
	p.kept.Rows, p.kept.Data = len(p.rows), in.Data
	for i, used := range p.used {
		if used && len(p.rows) > 0 {
			p.selected.copy(&p.kept.Columns[i], &in.Columns[i], p.input[i])
		}
	}
	return &p.kept
}

// InputRow returns the input row of a row of the last output. Both count from 1; 0 is unknown.
func (p *Program) InputRow(row int64) int64 {
	if row < 1 || row > int64(len(p.rows)) {
		return 0
	}
	return int64(p.rows[row-1]) + 1
}
