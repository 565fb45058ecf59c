package duckdb

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// watchComparisons prepares checks for the columns that inference has read as text, although they
// may hold numbers or times. DuckDB would order those as text, so that '9' > '10', and cannot notice
// the mistake. So the query's ordered comparisons between such a column and a literal are compiled
// for the pipeline's own evaluator, and checkComparisons runs them while the table is copied.
func (t *table) watchComparisons(p plan.Plan) error {
	q, _ := sqlparse.ParseQuery(p.Source.Query) // the query was validated with the job
	watched := plan.Plan{Columns: t.plan.Columns, Vars: p.Vars, Resolved: plan.Resolved{Traits: map[string]string{}}}

	var items []string
	for _, c := range t.fallbacks {
		watched.Resolved.Traits[c.Name] = transform.Fallback
		conditions, hasOtherComparisons := q.OrderedComparisons(c.Name)

		// Whether a word such as n/a matters depends on the other conditions, so only watchFilter checks it.
		hasDigit := "regexp_matches(CAST(" + sqlparse.QuoteName(c.Name) + " AS VARCHAR), '[0-9]')"
		for _, condition := range conditions {
			items = append(items, fmt.Sprintf("(%s) AND %s AS c%d", condition, hasDigit, len(items)))
		}
		if hasOtherComparisons && transform.SampledScalars(c) {
			t.guesses = append(t.guesses, guess{c.Name, "has numbers or times, but is read as text"})
		}
	}

	watched.Select = strings.Join(items, ", ")
	program, err := watched.Program()
	if program == nil { // there is nothing to watch, or an error
		return err
	}

	t.comparisons = []*transform.Program{program}
	if len(p.Inputs) == 1 {
		t.watchFilter(q, watched)
	}
	return nil
}

// watchFilter adds the whole WHERE clause of a query over one table to the watched comparisons,
// unless only DuckDB understands that clause.
func (t *table) watchFilter(q sqlparse.Query, watched plan.Plan) {
	watched.Select = "1 AS c"
	watched.Where = q.Filter(func(name string) bool {
		return slices.ContainsFunc(t.schema.Columns, func(c columnar.Column) bool { return strings.EqualFold(c.Name, name) })
	})

	if program, err := watched.Program(); err == nil && len(program.TextComparisons) > 0 {
		t.comparisons = append(t.comparisons, program)
	}
}

// checkComparisons fails if a watched comparison gives the wrong answer for a row because it
// compares text.
func (t *table) checkComparisons(b *columnar.Batch) error {
	for _, program := range t.comparisons {
		// Use a copy with clipped data, so that the program cannot append into the batch's memory.
		in := *b
		in.Data = slices.Clip(in.Data)
		program.Apply(&in, &columnar.Batch{})
		if err := program.Halted(); err != nil {
			return err
		}
	}
	return nil
}
