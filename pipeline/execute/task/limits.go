package task

import (
	"fmt"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// limit looks for the output rows that exceed a plan.Limit.
type limit struct {
	plan.Limit
	filter  *transform.Program
	misfits columnar.Batch
}

// limitsOf compiles the limits of a plan.
func limitsOf(p *plan.Plan) (all []*limit, _ error) {
	if len(p.Resolved.Limits) == 0 {
		return nil, nil
	}
	schema, err := p.Schema()
	if err != nil {
		return nil, err
	}

	for _, l := range p.Resolved.Limits {
		where, invalid := sqlparse.ParseExpr(l.Misfit)
		if invalid != nil {
			return nil, fmt.Errorf("check column %s: %w", l.Column, invalid)
		}
		column := []sqlparse.Item{{Expr: &sqlparse.Expr{Op: sqlparse.Column, Text: l.Column}}}
		filter, errs := transform.Compile(where, column, transform.Scope{Columns: schema.Columns})
		if len(errs) > 0 {
			return nil, fmt.Errorf("check column %s: %w", l.Column, errs[0])
		}
		all = append(all, &limit{Limit: l, filter: filter})
	}
	return all, nil
}

// checkLimits returns a *plan.LimitError if any row exceeds a limit.
func checkLimits(limits []*limit, rows *columnar.Batch) error {
	var all []plan.Exceeded
	for _, l := range limits {
		failed := l.filter.Apply(rows, &l.misfits)
		if len(failed) == 0 && l.misfits.Rows == 0 {
			continue
		}

		exceeded := plan.Exceeded{Limit: l.Limit}
		for _, text := range l.misfits.Columns[0].Str {
			exceeded.Length = max(exceeded.Length, utf8.RuneCount(l.misfits.Bytes(text)))
		}
		all = append(all, exceeded)
	}

	if all == nil {
		return nil
	}
	return &plan.LimitError{Exceeded: all}
}
