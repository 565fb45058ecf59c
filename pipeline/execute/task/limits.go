package task

import (
	"fmt"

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
		noColumns := []sqlparse.Item{{Expr: &sqlparse.Expr{Op: sqlparse.Bool, Text: "true"}, Name: "misfit"}}
		filter, errs := transform.Compile(where, noColumns, transform.Scope{Columns: schema.Columns})
		if len(errs) > 0 {
			return nil, fmt.Errorf("check column %s: %w", l.Column, errs[0])
		}
		all = append(all, &limit{Limit: l, filter: filter})
	}
	return all, nil
}

// check returns a *plan.LimitError if any row exceeds the limit.
func (l *limit) check(rows *columnar.Batch) error {
	failed := l.filter.Apply(rows, &l.misfits)
	if len(failed) > 0 || l.misfits.Rows > 0 {
		return &plan.LimitError{Limit: l.Limit}
	}
	return nil
}
