package sinks

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/text/inference"
	"github.com/clinkctl/clinkctl/pipeline/internal/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/typemap"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// withTruncationFlags completes a format's advice to use microseconds with the flags that do so. A format
// cannot spell them, since it does not know what the job calls its source's columns. Any other text is
// returned unchanged.
func withTruncationFlags(text string, tables []plan.Plan) string {
	for _, kind := range []columnar.Kind{columnar.TimestampNS, columnar.TimestampTZNS} {
		if len(tables) > 1 || !strings.HasSuffix(text, inference.DeclareMicros(kind)) {
			continue
		}
		if flags := truncationFlags(tables[0], kind); len(flags) > 0 {
			return text + ", and truncate them: " + strings.Join(flags, " ")
		}
	}
	return text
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
