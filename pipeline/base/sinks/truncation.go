package sinks

import (
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/typemap"
)

// writerWarnings returns what a format says about the columns that the tables of a job give it.
func writerWarnings(w format.Writer, schema *columnar.Schema, tables []plan.Plan) []message.Message {
	warner, ok := w.(format.Warner)
	if !ok {
		return nil
	}
	return warner.Warnings(schema, func(kind columnar.Kind) []string {
		if len(tables) != 1 { // --type would apply to every table
			return nil
		}
		return truncationFlags(tables[0], kind)
	})
}

// truncationFlags returns a flag for each source column that reaches the output with values of a nanosecond kind.
func truncationFlags(p plan.Plan, kind columnar.Kind) (flags []string) {
	if p.InDuckDB() {
		return nil
	}

	source, _ := p.Scope() // validation reports the error
	for i, outputs := range lineage.Copies(p.Select, source.Columns) {
		c := source.Columns[i]
		truncated := c.Transform(func(c *columnar.Column) {
			if c.Type.Kind == kind {
				c.Type.Kind = kind.Micros()
			}
		})

		isRead := p.Columns[i].Value == ""
		if isRead && len(outputs) > 0 && !truncated.Type.Equal(c.Type) {
			flags = append(flags, typemap.CastFlag(p, p.Columns[i], truncated.Type, columnar.CastLossy))
		}
	}
	return slices.Compact(flags)
}
