package plan

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/runstate"
)

// With Source.KeepSpelling, the source reads some columns twice: in their types, which decide about bad
// rows and serve the expressions, and as text. The text is a hidden column, which the select list outputs
// wherever it would output the column or one of its fields unchanged.

// spelledPrefix makes the name of a column into that of its text.
const spelledPrefix = "\x00"

// IsTextToText reports whether the plan infers the types of CSV or JSON, and writes only such files.
func (p Plan) IsTextToText() bool {
	isText := func(format string) bool { return format == "csv" || format == "ndjson" }
	isOther := func(s Sink) bool { return !s.Rejects && !isText(s.Format) }
	return p.Infer && isText(p.Source.Format) && !slices.ContainsFunc(p.Sinks, isOther)
}

// spelledColumn is a source column whose spelling the output keeps.
type spelledColumn struct {
	index int           // in Plan.Columns
	text  columnar.Type // its type, with spelling.AsText in place of each scalar type that has spellings
}

// spelledColumns returns the columns whose spelling the output keeps, given the plan's Scope.
func (p Plan) spelledColumns(columns []columnar.Column) (spelled []spelledColumn) {
	if !p.Source.KeepSpelling || !p.IsTextToText() {
		return nil
	}

	names := transform.Names(columns)
	isWritten := make([]bool, len(columns))
	items, _ := p.items() // Program reports the error
	for _, item := range transform.ExpandStars(items, columns) {
		if at := copiedColumn(item.Expr, names); at >= 0 && !p.onlyInPaths(cmp.Or(item.Name, item.Expr.Text)) {
			isWritten[at] = true
		}
	}

	for i, c := range columns {
		isDeclared := !p.Infers(c.Name) || slices.ContainsFunc(p.Types, func(d runstate.Column) bool { return d.Name == c.Name })
		if isDeclared || !isWritten[i] {
			continue
		}

		text := c.Transform(func(c *columnar.Column) {
			if p.mayRespell(c.Type.Kind) {
				c.Type = spelling.AsText(c.Type)
			}
		})
		if !text.Type.Equal(c.Type) {
			spelled = append(spelled, spelledColumn{i, text.Type})
		}
	}
	return spelled
}

// mayRespell reports whether some destination can write values of a kind differently from the source,
// without an option that asks for it.
func (p Plan) mayRespell(k columnar.Kind) bool {
	switch k.Micros() {
	case columnar.Bool:
		return p.Source.Format == "csv"
	case columnar.Timestamp, columnar.TimestampTZ:
		return slices.ContainsFunc(p.Sinks, func(s Sink) bool { return !s.Rejects && s.Options["timestamp_format"] == nil })
	case columnar.Int64, columnar.Decimal, columnar.Float64, columnar.Date, columnar.Time:
		return true
	}
	return false
}

// onlyInPaths reports whether every destination has an output column only in its directory names.
func (p Plan) onlyInPaths(output string) bool {
	return !slices.ContainsFunc(p.Sinks, func(s Sink) bool { return !s.Rejects && !slices.Contains(s.PartitionBy, output) })
}

// copiedColumn returns the index of the column that an expression is, or is a field of, or -1.
func copiedColumn(e *sqlparse.Expr, names []string) int {
	if e = outermost(e); e.Op != sqlparse.Column {
		return -1
	}
	return sqlparse.Lookup(names, e.Text)
}

// outermost returns a for the field a.b.c, and any other expression unchanged.
func outermost(e *sqlparse.Expr) *sqlparse.Expr {
	for e.Op == sqlparse.Field {
		e = e.Args[0]
	}
	return e
}

// useSpellings makes the items that copy one of the spelled columns copy its text instead.
func useSpellings(items []sqlparse.Item, columns []columnar.Column, spelled []spelledColumn) {
	names := transform.Names(columns)
	isSpelled := make([]bool, len(columns))
	for _, s := range spelled {
		isSpelled[s.index] = true
	}

	for i, item := range items {
		at := copiedColumn(item.Expr, names)
		if at < 0 || !isSpelled[at] {
			continue
		}
		if item.Expr.Op == sqlparse.Column {
			items[i].Name = cmp.Or(item.Name, names[at])
		}
		outermost(item.Expr).Text = spelledPrefix + names[at]
	}
}

// addSpellings sets pr.Spelled, and appends the text of the spelled columns to the projected ones.
func (pr *Projection) addSpellings(spelled []spelledColumn) {
	if len(spelled) == 0 {
		return
	}

	// A decoder may refuse a record with fields that it does not read, so the other columns stay.
	pr.Spelled = &columnar.Schema{Closed: pr.Read.Closed, Columns: slices.Clone(pr.Read.Columns)}
	for _, s := range spelled {
		from := pr.columns[s.index].from
		text := pr.Read.Columns[from]
		text.Type = s.text
		pr.Spelled.Columns[from] = text.Transform(func(c *columnar.Column) {
			c.Lenient = c.Lenient || c.Type.Spells != 0
		})
		pr.columns = append(pr.columns, projected{from: len(pr.Read.Columns) + from})
	}
}
