package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/runstate"
)

// Schema returns the output schema. It is empty when records are copied without decoding.
func (p Plan) Schema() (*columnar.Schema, error) {
	s := &columnar.Schema{}
	if p.Copied {
		return s, nil
	}
	keepsSpelling := p.Source.KeepSpelling && p.IsTextToText()
	if p.Select == "" && !keepsSpelling || len(p.Columns) == 0 {
		scope, err := p.Scope()
		s.Columns = p.withNative(scope.Columns)
		p.markInferred(s.Columns)
		return s, err
	}
	p.Where, p.Vars = "", nil // neither affects the types
	program, err := p.Program()
	if err != nil {
		return nil, err
	}
	s.Columns = p.withNative(program.Output)
	p.markInferred(s.Columns)
	return s, nil
}

// ParseColumn converts a journaled column to a typed one.
func ParseColumn(c runstate.Column) (columnar.Column, error) {
	t, err := columnar.ParseType(c.Type)
	if err != nil {
		return columnar.Column{}, fmt.Errorf("column %s: %w", c.Name, err)
	}
	cast, err := columnar.ParseCast(c.Cast)
	if err != nil {
		return columnar.Column{}, fmt.Errorf("column %s: %w", c.Name, err)
	}
	return columnar.Column{Name: c.Name, Type: t, Required: c.Required, Cast: cast}, nil
}

// Uses reports whether any column value uses a template variable. A per-row variable also counts in
// an expression.
func (p Plan) Uses(name string) bool {
	if isRowVariable(name) && p.expressionsUse(func(used string) bool { return used == name }) {
		return true
	}
	return slices.ContainsFunc(p.Columns, func(c runstate.Column) bool { return slices.Contains(VariablesOf(c.Value), name) })
}

// Projection maps source rows to output rows: it selects, reorders and renames columns and adds
// generated ones.
type Projection struct {
	Read *columnar.Schema // the columns to read, under their source names
	// Spelled, unless it is nil, has the same columns, some of them as text. The source must read each
	// record in both ways, and pass Apply these columns after the others.
	Spelled *columnar.Schema
	columns []projected
	vars    map[string]string
}

type projected struct {
	columnar.Column
	from  int    // index in Read; -1 for a generated column
	value string // template of a generated column; "" for NULL

	isLiteral bool // value is a string of an expression

	columnar.Vector // generated values; strings are appended to the batch's Data
}

// Projection returns a new Projection. It is not safe for concurrent use.
func (p Plan) Projection() (*Projection, error) {
	read := &columnar.Schema{Closed: p.Infer && len(p.Selected) == 0, Strict: p.Resolved.Strict}
	pr := &Projection{Read: read, vars: p.Vars}
	named := map[string]int{} // columns read, by name
	optional, lenient := setOf(p.Resolved.Optional), setOf(p.Resolved.Lenient)
	for _, c := range p.Columns {
		column, err := p.parseColumn(c)
		if err != nil {
			return nil, err
		}
		to := projected{Column: column, from: -1, value: c.Value}
		if c.Value == "" && (p.Source.Format != "" || !optional[c.Name]) {
			column.Optional = optional[c.Name]
			if lenient[c.Name] {
				column = column.Transform(func(c *columnar.Column) { c.Lenient = true })
			}
			column = p.forReading(column, c)
			to.from = pr.read(column, c.From, named)
			if got := pr.Read.Columns[to.from]; !got.Type.Equal(column.Type) || got.Cast != column.Cast || !sameNotation(got, column) {
				return nil, fmt.Errorf("column %s: source column %s is already read as %s", c.Name, got.Name, got.Type)
			}
		}
		pr.columns = append(pr.columns, to)
	}
	for _, name := range p.Resolved.Deferred {
		pr.read(columnar.Column{Name: name, Type: columnar.Type{Kind: columnar.String}, Optional: true}, "", named)
	}
	p.markUnused(read)
	return pr, pr.addHidden(p)
}

// read adds a column to the read schema if necessary and returns its index.
func (pr *Projection) read(c columnar.Column, from string, named map[string]int) int {
	if from != "" {
		c.Name = from
	}
	i, ok := named[c.Name]
	if !ok {
		named[c.Name] = len(pr.Read.Columns)
		pr.Read.Columns = append(pr.Read.Columns, c)
		return named[c.Name]
	}
	pr.Read.Columns[i].Required = pr.Read.Columns[i].Required || c.Required
	return i
}

// IsIdentity reports whether Apply leaves a batch as it is.
func (pr *Projection) IsIdentity() bool {
	for i, c := range pr.columns {
		if c.from != i {
			return false
		}
	}
	return len(pr.columns) == len(pr.Read.Columns)
}

// Position locates a batch in its source file.
type Position struct {
	Path string
	Row  int64 // number of the first record, from 1
	Skip []int // sorted offsets from Row of the rejected records
}

// Apply projects in to out. They share memory, so in must not be refilled while out is in use.
func (pr *Projection) Apply(in, out *columnar.Batch, at Position) error {
	out.Rows = in.Rows
	if cap(out.Columns) < len(pr.columns) {
		out.Columns = make([]columnar.Vector, len(pr.columns))
	}
	out.Columns = out.Columns[:len(pr.columns)]
	for i := range pr.columns {
		c := &pr.columns[i]
		if c.from >= 0 {
			out.Columns[i] = in.Columns[c.from]
			continue
		}
		if err := c.generate(in, at, pr.vars); err != nil {
			return err
		}
		out.Columns[i] = c.Vector
	}
	if len(pr.columns) == 0 {
		out.Columns = nil
	}
	out.Data = in.Data
	return nil
}

// generate computes the values of a generated column.
func (c *projected) generate(in *columnar.Batch, at Position, vars map[string]string) error {
	c.Reset(c.Type)
	if c.value == "" {
		for range in.Rows {
			c.Null()
		}
		return nil
	}
	perRow := strings.Contains(c.value, "{"+VarRow+"}")
	row, skip := at.Row, at.Skip
	var text []byte
	for i := range in.Rows {
		for len(skip) > 0 && int64(skip[0]) == row-at.Row {
			row++
			skip = skip[1:]
		}
		if i == 0 || perRow {
			text = []byte(c.expand(func(name string) string { return at.variable(name, row, vars) }))
		}
		if err := c.add(in, text, i > 0 && !perRow); err != nil {
			return &format.DataError{File: at.Path, Offset: format.Unplaced, Row: row, Column: c.Name, Value: string(text), Reason: advice.Plain(err.Error()),
				Advice: advice.Plain("change the column's value, or its type")}
		}
		row++
	}
	return nil
}

// add appends a value. again means that it equals the previous one.
func (c *projected) add(in *columnar.Batch, text []byte, again bool) error {
	if !c.Type.Kind.Spans() {
		return c.Parse(c.Type, text)
	}
	if again {
		c.AddSpan(c.Str[len(c.Str)-1])
		return nil
	}
	c.AddSpan(columnar.Span{Off: uint32(len(in.Data)), Len: uint32(len(text))})
	in.Data = append(in.Data, text...)
	return nil
}

func (at Position) variable(name string, row int64, vars map[string]string) string {
	switch name {
	case VarFile:
		return at.Path[strings.LastIndexByte(at.Path, '/')+1:]
	case VarPath:
		return at.Path
	case VarRow:
		return fmt.Sprint(row)
	}
	return vars[name]
}

// constantInRun reports whether a column is generated and has one value for the whole run.
func constantInRun(c runstate.Column) bool {
	return c.Value != "" && !slices.ContainsFunc(VariablesOf(c.Value), isRowVariable)
}

// CheckValues verifies that constant column values parse as their types. Per-row values are checked
// as they are generated.
func (p Plan) CheckValues(key string, run runstate.Token) error {
	if key == "" && p.Uses(VarKey) {
		return errors.New("a column value uses {key}; set it with --key")
	}
	p.Vars = p.RunVars(key, run)
	for _, c := range p.Columns {
		if !constantInRun(c) {
			continue
		}
		one := Plan{Columns: []runstate.Column{c}, Vars: p.Vars}
		pr, err := one.Projection()
		if err != nil {
			return err
		}
		if err := pr.Apply(&columnar.Batch{Rows: 1}, &columnar.Batch{}, Position{}); err != nil {
			return err
		}
	}
	_, err := p.Program()
	return err
}

// MayCopy reports whether the output can be a copy of a source with the given columns: the format
// and columns are the same, and nothing requires re-encoding or splitting rows.
func (p Plan) MayCopy(columns []columnar.Column) bool {
	return len(columns) > 0 && len(p.Selected)+len(p.Types) == 0 && p.Checkpoint.Rows == 0 && !p.Transforms() &&
		!slices.ContainsFunc(p.Sinks, func(s Sink) bool {
			return s.Rejects || s.Records != nil || s.Format != p.Source.Format || len(s.Options) > 0 || len(s.PartitionBy) > 0 || s.MaxFileBytes > 0
		}) &&
		slices.EqualFunc(columns, p.Columns, func(a columnar.Column, b runstate.Column) bool {
			return a.Name == b.Name && (b.Unseen || a.Type.String() == b.Type && a.Required == b.Required)
		})
}

// ColumnsLine formats the columns for --columns, omitting what that syntax cannot express.
func (p Plan) ColumnsLine() (string, error) {
	p.Copied, p.Select, p.Resolved.Verbatim = false, "", nil
	p.Source.KeepSpelling = false
	s, err := p.Schema()
	if err != nil {
		return "", err
	}
	return columnar.FormatColumns(s.Columns), nil
}
