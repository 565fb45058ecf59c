package transform

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// Program is a compiled filter and select list. It is not safe for concurrent use.
type Program struct {
	Output []columnar.Column
	// Warnings describes the columns whose values may be rounded although no CAST asks for it.
	Warnings []message.Message
	// Differences lists the expressions for which DuckDB has other results.
	Differences []*sqlparse.Error
	// TextComparisons lists the comparisons that can halt the program.
	TextComparisons []TextComparison
	// JSONLengths lists the calls that count the characters of JSON, which may be an array.
	JSONLengths []*sqlparse.Expr

	input  []columnar.Column
	filter predicate // nil keeps every row
	items  []value
	used   []bool // input columns that the items read

	exposed []string // see Exposes

	frame    frame
	selected selection
	kept     columnar.Batch
	rows     []int32 // input row of each output row
}

// frame is the batch under evaluation.
type frame struct {
	*columnar.Batch
	failed  []*format.DataError // Row counts from 1
	partial bool                // a NULL in a column may stand for any value

	halt   *format.DataError // see Program.Halted
	doubts []doubt           // of the filter or item under evaluation
	typed  bool              // texts are ordered as the numbers or times that they stand for

	verdicts []Verdict // of the filter, if the rows that it drops are still there
}

// excuse drops the failures of rows that do not need the failed value. It keeps the first n failures.
// unneeded takes a row that counts from 0.
func (f *frame) excuse(n int, unneeded func(row int64) bool) {
	kept := slices.DeleteFunc(f.failed[n:], func(e *format.DataError) bool { return unneeded(e.Row - 1) })
	f.failed = f.failed[:n+len(kept)]
}

// Compile checks and compiles a filter and a select list, either of which may be nil. It also
// corrects the case of the column names in them. The program must not be applied if there are
// errors; the type of an invalid output column has Kind 0.
func Compile(where *sqlparse.Expr, items []sqlparse.Item, scope Scope) (*Program, []*sqlparse.Error) {
	c := newCompiler(scope)
	p := &Program{input: scope.Columns, used: make([]bool, len(scope.Columns))}

	seen := map[string]bool{}
	for _, item := range ExpandStars(items, scope.Columns) {
		warned := len(c.warnings)
		compared := len(c.comparisons)
		v := c.value(item.Expr)
		if len(c.comparisons) > compared {
			v = checkedItem(v)
		}

		name := cmp.Or(item.Name, DefaultName(item.Expr))
		for _, w := range c.warnings[warned:] {
			w.Text = advice.Textf("column %s %s", name, w.Text)
			p.Warnings = append(p.Warnings, w)
		}
		switch {
		case item.Expr.Op == sqlparse.Star:
		case name == "":
			c.fail(item.Expr, "%.80s has no name; add AS and a name", item.Expr)
		case seen[name]:
			c.fail(item.Expr, "column %s is selected twice; rename one with AS", name)
		}
		seen[name] = true

		if item.Required && !v.Required {
			v = c.cast(item.Expr, v, columnar.Column{Name: name, Type: v.Type, Required: true}, false)
		}
		v.eval = discreetly(item.Expr, v.eval)
		if exposesEnv(item.Expr) {
			p.exposed = append(p.exposed, name)
		}

		p.items = append(p.items, v)
		p.Output = append(p.Output, columnar.Column{Name: name, Type: v.Type, Required: v.Required})
	}

	// The filter is compiled afterwards, so these are only the columns that the items read.
	for _, i := range c.reads {
		p.used[i] = true
	}

	if where != nil {
		c.inFilter = true
		p.filter = discreetly(where, checkedFilter(c.predicate(where)))
	}

	p.Differences = c.differences
	p.TextComparisons = c.comparisons
	p.JSONLengths = c.jsonLengths
	return p, c.errs
}

// DefaultName returns the name of the column or field that e refers to or casts, or "".
func DefaultName(e *sqlparse.Expr) string {
	switch {
	case e.Op == sqlparse.Column, e.Op == sqlparse.Field:
		return e.Text
	case e.IsCast():
		return DefaultName(e.Args[0])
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

// Apply fills out, which shares memory with in and with p. It omits the rows for which an
// expression fails, and returns one error for each, in order. Their Row is the input row, from 1.
func (p *Program) Apply(in, out *columnar.Batch) []*format.DataError {
	f := &p.frame
	*f = frame{Batch: in}
	truth := p.selected.all(in.Rows)
	if p.filter != nil {
		truth = p.filter(f)
	}

	// Failures in the select list are rare, so it is simply evaluated again without their rows.
	for handled := -1; handled < len(f.failed) && f.halt == nil; {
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
		if f.halt != nil {
			f.halt.Row = p.InputRow(f.halt.Row)
		}
	}

	out.Rows = f.Rows
	out.Data = f.Data
	slices.SortStableFunc(f.failed, func(a, b *format.DataError) int { return cmp.Compare(a.Row, b.Row) })
	return slices.CompactFunc(f.failed, func(a, b *format.DataError) bool { return a.Row == b.Row })
}

// Exposes reports whether an output column can show a value of getenv. p may be nil.
func (p *Program) Exposes(column string) bool { return p != nil && slices.Contains(p.exposed, column) }

// Halted returns an error if the last batch has shown that the job is wrong, rather than a row. The
// batch's output must not be used then. The error's Row is the input row, from 1.
func (p *Program) Halted() error {
	if p.frame.halt == nil {
		return nil
	}
	return p.frame.halt
}

// Verdict is the filter's result for a row.
type Verdict = byte

// The verdicts.
const (
	False, Null, True Verdict = isFalse, isUnknown, isTrue
)

// Evaluate is Apply without removing any row: a value that fails is NULL. It returns the
// filter's verdicts, the failures of the filter, and those of the select list, each in any order.
func (p *Program) Evaluate(in, out *columnar.Batch) (verdicts []Verdict, filterFailed, selectFailed []*format.DataError) {
	f := &p.frame
	*f = frame{Batch: in}
	verdicts = p.selected.all(in.Rows)
	if p.filter != nil {
		verdicts = p.filter(f)
	}

	filterFailed = f.failed
	f.failed = nil
	f.verdicts = verdicts
	out.Columns = out.Columns[:0]
	for _, item := range p.items {
		out.Columns = append(out.Columns, *item.eval(f))
	}
	out.Rows = f.Rows
	out.Data = f.Data
	return verdicts, filterFailed, f.failed
}

// Verdicts is the filter's verdicts, or nil if it fails for a row or halts.
func (p *Program) Verdicts(in *columnar.Batch) []Verdict {
	f := &p.frame
	*f = frame{Batch: in}
	verdicts := p.filter(f)
	if len(f.failed) > 0 || f.halt != nil {
		return nil
	}
	return verdicts
}

// PartialVerdicts is the filter's verdicts for rows that may lack values, such as a delete that has only
// its key: a condition that reads a NULL is Null. It invalidates the verdicts of Evaluate.
func (p *Program) PartialVerdicts(in *columnar.Batch) []Verdict {
	scratch := *in
	scratch.Data = slices.Clip(in.Data) // the last output may point past its end
	return p.filter(&frame{Batch: &scratch, partial: true})
}

// keep returns the rows of in whose truth value is true. It omits the columns that no item reads.
func (p *Program) keep(in *columnar.Batch, truth []byte) *columnar.Batch {
	p.rows = p.selected.set(truth)
	if len(p.rows) == in.Rows {
		return in
	}

	p.kept.Reset(p.input)
	p.kept.Rows = len(p.rows)
	p.kept.Data = in.Data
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
