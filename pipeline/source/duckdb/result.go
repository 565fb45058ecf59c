package duckdb

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// resultColumn is a column of a query, with DuckDB's name for its type.
type resultColumn struct {
	Name string `json:"column_name"`
	Type string `json:"column_type"`
}

// nearestTypes replaces the DuckDB types that the pipeline lacks with the closest types that it has.
var nearestTypes = strings.NewReplacer(
	"UHUGEINT", "DECIMAL(38,0)",
	"HUGEINT", "DECIMAL(38,0)",
	"TIMESTAMP_MS", "TIMESTAMP",
	"TIMESTAMP_S", "TIMESTAMP",
)

// columnType returns the pipeline's type for the column. Its Kind is 0 if the pipeline has no such
// type, as for an interval.
func (c resultColumn) columnType() columnar.Type {
	t, _ := sqlparse.ParseType(nearestTypes.Replace(c.Type))
	return t
}

// check returns why the column's values cannot fill the declared column to, or "" if they can.
// rounded means that the query rounds something, in which case a float may fill an integer or
// decimal.
func (c resultColumn) check(to columnar.Column, rounded bool) string {
	from, name := c.columnType(), to.Type.String()
	hasFloat := func(t columnar.Type) bool { return strings.Contains(t.String(), "float") }
	toInteger := strings.Contains(name, "int") && !to.Type.Kind.Nested()
	toExact := toInteger || strings.Contains(name, "decimal")
	mayLoseDigits := hasFloat(from) && !hasFloat(to.Type) && toExact
	bothNested := from.Kind.Nested() && to.Type.Kind.Nested()

	to.Cast = columnar.CastLossy
	_, err := columnar.NewCaster(columnar.Column{Type: from}, to)
	switch {
	case mayLoseDigits && !rounded:
		return transform.ThroughFloat
	case from.Kind == 0 || bothNested: // the conversion is left to DuckDB
	case err != nil:
		return fmt.Sprintf("is %s; change the column's type or add a CAST", c.Type)
	}
	return ""
}

// inferred returns the output column for a job that declares none. Types that the pipeline lacks
// become text, but a plain NULL stays without a type.
func (c resultColumn) inferred() columnar.Column {
	t := c.columnType()
	if t.Kind == 0 && c.Type != `"NULL"` {
		t.Kind = columnar.String
	}
	return columnar.Column{Name: c.Name, Type: t}
}

// conversion says how a query's result becomes the plan's columns. DuckDB writes each value in its own
// type, and the pipeline converts it, so that both engines follow the same rules.
type conversion struct {
	written string    // DuckDB's select list for the result file; see positionName
	read    plan.Plan // the file's columns, and the pipeline's select list over them
}

// newConversion returns the conversion from the columns of a query's result to those of a plan.
func newConversion(p plan.Plan, result []resultColumn) (conversion, error) {
	scope, err := p.Scope()
	if err != nil {
		return conversion{}, err
	}

	var c conversion
	var written []string
	var items []sqlparse.Item
	for i, to := range scope.Columns {
		// Declared columns match the result by position, and inferred columns by name.
		index := i
		if p.Infer {
			name := cmp.Or(p.Columns[i].From, to.Name)
			index = slices.IndexFunc(result, func(c resultColumn) bool { return c.Name == name })
		}

		// Choose the value and its type t in the file. A column that the result lacks is NULL.
		value := "NULL"
		t := columnar.Nullable([]columnar.Column{to})[0].Type
		if index >= 0 {
			value = positionName(index)
			if from := result[index].columnType(); converts(from, t) {
				t = from
			}
		}
		written = append(written, fmt.Sprintf("CAST(%s AS %s) AS %s", value, sqlparse.TypeName(t), sqlparse.QuoteName(to.Name)))

		// Reading needs a cast back to t, because DuckDB writes some types as a wider type. A
		// checked cast then gives the plan's type.
		c.read.Columns = append(c.read.Columns, runstate.Column{Name: to.Name, Type: t.String(), Cast: columnar.CastExact.String()})
		checked := transform.Checked(&sqlparse.Expr{Op: sqlparse.Column, Text: to.Name}, to.Type)
		items = append(items, sqlparse.Item{Expr: checked, Required: to.Required})
	}

	c.written = strings.Join(written, ", ")
	c.read.Select = sqlparse.FormatItems(items)
	return c, nil
}

// converts reports whether the pipeline, rather than DuckDB, converts between two types. DuckDB
// converts where nothing can be lost, or where the pipeline cannot.
func converts(from, to columnar.Type) bool {
	if from.Kind == 0 || from.Kind == columnar.Binary || to.Kind.Spans() {
		return false
	}
	_, err := columnar.NewCaster(columnar.Column{Type: from}, columnar.Column{Type: to, Cast: columnar.CastExact})
	return err == nil
}

// positionName returns the alias of column i of the query's result, such as c0.
func positionName(i int) string { return fmt.Sprint("c", i) }
