package duckdb

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/internal/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/internal/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// watchComparisons compiles the query's ordered comparisons between a literal and a column that may have
// fallen back to text. They are evaluated while the table is copied, because DuckDB cannot check them.
func (t *table) watchComparisons(p plan.Plan) (err error) {
	q, _ := sqlparse.ParseQuery(p.Source.Query) // it was validated with the job
	watched := plan.Plan{Columns: t.plan.Columns, Vars: p.Vars, Resolved: plan.Resolved{Traits: map[string]string{}}}
	var items []string
	for _, c := range t.fallbacks {
		watched.Resolved.Traits[c.Name] = transform.Fallback
		conditions, other := q.OrderedComparisons(c.Name)
		for _, condition := range conditions {
			items = append(items, fmt.Sprintf("%s AS c%d", condition, len(items)))
		}
		if other && transform.SampledScalars(c) {
			t.warnings = append(t.warnings, "column "+c.Name+" has numbers or times, but is read as text, so the query orders it as text")
		}
	}
	watched.Select = strings.Join(items, ", ")
	t.comparisons, err = watched.Program()
	if t.comparisons == nil {
		return err
	}
	for _, x := range t.comparisons.TextComparisons {
		if x.Literal && !slices.Contains(t.warnings, x.Warning) {
			t.warnings = append(t.warnings, x.Warning)
		}
	}
	return nil
}

// checkComparisons fails if a watched comparison is wrong for a row.
func (t *table) checkComparisons(b *columnar.Batch) error {
	if t.comparisons == nil {
		return nil
	}
	in := *b
	in.Data = slices.Clip(in.Data)
	t.comparisons.Apply(&in, &columnar.Batch{})
	return t.comparisons.Halted()
}
