package duckdb

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/internal/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/internal/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// resultColumn is a column of a query, with DuckDB's name for its type.
type resultColumn struct {
	Name string `json:"column_name"`
	Type string `json:"column_type"`
}

var nearestTypes = strings.NewReplacer(
	"UHUGEINT", "DECIMAL(38,0)",
	"HUGEINT", "DECIMAL(38,0)",
	"TIMESTAMP_MS", "TIMESTAMP",
	"TIMESTAMP_S", "TIMESTAMP",
)

// columnType returns the type of the values. Its Kind is 0 if there is none like it, as for an interval.
func (c resultColumn) columnType() columnar.Type {
	t, _ := sqlparse.ParseType(nearestTypes.Replace(c.Type))
	return t
}

// check returns why the values cannot fill a column, or "". rounded is set if the query rounds anything.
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

// inferred returns the column for a job that declares none. Values of other types become text.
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
	written string    // the select list over the result, whose columns are named by position
	read    plan.Plan // the columns of the file, and the select list over them
}

func newConversion(p plan.Plan, result []resultColumn) (conversion, error) {
	scope, err := p.Scope()
	if err != nil {
		return conversion{}, err
	}
	var c conversion
	var written []string
	var items []sqlparse.Item
	for i, to := range scope.Columns {
		index := i
		if p.Infer {
			name := cmp.Or(p.Columns[i].From, to.Name)
			index = slices.IndexFunc(result, func(c resultColumn) bool { return c.Name == name })
		}
		value := "NULL"
		t := columnar.Nullable([]columnar.Column{to})[0].Type
		if index >= 0 {
			value = positionName(index)
			if from := result[index].columnType(); converts(from, t) {
				t = from
			}
		}
		written = append(written, fmt.Sprintf("CAST(%s AS %s) AS %s", value, sqlparse.TypeName(t), sqlparse.QuoteName(to.Name)))
		c.read.Columns = append(c.read.Columns, runstate.Column{Name: to.Name, Type: t.String(), Cast: columnar.CastExact.String()}) // DuckDB writes some types in a wider one
		checked := transform.Checked(&sqlparse.Expr{Op: sqlparse.Column, Text: to.Name}, to.Type)
		items = append(items, sqlparse.Item{Expr: checked, Required: to.Required})
	}
	c.written = strings.Join(written, ", ")
	c.read.Select = sqlparse.FormatItems(items)
	return c, nil
}

// converts reports whether the pipeline converts between two types. DuckDB does where nothing can be lost,
// or where the pipeline cannot.
func converts(from, to columnar.Type) bool {
	if from.Kind == 0 || from.Kind == columnar.Binary || to.Kind.Spans() {
		return false
	}
	_, err := columnar.NewCaster(columnar.Column{Type: from}, columnar.Column{Type: to, Cast: columnar.CastExact})
	return err == nil
}

func positionName(i int) string { return fmt.Sprint("c", i) }
